use core::{cell::RefCell, fmt, future::poll_fn, task::Poll, time::Duration};

use embassy_sync::waitqueue::WakerRegistration;
use embassy_time::Timer;
use tenure_core::{LeaseConfig, Nonce};
use tenure_dialects::redis::client::internal::check_entropy;

use crate::{
    Error,
    error::Cause,
    slot::{Slot, State},
    waiters::Waiters,
};

/// The pause after a failed connect, until the runner's backoff is longer.
const RETRY_MILLIS: u64 = 250;

/// A [`Runner`](crate::Runner)'s connection, for a device that [sleeps](crate#deep-sleep).
///
/// Both methods are cancel-safe and need the runner to be polled. Limit them with
/// [`with_timeout`](embassy_time::with_timeout).
#[derive(Clone, Copy)]
pub struct Link<'a, const N: usize> {
    pub(crate) slots: [&'a Slot<'a>; N],
    pub(crate) state: &'a RefCell<LinkState>,
}

/// The state that links share with the runner.
pub(crate) struct LinkState {
    pub(crate) attempt_timeout: Duration,
    /// The entropy of a caller that waits for a connection.
    pub(crate) wanted: Option<Nonce>,
    pub(crate) runner: WakerRegistration,
    result: Option<Result<(), Error>>,
    waiters: Waiters,
}

/// Withdraws the request for a connection when dropped. Any other caller then repeats it.
struct ConnectRequest<'a>(&'a RefCell<LinkState>);

impl<const N: usize> Link<'_, N> {
    /// Connects, and waits until the login and the check of the server have passed. It keeps trying
    /// while the server is unreachable, busy or a replica. A connection that is ready is not
    /// tested. A server that [evicts held locks](crate::Options::allow_eviction) passes, because only
    /// acquires are refused there.
    ///
    /// `entropy` must be unique, as for [`Lock::acquire`](crate::Lock::acquire). It tells this
    /// connection's replies from older ones.
    ///
    /// # Errors
    ///
    /// [`Error`] if `entropy` is all zeros, or the server is unsafe or refuses permanently.
    pub async fn connect(&self, entropy: [u8; 16]) -> Result<(), Error> {
        check_entropy(entropy).map_err(|error| Error(Cause::Usage(error)))?;
        loop {
            match self.connect_once(Nonce::from_bytes(entropy)).await {
                Err(error) if !error.is_permanent() => Timer::after_millis(RETRY_MILLIS).await,
                result => return result,
            }
        }
    }

    /// Waits until nothing is left to send: no lock is held or being acquired, and every release
    /// has ended, including those of dropped guards and cancelled acquires. If the server is
    /// unreachable, a release is retried for about one TTL.
    pub async fn idle(&self) {
        let closed = |state: &State| state.is_closed.then_some(());
        poll_fn(|cx| {
            let is_idle = self.slots.iter().all(|slot| slot.poll_until(cx, closed).is_ready());
            if is_idle { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    /// Asks the runner for a connection, and waits for the result of one attempt.
    async fn connect_once(&self, nonce: Nonce) -> Result<(), Error> {
        let wanted = ConnectRequest(self.state);
        wanted.0.borrow_mut().result = None;
        poll_fn(|cx| {
            let mut state = wanted.0.borrow_mut();
            if let Some(result) = state.result {
                return Poll::Ready(result);
            }

            let is_first_caller = state.wanted.is_none();
            state.wanted = Some(nonce);
            if is_first_caller {
                state.runner.wake();
            }
            state.waiters.register(cx);
            Poll::Pending
        })
        .await
    }
}

impl LinkState {
    pub(crate) fn new(config: &LeaseConfig) -> RefCell<Self> {
        RefCell::new(Self {
            attempt_timeout: config.attempt_timeout(),
            wanted: None,
            runner: WakerRegistration::new(),
            result: None,
            waiters: Waiters::default(),
        })
    }

    /// Passes the result of a connect to the callers that wait for one.
    pub(crate) fn finish(&mut self, result: Result<(), Error>) {
        self.wanted = None;
        self.result = Some(result);
        self.waiters.wake();
    }
}

impl Drop for ConnectRequest<'_> {
    fn drop(&mut self) {
        let mut state = self.0.borrow_mut();
        state.wanted = None;
        state.waiters.wake();
    }
}

impl<const N: usize> fmt::Debug for Link<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Link").finish_non_exhaustive()
    }
}
