use std::{future::pending, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tenure_core::{Basis, LossReason};
use tenure_support::fenced::CommitCount;

use super::view::LeaseView;
use crate::{
    engine::Usage,
    error::{AcquireError, Lost},
    status::{Status, Stopping, earlier},
};

/// Read access to the leases of a multi-lock, which is valid only while all of them are (S39).
///
/// It reads them one after the other. A lease is never held again after a loss, so if all are found
/// held, all were held at the first reading.
#[derive(Clone, Default)]
pub(crate) struct GroupView(pub(crate) Vec<LeaseView>);

impl GroupView {
    /// Returns the validity that ends first, or `None` if any lease is not held.
    pub(crate) fn held(&self) -> Option<Basis> {
        let bases = self.0.iter().map(|lease| lease.held().map(|held| held.basis));
        bases.reduce(|one, other| Some(earlier(one?, other?)))?
    }

    /// Returns the time until the earliest deadline, unless a lease is lost.
    pub(crate) fn remaining(&self) -> Option<Duration> {
        let shortest = self.0.iter().filter_map(LeaseView::remaining).min()?;
        if self.loss().is_some() { None } else { Some(shortest) }
    }

    pub(crate) fn loss(&self) -> Option<LossReason> {
        self.0.iter().find_map(LeaseView::loss)
    }

    pub(crate) fn check(&self) -> Result<(), Lost> {
        self.loss().map_or(Ok(()), |reason| Err(Lost::new(reason, self.commits())))
    }

    pub(crate) fn commits(&self) -> CommitCount {
        self.0.iter().map(LeaseView::commits).sum()
    }

    /// Returns the shortest time left, once any lease has been warned or lost.
    pub(crate) fn stopping(&self) -> Option<Stopping> {
        let warnings = self.0.iter().filter_map(LeaseView::stopping);
        let warned = warnings.map(|warning| warning.remaining).min()?;
        Some(Stopping { remaining: self.remaining().map_or(warned, |left| left.min(warned)) })
    }

    pub(crate) fn status(&self) -> Status {
        Status::of_all(self.0.iter().map(LeaseView::status))
    }

    /// See [`LeaseView::set_usage`].
    pub(crate) fn set_usage(&self, usage: Usage) -> Result<(), AcquireError> {
        self.0.iter().try_for_each(|lease| lease.set_usage(usage))
    }

    /// Returns the longest time that a request for one of the leases may take.
    pub(crate) fn attempt_timeout(&self) -> Duration {
        let timeouts = self.0.iter().map(|lease| lease.context().config.attempt_timeout());
        timeouts.max().unwrap_or_default()
    }

    /// Waits for the first loss. Returns `None` if the leases are released first.
    pub(crate) async fn wait_lost(&self) -> Option<LossReason> {
        first(self.0.iter().map(LeaseView::wait_lost).collect()).await
    }

    /// Waits for the first warning or loss. Returns `None` if the leases are released first.
    pub(crate) async fn wait_stopping(&self) -> Option<Stopping> {
        let warning = first(self.0.iter().map(LeaseView::wait_stopping).collect()).await?;
        Some(self.stopping().unwrap_or(warning))
    }
}

/// Returns the output of the first future that completes. Never returns if there are none.
///
/// Only a future that was woken is polled again, so one lease's renewal costs the others nothing.
async fn first<F: Future>(mut futures: FuturesUnordered<F>) -> F::Output {
    match futures.next().await {
        Some(output) => output,
        None => pending().await,
    }
}
