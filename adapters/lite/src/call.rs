//! Drives one lease and its work: acquire, work, release.

use alloc::{borrow::ToOwned as _, string::String, sync::Arc};
use core::{
    future::poll_fn,
    pin::pin,
    task::{Context, Poll},
};

use tenure_core::{
    Basis, DenyReason, Event, Failure, Held, Instant, LeaseConfig, LossReason, Wait,
};

use crate::{
    alarm::{Alarm, after},
    error::Error,
    guard::{Grant, Guard},
    host::Host,
    store::{Step, Store},
};

/// How many steps one poll takes, so that a stream that is always ready cannot block the executor.
const STEPS_PER_POLL: usize = 64;

/// The state that outlasts a call.
pub(crate) struct Driver<H, S> {
    pub(crate) host: H,
    pub(crate) store: S,
    /// Whether an acquire has not reached [`Event::Closed`], so that it may have left a lease behind.
    is_active: bool,
    /// The name of the last acquire.
    name: String,
    grant: Option<Arc<Grant>>,
}

impl<H: Host, S: Store> Driver<H, S> {
    pub(crate) const fn new(host: H, store: S) -> Self {
        Self { host, store, is_active: false, name: String::new(), grant: None }
    }

    /// Leaves any lease to expire.
    pub(crate) fn reset(&mut self) {
        self.store.reset();
        self.is_active = false;
    }

    fn stop_guards(&mut self) {
        if let Some(grant) = self.grant.take() {
            grant.set_stop_time(Instant::ZERO);
        }
    }
}

pub(crate) struct Call<'a, H: Host, S: Store> {
    driver: &'a mut Driver<H, S>,
    config: LeaseConfig,
    alarm: Alarm<H>,
    /// The last failure of a request, until the lease is granted or has recovered.
    cause: Option<String>,
    /// The denial or the loss.
    error: Option<Error>,
}

impl<'a, H: Host, S: Store> Call<'a, H, S> {
    pub(crate) const fn new(driver: &'a mut Driver<H, S>, config: LeaseConfig) -> Self {
        Self { driver, config, alarm: Alarm::new(), cause: None, error: None }
    }

    pub(crate) async fn run<F: Future>(
        mut self,
        name: &str,
        wait: Wait,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> Result<F::Output, Error> {
        if self.driver.is_active {
            self.release_previous(name, wait).await?;
        }
        self.driver.store.acquire(&self.driver.host, self.config, name, wait)?;
        self.driver.is_active = true;
        name.clone_into(&mut self.driver.name);
        let result = self.work(work).await;
        self.release();
        let limit = self.attempt_deadline();
        // A loss is returned at once, so that the caller can stop what the work has started.
        self.close(limit, |call| matches!(call.error, Some(Error::Lost { .. }))).await;
        match self.error.take() {
            Some(error) => Err(error),
            None if self.driver.store.found_gone() => {
                Err(Error::Lost { reason: LossReason::Gone, cause: None })
            }
            None => result,
        }
    }

    /// Releases what a dropped call, a loss or an unconfirmed release has left.
    async fn release_previous(&mut self, name: &str, wait: Wait) -> Result<(), Error> {
        // A lease on the same name would block this call, so its release is never abandoned.
        let (now, is_same) = (self.driver.host.now(), self.driver.name == name);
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
        // The lease would take a timeout that has passed for a try, which can last much longer.
        let is_late = matches!(wait, Wait::Until(timeout) if timeout <= self.driver.host.now());
        if is_late || self.driver.is_active {
            return Err(Error::Denied { reason: DenyReason::Failed(Failure::NotSent), cause });
        }
        Ok(())
    }

    /// Waits for the grant, and polls the work while the lease is valid. The work is dropped on return.
    async fn work<F: Future>(
        &mut self,
        work: impl FnOnce(Guard<H>) -> F,
    ) -> Result<F::Output, Error> {
        let (mut start, mut running) = (Some(work), pin!(None));
        poll_fn(|cx| {
            let until = self.drive(cx);
            if let Some(error) = &self.error {
                return Poll::Ready(Err(error.clone()));
            }
            if start.is_some()
                && let Some(grant) = self.valid_grant()
            {
                let guard = Guard { host: self.driver.host.clone(), grant: Arc::clone(grant) };
                running.set(start.take().map(|work| work(guard)));
            }
            if self.valid_grant().is_some()
                && let Some(work) = running.as_mut().as_pin_mut()
                && let Poll::Ready(value) = work.poll(cx)
            {
                return Poll::Ready(Ok(value));
            }
            self.alarm.wake_by(until, &self.driver.host, cx);
            Poll::Pending
        })
        .await
    }

    /// Reads the clock, and returns the grant if the lease is valid. It also updates the guards.
    fn valid_grant(&self) -> Option<&Arc<Grant>> {
        let Driver { host, store, grant: Some(grant), .. } = &*self.driver else { return None };
        let Held { basis: Basis::Term { until }, .. } = store.held(host.now())? else {
            return None;
        };
        let stop_time = until.saturating_since(Instant::ZERO).saturating_sub(self.config.grace());
        grant.set_stop_time(after(Instant::ZERO, stop_time));
        Some(grant)
    }

    fn release(&mut self) {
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
    fn drive(&mut self, cx: &mut Context<'_>) -> Instant {
        for _ in 0..STEPS_PER_POLL {
            if !self.driver.is_active {
                break;
            }
            match self.driver.store.step(&self.driver.host, cx) {
                Step::Continue => {}
                Step::Failed(message) => {
                    if self.cause.as_ref() != Some(&message) {
                        self.driver.host.warn(&message);
                    }
                    self.cause = Some(message);
                }
                Step::Event(Event::Lost { reason }) => {
                    self.driver.stop_guards();
                    self.error = Some(Error::Lost { reason, cause: self.cause.clone() });
                    break;
                }
                Step::Event(event) => self.handle(event),
                Step::Wait(until) => return until.unwrap_or(Instant::NEVER),
            }
        }
        Instant::ZERO
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "guards follow the deadline, not events")]
    fn handle(&mut self, event: Event) {
        match event {
            Event::Acquired { token, .. } => {
                self.driver.grant = Some(Arc::new(Grant::new(token, self.driver.store.proof())));
                self.cause = None;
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

impl<H: Host, S: Store> Drop for Call<'_, H, S> {
    fn drop(&mut self) {
        self.driver.stop_guards();
        if self.driver.is_active {
            self.driver.store.disconnect(self.driver.host.now());
        }
    }
}
