//! The values that leaders publish. Each is a separate blob, whose metadata names its leader.

use bytes::Bytes;
use tenure_core::Leader;
use tenure_dialects::azure_blob::{BlobName, leader};
use tenure_store::{LeaderFuture, LeaderRecord, Leaders, LockName, Proclaiming, StoreError};

use crate::store::AzureBlobStore;

impl Leaders for AzureBlobStore {
    fn proclaim<'a>(
        &'a self,
        lock: &'a LockName,
        leader: Leader,
        value: &'a [u8],
    ) -> Proclaiming<'a> {
        Box::pin(async move {
            let blob = BlobName::of_leader(lock.as_bytes());
            let published =
                self.is_held_by(lock, leader).await? && self.publish(&blob, leader, value).await?;
            if published { Ok(()) } else { Err(StoreError::deposed()) }
        })
    }

    fn look<'a>(&'a self, lock: &'a LockName) -> LeaderFuture<'a> {
        Box::pin(async move {
            let container = self.container();
            let blob = BlobName::of_leader(lock.as_bytes());
            // Read the value before the lock: if its leader still holds the lock afterwards, the
            // value was current.
            let read = leader::look();
            let response = container.background(container.send(&blob, &read, Bytes::new())).await?;
            let Some((leader, _)) = container.decode(&response, leader::read)? else {
                return Ok(None);
            };
            let leads = self.is_held_by(lock, leader).await?;
            // The service does not report a lease's remaining time.
            Ok(leads.then(|| LeaderRecord::new(leader, None, &response.body)))
        })
    }
}

impl AzureBlobStore {
    /// Writes `value` to `blob`, unless the blob has a later value. Returns whether it was written.
    pub(crate) async fn publish(
        &self,
        blob: &BlobName<'_>,
        leader: Leader,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        let container = self.container();

        // The write is conditional on the blob being unchanged. After a conflict, read it again.
        loop {
            let response = container.send(blob, &leader::look(), Bytes::new()).await?;
            let current = container.decode(&response, leader::read)?;
            let Some(write) = leader::show(leader, current) else { return Ok(false) };
            let written = container.send(blob, &write, Bytes::copy_from_slice(value)).await?;
            if container.decode(&written, leader::is_shown)? {
                return Ok(true);
            }
        }
    }

    /// Returns whether `leader` holds the lease of `lock` now.
    pub(crate) async fn is_held_by(
        &self,
        lock: &LockName,
        leader: Leader,
    ) -> Result<bool, StoreError> {
        let container = self.container();
        let blob = BlobName::of(lock.as_bytes());
        let look = leader::look_under(leader);
        let answer = container.background(container.send(&blob, &look, Bytes::new())).await?;
        container.decode(&answer, leader::leads)
    }
}
