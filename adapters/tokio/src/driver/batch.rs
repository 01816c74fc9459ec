//! Collects the renewals that are due, and sends them to each store in batches.

use std::{mem, sync::Arc, time::Duration};

use tenure_core::{OpId, Reply};
use tenure_store::{Renewal, Renewals, StoreError};
use tokio::time::timeout;

use crate::{context::LockContext, engine::DueRenewal};

/// A lease that can be renewed in a batch.
pub(super) trait Renewable: Send + Sync + 'static {
    fn context(&self) -> &LockContext;

    /// Takes the result of the renewal `op`.
    fn renewed(&self, op: OpId, result: Result<Reply, StoreError>);
}

/// The renewals that fell due in one pass of the scheduler, which bounds their number.
pub(super) struct Batches<L>(Vec<Batch<L>>);

/// Renewals for one store that all have the same timeout. If timeouts were mixed, the longest would
/// delay the retries of the other leases.
pub(super) struct Batch<L> {
    renewals: Arc<dyn Renewals>,
    time_left: Duration,
    members: Vec<(Arc<L>, DueRenewal)>,
}

impl<L: Renewable> Batches<L> {
    pub(super) const fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a renewal to the batch for its store and timeout.
    pub(super) fn add(&mut self, lease: Arc<L>, due: DueRenewal) {
        let Some(renewals) = lease.context().store.renewals() else { return };
        let time_left = due.time_left;
        let matches = |batch: &&mut Batch<L>| {
            Arc::ptr_eq(&batch.renewals, &renewals) && batch.time_left == time_left
        };
        match self.0.iter_mut().rfind(matches) {
            Some(batch) => batch.members.push((lease, due)),
            None => self.0.push(Batch { renewals, time_left, members: vec![(lease, due)] }),
        }
    }

    pub(super) fn take(&mut self) -> Vec<Batch<L>> {
        mem::take(&mut self.0)
    }
}

impl<L: Renewable> Batch<L> {
    /// Sends the batch and delivers its results. If there are none in time, each lease's machine
    /// times out by itself.
    pub(super) async fn send(self) {
        let Self { renewals, time_left, members } = self;
        let requests: Vec<_> = members
            .iter()
            .map(|(lease, due)| Renewal {
                lock: &lease.context().name,
                nonce: due.nonce,
                term: due.term,
            })
            .collect();
        let results = timeout(time_left, renewals.renew(&requests, time_left)).await;
        for ((lease, due), result) in members.iter().zip(results.unwrap_or_default()) {
            lease.renewed(due.op, result);
        }
    }
}
