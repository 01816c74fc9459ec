use tenure_core::Leader;
use tenure_dialects::record::{Record, leader::Value};
use tenure_store::{Leaders, LockName, Looking, Proclaiming, Shown, StoreError};

use super::{
    backend::{Backend, Key},
    store::RecordStore,
};

impl<B: Backend> Leaders for RecordStore<B> {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            if self.lease(lock).await?.is_none_or(|lease| lease.nonce != leader.nonce) {
                return Err(StoreError::deposed());
            }
            let key = Key::Leader(lock.as_bytes());
            let record = Record { token: Some(leader.token), holder: None };
            let value = Some(Value { leader, bytes: value });
            // After a conflict the record is read again, because the other writer may be newer.
            loop {
                let stored = self.backend().read(key).await?;
                if let Some((other, bytes)) = stored.as_ref().and_then(|it| it.value.as_ref())
                    && (Value { leader: *other, bytes }).is_after(leader)
                {
                    return Err(StoreError::deposed());
                }
                let expected = stored.map(|stored| stored.version);
                if self.backend().write(key, record, value, expected).await?.is_some() {
                    return Ok(());
                }
            }
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> Looking<'a> {
        Box::pin(self.backend().background(async move {
            // The value comes first: if its token still holds the lock afterwards, it was current.
            let stored = self.backend().read(Key::Leader(lock.as_bytes())).await?;
            let Some((leader, value)) = stored.and_then(|it| it.value) else { return Ok(None) };
            let lease = self.lease(lock).await?.filter(|lease| lease.token == leader.token);
            Ok(lease.map(|lease| Shown { leader, remaining: Some(lease.remaining), value }))
        }))
    }
}
