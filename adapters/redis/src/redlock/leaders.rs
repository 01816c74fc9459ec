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
            let shown = self.0.show(lock, leader, value).await?;
            shown.then_some(()).ok_or_else(StoreError::deposed)
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(self.0.look(lock))
    }
}

impl Shared {
    async fn show(
        &self,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        // The lock has no token on a node, so the value has it.
        let value = [leader.token.to_string().as_bytes(), b" ", value].concat();
        let proclaim = async |node: &Node| node.proclaim(lock.as_bytes(), leader, &value).await;
        let (mut taken, mut refused, mut failed) = (0, 0, None);
        let mut answers: FuturesUnordered<_> = self.nodes.iter().map(proclaim).collect();
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(true) => taken += 1,
                Ok(false) => refused += 1,
                Err(error) => failed = Some(error),
            }
            if taken.max(refused) == majority(self.nodes.len()) {
                return Ok(taken > refused);
            }
        }
        Err(failed.unwrap_or_else(StoreError::deposed))
    }

    async fn look(&self, lock: &LockName) -> Result<Option<LeaderRecord>, StoreError> {
        let majority = majority(self.nodes.len());
        let mut seen = self.seen(lock, |seen| seen.len() == majority).await?;
        let newest =
            seen.iter().flatten().max_by_key(|shown| (shown.leader.token, shown.leader.edition));
        let Some(newest) = newest.cloned() else { return Ok(None) };
        let same = |shown: &&LeaderRecord| shown.leader == newest.leader;
        let agrees =
            |seen: &[Option<LeaderRecord>]| seen.iter().flatten().filter(same).count() == majority;
        if !agrees(&seen) {
            // Not all have it yet, or any more. Whoever saw it leaves it on a majority, so that nobody sees
            // an earlier value later (S32).
            if !self.show(lock, newest.leader, &newest.value).await? {
                return Ok(None);
            }
            seen = self.seen(lock, agrees).await?;
        }
        let remaining =
            seen.iter().flatten().filter(same).filter_map(|shown| shown.remaining).min();
        Ok(Some(LeaderRecord { remaining, ..newest }))
    }

    /// What the servers show that answer first, until those are `enough`.
    async fn seen(
        &self,
        lock: &LockName,
        enough: impl Fn(&[Option<LeaderRecord>]) -> bool,
    ) -> Result<Vec<Option<LeaderRecord>>, StoreError> {
        let (mut seen, mut failed) = (Vec::new(), None);
        let looks = self.nodes.iter().map(|node| node.look(lock.as_bytes()));
        let mut looks: FuturesUnordered<_> = looks.collect();
        while let Some(look) = looks.next().await {
            match look {
                Ok(shown) => seen.push(shown),
                Err(error) => failed = Some(error),
            }
            if enough(&seen) {
                return Ok(seen);
            }
        }
        let differ = || StoreError::refused_for_now("the servers show different values: ask again");
        Err(failed.unwrap_or_else(differ))
    }
}
