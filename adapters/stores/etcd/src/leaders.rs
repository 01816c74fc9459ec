//! The value that an elected leader publishes: `proclaim` writes it, and `look` reads it.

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
            let (mut conversation, step) = leader::proclaim(lock.as_bytes(), leader, lease, value);
            let published = self.0.run(step, |answer| conversation.next(answer)).await?;
            if published { Ok(()) } else { Err(StoreError::deposed()) }
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(async move {
            let to_record = |leader, value: &[u8]| LeaderRecord::new(leader, None, value);
            let (mut conversation, step) = leader::look(lock.as_bytes(), to_record);
            let found = self.0.run(step, |answer| conversation.next(answer)).await?;
            Ok(found.map(|(record, remaining)| LeaderRecord { remaining, ..record }))
        })
    }
}
