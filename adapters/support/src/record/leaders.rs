//! Elections on a [`RecordStore`]. The leader's value is a separate record from the lock.

use tenure_core::Leader;
use tenure_dialects::record::{Record, leader::Value};
use tenure_store::{LeaderFuture, LeaderRecord, Leaders, LockName, Proclaiming, StoreError};

use super::{
    backend::{Backend, Key, Write},
    store::RecordStore,
};

impl<B: Backend> RecordStore<B> {
    /// Stores `value`, unless the record has a later one. Returns whether it did.
    pub(super) async fn publish(&self, key: Key<'_>, value: Value<'_>) -> Result<bool, StoreError> {
        let record = Record { token: Some(value.leader.token), holder: None };
        // After a conflict the record is read again, because the other writer may be newer.
        loop {
            let stored = self.backend().read(key).await?;
            if let Some((other, bytes)) = stored.as_ref().and_then(|it| it.value.as_ref())
                && (Value { leader: *other, bytes }).is_after(value.leader)
            {
                return Ok(false);
            }
            let expected = stored.map(|stored| stored.version);
            let write = Write { key, record, value: Some(value), expected };
            if self.backend().write(write).await?.is_some() {
                return Ok(true);
            }
        }
    }
}

impl<B: Backend> Leaders for RecordStore<B> {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let key = Key::Leader(lock.as_bytes());
            let value = Value { leader, bytes: value };
            let leads = self.lease(lock).await?.is_some_and(|lease| lease.nonce == leader.nonce);
            let published = leads && self.publish(key, value).await?;
            if published { Ok(()) } else { Err(StoreError::deposed()) }
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(self.backend().background(async move {
            // Read the value before the lock. If the value's token still holds the lock afterwards,
            // the value was current.
            let stored = self.backend().read(Key::Leader(lock.as_bytes())).await?;
            let Some(lease) = self.lease(lock).await? else { return Ok(None) };
            // A foreign holder is not a Tenure client and publishes no value, so its identity is
            // used.
            let published = if lease.is_foreign {
                let leader = Leader { nonce: lease.nonce, token: lease.token, edition: 1 };
                lease.holder.map(|identity| (leader, identity.into_bytes()))
            } else {
                stored.and_then(|it| it.value).filter(|(leader, _)| leader.token == lease.token)
            };
            let remaining = Some(lease.remaining);
            Ok(published.map(|(leader, value)| LeaderRecord { leader, remaining, value }))
        }))
    }
}
