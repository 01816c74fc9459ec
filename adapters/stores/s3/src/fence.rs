//! Fenced changes to an application's own objects.

use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use tenure_core::{Failure, Token};
use tenure_dialects::record::{fence::verdict, s3::LOCK_SUFFIX};
use tenure_store::{ErrorKind, FenceError, StoreError};
use tenure_support::{
    http::MAX_BODY,
    record::{Backend as _, Version, retry_throttled},
};

use crate::{
    address::is_plain_key,
    bucket::{Bucket, Object},
    store::S3Store,
};

/// The start of a fenced object's first line, which ends with the highest token it has seen.
///
/// Metadata would not do: the `ETag` covers only the content, so raising the token there would not
/// make an older holder's conditional write fail.
const MARK: &str = "tenure-token: ";

impl S3Store {
    /// Changes the object `key` under the store's prefix, atomically with a check of `token`. The
    /// closure gets the object's data, which is empty if it does not exist, and is called again if
    /// another client wrote meanwhile.
    ///
    /// The stored object is the line `tenure-token: TOKEN` followed by the data, and at most 4 MiB.
    /// A new holder calls this before its first read, even with no change to make. From then on,
    /// older holders are refused. A throttled request is retried up to three times.
    ///
    /// Write large data, or data that other programs read, under a new key that contains the token,
    /// and keep that key in the fenced object.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if the object has a higher token; [`FenceError::Store`] if a request
    /// fails, the key is invalid, the data is too large, or the object lacks that first line.
    pub async fn change(
        &self,
        key: &str,
        token: Token,
        mut change: impl FnMut(&mut Vec<u8>),
    ) -> Result<(), FenceError> {
        let bucket = self.bucket();
        if !is_plain_key(key) || key.ends_with(LOCK_SUFFIX) || key.contains('~') {
            return Err(invalid(
                "a fenced object's key must not end with .lock, or contain ~, a control character, \
                 or an empty, . or .. segment",
            ));
        }
        let object = Object { key, record: None };
        loop {
            let read = retry_throttled(|| bucket.background(bucket.get(object)));
            let (response, version) = read.await?.unzip();
            let mut data = Vec::new();
            if let Some(response) = response {
                let (highest, stored) = split(&response.body).ok_or_else(|| {
                    invalid("the object was not written through a fence: use a new key")
                })?;
                verdict(Some(highest), token)?;
                data.extend_from_slice(stored);
            }
            change(&mut data);
            let body = [format!("{MARK}{token}\n").as_bytes(), &data].concat();
            if body.len() > MAX_BODY {
                return Err(invalid("a fenced object is limited to 4 MiB: store a pointer in it"));
            }
            // Write even if the data is unchanged: only a conditional write proves that the read
            // was current.
            if replace(bucket, object, version, body.into()).await? {
                return Ok(());
            }
        }
    }
}

/// Writes `body` on condition of `version`, and returns `false` after a conflict.
///
/// A 503 `SlowDown` does not prove that nothing was written. Repeating the write is safe because of
/// its condition, but unless that succeeds, the outcome stays unknown.
async fn replace(
    bucket: &Bucket,
    object: Object<'_>,
    version: Option<Version>,
    body: Bytes,
) -> Result<bool, StoreError> {
    let is_uncertain = AtomicBool::new(false);

    // Make a throttled write retryable, but remember that it may have been executed.
    let attempt = || async {
        bucket.background(bucket.put(object, version, body.clone())).await.map_err(|error| {
            if (error.kind(), error.failure()) != (ErrorKind::Overloaded, Failure::Unknown) {
                return error;
            }
            is_uncertain.store(true, Ordering::Relaxed);
            error.with_failure(Failure::Refused { permanent: false, retry_after: None })
        })
    };
    match (retry_throttled(attempt).await, is_uncertain.into_inner()) {
        (Ok(None), true) => Err(StoreError::unknown(format!(
            "{bucket}: the object {} changed after a throttled write, which may have been executed",
            object.key
        ))
        .with_kind(ErrorKind::Overloaded)),
        (Err(error), true) => Err(error.with_failure(Failure::Unknown)),
        (written, _) => Ok(written?.is_some()),
    }
}

/// Splits a fenced object into the token in its first line and its data.
fn split(object: &[u8]) -> Option<(Token, &[u8])> {
    let mut parts = object.strip_prefix(MARK.as_bytes())?.splitn(2, |byte| *byte == b'\n');
    let token = Token::new(str::from_utf8(parts.next()?).ok()?.parse().ok()?)?;
    Some((token, parts.next()?))
}

fn invalid(text: &str) -> FenceError {
    StoreError::refused(text).with_kind(ErrorKind::InvalidArgument).into()
}
