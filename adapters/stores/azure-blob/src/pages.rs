use bytes::Bytes;
use tenure_core::Token;
use tenure_dialects::azure_blob::{
    BlobName, Step,
    fence::{self, FenceCheck, Verdict},
};
use tenure_store::{FenceError, StoreError};

use crate::{container::read, store::AzureBlobStore};

/// The size of a page, in bytes.
const PAGE: usize = 512;

/// The maximum size of one write, in bytes.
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
        self.run_check(blob, fence::install(token), Bytes::new()).await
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
        let end = u64::try_from(pages.len()).ok().and_then(|length| start.checked_add(length));
        let aligned = pages.len().is_multiple_of(PAGE) && start.is_multiple_of(PAGE as u64);
        match end.and_then(|end| end.checked_sub(1)) {
            // The size is checked here because the emulator accepts more than the service does.
            Some(last) if aligned && (1..=MAX_WRITE).contains(&pages.len()) => {
                self.run_check(blob, fence::write(token, (start, last)), pages).await
            }
            _ => Err(StoreError::refused(
                "the offset and length of a page write must be multiples of 512, and the length at most 4 MiB",
            )
            .into()),
        }
    }

    /// Sends the operations of a fence check for the page blob `blob` until it has a verdict.
    async fn run_check(
        &self,
        blob: &str,
        (mut check, mut step): (FenceCheck, Step<Verdict>),
        pages: Bytes,
    ) -> Result<(), FenceError> {
        let container = self.container();
        let blob = BlobName::of(blob.as_bytes());
        let mut last = None;
        loop {
            match step {
                Step::Send(operation) => {
                    // Only the write has a body. A follow-up request reads the sequence number.
                    let body =
                        if operation.query() == "comp=page" { pages.clone() } else { Bytes::new() };
                    let answer =
                        container.background(container.send(&blob, &operation, body)).await?;
                    step = check.next(read(&answer));
                    last = Some(answer);
                }
                Step::Done(verdict) => {
                    // The outer error is a failed request, and the inner one is a stale token.
                    return Ok(verdict.map_err(|error| container.error(error, &last))??);
                }
            }
        }
    }
}
