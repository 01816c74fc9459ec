//! Fences in etcd, and the reads and writes that they protect.

use tenure_core::{ReadToken, Token};
use tenure_dialects::etcd::{
    Step, admin,
    fence::{self, FenceCheck, Verdict},
    read_fence,
};
use tenure_store::{
    AdminFuture, Admitting, FenceError, Fences, LockName, StoreError, period_fence,
};

use crate::{attempts::transport::Transport, client::deadline, store::EtcdStore};

impl EtcdStore {
    /// Puts `value` at `key` unless a token above `token` was installed for `resource`. The check
    /// and the write are one transaction.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if a newer token was installed; nothing was written.
    /// [`FenceError::Store`] says whether the write may have been applied.
    pub async fn write(
        &self,
        resource: &[u8],
        token: Token,
        key: &[u8],
        value: &[u8],
    ) -> Result<(), FenceError> {
        self.run_check(fence::write(resource, token, key, value)).await
    }

    /// Returns the value at `key`, or `None` if there is none, unless a writer after this reader
    /// was installed for `resource`. Call [`install_read`](Fences::install_read) once before.
    /// With your own client, read first and call [`admit_read`](Fences::admit_read) afterwards.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if a later writer was installed; discard what was read before.
    /// [`FenceError::Store`] if a request fails.
    pub async fn read(
        &self,
        resource: &[u8],
        token: ReadToken,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, FenceError> {
        let found = self.0.read(admin::fetch(key)).await?.pop();
        // If no later writer has come by now, none had at the time of the read.
        self.admit_read(resource, token).await?;
        Ok(found.map(|found| found.value))
    }

    /// Returns the key of the holder of `lock` that has `token`, or `None` if it has lost the lock.
    ///
    /// In your own transaction, `create_revision(key) == token` is true only while that holder has
    /// the lock.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if etcd refuses the read or does not respond within 5 s.
    pub async fn holding_key(
        &self,
        lock: &LockName,
        token: Token,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let (find, step) = fence::find(lock.as_bytes(), token);
        let Step::Send(operation) = step else { return Ok(None) };
        let received = self.0.client.send(&operation, deadline(None)).await?;
        received
            .pass_to(|answer| find.read(answer).map(|key| key.map(<[u8]>::to_vec)))
            .map_err(|error| self.0.error(error, received.error()))
    }

    /// Runs a fence check, with the write that it guards, if any.
    async fn run_check(
        &self,
        (check, step): (FenceCheck, Step<'_, Verdict>),
    ) -> Result<(), FenceError> {
        Ok(self.0.run(step, |answer| check.next(answer)).await??)
    }
}

impl Fences for EtcdStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        Box::pin(self.run_check(fence::install(resource, token)))
    }

    fn install_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        let (mut check, step) = read_fence::install(resource, token);
        Box::pin(async move { Ok(self.0.run(step, |answer| check.next(answer)).await??) })
    }

    fn admit_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        let (mut check, step) = read_fence::admit(resource, token);
        Box::pin(async move { Ok(self.0.run(step, |answer| check.next(answer)).await??) })
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        Box::pin(async move {
            let resource = period_fence(lock);
            let (reset, step) = fence::reset(&resource, expected, new);
            self.0.run(step, |answer| reset.next(answer)).await
        })
    }
}
