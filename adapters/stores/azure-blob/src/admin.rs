//! Holder records, status and breaking. A lock's holder record is a separate blob.

use bytes::Bytes;
use tenure_core::{Leader, Nonce, Reply, RequestKind, Token};
use tenure_dialects::azure_blob::{BlobName, LONGEST_TERM, Observation, leader};
use tenure_store::{
    Admin, AdminFuture, BreakOutcome, HolderInfo, LockName, LockStatus, Page, Store as _,
    StoreError,
};

use crate::store::AzureBlobStore;

impl Admin for AzureBlobStore {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        Box::pin(self.container().background(async move {
            let blob = BlobName::of_holder(lock.as_bytes());
            let holder = Leader { nonce, token, edition: 1 };
            self.publish(&blob, holder, info.encode().as_bytes()).await.map(drop)
        }))
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(async move {
            let mut status = LockStatus::new(lock.clone(), self.inspect(lock).await?);
            if status.is_held() {
                let container = self.container();
                let blob = BlobName::of_holder(lock.as_bytes());
                let read = leader::look();
                let stored =
                    container.background(container.send(&blob, &read, Bytes::new())).await?;
                // Show the record only if its holder still has the lease. The last token stays in
                // the lock's blob even while another program holds the lease.
                if let Some((holder, _)) = container.decode(&stored, leader::read)?
                    && self.is_held_by(lock, holder).await?
                {
                    status.attach(holder.token, &stored.body);
                }
            }
            Ok(status)
        })
    }

    fn list<'a>(&'a self, _: &'a [u8], _: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        let reason = "the Azure Blob store cannot list its locks: ask for the status of each by \
                      name, or look for leased blobs with `az storage blob list`";
        Box::pin(async move { Err(StoreError::unsupported(reason)) })
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(async move {
            let Observation::Held { last: Some((nonce, last)), .. } = self.observe(lock).await?
            else {
                return Ok(BreakOutcome::NotHeld);
            };
            // The service compares the lease's id, so a later grant is never released.
            let release = self.container().run(lock.as_bytes(), RequestKind::Release { nonce });
            let freed =
                last == token && self.container().background(release).await? == Reply::Released;
            let remaining = Some(LONGEST_TERM);
            Ok(if freed { BreakOutcome::Freed { remaining } } else { BreakOutcome::NotHeld })
        })
    }
}
