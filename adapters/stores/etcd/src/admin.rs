//! The admin requests: the status of a lock, listings, holder records and breaking a lock.

use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tenure_core::{Nonce, Token};
use tenure_dialects::etcd::{self as dialect, DialectError, LeaseId, Operation, admin};
use tenure_store::{
    Admin, AdminFuture, BreakOutcome, ErrorKind, Excerpt, Grant, HolderInfo, Inspection, LockName,
    LockStatus, Page, StoreError,
};

use crate::{
    attempts::transport::Transport,
    client::deadline,
    proto::KeyValue,
    store::Shared,
    wire::{Received, key_value},
};

/// How many keys one page of a listing covers.
const PAGE: u16 = 1000;

/// How many of a page's locks are read at the same time.
const CONCURRENCY: usize = 32;

/// The most warnings in a status about keys that may be application data.
const MAX_WARNINGS: usize = 3;

impl Admin for Shared {
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        Box::pin(async move {
            let Some(lease) = self.attempts.leases.attach(nonce) else { return Ok(()) };
            let lock = lock.as_bytes();
            let text = info.encode();
            let key = dialect::key(lock, lease).parts().concat();
            self.send(admin::record(lock, &key, token, lease, text.as_bytes())).await.map(drop)
        })
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(self.describe(lock.clone()))
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        Box::pin(self.page(prefix, cursor))
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(async move {
            let lock = lock.as_bytes();
            let queue = self.queue(lock).await?;
            let queue: Vec<_> = queue.iter().map(key_value).collect();
            let has_token = |found: &&dialect::KeyValue<'_>| {
                u64::try_from(found.create_revision) == Ok(token.get())
            };
            if let Some(found) = admin::foreign_keys(lock, &queue).find(has_token) {
                return Err(StoreError::unsupported(format!(
                    "nothing was freed: {}",
                    warning(found)
                )));
            }

            let holder = admin::holders(lock, &queue).find(|holder| holder.token == token);
            let Some(holder) = holder else { return Ok(BreakOutcome::NotHeld) };
            let deleted = self.send(admin::break_lock(holder.key, token)).await?;
            if !matches!(deleted, Received::Txn(done) if done.succeeded) {
                return Ok(BreakOutcome::NotHeld);
            }
            // etcd rounds the TTL down to whole seconds.
            let remaining = self.remaining(holder.lease).await.ok().flatten();
            Ok(BreakOutcome::Freed { remaining: remaining.map(|it| it + Duration::from_secs(1)) })
        })
    }
}

impl Shared {
    /// Reads the holders of a lock, without their records.
    pub(crate) async fn holders(&self, lock: LockName) -> Result<LockStatus, StoreError> {
        let queue = self.queue(lock.as_bytes()).await?;
        let queue: Vec<_> = queue.iter().map(key_value).collect();
        let holders: Vec<_> = admin::holders(lock.as_bytes(), &queue).collect();
        let mut status = LockStatus::new(lock.clone(), Inspection::Free);
        let foreign_keys = admin::foreign_keys(lock.as_bytes(), &queue);
        status.warnings.extend(foreign_keys.take(MAX_WARNINGS).map(warning));

        let is_holder =
            |found: &dialect::KeyValue<'_>| holders.iter().any(|it| it.key == found.key);
        if status.warnings.is_empty()
            && let Some(found) = queue.iter().find(|it| is_holder(it) && !admin::is_lock(it))
        {
            status.warnings.push(format!(
                "the key \"{}\" has a value that Tenure did not write, and is another client's \
                 election or application data: if it is data, give the lock another name",
                Excerpt::of(found.key)
            ));
        }

        // Readers hold the lock, so the first key behind them is a writer's.
        if holders.first().is_some_and(|first| first.shared) && status.warnings.is_empty() {
            let waiters: Vec<_> = queue.iter().filter(|it| !is_holder(it)).copied().collect();
            let has_waiter = admin::holders(lock.as_bytes(), &waiters).next().is_some();
            status.waiting_writer = has_waiter.then(Grant::default);
        }

        for holder in holders {
            let mut grant = Grant::new(Some(holder.token), self.remaining(holder.lease).await?);
            grant.holder = holder.nonce.map(|nonce| nonce.to_string());
            status.grants.push(grant);
            status.shared = holder.shared;
        }
        Ok(status)
    }

    /// Reads the keys under `lock` with their values. If an application's data there exceeds the
    /// size of a response, it reads only an exclusive holder's key.
    async fn queue(&self, lock: &[u8]) -> Result<Vec<KeyValue>, StoreError> {
        let error = match self.read(admin::queue(lock)).await {
            // The gRPC client's status for a response above its limit.
            Err(error) if error.code() == Some("OutOfRange") => error,
            read => return read,
        };

        // Look for the holder without values: first in the oldest key only, then in all keys.
        for one in [true, false] {
            let mut operation = admin::queue(lock);
            if let Operation::Range(range) = &mut operation {
                range.one = one;
                range.keys_only = true;
            }
            let keys = self.read(operation).await?;
            let keys: Vec<_> = keys.iter().map(key_value).collect();
            let Some(first) = admin::holders(lock, &keys).next() else { continue };
            let found = self.read(admin::fetch(first.key)).await?;
            let key: Vec<_> = found.iter().map(key_value).collect();
            let is_holder = |it: admin::Holder<'_>| it.token == first.token && !it.shared;
            let is_complete = admin::holders(lock, &key).any(is_holder);
            return if is_complete { Ok(found) } else { Err(error) };
        }
        Ok(Vec::new())
    }

    /// Reads the holders of a lock, with their records.
    async fn describe(&self, lock: LockName) -> Result<LockStatus, StoreError> {
        let mut status = self.holders(lock).await?;
        for grant in &mut status.grants {
            let Some(token) = grant.token else { continue };
            match self.read(admin::recorded(status.name.as_bytes(), token)).await {
                Ok(found) => {
                    grant.info = found.first().and_then(|it| HolderInfo::decode(&it.value))
                }
                // A role may cover only the lock's queue.
                Err(error) if error.kind() == ErrorKind::Permission => {}
                Err(error) => return Err(error),
            }
        }
        Ok(status)
    }

    /// A cursor is the last key of the previous page, after a byte that is 1 if that key's lock was
    /// listed.
    async fn page(&self, prefix: &[u8], cursor: Option<&[u8]>) -> Result<Page, StoreError> {
        let (start, listed) = match cursor.and_then(<[u8]>::split_first) {
            Some((&listed, last)) => {
                ([last, b"\0"].concat(), admin::lock_of(last).filter(|_| listed == 1))
            }
            None if prefix.is_empty() => (vec![0], None),
            None => (prefix.to_vec(), None),
        };
        let keys = self.read(admin::scan(&start, &end_of(prefix), PAGE)).await?;
        let listed = listed.map(|(name, _)| name);

        // Some versions leave the leases out of a scan.
        let has_leases = keys.iter().any(|key| key.lease != 0);
        let candidates = keys.iter().filter_map(|found| {
            let (name, lease) = admin::lock_of(&found.key)?;
            let is_wanted = name.starts_with(prefix) && Some(name) != listed;
            let may_be_lock = !has_leases || found.lease == lease.get();
            if !is_wanted || !may_be_lock {
                return None;
            }
            Some((LockName::new(name).ok()?, &found.key))
        });
        let mut candidates: Vec<_> = candidates.collect();
        candidates.sort();
        let reads = candidates.chunk_by(|a, b| a.0 == b.0).map(|keys| self.describe_if_lock(keys));
        let reads = stream::iter(reads.collect::<Vec<_>>()).buffered(CONCURRENCY);
        let locks: Vec<_> = reads.try_collect::<Vec<_>>().await?.into_iter().flatten().collect();

        let is_full_page = keys.len() == usize::from(PAGE);
        let next = keys.last().filter(|_| is_full_page).map(|last| {
            let is_listed = admin::lock_of(&last.key).is_some_and(|(name, _)| {
                Some(name) == listed || locks.iter().any(|lock| lock.name.as_bytes() == name)
            });
            [&[u8::from(is_listed)], last.key.as_slice()].concat()
        });
        Ok(Page::new(locks, next))
    }

    /// Describes the lock that these keys are named after, unless they are all an application's.
    async fn describe_if_lock(
        &self,
        keys: &[(LockName, &Vec<u8>)],
    ) -> Result<Option<LockStatus>, StoreError> {
        for (name, key) in keys {
            let found = self.read(admin::fetch(key)).await?;
            if found.iter().any(|found| admin::is_lock(&key_value(found))) {
                return Ok(Some(self.describe(name.clone()).await?).filter(LockStatus::is_held));
            }
        }
        Ok(None)
    }

    async fn remaining(&self, lease: Option<LeaseId>) -> Result<Option<Duration>, StoreError> {
        let Some(lease) = lease else { return Ok(None) };
        let Received::Left(left) = self.send(Operation::TimeToLive { lease }).await? else {
            return Err(self.error(DialectError::Garbled, []));
        };
        Ok(u64::try_from(left.ttl).ok().map(Duration::from_secs))
    }

    pub(crate) async fn read(&self, range: Operation<'_>) -> Result<Vec<KeyValue>, StoreError> {
        let Received::Found(found) = self.send(range).await? else {
            return Err(self.error(DialectError::Garbled, []));
        };
        Ok(found.kvs)
    }

    /// Sends one operation, and turns an error status into an error.
    async fn send(&self, operation: Operation<'_>) -> Result<Received, StoreError> {
        let received = self.client.send(&operation, deadline(None)).await?;
        match received.status() {
            Some(status) => Err(self.error(DialectError::Answered(status), received.error())),
            None => Ok(received),
        }
    }
}

fn warning(found: &dialect::KeyValue<'_>) -> String {
    let oddity = if found.lease == 0 {
        "has no lease, so it never expires"
    } else {
        "is not named after its lease, as a lock's key is"
    };
    format!(
        "the key \"{}\" {oddity}; it blocks the lock, and may be application data: if so, give the \
         lock another name",
        Excerpt::of(found.key)
    )
}

/// Returns the first key after all that start with `prefix`. To etcd, a zero byte means no end.
fn end_of(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if let Some(next) = last.checked_add(1) {
            end.push(next);
            return end;
        }
    }
    vec![0]
}
