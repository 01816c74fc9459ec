//! The state that all tasks of a run share: the store, its wake-ups, and the run's history.

use std::{
    cell::Cell,
    collections::HashSet,
    fmt, mem,
    sync::{Arc, Mutex, MutexGuard},
};

use tenure::{Clock, Instant};
use tenure_core::{Nonce, Role};
use tenure_support::{Waiters, locked};
use tokio::sync::{Notify, oneshot};

use super::{
    history::{History, StoreState},
    scenario::{CALM, Caller, Fault, Scenario, StoreKind, time},
};
use crate::{
    random::Random,
    report::{Report, Seen},
    servers::Servers,
    time::{MILLIS, Micros, RealTime, SECONDS},
};

/// The name of the lock that all callers compete for.
pub(super) const NAME: &str = "a";

thread_local! {
    static TIME: Cell<Option<RealTime>> = const { Cell::new(None) };
}

/// Reads the time of this thread's run, plus an offset. Like the system's clock it has no state, so
/// all locks that use it have equal settings.
pub(super) struct RunClock<const OFFSET: u64>;

impl<const OFFSET: u64> Clock for RunClock<OFFSET> {
    fn now(&self) -> Instant {
        Instant::from_micros(OFFSET + TIME.get().expect("a run").now())
    }
}

/// Everything that the tasks of one run share.
#[derive(Debug)]
pub(super) struct World {
    pub(super) scenario: Scenario,
    pub(super) time: RealTime,
    /// The subscriptions of each process.
    pub(super) waiters: Vec<Waiters<Topic>>,
    /// Wakes the requests that block in the store.
    pub(super) released: Notify,
    /// The lock and those derived from it, in the order of [`StoreState::heads`].
    names: Vec<String>,
    state: Mutex<State>,
}

/// The mutable part of the [`World`].
#[derive(Debug)]
pub(super) struct State {
    pub(super) servers: Servers,
    /// The watched etcd keys, each with the channel that fires when it is deleted.
    pub(super) etcd_watches: Vec<(Vec<u8>, oneshot::Sender<()>)>,
    /// The acquires that may block, and have no reply yet.
    pub(super) blocked: HashSet<Nonce>,
    /// How many sessions of each process are open and do not block.
    pub(super) idle_sessions: Vec<usize>,
    /// The lock and nonce of each session of the first process, which a fault may close.
    pub(super) first_sessions: Vec<(String, Nonce)>,
    pub(super) random: Random,
    pub(super) history: History,
    pub(super) report: Report,
}

/// What a wake-up is about.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Topic {
    /// This lock was released. One exclusive waiter of each process is woken.
    Exclusive(String),
    /// A lock was released. All waiters for a shared hold or a permit are woken.
    Shared,
    /// The entry with this nonce is now first in the store's queue.
    Entry(Nonce),
}

impl World {
    pub(super) fn new(scenario: &Scenario, history: History, report: Report) -> Arc<Self> {
        let time = RealTime::start();
        // Invert the seed, so that the run does not repeat the draws that made the scenario.
        let random = Random::new(!scenario.seed);
        TIME.set(Some(time));
        let state = State {
            servers: Servers::default(),
            etcd_watches: Vec::new(),
            blocked: HashSet::new(),
            idle_sessions: vec![1; scenario.processes],
            first_sessions: Vec::new(),
            random,
            history,
            report,
        };
        let waiters = (0..scenario.processes).map(|_| Waiters::default()).collect();

        // List the names whose state the history records.
        let mut roles = vec![Role::Turnstile, Role::Queue(scenario.limit)];
        roles.extend((0..scenario.limit).map(Role::Slot));
        let mut names = vec![NAME.to_owned()];
        names.extend(roles.iter().map(|role| format!("{NAME}{role}")));

        Arc::new(Self {
            scenario: scenario.clone(),
            time,
            waiters,
            released: Notify::new(),
            names,
            state: Mutex::new(state),
        })
    }

    pub(super) fn caller(&self, id: usize) -> Caller {
        self.state().history.calls[id].caller
    }

    /// Locks the state, and updates the report's current time.
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        let mut state = locked(&self.state);
        state.report.now = self.time.now();
        state
    }

    pub(super) fn note(&self, line: fmt::Arguments<'_>) {
        self.state().report.note(line);
    }

    /// Counts a request of this `kind`, if it is for the lock itself.
    pub(super) fn count_request(&self, name: &str, kind: &'static str) {
        *self.state().history.requests.entry(kind).or_default() += u64::from(name == NAME);
    }

    /// Runs one atomic step of the store, records its new state, and sends the wake-ups.
    pub(super) fn step<T>(self: &Arc<Self>, step: impl FnOnce(&mut State) -> T) -> T {
        let state = &mut *self.state();
        let now = self.time.now();
        state.servers.etcd.expire(now);
        let result = step(state);

        // Fire the watches of deleted etcd keys.
        let etcd = &state.servers.etcd;
        let fired: Vec<_> = state.etcd_watches.extract_if(.., |(key, _)| !etcd.has(key)).collect();
        for (_, watch) in fired {
            self.wake(state, self.scenario.round_trip, move |_| watch.send(()).unwrap_or_default());
        }

        // Record the token of each name's first entry, if any has changed.
        let head = |name: &String| state.servers.entries(name, now).first().map(|it| it.token);
        let heads: Vec<_> = self.names.iter().map(head).collect();
        let before = match state.history.states.last() {
            Some(last) => last.heads.clone(),
            None => vec![None; heads.len()],
        };
        if heads != before {
            state.history.states.push(StoreState { since: now, heads: heads.clone() });
            state.report.note(format_args!("store: {heads:?}"));
        }

        // Announce each name whose first entry has gone. Another library announces nothing.
        for ((name, head), before) in self.names.iter().zip(heads).zip(before) {
            let is_foreign = |token| name == NAME && state.history.foreign_grants.contains(&token);
            if head != before && before.is_some_and(|token| !is_foreign(token)) {
                self.publish(state, name);
            }
        }
        result
    }

    pub(super) fn finish(&self) -> (History, Report) {
        let state = &mut *self.state();
        (mem::take(&mut state.history), mem::take(&mut state.report))
    }

    pub(super) fn publish(self: &Arc<Self>, state: &mut State, name: &str) {
        self.released.notify_waiters();
        for process in 0..self.scenario.processes {
            let round_trip = self.scenario.round_trip_of(process);
            if let Some(first) = state.servers.queues.first(name, self.time.now()) {
                self.wake(state, round_trip, move |world| {
                    world.waiters[process].wake_one(&Topic::Entry(first))
                });
            } else if self.scenario.store == StoreKind::Notifying {
                let topic = Topic::Exclusive(name.to_owned());
                self.wake(state, round_trip, move |world| {
                    world.waiters[process].wake_one(&topic);
                    world.waiters[process].wake_with(&Topic::Shared, |()| {});
                });
            }
        }
    }

    fn wake(
        self: &Arc<Self>,
        state: &mut State,
        round_trip: Micros,
        deliver: impl FnOnce(&Self) + Send + 'static,
    ) {
        let mut delay = time(&mut state.random, MILLIS..round_trip / 2);
        if self.scenario.fault == Fault::WakeUps && self.time.now() < CALM && state.random.coin() {
            state.history.losses += 1;
            state.report.count(Seen::WakeUpLateOrLost);
            delay = state.random.pick(&[SECONDS / 2, 2 * self.scenario.end]);
        }
        let world = Arc::clone(self);
        tokio::spawn(async move {
            world.time.sleep(delay).await;
            deliver(&world);
        });
    }
}
