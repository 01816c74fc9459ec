//! The operators' commands for a [`RecordStore`]: status, list, break, and holder descriptions.

use tenure_core::{Leader, Nonce, Token};
use tenure_dialects::record::leader::Value;
use tenure_store::{
    Admin, AdminFuture, BreakOutcome, ErrorKind, HolderInfo, Inspection, LockName, LockStatus,
    Page, StoreError,
};

use super::{
    backend::{Backend, Key, Write},
    store::{Lease, RecordStore, now},
};

impl<B: Backend> RecordStore<B> {
    /// Returns the status of `lock`, with the description of the holder of `lease`.
    async fn describe(&self, lock: LockName, lease: Lease) -> Result<LockStatus, StoreError> {
        let backend = self.backend();
        let stored = match backend.background(backend.read(Key::Holder(lock.as_bytes()))).await {
            // A client may be limited to the lock's own record.
            Err(error) if error.kind() == ErrorKind::Permission => None,
            read => read?,
        };
        let Lease { nonce, lingers, .. } = lease;
        let mut status = LockStatus::new(lock, lease.into());
        for grant in &mut status.grants {
            grant.lingers = lingers;
        }
        if let Some((holder, description)) = stored.and_then(|stored| stored.value)
            && holder.nonce == nonce
        {
            status.attach(holder.token, &description);
        }
        Ok(status)
    }
}

impl<B: Backend> Admin for RecordStore<B> {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        // The description has a record of its own, because a write to the lock's record would
        // conflict with a renewal.
        Box::pin(self.backend().background(async move {
            // A higher edition replaces a lower one, so a detached holder's description wins.
            let edition = if info.detached { 2 } else { 1 };
            let leader = Leader { nonce, token, edition };
            let description = info.encode();
            let value = Value { leader, bytes: description.as_bytes() };
            self.publish(Key::Holder(lock.as_bytes()), value).await.map(drop)
        }))
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(async move {
            match self.backend().background(self.lease(lock)).await? {
                Some(lease) => self.describe(lock.clone(), lease).await,
                None => Ok(LockStatus::new(lock.clone(), Inspection::Free)),
            }
        })
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        Box::pin(async move {
            let cursor = cursor.map(str::from_utf8).transpose().map_err(|_| {
                StoreError::refused("the cursor is not from this store")
                    .with_kind(ErrorKind::InvalidArgument)
            })?;
            let listed = self.backend().list(prefix, cursor).await?;
            let mut locks = Vec::new();
            for (name, stored) in listed.locks {
                if name.as_bytes().starts_with(prefix)
                    && let Some(lease) = self.lease_in(&name, stored)?
                {
                    locks.push(self.describe(name, lease).await?);
                }
            }
            Ok(Page::new(locks, listed.next.map(String::into_bytes)))
        })
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(self.backend().background(async move {
            let key = Key::Lock(lock.as_bytes());
            // A conflict may be only a renewal, so the record is read again.
            while let Some(stored) = self.backend().read(key).await? {
                let seen = self.seen(lock, &stored);
                let now = now();
                let Some(record) = seen.broken(token, now) else { break };
                let write = Write { key, record, value: None, expected: Some(stored.version) };
                if self.backend().write(write).await?.is_some() {
                    return Ok(BreakOutcome::Freed { remaining: seen.remaining(now) });
                }
            }
            Ok(BreakOutcome::NotHeld)
        }))
    }
}
