//! The store, its wake-ups, and the record of the run.

use std::{
    cell::Cell,
    fmt, mem,
    sync::{Arc, Mutex, MutexGuard},
};

use tenure::{Clock, Instant};
use tenure_core::Nonce;
use tenure_support::{Waiters, locked};
use tokio::sync::oneshot;

use super::{
    history::{History, StoreState},
    scenario::{CALM, Fault, Scenario, StoreKind, time},
};
use crate::{
    random::Random,
    report::{Report, Seen},
    servers::Servers,
    time::{MILLIS, RealTime, SECONDS},
};

pub(super) const NAME: &str = "a";
const NAMES: [&str; 5] = [NAME, "a~turnstile", "a~queue~2", "a~slot~0", "a~slot~1"];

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

#[derive(Debug)]
pub(super) struct World {
    pub(super) scenario: Scenario,
    pub(super) time: RealTime,
    /// The subscriptions of each process.
    pub(super) waiters: Vec<Waiters<Topic>>,
    state: Mutex<State>,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) servers: Servers,
    pub(super) etcd_watches: Vec<(Vec<u8>, oneshot::Sender<()>)>,
    pub(super) random: Random,
    pub(super) history: History,
    pub(super) report: Report,
}

/// What a wake-up is about.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Topic {
    /// A release, for one exclusive waiter of each process.
    Exclusive(String),
    /// A release, for all readers and permits.
    Shared,
    /// That an entry is now first in the queue.
    Entry(Nonce),
}

impl World {
    pub(super) fn new(scenario: &Scenario, history: History, report: Report) -> Arc<Self> {
        let (time, random) = (RealTime::start(), Random::new(!scenario.seed));
        TIME.set(Some(time));
        let state = State {
            servers: Servers::default(),
            etcd_watches: Vec::new(),
            random,
            history,
            report,
        };
        let waiters = (0..scenario.processes).map(|_| Waiters::default()).collect();
        Arc::new(Self { scenario: scenario.clone(), time, waiters, state: Mutex::new(state) })
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        let mut state = locked(&self.state);
        state.report.now = self.time.now();
        state
    }

    pub(super) fn note(&self, line: fmt::Arguments<'_>) {
        self.state().report.note(line);
    }

    /// Runs one atomic step of the store, records its new state, and sends the wake-ups.
    pub(super) fn step<T>(self: &Arc<Self>, step: impl FnOnce(&mut State) -> T) -> T {
        let (state, now) = (&mut *self.state(), self.time.now());
        state.servers.etcd.expire(now);
        let result = step(state);
        let etcd = &state.servers.etcd;
        let fired: Vec<_> = state.etcd_watches.extract_if(.., |(key, _)| !etcd.has(key)).collect();
        for (_, watch) in fired {
            self.wake(state, move |_| watch.send(()).unwrap_or_default());
        }
        let heads = NAMES.map(|name| state.servers.entries(name, now).first().map(|it| it.token));
        let before = state.history.states.last().map(|it| it.heads).unwrap_or_default();
        if heads != before {
            state.history.states.push(StoreState { since: now, heads });
            state.report.note(format_args!("store: {heads:?}"));
        }
        for ((name, head), before) in NAMES.into_iter().zip(heads).zip(before) {
            if head != before && before.is_some() {
                self.publish(state, name);
            }
        }
        result
    }

    pub(super) fn finish(&self) -> (History, Report) {
        let state = &mut *self.state();
        (mem::take(&mut state.history), mem::take(&mut state.report))
    }

    fn publish(self: &Arc<Self>, state: &mut State, name: &'static str) {
        for process in 0..self.scenario.processes {
            if let Some(first) = state.servers.queues.first(name, self.time.now()) {
                self.wake(state, move |world| {
                    world.waiters[process].wake_one(&Topic::Entry(first))
                });
            } else if self.scenario.store == StoreKind::Notifying {
                self.wake(state, move |world| {
                    world.waiters[process].wake_one(&Topic::Exclusive(name.to_owned()));
                    world.waiters[process].wake_with(&Topic::Shared, |()| {});
                });
            }
        }
    }

    fn wake(self: &Arc<Self>, state: &mut State, deliver: impl FnOnce(&Self) + Send + 'static) {
        let mut delay = time(&mut state.random, MILLIS..self.scenario.round_trip / 2);
        if self.scenario.fault == Fault::WakeUps && self.time.now() < CALM && state.random.coin() {
            state.history.losses += 1;
            state.report.count_if(true, Seen::WakeUpLateOrLost);
            delay = state.random.pick(&[SECONDS / 2, 2 * self.scenario.end]);
        }
        let world = Arc::clone(self);
        tokio::spawn(async move {
            world.time.sleep(delay).await;
            deliver(&world);
        });
    }
}
