//! One acquire for every combination of names, modes and periods.

use std::time::Duration;

use tenure_core::Access;

use crate::{
    engine::Usage,
    error::{AcquireError, LockError},
    lock::Lock,
    long_wait::WaitWarning,
    period::{Due, Job, Period, Skip, TurnError},
    sharing::{Member, MultiGuard, MultiLock},
};

/// A request for locks, each in its own mode, and optionally with a period. It is for callers that
/// learn these only at run time, such as the `tenure` command, the Python package and the C client.
/// It is cheap to clone.
///
/// It acquires all locks or none, like a [`MultiLock`].
///
/// ```
/// # async fn export() {}
/// # async fn example(store: tenure::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use std::time::Duration;
/// use tenure::{Access, Lock, Outcome, Period, Request};
///
/// let job = (Lock::new(store.clone(), "export")?, Access::Exclusive);
/// let data = (Lock::new(store, "orders")?, Access::Shared);
/// let request = Request::new([job, data])?.period(Period::of(Duration::from_secs(3_600)))?;
/// match request.acquire(Some(Duration::from_secs(60))).await? {
///     Outcome::Granted(guard, due) => {
///         guard.run(export()).await?;
///         if let Some(due) = due {
///             due.finish_and_release(guard).await?;
///         }
///     }
///     Outcome::Skipped(skip) => println!("{skip}"),
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Request {
    locks: MultiLock,
    period: Option<Job>,
}

/// The result of [`Request::acquire`].
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "the caller either runs the job or does not")]
#[must_use = "a guard that is dropped at once releases its leases"]
pub enum Outcome {
    /// The locks are held. If the request has a period, the job is due, and its success is recorded
    /// with [`Due::finish`].
    Granted(MultiGuard, Option<Due>),
    /// The job is not due. The locks have been released.
    Skipped(Skip),
}

impl Request {
    /// Creates a request for `locks`. Nothing is sent to the store.
    ///
    /// # Errors
    ///
    /// Those of [`MultiLock::new`], [`RwLock::from_lock`](crate::RwLock::from_lock) for a reader,
    /// and [`Semaphore::from_lock`](crate::Semaphore::from_lock) for a permit.
    pub fn new(locks: impl IntoIterator<Item = (Lock, Access)>) -> Result<Self, LockError> {
        let members = locks.into_iter().map(|(lock, access)| Member::new(lock, access));
        Ok(Self { locks: MultiLock::new(members.collect::<Result<Vec<_>, _>>()?)?, period: None })
    }

    /// Creates a request for the plain `lock`, which takes no turnstile.
    pub(crate) fn plain(lock: Lock) -> Self {
        Self { locks: Member::from(lock).into(), period: None }
    }

    /// Runs the job once per `period`. The record belongs to the first lock.
    ///
    /// # Errors
    ///
    /// [`TurnError::NotExclusive`] if the first lock is a reader or a permit, and the errors of
    /// [`Period::current`].
    pub fn period(self, period: Period) -> Result<Self, TurnError> {
        let first = &self.members()[0];
        if !first.is_exclusive() {
            return Err(TurnError::NotExclusive);
        }
        Ok(Self { period: Some(Job::new(period, first.lock())?), ..self })
    }

    /// Returns the locks, in the order in which they were given.
    #[must_use]
    pub fn members(&self) -> &[Member] {
        self.locks.members()
    }

    /// Acquires the locks, and checks the period if there is one. Both together take at most
    /// `timeout`; see [`Due::check`]. `None` waits as long as necessary, and zero does not wait for
    /// another holder.
    ///
    /// This call selects the period and starts the timeout. The future is cancel-safe.
    ///
    /// # Errors
    ///
    /// [`TurnError::Acquire`] as for [`Lock::acquire_timeout`], and with a period the errors of
    /// [`Due::check`] and [`TurnError::Lost`].
    ///
    /// # Panics
    ///
    /// Panics outside a tokio runtime with time enabled, unless every store is from
    /// [`connect`](crate::connect).
    pub fn acquire(
        &self,
        timeout: Option<Duration>,
    ) -> impl Future<Output = Result<Outcome, TurnError>> + Send + use<> {
        let acquire = self.acquire_locks(timeout);
        async move {
            let (guard, due) = acquire.await?;
            let Some(due) = due else { return Ok(Outcome::Granted(guard, None)) };

            // No work relies on the leases during the check, so closing the store releases them.
            let checked = async {
                guard.view().set_usage(Usage::Acquiring)?;
                let skip = due.check().await?;
                if skip.is_none() {
                    guard.view().set_usage(Usage::InUse)?;
                }
                Ok(skip)
            };

            let outcome = match (checked.await, guard.check()) {
                (Ok(None), Ok(())) => return Ok(Outcome::Granted(guard, Some(due))),
                (Ok(None), Err(lost)) => Err(TurnError::Lost(lost)),
                (Ok(Some(skip)), _) => Ok(Outcome::Skipped(skip)),
                (Err(error), _) => {
                    for lease in &guard.view().0 {
                        lease.fail_request();
                    }
                    Err(error)
                }
            };
            due.decline(guard).await;
            outcome
        }
    }

    /// Like [`acquire`](Self::acquire), but leaves [`Due::check`] to a caller that reports the
    /// grant and the release by itself.
    ///
    /// # Errors
    ///
    /// The same as [`Lock::acquire_timeout`].
    pub fn acquire_locks(
        &self,
        timeout: Option<Duration>,
    ) -> impl Future<Output = Result<(MultiGuard, Option<Due>), AcquireError>> + Send + use<> {
        let due = self.period.as_ref().map(|job| job.due(timeout));
        let wait_warning =
            if due.is_some() { WaitWarning::Never } else { WaitWarning::AfterOneTtl };
        let acquire = self.locks.begin_with(timeout, wait_warning);
        async move {
            let guard = acquire.await?;
            let due = due.map(|due| due.under(&guard));
            Ok((guard, due))
        }
    }
}
