//! The client that many callers share.

mod cleanup;
mod place;
mod queue;

use alloc::{boxed::Box, sync::Arc};
use core::{fmt, time::Duration};

use tenure_core::{Instant, LeaseConfig, LeaseConfigBuilder, Wait};

pub use self::cleanup::Cleanup;
use self::{
    cleanup::{CallState, Spawn, SpawnOnDrop},
    place::{Place, Queues},
};
use crate::{
    alarm::after, backend::Backend, call::Driver, config, endpoint::EndpointBackend, error::Error,
    guard::Guard, host::Host, mutex::Mutex, post::Post, requests::Requests,
};

/// The bounds of [`reply_allowance`].
const SHORTEST_ALLOWANCE: Duration = Duration::from_millis(100);
const LONGEST_ALLOWANCE: Duration = Duration::from_secs(1);

/// How often [`Client::finish_releases`] looks whether the calls have ended. It runs once in a
/// program's life, so a notification would not repay its cost in every call.
const SHUTDOWN_POLL: Duration = Duration::from_millis(10);

/// A client of one store for any number of concurrent calls. Creating it does no I/O, and its
/// clones share their queues.
///
/// Its calls are `Send` if the host, the backend and the work are, and the first two are `Sync`.
#[derive(Clone)]
pub struct Client<H: Host, B: Backend> {
    host: H,
    backend: B,
    spawn: Arc<Spawn<H, B>>,
    queues: Arc<Mutex<Queues>>,
    settings: LeaseConfigBuilder,
}

impl<H: Host, P: Post + Clone> Client<H, EndpointBackend<P>> {
    /// Creates a client of a lock endpoint. See [`new`](Self::new) for `spawn`.
    pub fn endpoint(
        host: H,
        post: P,
        spawn: impl Fn(Cleanup<H, EndpointBackend<P>>) + Send + Sync + 'static,
    ) -> Self {
        let settings = tenure_dialects::endpoint::configure(LeaseConfig::builder());
        Self { settings, ..Self::new(host, EndpointBackend(post), spawn) }
    }
}

impl<H: Host, B: Backend + Clone> Client<H, B> {
    /// Creates a client of any backend.
    ///
    /// `spawn` runs the release of a dropped call in the background. Pass `Tokio::spawn`,
    /// `Js::spawn`, or a function for your executor, which must neither block nor panic. With
    /// [`drop`], such a lease expires.
    pub fn new(host: H, backend: B, spawn: impl Fn(Cleanup<H, B>) + Send + Sync + 'static) -> Self {
        let settings = LeaseConfig::builder().retry_refusals(true);
        Self { host, backend, spawn: Arc::new(spawn), queues: Arc::default(), settings }
    }

    /// Changes the leases' timings, such as the TTL, whose default is 30 s. Earlier clones keep
    /// theirs.
    ///
    /// # Errors
    ///
    /// [`Error::Invalid`], which says what to change.
    pub fn configure(
        mut self,
        change: impl FnOnce(LeaseConfigBuilder) -> LeaseConfigBuilder,
    ) -> Result<Self, Error> {
        self.settings = change(self.settings);
        config::build::<H>(self.settings)?;
        Ok(self)
    }

    /// Waits for the lock `name`, runs `work` while renewing the lease, and releases it. The wait
    /// continues while the store is unreachable.
    ///
    /// The callers of a name get it in the order in which their calls were first polled. It is not
    /// reentrant: work that waits for its own lock waits forever.
    ///
    /// Work that ends before the deadline gives its value, even if the release is not confirmed
    /// within one attempt timeout (at most 5 s by default).
    ///
    /// # Errors
    ///
    /// [`Error::Lost`] if the lease ended before the work, which is then dropped. After any other
    /// error, the work has not started.
    ///
    /// # Cancel safety
    ///
    /// Dropping the call, or a panic in the work, drops the work and then releases the lock in the
    /// background, which [`finish_releases`](Self::finish_releases) awaits. Only a fence protects
    /// SQL or tasks that the work had started.
    pub fn with<F: Future>(
        &self,
        name: &str,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> impl Future<Output = Result<F::Output, Error>> {
        self.with_timeout(name, Duration::MAX, work)
    }

    /// Like [`with`](Self::with), but does not wait for another holder, or behind another call of
    /// this client. A request without a reply is repeated for about half of the TTL, because the
    /// store may have granted it.
    ///
    /// # Errors
    ///
    /// Those of `with`, and [`Error::Busy`].
    pub fn try_with<F: Future>(
        &self,
        name: &str,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> impl Future<Output = Result<F::Output, Error>> {
        self.with_timeout(name, Duration::ZERO, work)
    }

    /// Like [`with`](Self::with), but waits for the lock for at most `timeout`, which includes the
    /// time behind this client's other calls. It does not limit the work. Outstanding replies can
    /// add up to 0.2 s, and with a slow store up to 1.1 s. With zero, this is
    /// [`try_with`](Self::try_with).
    ///
    /// If only another waiter's reservation has kept it from a free lock, it ends with one try,
    /// which adds a round trip and at most 1 s.
    ///
    /// # Errors
    ///
    /// Those of `with`, and [`Error::Busy`].
    pub async fn with_timeout<F: Future>(
        &self,
        name: &str,
        timeout: Duration,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> Result<F::Output, Error> {
        let now = self.host.now();
        let deadline = (!timeout.is_zero()).then(|| after(now, timeout));

        // Declared before the call, so that it is dropped after the work.
        let mut on_drop = SpawnOnDrop { spawn: &*self.spawn, state: None };
        let state = on_drop.state.insert(self.join(name, now)?);

        let admission = state.place.wait(deadline).await?;
        state.driver.store.inherit(admission.waiting_since, admission.last_token);

        // Even a caller that is admitted just before its deadline gets time for one reply.
        let earliest_end = after(self.host.now(), reply_allowance(admission.round_trip));
        let wait = deadline.map_or(Wait::Once, |end| Wait::Until(end.max(earliest_end)));
        state.call().run(name, wait, SHORTEST_ALLOWANCE, work).await
    }

    /// Waits until the calls of this client and its clones have ended and released their locks, for
    /// at most `timeout`. Returns `false` if the time ran out first, as when the store is
    /// unreachable. A release that fails permanently counts as ended. A lock that is left behind
    /// expires with its TTL.
    ///
    /// Await it before `main` returns, and before you close the pool: a runtime that shuts down
    /// drops the background tasks that release the locks of dropped calls, and that withdraw their
    /// acquires and reservations.
    ///
    /// It also waits for calls that still run, because a task that was just aborted may not have
    /// dropped its call yet. It never stops a call, or frees a lock whose work is running, so end
    /// your long calls first. The client stays usable.
    pub async fn finish_releases(&self, timeout: Duration) -> bool {
        let deadline = after(self.host.now(), timeout);
        while !self.queues.lock().is_idle() {
            let time_left = deadline.saturating_since(self.host.now());
            if time_left.is_zero() {
                return false;
            }
            self.host.sleep(time_left.min(SHUTDOWN_POLL)).await;
        }
        true
    }

    fn join(&self, name: &str, now: Instant) -> Result<Box<CallState<H, B>>, Error> {
        if name.is_empty() {
            return Err(Error::invalid("a lock needs a name of at least one byte"));
        }
        let config = config::build::<H>(self.settings)?;

        let name = Arc::from(name);
        let requests = Requests::new(self.backend.clone(), config, Arc::clone(&name));
        let driver = Driver::new(self.host.clone(), requests);
        let place = Place::join(self.host.clone(), &self.queues, name, now);
        Ok(Box::new(CallState { driver, config, place }))
    }
}

/// Returns how long a caller waits for its first reply, even if its time is up.
///
/// Under overload, a caller is about to leave when it reaches the front. Without this, each grant
/// would come too late, and nobody would be served.
fn reply_allowance(round_trip: Duration) -> Duration {
    round_trip.saturating_mul(2).clamp(SHORTEST_ALLOWANCE, LONGEST_ALLOWANCE)
}

impl<H: Host, B: Backend> fmt::Debug for Client<H, B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("settings", &self.settings).finish_non_exhaustive()
    }
}
