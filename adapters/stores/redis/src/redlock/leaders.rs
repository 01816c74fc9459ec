//! The value that an elected leader publishes on a RedLock.

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tenure_core::Leader;
use tenure_store::{LeaderFuture, LeaderRecord, Leaders, LockName, Proclaiming, StoreError};

use super::{
    forming::majority,
    node::Node,
    store::{Redlock, Shared},
};

/// A value is published once a majority of the servers has accepted it from the lock's holder.
impl Leaders for Redlock {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let published = self.0.publish(lock, leader, value).await?;
            if published { Ok(()) } else { Err(StoreError::deposed()) }
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(self.0.look(lock))
    }
}

impl Shared {
    /// Sends the value to all servers. Returns `true` once a majority has accepted it, and `false`
    /// once a majority has rejected it.
    async fn publish(
        &self,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        // A node's lock key holds no token, so the token is stored with the value.
        let value = [leader.token.to_string().as_bytes(), b" ", value].concat();
        let proclaim = async |node: &Node| node.proclaim(lock.as_bytes(), leader, &value).await;
        let mut accepted = 0;
        let mut refused = 0;
        let mut failed = None;

        let mut answers: FuturesUnordered<_> = self.nodes.iter().map(proclaim).collect();
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(true) => accepted += 1,
                Ok(false) => refused += 1,
                Err(error) => failed = Some(error),
            }
            if accepted.max(refused) == majority(self.nodes.len()) {
                return Ok(accepted > refused);
            }
        }
        Err(failed.unwrap_or_else(StoreError::deposed))
    }

    /// Returns the newest value among a majority of the servers.
    async fn look(&self, lock: &LockName) -> Result<Option<LeaderRecord>, StoreError> {
        let majority = majority(self.nodes.len());
        let mut records = self.read_until(lock, |records| records.len() == majority).await?;
        let order = |record: &&LeaderRecord| (record.leader.token, record.leader.edition);
        let Some(newest) = records.iter().flatten().max_by_key(order).cloned() else {
            return Ok(None);
        };

        let is_newest = |record: &&LeaderRecord| record.leader == newest.leader;
        let majority_agrees = |records: &[Option<LeaderRecord>]| {
            records.iter().flatten().filter(is_newest).count() == majority
        };
        if !majority_agrees(&records) {
            // Some servers do not have the value yet, or have lost it. Write it back to a majority,
            // so that no later read returns an older value (S32).
            if !self.publish(lock, newest.leader, &newest.value).await? {
                return Ok(None);
            }
            records = self.read_until(lock, majority_agrees).await?;
        }

        let copies = records.iter().flatten().filter(is_newest);
        let remaining = copies.filter_map(|record| record.remaining).min();
        Ok(Some(LeaderRecord { remaining, ..newest }))
    }

    /// Collects the servers' records as they arrive, until `enough` accepts them.
    async fn read_until(
        &self,
        lock: &LockName,
        enough: impl Fn(&[Option<LeaderRecord>]) -> bool,
    ) -> Result<Vec<Option<LeaderRecord>>, StoreError> {
        let mut records = Vec::new();
        let mut failed = None;
        let reads = self.nodes.iter().map(|node| node.look(lock.as_bytes()));
        let mut reads: FuturesUnordered<_> = reads.collect();
        while let Some(read) = reads.next().await {
            match read {
                Ok(record) => records.push(record),
                Err(error) => failed = Some(error),
            }
            if enough(&records) {
                return Ok(records);
            }
        }
        let differ = || StoreError::refused_for_now("the servers have different values: try again");
        Err(failed.unwrap_or_else(differ))
    }
}
