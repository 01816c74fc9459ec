//! Stores, refreshes and reads the records in which holders identify themselves.

use std::{
    collections::HashMap,
    fmt,
    sync::{Arc, Mutex},
};

use tenure_core::{Nonce, Token};
use tenure_dialects::redis::{
    Answer, Arg, Ask,
    admin::{self, Status},
};
use tenure_store::{Excerpt, Grant, HolderInfo, Inspection, LockName, LockStatus, StoreError};
use tenure_support::{locked, timeouts};
use tokio::{spawn, task::AbortHandle, time::sleep};

use crate::{
    conversation::{Route, run_within},
    key_options::KeyOptions,
};

/// The records that this client keeps alive, each with a task. Dropping it ends the tasks.
pub(crate) struct HolderRecords<R> {
    route: Arc<R>,
    keys: KeyOptions,
    tasks: Arc<Mutex<HashMap<Nonce, Refreshing>>>,
}

/// Aborts a refresh task when dropped.
struct Refreshing(AbortHandle);

/// A holder's record, and where to write it.
struct Record<R> {
    route: Arc<R>,
    keys: KeyOptions,
    lock: LockName,
    text: String,
}

impl<R: Route + Send + 'static> HolderRecords<R> {
    pub(crate) fn new(route: Arc<R>, keys: KeyOptions) -> Self {
        Self { route, keys, tasks: Arc::default() }
    }

    /// Stores the record, and refreshes it until the grant ends.
    pub(crate) async fn record(
        &self,
        lock: &LockName,
        nonce: Nonce,
        token: Token,
        info: &HolderInfo,
    ) -> Result<(), StoreError> {
        let record = Arc::new(Record {
            text: record_text(token, info),
            route: Arc::clone(&self.route),
            keys: self.keys.clone(),
            lock: lock.clone(),
        });

        let refreshed = Arc::clone(&record);
        let tasks = Arc::downgrade(&self.tasks);
        let task = spawn(async move {
            loop {
                sleep(admin::REFRESH).await;
                // `false` means that the grant has ended. After an error, the next refresh tries
                // again.
                if matches!(refreshed.write(nonce).await, Ok(false)) {
                    break;
                }
            }
            if let Some(tasks) = tasks.upgrade() {
                // Bound to a name, so that it is dropped after the mutex is unlocked.
                let _finished = locked(&tasks).remove(&nonce);
            }
        });

        // Register the task before the request, so that a release deletes the record even if this
        // future is dropped.
        locked(&self.tasks).insert(nonce, Refreshing(task.abort_handle()));
        record.write(nonce).await.map(drop)
    }

    /// Stops refreshing the record of `nonce`, and returns whether it has one.
    pub(crate) fn stop(&self, nonce: Nonce) -> bool {
        locked(&self.tasks).remove(&nonce).is_some()
    }

    /// Deletes a record. If that fails, the record expires.
    pub(crate) async fn forget(&self, lock: &[u8], nonce: Nonce) {
        let forget = admin::forget(lock, nonce);
        let _ = run_within(&*self.route, &self.keys, forget, timeouts::DEFAULT).await;
    }

    /// Reads the holders of `lock`, and the nonce of the first one.
    pub(crate) async fn read(
        &self,
        lock: &LockName,
    ) -> Result<(LockStatus, Option<Nonce>), StoreError> {
        let status = admin::status(lock.as_bytes(), ReadStatus(lock));
        let (mut status, nonce) =
            run_within(&*self.route, &self.keys, status, timeouts::DEFAULT).await?;
        if let (None, Some(grant)) = (nonce, status.grants.first()) {
            let namespace = self.keys.namespace().map_err(StoreError::refused)?;
            let key = namespace.key_of(lock.as_bytes());
            status.warnings.push(warning(&key.each_ref().map(Arg::as_bytes).concat(), grant));
        }
        Ok((status, nonce))
    }
}

impl<R: Route> Record<R> {
    /// Writes the record, and returns whether `nonce` still holds the lock.
    async fn write(&self, nonce: Nonce) -> Result<bool, StoreError> {
        let record = admin::record(self.lock.as_bytes(), nonce, self.text.as_bytes());
        run_within(&*self.route, &self.keys, record, timeouts::DEFAULT).await
    }
}

/// Returns what is stored for a holder.
pub(crate) fn record_text(token: Token, info: &HolderInfo) -> String {
    format!("{token} {}", info.encode())
}

/// Describes a key that Tenure did not write. A plain `SET NX` lock cannot be told from data.
fn warning(key: &[u8], grant: &Grant) -> String {
    let oddity = match grant.remaining {
        None => "never expires, and may be application data",
        Some(_) => "was not written by Tenure, and is another client's lock or application data",
    };
    format!("the key \"{}\" {oddity}: if it is data, give the lock another name", Excerpt::of(key))
}

impl Drop for Refreshing {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl<R> fmt::Debug for HolderRecords<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HolderRecords({})", locked(&self.tasks).len())
    }
}

/// Copies the grants, which the dialect only borrows.
struct ReadStatus<'a>(&'a LockName);

impl Ask for ReadStatus<'_> {
    type Reply = (LockStatus, Option<Nonce>);

    fn read(&self, answer: Answer<'_>) -> Option<Self::Reply> {
        let found = Status::read(answer)?;
        let mut status = LockStatus::new(self.0.clone(), Inspection::Free);
        for found in found.grants() {
            let mut grant = Grant::new(found.token, found.remaining);
            grant.info = HolderInfo::decode(found.info);
            status.grants.push(grant);
        }
        status.shared = found.is_shared() && status.is_held();
        status.waiting_writer = found.has_waiting_writer().then(Grant::default);
        Some((status, found.grants().next().and_then(|grant| grant.nonce)))
    }
}
