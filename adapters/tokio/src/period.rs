//! The record of which periods a job has completed.
//!
//! The record is the fence `NAME~done`, whose token is a time in Unix seconds. A fence is durable and
//! only rises, so a period that is done stays done (invariant S40).

use std::{
    error::Error,
    fmt,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use tenure_core::{Failure, Token};
use tenure_store::{EmptyName, ErrorKind, FenceError, LockName, Store, StoreError};
use tokio::time::{Instant, sleep};

use crate::{
    error::{AcquireError, Lost},
    process::thread,
};

/// How long a request for the record is retried, and the pause between attempts.
const RETRY_FOR: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// How often a job may run, for [`Lock::once_per`](crate::Lock::once_per).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct Period {
    length: Duration,
    offset: Duration,
    due: Option<SystemTime>,
    rule: Rule,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The period is recorded after a successful run.
    UntilSuccess,
    /// The period is recorded before the run.
    OneAttempt,
    /// The start of the run plus the length is recorded before the run.
    MinimumInterval,
}

impl Period {
    /// Returns periods of this length, counted from the Unix epoch: a day begins at midnight UTC.
    /// The length must be a whole number of seconds, and at least one.
    pub const fn of(length: Duration) -> Self {
        Self { length, offset: Duration::ZERO, due: None, rule: Rule::UntilSuccess }
    }

    /// Returns a minimum time between the starts of two runs, for a schedule without a fixed period.
    /// A run that fails counts too. The record has whole seconds, so the next run may be held off for
    /// up to a second longer.
    #[doc(alias = "lockAtLeastFor")]
    pub const fn at_least(interval: Duration) -> Self {
        Self { rule: Rule::MinimumInterval, ..Self::of(interval) }
    }

    /// Moves the boundaries between periods later by `offset`, a whole number of seconds. Use it if the
    /// job is scheduled close to a boundary.
    pub const fn offset(self, offset: Duration) -> Self {
        Self { offset, ..self }
    }

    /// Selects the period by the time for which the job was scheduled instead of by the clock. Use it
    /// if a start can be delayed past a boundary.
    pub const fn due(self, time: SystemTime) -> Self {
        Self { due: Some(time), ..self }
    }

    /// Records the period before the run instead of after its success. The job then runs *at most*
    /// once in a period, and a run that fails is not retried.
    pub const fn no_retry(self) -> Self {
        match self.rule {
            Rule::UntilSuccess => Self { rule: Rule::OneAttempt, ..self },
            Rule::OneAttempt | Rule::MinimumInterval => self,
        }
    }

    /// Reads the clock and returns the current period of the job `name`, for a caller that acquires
    /// the lock by itself. Call it *before* waiting for the lock, so that a long wait does not move
    /// the caller into the next period.
    ///
    /// # Errors
    ///
    /// The period or the name is invalid, or the store has no fences.
    pub fn current(self, store: impl Store, name: impl AsRef<[u8]>) -> Result<Due, TurnError> {
        let name = LockName::new(name).map_err(TurnError::Name)?;
        let background = store.uses_background_thread();
        self.current_in(Arc::new(store), name, background)
    }

    pub(crate) fn current_in(
        self,
        store: Arc<dyn Store>,
        name: LockName,
        background: bool,
    ) -> Result<Due, TurnError> {
        let fraction = self.rule != Rule::MinimumInterval && self.length.subsec_nanos() != 0;
        if self.length.is_zero() || fraction {
            return Err(TurnError::InvalidPeriod(self.length));
        }
        if self.offset.subsec_nanos() != 0 {
            return Err(TurnError::InvalidPeriod(self.offset));
        }
        store.fences().ok_or_else(no_fences)?;
        let time = self.due.map_or_else(time_of_day, since_epoch);
        Ok(Due { store, name, background, period: self, time })
    }
}

/// One period of one job, from [`Period::current`].
#[derive(Clone, Debug)]
pub struct Due {
    store: Arc<dyn Store>,
    name: LockName,
    background: bool,
    period: Period,
    /// The time that selects the period, since the Unix epoch.
    time: Duration,
}

/// The result of [`Due::begin`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "the caller either runs the job or does not")]
#[must_use]
pub enum Begin {
    /// The job has to run.
    Run,
    /// The period is done, or a later one has begun.
    Done {
        /// The earliest time for which the job can run again.
        until: SystemTime,
    },
}

impl Due {
    /// Returns the start of the period.
    #[must_use]
    pub fn start(&self) -> SystemTime {
        system_time(self.bounds().0)
    }

    /// Returns the end of the period, which is the start of the next.
    #[must_use]
    pub fn end(&self) -> SystemTime {
        system_time(self.bounds().1)
    }

    /// Asks the record whether the job has to run. Call it while holding the lock, and after
    /// [`Begin::Run`] check that the lease is still held.
    ///
    /// # Errors
    ///
    /// [`TurnError::Store`] if the store refuses, or does not answer within 30 s.
    /// [`TurnError::RecordAhead`] if the record is more than two periods ahead of the clock.
    pub fn begin(&self) -> impl Future<Output = Result<Begin, TurnError>> + Send + use<> {
        let due = self.clone();
        on_driving_thread(self.background, async move {
            let (start, end) = due.bounds();
            // The fence decides by a write, because a read could come from a replica that lags.
            if let Some(recorded) = due.raise(start, false).await? {
                return due.done_until(recorded);
            }
            let end = match due.period.rule {
                Rule::UntilSuccess => return Ok(Begin::Run),
                Rule::OneAttempt => end,
                Rule::MinimumInterval if due.period.due.is_some() => end,
                Rule::MinimumInterval => round_up(due.now().saturating_add(due.period.length)),
            };
            due.raise(end, false).await?.map_or(Ok(Begin::Run), |recorded| due.done_until(recorded))
        })
    }

    /// Records that the job has succeeded in this period. Call it before releasing the lock. It does
    /// nothing if [`begin`](Self::begin) has recorded the run already.
    ///
    /// # Errors
    ///
    /// [`TurnError::Store`] if the store refuses, or does not answer within 30 s. A refused login or a
    /// missing permission is retried for that long too. The job may then run again in this period.
    pub fn finish(&self) -> impl Future<Output = Result<(), TurnError>> + Send + use<> {
        let due = self.clone();
        on_driving_thread(self.background, async move {
            if due.period.rule == Rule::UntilSuccess {
                due.raise(due.bounds().1, true).await?;
            }
            Ok(())
        })
    }

    /// Returns the period's start and end in Unix seconds.
    fn bounds(&self) -> (u64, u64) {
        let Period { length, offset, rule, .. } = self.period;
        let time = self.time.as_secs();
        if rule == Rule::MinimumInterval {
            return (time, round_up(self.time.saturating_add(length)));
        }
        let length = length.as_secs();
        let (phase, offset) = (time % length, offset.as_secs() % length);
        let elapsed = phase.checked_sub(offset).unwrap_or_else(|| length - (offset - phase));
        (time.saturating_sub(elapsed), time.saturating_add(length - elapsed))
    }

    fn now(&self) -> Duration {
        time_of_day().max(self.time)
    }

    /// Reports a record that a wrong clock has written as an error, since it would otherwise skip the
    /// job in silence until that time.
    fn done_until(&self, recorded: u64) -> Result<Begin, TurnError> {
        let plausible = self.now().saturating_add(self.period.length.saturating_mul(2));
        if recorded > round_up(plausible) {
            let ahead = Duration::from_secs(recorded - self.now().as_secs());
            return Err(TurnError::RecordAhead { name: self.name.clone(), ahead });
        }
        Ok(Begin::Done { until: system_time(recorded) })
    }

    /// Raises the record to `seconds`. Returns the record instead if it is higher.
    async fn raise(&self, seconds: u64, has_run: bool) -> Result<Option<u64>, StoreError> {
        let fences = self.store.fences().ok_or_else(no_fences)?;
        let resource = [self.name.as_bytes(), b"~done"].concat();
        let token = Token::new(seconds.max(1)).unwrap_or(Token::MAX);
        let started = Instant::now();
        loop {
            let error = match fences.admit(&resource, token).await {
                Ok(()) => return Ok(None),
                Err(FenceError::Stale(stale)) => return Ok(Some(stale.highest.get())),
                Err(FenceError::Store(error)) => error,
                Err(other) => StoreError::unknown(other),
            };
            let permanent = matches!(error.failure(), Failure::Refused { permanent: true, .. });
            // Giving up after the job would repeat it, and these are often repaired within seconds.
            let may_pass = has_run
                && matches!(error.kind(), ErrorKind::Authentication | ErrorKind::Permission);
            if (permanent && !may_pass) || started.elapsed() >= RETRY_FOR {
                return Err(error);
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

/// The error of running a job once per period.
#[derive(Debug)]
#[non_exhaustive]
pub enum TurnError {
    /// The lock was not acquired.
    Acquire(AcquireError),
    /// This length or offset is not a whole number of seconds, or the length is zero.
    InvalidPeriod(Duration),
    /// The name is empty.
    Name(EmptyName),
    /// The store has no fences, refused the request for the record, or did not answer it.
    Store(StoreError),
    /// The record is more than two periods ahead of this machine's clock.
    #[non_exhaustive]
    RecordAhead {
        /// The name of the lock.
        name: LockName,
        /// How far the record is ahead.
        ahead: Duration,
    },
    /// The lease was lost before the job could start.
    Lost(Lost),
}

impl TurnError {
    /// Returns the cause of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Acquire(error) => error.kind(),
            Self::InvalidPeriod(_) | Self::Name(_) => ErrorKind::InvalidArgument,
            Self::Store(error) => error.kind(),
            Self::RecordAhead { .. } => ErrorKind::Other,
            Self::Lost(error) => error.kind(),
        }
    }

    /// Returns the server's own error code, if it gave one.
    #[must_use]
    pub fn code(&self) -> Option<&str> {
        match self {
            Self::Acquire(error) => error.code(),
            Self::Store(error) => error.code(),
            Self::InvalidPeriod(_) | Self::Name(_) | Self::RecordAhead { .. } | Self::Lost(_) => {
                None
            }
        }
    }
}

impl From<AcquireError> for TurnError {
    fn from(error: AcquireError) -> Self {
        Self::Acquire(error)
    }
}

impl From<StoreError> for TurnError {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

impl fmt::Display for TurnError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acquire(error) => error.fmt(f),
            Self::InvalidPeriod(value) => write!(
                f,
                "a period must be at least one second long, and its length and offset must be whole \
                 seconds, not {value:?}"
            ),
            Self::Name(error) => error.fmt(f),
            Self::Store(error) => write!(f, "cannot record the period: {error}"),
            Self::RecordAhead { name, ahead } => write!(
                f,
                "the job \"{name}\" is recorded as done for the next {}, which is more than two \
                 periods: a machine's clock is wrong, or the period was shortened; correct the \
                 clocks, and then wait, give the job another name, or delete the fence \
                 \"{name}~done\" with the store's own client",
                rounded(*ahead)
            ),
            Self::Lost(error) => error.fmt(f),
        }
    }
}

impl Error for TurnError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Acquire(error) => error.source(),
            Self::Store(error) => error.source(),
            Self::InvalidPeriod(_) | Self::Name(_) | Self::RecordAhead { .. } | Self::Lost(_) => {
                None
            }
        }
    }
}

/// Runs `work`, which needs tokio's timers, on the runtime that drives the store's leases.
async fn on_driving_thread<T: Send + 'static>(
    background: bool,
    work: impl Future<Output = Result<T, TurnError>> + Send + 'static,
) -> Result<T, TurnError> {
    if background { thread::run(work).await? } else { work.await }
}

fn rounded(time: Duration) -> String {
    match time.as_secs() {
        seconds @ ..120 => format!("{seconds} seconds"),
        seconds @ ..7_200 => format!("{} minutes", seconds / 60),
        seconds @ ..172_800 => format!("{} hours", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

fn no_fences() -> StoreError {
    StoreError::unsupported(
        "this store has no fences, in which the record is kept: use another store, such as a \
         single Redis server",
    )
}

#[expect(clippy::disallowed_methods, reason = "it selects a period, and never times a lease")]
fn time_of_day() -> Duration {
    since_epoch(SystemTime::now())
}

fn since_epoch(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default()
}

fn round_up(time: Duration) -> u64 {
    time.as_secs().saturating_add((time.subsec_nanos() != 0).into())
}

fn system_time(seconds: u64) -> SystemTime {
    /// The end of the year 9999, which every platform can represent and print.
    const LATEST: u64 = 253_402_300_799;
    UNIX_EPOCH + Duration::from_secs(seconds.min(LATEST))
}
