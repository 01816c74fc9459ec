//! Fences in Redis, and the reads and writes that they protect.

use tenure_core::{ReadToken, Token};
use tenure_dialects::redis::fence::{self, FenceCheck};
use tenure_store::{AdminFuture, Admitting, FenceError, Fences, LockName, period_fence};

use crate::{conversation::Started, store::RedisStore};

impl RedisStore {
    /// Sets `key` to `value` unless a token higher than `token` has been installed for `resource`.
    /// The check and the write are atomic. In a cluster, `key` must be in the hash slot of
    /// `resource`, as `{orders}:total` is for `orders`. The URL option `prefix` applies to the
    /// fence, but not to `key`.
    ///
    /// # Errors
    ///
    /// - [`FenceError::Stale`] if a higher token was installed. Nothing was written.
    /// - [`FenceError::Store`] if the request failed. It tells whether the write may have happened.
    pub async fn write(
        &self,
        resource: &[u8],
        token: Token,
        key: &[u8],
        value: &[u8],
    ) -> Result<(), FenceError> {
        let fence = Self::fence_key(resource);
        self.run_check(fence::write(&fence, token, key, value)).await
    }

    /// Returns the value of `key`, or `None` if it does not exist, unless a writer after this
    /// reader has been installed for `resource`. The check and the read are atomic. Call
    /// [`install_read`](Fences::install_read) once before. `key` is placed as for
    /// [`write`](Self::write).
    ///
    /// # Errors
    ///
    /// - [`FenceError::Stale`] if a later writer was installed. Discard what was read before.
    /// - [`FenceError::Store`] if the request failed.
    pub async fn read(
        &self,
        resource: &[u8],
        token: ReadToken,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, FenceError> {
        let fence = Self::fence_key(resource);
        let note = note_key(resource);
        Ok(self.client().run_once(fence::read(&fence, &note, token, key, <[u8]>::to_vec)).await??)
    }

    /// Returns the key of the fence of `resource`, which is in the resource's hash slot. To use it
    /// in your own script, start with the check from
    /// [`Script::WRITE`](tenure_dialects::redis::Script::WRITE). With the URL option `prefix`, put
    /// the prefix before this key.
    #[must_use]
    pub fn fence_key(resource: &[u8]) -> Vec<u8> {
        [fence::key_prefix(resource).as_bytes(), resource].concat()
    }

    async fn install_at(&self, fence: Vec<u8>, token: Token) -> Result<(), FenceError> {
        self.run_check(fence::install(&fence, token)).await
    }

    async fn run_check(&self, started: Started<'_, FenceCheck>) -> Result<(), FenceError> {
        self.client().run_once(started).await?.map_err(FenceError::from)
    }
}

impl Fences for RedisStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        Box::pin(self.install_at(Self::fence_key(resource), token))
    }

    fn install_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        let fence = Self::fence_key(resource);
        let note = note_key(resource);
        Box::pin(async move { self.run_check(fence::install_read(&fence, &note, token)).await })
    }

    fn admit_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        let fence = Self::fence_key(resource);
        let note = note_key(resource);
        Box::pin(async move { self.run_check(fence::admit_read(&fence, &note, token)).await })
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        let fence = Self::fence_key(&period_fence(lock));
        Box::pin(async move { self.client().run_once(fence::reset(&fence, expected, new)).await })
    }
}

/// Returns the key of the note that readers keep beside the fence of `resource`.
fn note_key(resource: &[u8]) -> Vec<u8> {
    [fence::note_prefix(resource).as_bytes(), resource].concat()
}
