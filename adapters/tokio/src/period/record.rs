//! Reads and writes a job's *record*, the time until which the job counts as done. The store keeps
//! it as the token of a fence, in Unix seconds, so it can only rise.

use std::{
    fmt,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use tenure_core::{Failure, PeriodCheck, PeriodStep, RecordFailure, Token, Wait};
use tenure_store::{ErrorKind, FenceError, LockName, Store, StoreError, period_fence};
use tokio::time::{Instant, sleep, timeout};

use crate::context::LockContext;

/// The shortest timeout of one request. A fence can take several round trips.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The time that the check gets even if the wait for the lock has used up the caller's timeout.
const SHORTEST_CHECK: Duration = Duration::from_secs(1);

/// The time that the release gets in that case, if the job does not run.
const SHORTEST_RELEASE: Duration = Duration::from_millis(250);

/// The record of one job.
#[derive(Clone)]
pub(super) struct Record {
    pub(super) store: Arc<dyn Store>,
    pub(super) name: LockName,
    pub(super) background: bool,
    /// The job's lock, unless the caller acquires it by itself.
    lock: Option<Arc<LockContext>>,
}

impl Record {
    pub(super) fn new(
        store: Arc<dyn Store>,
        name: LockName,
        background: bool,
    ) -> Result<Self, StoreError> {
        store.fences().ok_or_else(no_fences)?;
        Ok(Self { store, name, background, lock: None })
    }

    pub(super) fn of_lock(lock: &Arc<LockContext>) -> Result<Self, StoreError> {
        let record = Self::new(Arc::clone(&lock.store), lock.name.clone(), lock.background)?;
        Ok(Self { lock: Some(Arc::clone(lock)), ..record })
    }

    /// Sends the requests of `check` for no longer than `wait` allows, and returns its decision.
    pub(super) async fn drive(
        &self,
        mut check: PeriodCheck,
        wait: Wait,
    ) -> Result<PeriodStep, StoreError> {
        let started = Instant::now();
        let limit = self.time_limit(wait);
        while let PeriodStep::Raise { seconds } = check.poll() {
            let time_left = limit.saturating_sub(started.elapsed());
            let higher = self.raise(&check, seconds, time_left).await?;
            check.handle(time_of_day(), higher);
        }
        Ok(check.poll())
    }

    fn time_limit(&self, wait: Wait) -> Duration {
        match (&self.lock, wait) {
            // A single try retries its acquire for half the TTL, so its check gets the same time.
            (Some(lock), Wait::Once) => SHORTEST_CHECK.max(lock.config.ttl() / 2),
            (Some(lock), Wait::Until(end)) => SHORTEST_CHECK.max(end.saturating_since(lock.now())),
            _ => Duration::MAX,
        }
    }

    /// Returns how much longer `wait` allows for the release of the job's lock.
    pub(super) fn time_for_release(&self, wait: Wait) -> Duration {
        match (&self.lock, wait) {
            (Some(lock), Wait::Once) => lock.config.attempt_timeout(),
            (Some(lock), Wait::Until(end)) => {
                SHORTEST_RELEASE.max(end.saturating_since(lock.now()))
            }
            _ => Duration::MAX,
        }
    }

    /// Raises the record to `seconds`. Returns the record instead if it is higher.
    async fn raise(
        &self,
        check: &PeriodCheck,
        seconds: u64,
        limit: Duration,
    ) -> Result<Option<u64>, StoreError> {
        let fences = self.store.fences().ok_or_else(no_fences)?;
        let resource = period_fence(&self.name);
        let token = Token::new(seconds).unwrap_or(Token::MAX);

        let config = self.lock.as_ref().map(|lock| lock.config);
        let ttl = config.map(|config| config.ttl()).unwrap_or_default();
        let attempt_timeout = config.map(|config| config.attempt_timeout()).unwrap_or_default();
        let request_timeout = attempt_timeout.max(REQUEST_TIMEOUT);

        let started = Instant::now();
        let time_left = || limit.saturating_sub(started.elapsed());
        let mut logged_kind = None;
        loop {
            let request = timeout(request_timeout.min(time_left()), fences.admit(&resource, token));
            let error = match request.await {
                Ok(Ok(())) => return Ok(None),
                Ok(Err(FenceError::Stale(stale))) => return Ok(Some(stale.highest.get())),
                Ok(Err(FenceError::Store(error))) => error,
                Ok(Err(other)) => StoreError::unknown(other),
                Err(_) => StoreError::unknown("the store did not answer in time"),
            };

            if logged_kind != Some(error.kind()) {
                logged_kind = Some(error.kind());
                tracing::warn!(lock = %self.name, %error, "a request for the period's record failed");
            }
            if let Some(lock) = &self.lock {
                lock.notify_failure(&error);
            }

            match check.retry(classify(&error), started.elapsed(), ttl) {
                Some(pause) if pause < time_left() => sleep(pause).await,
                Some(_) | None => return Err(error),
            }
        }
    }
}

impl fmt::Debug for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut record = f.debug_struct("Record");
        record.field("name", &self.name).field("store", &self.store).finish_non_exhaustive()
    }
}

fn classify(error: &StoreError) -> RecordFailure {
    if !matches!(error.failure(), Failure::Refused { permanent: true, .. }) {
        RecordFailure::Temporary
    } else if matches!(error.kind(), ErrorKind::Authentication | ErrorKind::Permission) {
        RecordFailure::Denied
    } else {
        RecordFailure::Permanent
    }
}

fn no_fences() -> StoreError {
    StoreError::unsupported(
        "this store has no fences, in which the record is kept: use another store, such as a \
         single Redis server",
    )
}

#[expect(clippy::disallowed_methods, reason = "it selects a period, and never times a lease")]
pub(super) fn time_of_day() -> Duration {
    since_epoch(SystemTime::now())
}

pub(super) fn since_epoch(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default()
}

pub(super) fn system_time(seconds: u64) -> SystemTime {
    /// The end of the year 9999, which every platform can represent and print.
    const LATEST: u64 = 253_402_300_799;
    UNIX_EPOCH + Duration::from_secs(seconds.min(LATEST))
}
