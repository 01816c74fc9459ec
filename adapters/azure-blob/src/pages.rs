use bytes::Bytes;
use tenure_core::Token;
use tenure_dialects::azure_blob::{
    BlobName, Step,
    fence::{self, FenceCheck, Verdict},
};
use tenure_store::{FenceError, StoreError};

use crate::{container::read, store::AzureBlobStore};

/// A page, in bytes.
const PAGE: usize = 512;

/// The most that is written at once, in bytes.
const MAX_WRITE: usize = 4 << 20;

/// Fencing for page blobs in the same container. The service compares the blob's sequence number
/// atomically with each write.
impl AzureBlobStore {
    /// Raises the fence of the page blob `blob`, so that writes with a lower token are refused. A
    /// new holder calls this before its first read. Any caller with write access can lock others
    /// out this way. The blob must not have a lock's name, because the lock's lease would block
    /// writes.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if a higher token is installed; [`FenceError::Store`] if the service
    /// does not respond, or the page blob is missing or leased.
    pub async fn install_pages(&self, blob: &str, token: Token) -> Result<(), FenceError> {
        self.offer(blob, fence::install(token), Bytes::new()).await
    }

    /// Writes whole pages of 512 bytes, at most 4 MiB, at the offset `start`, which must be a
    /// multiple of 512. This does not raise the fence: an older holder is refused only after the
    /// newer one has called [`install_pages`](Self::install_pages).
    ///
    /// # Errors
    ///
    /// See [`install_pages`](Self::install_pages).
    pub async fn write_pages(
        &self,
        blob: &str,
        token: Token,
        start: u64,
        pages: impl Into<Bytes>,
    ) -> Result<(), FenceError> {
        let pages = pages.into();
        let last = u64::try_from(pages.len()).ok().and_then(|length| start.checked_add(length));
        let whole = pages.len().is_multiple_of(PAGE) && start.is_multiple_of(PAGE as u64);
        match last.and_then(|end| end.checked_sub(1)) {
            // The emulator takes more than the service.
            Some(last) if whole && (1..=MAX_WRITE).contains(&pages.len()) => {
                self.offer(blob, fence::write(token, (start, last)), pages).await
            }
            _ => Err(StoreError::refused(
                "the offset and length of a page write must be multiples of 512, and the length at most 4 MiB",
            )
            .into()),
        }
    }

    async fn offer(
        &self,
        blob: &str,
        (mut offer, mut step): (FenceCheck, Step<Verdict>),
        pages: Bytes,
    ) -> Result<(), FenceError> {
        let container = self.container();
        let blob = BlobName::of(blob.as_bytes());
        let mut last = None;
        loop {
            match step {
                Step::Send(operation) => {
                    // A second one only asks for the number.
                    let body =
                        if operation.query() == "comp=page" { pages.clone() } else { Bytes::new() };
                    let answer =
                        container.background(container.send(&blob, &operation, body)).await?;
                    step = offer.next(read(&answer));
                    last = Some(answer);
                }
                Step::Done(verdict) => {
                    return Ok(verdict.map_err(|trouble| container.error(trouble, &last))??);
                }
            }
        }
    }
}
