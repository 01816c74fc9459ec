//! Drives one lease and its work: acquire, work, release.
//!
//! A *call* is one such sequence. A *step* is one result of the store's state machine or its I/O.

use alloc::{borrow::ToOwned as _, string::String, sync::Arc};
use core::{
    future::poll_fn,
    pin::pin,
    task::{Context, Poll},
    time::Duration,
};

use tenure_core::{
    Basis, DenyReason, Event, Failure, FastPoller, FastPollers, Held, Instant, LeaseConfig,
    LossReason, Refusal, Refusals, Wait,
};

use crate::{
    alarm::{Alarm, after},
    error::Error,
    grant::Grant,
    guard::Guard,
    host::Host,
    late_polls::LatePolls,
    store::{Machine, Step},
};

/// How many steps one poll takes, so that a stream that is always ready cannot block the executor.
const STEPS_PER_POLL: usize = 64;

static FAST_POLLERS: FastPollers = FastPollers::new();

/// Is notified of each step of a call.
pub(crate) trait Observer {
    fn observe(&self, _step: &Step, _config: &LeaseConfig) {}
}

impl Observer for () {}

/// The host, the store and what is known of the last lease. It outlasts a call.
pub(crate) struct Driver<H, S> {
    pub(crate) host: H,
    pub(crate) store: S,
    /// Whether the last acquire has yet to reach [`Event::Closed`]. Until then, the store may still
    /// have a lease for it.
    is_active: bool,
    /// The name of the last acquire.
    name: String,
    grant: Option<Arc<Grant>>,
}

impl<H: Host, S: Machine> Driver<H, S> {
    pub(crate) const fn new(host: H, store: S) -> Self {
        Self { host, store, is_active: false, name: String::new(), grant: None }
    }

    pub(crate) const fn is_active(&self) -> bool {
        self.is_active
    }

    /// Forgets the last acquire. A lease that it has in the store is left to expire.
    pub(crate) fn reset(&mut self) {
        self.store.reset();
        self.is_active = false;
    }

    /// Tells the guards that the lease is no longer held.
    fn stop_guards(&mut self) {
        if let Some(grant) = self.grant.take() {
            grant.set_deadline(Instant::ZERO);
        }
    }
}

/// One call of `with`, from the acquire to the release.
pub(crate) struct Call<'a, H: Host, S: Machine, O> {
    driver: &'a mut Driver<H, S>,
    config: LeaseConfig,
    observer: O,
    alarm: Alarm<H>,
    late_polls: LatePolls,
    /// The last failure of a request, until the lease is granted or has recovered.
    cause: Option<String>,
    /// The denial or the loss.
    error: Option<Error>,
    refusals: Refusals,
    /// Set while the wait polls often, because the holder is foreign.
    fast_poller: Option<FastPoller<'static>>,
    /// This call's grant, which the driver forgets when the lease ends.
    #[cfg(feature = "sqlx")]
    grant: Option<Arc<Grant>>,
}

impl<'a, H: Host, S: Machine, O: Observer> Call<'a, H, S, O> {
    pub(crate) fn new(driver: &'a mut Driver<H, S>, config: LeaseConfig, observer: O) -> Self {
        let late_polls = LatePolls::new(config.attempt_timeout());
        Self {
            driver,
            config,
            observer,
            alarm: Alarm::new(),
            late_polls,
            cause: None,
            error: None,
            refusals: Refusals::default(),
            fast_poller: None,
            #[cfg(feature = "sqlx")]
            grant: None,
        }
    }

    /// Acquires the lock, runs `work` and releases the lock. After a denial, it waits at most
    /// `withdrawal_timeout` for its requests to be withdrawn.
    pub(crate) async fn run<F: Future>(
        mut self,
        name: &str,
        wait: Wait,
        withdrawal_timeout: Duration,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> Result<F::Output, Error> {
        if self.driver.is_active {
            self.release_previous(name, wait).await?;
        }
        self.acquire(name, wait)?;

        let mut work = Some(work);
        let result = loop {
            let result = self.work(&mut work).await;
            if !matches!(result, Err(Error::Busy)) || !self.refusals.call_for_last_try(()) {
                break result;
            }
            self.begin_last_try(name).await?;
        };

        self.release();
        let timeout =
            if result.is_ok() { self.config.attempt_timeout() } else { withdrawal_timeout };
        let limit = after(self.driver.host.now(), timeout);
        // A loss is returned at once, so that the caller can stop what the work has started.
        self.close(limit, |call| matches!(call.error, Some(Error::Lost { .. }))).await;

        let error = match self.error.take() {
            Some(error) => error,
            None if self.driver.store.found_gone() => Error::lost(LossReason::Gone, None),
            None => return result,
        };

        #[cfg(feature = "sqlx")]
        if let Some(grant) = &self.grant {
            return Err(error.with_commits(grant.fenced_queue().commits()));
        }
        Err(error)
    }

    fn acquire(&mut self, name: &str, wait: Wait) -> Result<(), Error> {
        self.driver.store.acquire(&self.driver.host, self.config, name, wait)?;
        self.driver.is_active = true;
        name.clone_into(&mut self.driver.name);

        // An earlier wait's refusals do not count for this one.
        self.driver.store.take_refusal();
        self.refusals = Refusals::default();
        Ok(())
    }

    /// Starts the single try that ends a wait which only a reservation has kept from the lock (L23).
    async fn begin_last_try(&mut self, name: &str) -> Result<(), Error> {
        let limit = after(self.driver.host.now(), Refusal::LAST_TRY_TIMEOUT);
        self.close(limit, |_| false).await;
        self.error = None;
        if self.driver.is_active || self.driver.host.now() >= limit {
            let reason = DenyReason::Failed(Failure::NotSent);
            return Err(Error::Denied { reason, cause: self.cause.take() });
        }

        self.acquire(name, Wait::Once)?;
        if let Some(lease) = self.driver.store.lease() {
            lease.limit_wait(limit);
        }
        Ok(())
    }

    /// Releases a lease that the previous call has left in the store, because that call was
    /// dropped, lost the lease, or got no reply to its release.
    async fn release_previous(&mut self, name: &str, wait: Wait) -> Result<(), Error> {
        // A lease on the same name would block this call, so its release is never abandoned.
        let now = self.driver.host.now();
        let is_same = self.driver.name == name;
        let limit = match (wait, is_same) {
            (Wait::Forever, true) => Instant::NEVER,
            (Wait::Until(timeout), true) => timeout,
            (Wait::Until(timeout), false) => {
                self.attempt_deadline().min(after(now, timeout.saturating_since(now) / 2))
            }
            _ => self.attempt_deadline(),
        };

        self.release();
        self.close(limit, |_| false).await;
        if self.driver.is_active && !is_same {
            self.driver.reset();
        }
        self.error = None;
        let cause = self.cause.take();

        // If the timeout has passed, the lease would treat the acquire as a single try, which can
        // last much longer.
        let is_late = matches!(wait, Wait::Until(timeout) if timeout <= self.driver.host.now());
        if is_late || self.driver.is_active {
            return Err(Error::Denied { reason: DenyReason::Failed(Failure::NotSent), cause });
        }
        Ok(())
    }

    /// Waits for the grant, and polls the work while the lease is valid. The work is dropped on
    /// return. Without a grant, `start` is left as it was.
    async fn work<F: Future>(
        &mut self,
        start: &mut Option<impl FnOnce(Guard<H>) -> F>,
    ) -> Result<F::Output, Error> {
        let mut running = pin!(None);
        poll_fn(|cx| {
            let mut until = self.drive(cx);
            if let Some(error) = &self.error {
                return Poll::Ready(Err(error.clone()));
            }

            if start.is_some()
                && let Some(grant) = self.valid_grant().cloned()
            {
                let guard = Guard { host: self.driver.host.clone(), grant };
                running.set(start.take().map(|work| work(guard)));
            }

            if self.valid_grant().is_some()
                && let Some(work) = running.as_mut().as_pin_mut()
            {
                self.late_polls.expect_poll(until);
                if let Some(end) = self.renewal_head_start() {
                    until = until.min(end);
                } else if let Poll::Ready(value) = work.poll(cx) {
                    return Poll::Ready(Ok(value));
                }
            }

            self.alarm.wake_by(until, &self.driver.host, cx);
            Poll::Pending
        })
        .await
    }

    /// Reads the clock, and returns the grant if the lease is valid. It also updates the guards.
    fn valid_grant(&mut self) -> Option<&Arc<Grant>> {
        let Driver { host, store, grant: Some(grant), .. } = &*self.driver else { return None };
        let Held { basis: Basis::Term { until }, .. } = store.held(host.now())? else {
            return None;
        };
        if until > grant.deadline() {
            self.late_polls.renewed();
        }
        grant.set_deadline(until);
        Some(grant)
    }

    /// Returns until when the work waits for a renewal after a late poll. It gets its whole grace
    /// period.
    fn renewal_head_start(&self) -> Option<Instant> {
        if !self.driver.store.is_renewing() {
            return None;
        }
        let end = self.late_polls.head_start_end().min(self.driver.grant.as_ref()?.stop_time());
        (self.driver.host.now() < end).then_some(end)
    }

    pub(crate) fn release(&mut self) {
        self.driver.stop_guards();
        self.driver.store.release(self.driver.host.now());
    }

    fn attempt_deadline(&self) -> Instant {
        after(self.driver.host.now(), self.config.attempt_timeout())
    }

    /// Waits for [`Event::Closed`], until `limit` or until `gives_up`.
    async fn close(&mut self, limit: Instant, gives_up: fn(&Self) -> bool) {
        poll_fn(|cx| {
            let until = self.drive(cx);
            if !self.driver.is_active || gives_up(self) || self.driver.host.now() >= limit {
                return Poll::Ready(());
            }
            self.alarm.wake_by(until.min(limit), &self.driver.host, cx);
            Poll::Pending
        })
        .await;
    }

    /// Runs the store until it waits, and returns when to run it again. It stops at a loss, so that
    /// the work is dropped before a release is sent.
    pub(crate) fn drive(&mut self, cx: &mut Context<'_>) -> Instant {
        self.late_polls.polled(self.driver.host.now());

        for _ in 0..STEPS_PER_POLL {
            if !self.driver.is_active {
                break;
            }

            let step = self.driver.store.step(&self.driver.host, cx);
            self.observer.observe(&step, &self.config);
            if let Some(refusal) = self.driver.store.take_refusal() {
                self.refused(refusal);
            }

            match step {
                Step::Continue | Step::Replied { .. } => {}
                Step::Failed(message) => self.request_failed(message),
                Step::Event(Event::Lost { reason }) => {
                    self.driver.stop_guards();
                    let cause = self.late_polls.cause(self.cause.as_deref());
                    self.error = Some(Error::lost(reason, cause));
                    break;
                }
                Step::Event(event) => self.handle(event),
                Step::Wait(until) => return until.unwrap_or(Instant::NEVER),
            }
        }
        Instant::ZERO
    }

    /// Records a refusal, and polls often behind a foreign holder (L24).
    fn refused(&mut self, refusal: Refusal) {
        self.refusals.record((), refusal);

        self.fast_poller = FAST_POLLERS.admit(self.fast_poller.take(), refusal);
        if self.fast_poller.is_some()
            && let Some(lease) = self.driver.store.lease()
        {
            lease.poll_soon();
        }
    }

    /// Logs a failure, unless it repeats the last one. If a late poll explains it, that is logged.
    fn request_failed(&mut self, message: String) {
        if self.late_polls.explains_failures()
            && let Some(cause) = self.late_polls.cause(None)
        {
            self.driver.host.warn(&cause);
        } else if self.cause.as_ref() != Some(&message) {
            self.driver.host.warn(&message);
            self.cause = Some(message);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "guards follow the deadline, not events")]
    fn handle(&mut self, event: Event) {
        if matches!(event, Event::Acquired { .. } | Event::Denied { .. }) {
            self.fast_poller = None;
        }

        match event {
            Event::Acquired { token, .. } => {
                let proof = self.driver.store.proof();
                let grant = Grant::new(&self.driver.name, self.config, token, proof);
                self.driver.grant = Some(Arc::new(grant));
                self.cause = None;
                #[cfg(feature = "sqlx")]
                self.grant.clone_from(&self.driver.grant);
            }
            Event::Recovered { .. } => self.cause = None,
            Event::Denied { reason: DenyReason::Busy } => self.error = Some(Error::Busy),
            Event::Denied { reason } => {
                self.error = Some(Error::Denied { reason, cause: self.cause.clone() });
            }
            Event::TokenWentBack { seen, got } => self.driver.host.warn(&format_args!(
                "the store granted token {got} after {seen}, so it has lost data: a fence cannot \
                 tell two holders of one token apart, and rejects a lower token"
            )),
            Event::Closed => self.driver.is_active = false,
            _ => {}
        }
    }
}

impl<H: Host, S: Machine, O> Drop for Call<'_, H, S, O> {
    fn drop(&mut self) {
        self.driver.stop_guards();
    }
}
