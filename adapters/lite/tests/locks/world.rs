//! A simulated host and store in tokio's virtual time. Plain numbers for times are milliseconds.

use std::{
    collections::HashMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use tenure_core::{Refusal, Seniority};
use tenure_lite::{Host, Instant};
use tokio::{sync::broadcast, time};

pub(crate) const TTL: u64 = 30_000;
pub(crate) const GRACE: u64 = 3_000;
/// The attempt timeout.
pub(crate) const ATTEMPT: u64 = 5_000;
/// The TTL without the drift, the store's resolution and the host's margin.
pub(crate) const USABLE: u64 = TTL - 30 - 1 - 20;

/// The value that a client of another library gives its lock.
const FOREIGN: &str = "foreign";

pub(crate) const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(crate) async fn sleep(millis: u64) {
    time::sleep(ms(millis)).await;
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Kind {
    Acquire,
    Renew,
    Release,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Fault {
    LoseRequest,
    LoseReply,
    DelayRequest(u64),
    DelayReply(u64),
    Refuse,
}

/// The store's reply.
pub(crate) enum Verdict {
    /// The lock was granted with this token.
    Granted(u64),
    /// One of `busy`, `renewed`, `released` and `gone`.
    Word(&'static str),
    /// A waiter's acquire was refused for this cause.
    Busy(Refusal),
    Refused,
}

#[derive(Clone)]
pub(crate) struct World {
    start: time::Instant,
    state: Arc<Mutex<State>>,
    /// The names of released locks.
    pub(crate) releases: broadcast::Sender<String>,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) random: fastrand::Rng,
    /// The time that the clock has counted, but timers have not.
    paused: u64,
    /// How long a request takes to the store, and its reply back.
    pub(crate) transit: u64,
    pub(crate) locks: HashMap<String, Holder>,
    pub(crate) reservations: HashMap<String, Reservation>,
    /// The last token of each counter.
    pub(crate) counters: HashMap<String, u64>,
    /// The faults to inject. Each applies once, to the next request of its kind.
    pub(crate) faults: Vec<(Kind, Fault)>,
    /// The fault of every acquire that ignores reservations.
    pub(crate) fault_of_tries: Option<Fault>,
    /// Whether the link is cut, so that every request is lost.
    pub(crate) is_cut: bool,
    /// Whether a stream takes any command at once.
    pub(crate) has_large_buffers: bool,
    /// The requests that the store has executed, with the names of their locks.
    pub(crate) requests: Vec<(Kind, String)>,
    pub(crate) warnings: Vec<String>,
    pub(crate) connects: usize,
    /// How many streams or HTTP requests the clients have open.
    pub(crate) open: usize,
    /// How many timers the clients have started.
    pub(crate) sleeps: usize,
}

pub(crate) struct Holder {
    pub(crate) nonce: String,
    token: u64,
    until: u64,
}

pub(crate) struct Reservation {
    pub(crate) id: u64,
    since: u64,
    until: u64,
}

/// An open stream or request, which is counted in [`State::open`] until it is dropped.
pub(crate) struct Open(pub(crate) World);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.state().open -= 1;
    }
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let state =
            State { random: fastrand::Rng::with_seed(seed), transit: 10, ..State::default() };
        let releases = broadcast::Sender::new(64);
        Self { start: time::Instant::now(), state: Arc::new(state.into()), releases }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    pub(crate) fn open(&self) -> Open {
        self.state().open += 1;
        Open(self.clone())
    }

    pub(crate) fn millis(&self) -> u64 {
        self.start.elapsed().as_millis() as u64 + self.state().paused
    }

    /// Lets time pass as a suspend or blocking code does.
    pub(crate) fn pause(&self, millis: u64) {
        self.state().paused += millis;
    }

    /// Returns a random number below `bound`.
    pub(crate) fn below(&self, bound: u64) -> u64 {
        self.state().random.u64(..bound)
    }

    /// Returns the token of the lock's current holder.
    pub(crate) fn holder(&self, name: &str) -> Option<u64> {
        let now = self.millis();
        self.state().locks.get(name).filter(|holder| now < holder.until).map(|holder| holder.token)
    }

    /// Leaves the reservation of a long waiter that has just died.
    pub(crate) fn reserve_for_a_dead_waiter(&self, name: &str) {
        let until = self.millis() + Seniority::TTL.as_millis() as u64;
        self.state().reservations.insert(name.into(), Reservation { id: 1, since: 0, until });
    }

    /// Holds a lock for `millis` without a token, and wakes nobody afterwards.
    pub(crate) fn lock_as_foreign_client(&self, name: &str, millis: u64) {
        let holder = Holder { nonce: FOREIGN.into(), token: 0, until: self.millis() + millis };
        self.state().locks.insert(name.into(), holder);
    }

    /// Carries a request to the store and its reply back. Returns `None` if either
    /// is lost. `names` has the lock's name, the name of its token counter, and the nonce.
    pub(crate) async fn request(&self, kind: Kind, names: [&str; 3], ttl: u64) -> Option<Verdict> {
        self.request_as(None, kind, names, ttl).await
    }

    /// Like [`request`](Self::request), for a waiter that respects reservations.
    pub(crate) async fn request_as(
        &self,
        waiter: Option<Seniority>,
        kind: Kind,
        [name, counter, nonce]: [&str; 3],
        ttl: u64,
    ) -> Option<Verdict> {
        let is_try = kind == Kind::Acquire && waiter.is_none();
        let fault_of_try = self.state().fault_of_tries.filter(|_| is_try);
        let fault = self.take_fault(kind).or(fault_of_try);
        let transit = self.state().transit;
        sleep(if let Some(Fault::DelayRequest(delay)) = fault { delay } else { transit }).await;
        let verdict = match fault {
            Some(Fault::LoseRequest) => return None,
            Some(Fault::Refuse) => Verdict::Refused,
            _ if waiter.is_some_and(|waiter| self.must_yield(name, waiter)) => {
                Verdict::Busy(Refusal::Reserved)
            }
            _ if waiter.is_some_and(|waiter| self.is_next_after_foreign(name, waiter)) => {
                Verdict::Busy(Refusal::Foreign)
            }
            _ => self.execute(kind, [name, counter, nonce], ttl),
        };
        sleep(if let Some(Fault::DelayReply(delay)) = fault { delay } else { transit }).await;
        (fault != Some(Fault::LoseReply)).then_some(verdict)
    }

    /// Returns the fault for the next request of this kind. While the link is cut, none is used up.
    fn take_fault(&self, kind: Kind) -> Option<Fault> {
        let mut state = self.state();
        if state.is_cut {
            return Some(Fault::LoseRequest);
        }

        let index = state.faults.iter().position(|(faulty, _)| *faulty == kind)?;
        let (_, fault) = state.faults.remove(index);
        Some(fault)
    }

    /// Applies the rules of [`Seniority`], and returns whether a free lock is refused.
    fn must_yield(&self, name: &str, waiter: Seniority) -> bool {
        let now = self.millis();
        let since = now - u64::from(waiter.age_ms);
        let is_free = self.holder(name).is_none();

        let reservations = &mut self.state().reservations;
        reservations.retain(|_, reservation| now < reservation.until);
        if reservations.get(name).is_some_and(|other| other.id != waiter.id && other.since <= since)
        {
            return is_free;
        }

        if is_free {
            reservations.retain(|_, reservation| reservation.id != waiter.id);
        } else if waiter.reserves {
            let until = now + waiter.reservation_ms();
            reservations.insert(name.into(), Reservation { id: waiter.id, since, until });
        }
        false
    }

    /// Returns whether `waiter` has the reservation, and the holder is foreign.
    fn is_next_after_foreign(&self, name: &str, waiter: Seniority) -> bool {
        let is_held = self.holder(name).is_some();
        let state = self.state();
        is_held
            && state.locks.get(name).is_some_and(|holder| holder.nonce == FOREIGN)
            && state.reservations.get(name).is_some_and(|reservation| reservation.id == waiter.id)
    }

    fn execute(&self, kind: Kind, [name, counter, nonce]: [&str; 3], ttl: u64) -> Verdict {
        let now = self.millis();
        let State { locks, counters, requests, .. } = &mut *self.state();
        requests.push((kind, name.into()));
        locks.retain(|_, holder| now < holder.until);

        let is_free = !locks.contains_key(name);
        match (kind, locks.get_mut(name).filter(|holder| holder.nonce == nonce)) {
            (Kind::Acquire, Some(own)) => Verdict::Granted(own.token),
            (Kind::Acquire, None) if is_free => {
                let last_token = counters.entry(counter.into()).or_default();
                *last_token += 1;
                let token = *last_token;
                locks.insert(name.into(), Holder { nonce: nonce.into(), token, until: now + ttl });
                Verdict::Granted(token)
            }
            (Kind::Acquire, None) => Verdict::Word("busy"),
            (Kind::Renew, Some(own)) => {
                own.until = now + ttl;
                Verdict::Word("renewed")
            }
            (Kind::Release, Some(_)) => {
                locks.remove(name);
                _ = self.releases.send(name.into());
                Verdict::Word("released")
            }
            (Kind::Renew | Kind::Release, None) => Verdict::Word("gone"),
        }
    }
}

impl Host for World {
    const CLOCK_MARGIN: Duration = ms(20);

    type Sleep = time::Sleep;

    fn now(&self) -> Instant {
        Instant::from_micros(self.millis() * 1_000)
    }

    fn sleep(&self, duration: Duration) -> time::Sleep {
        assert!(duration <= ms(1_000), "a sleep of {duration:?}");
        self.state().sleeps += 1;
        time::sleep(duration)
    }

    fn entropy(&self) -> [u8; 16] {
        self.state().random.u128(1..).to_le_bytes()
    }

    fn warn(&self, message: &dyn fmt::Display) {
        self.state().warnings.push(message.to_string());
    }
}
