use tenure_core::Leader;
use tenure_dialects::etcd::leader;
use tenure_store::{LeaderFuture, LeaderRecord, Leaders, LockName, Proclaiming, StoreError};

use crate::store::EtcdStore;

impl Leaders for EtcdStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let lease = self.0.attempts.leases.proclaim(leader.nonce, leader.edition);
            let lease = lease.ok_or_else(StoreError::deposed)?;
            let (mut proclaim, step) = leader::proclaim(lock.as_bytes(), leader, lease, value);
            let shown = self.0.run(step, |answer| proclaim.next(answer)).await?;
            shown.then_some(()).ok_or_else(StoreError::deposed)
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(async move {
            let shown = |leader, value: &[u8]| LeaderRecord::new(leader, None, value);
            let (mut look, step) = leader::look(lock.as_bytes(), shown);
            let seen = self.0.run(step, |answer| look.next(answer)).await?;
            Ok(seen.map(|(shown, remaining)| LeaderRecord { remaining, ..shown }))
        })
    }
}
