//! Ends a lease: releases it, and for a scheduled job first records the successful run.

use std::{sync::Arc, time::Duration};

use tenure::{LossReason, Released, blocking::Pending};

use crate::{
    error::{Error, Result},
    lease_state::{AnyGuard, Lease, either},
    status::tenure_client_status::TENURE_CLIENT_UNCONFIRMED,
};

/// How long a release waits for the store, unless the timeout of one request is longer.
const RELEASE_WAIT: Duration = Duration::from_secs(5);

/// A release that has begun. It continues in the background if this is dropped.
pub(crate) struct Ending {
    lease: Arc<Lease>,
    /// `Ok` if the lease was held until the release began, and otherwise the error for its loss.
    held: Result,
    release: Pending<'static, Result<Released>>,
    /// Whether `release` first records a run. It then has its own timeouts.
    records: bool,
}

impl Ending {
    pub(crate) fn release(lease: Arc<Lease>) -> Result<Self> {
        let (held, release) = lease.begin_release()?;
        let release = Pending::new(async { Ok(release.await) });
        Ok(Self { lease, held, release, records: false })
    }

    /// Records the run of a lease that has a period, unless it was told to stop, and releases it.
    pub(crate) fn done(lease: Arc<Lease>) -> Result<Self> {
        let Some(due) = &lease.due else { return Self::release(lease) };
        let watch = lease.with(|any| either!(any, guard => guard.as_async().watch()))?;
        // The job was told to stop and the lease is lost. Only release it, which reports the loss
        // with its cause.
        if watch.end_job() && watch.check().is_err() {
            return Self::release(lease);
        }
        let AnyGuard::Locks(guard) = lease.take()? else { unreachable!("a leader has no period") };
        let record_and_release = due.finish_and_release(guard.into_async());
        lease.callbacks.close();
        let release = Pending::new(async { Ok(record_and_release.await?) });
        Ok(Self { lease, held: Ok(()), release, records: true })
    }

    /// Blocks until the store answers the release or the timeout passes, and returns the status.
    pub(crate) fn wait(mut self) -> Result {
        let released = self.release.wait_timeout(self.timeout());
        self.held?;
        confirm(&self.lease, released.transpose()?, self.records)
    }

    /// Like [`wait`](Self::wait), on the dispatcher.
    pub(crate) async fn finish(self) -> Result {
        let released = tokio::time::timeout(self.timeout(), self.release).await.ok();
        self.held?;
        confirm(&self.lease, released.transpose()?, self.records)
    }

    fn timeout(&self) -> Duration {
        if self.records { Duration::MAX } else { self.lease.attempt_timeout.max(RELEASE_WAIT) }
    }
}

/// Turns the store's answer to a release, if one came, into a status.
fn confirm(lease: &Lease, released: Option<Released>, is_recorded: bool) -> Result {
    let error = match released {
        Some(released) if released.found_gone => lease.causes.lost(LossReason::Gone),
        Some(released) if released.confirmed => return Ok(()),
        _ => Error::new(
            TENURE_CLIENT_UNCONFIRMED,
            "the store did not confirm the release: the lock is free after its TTL",
        ),
    };
    let prefix = if is_recorded { "the run is recorded, but " } else { "" };
    Err(Error::new(error.status, format!("{prefix}{}", error.message.to_string_lossy())))
}
