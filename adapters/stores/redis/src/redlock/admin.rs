//! The admin requests of a RedLock, which combine the answers of its servers.

use std::future;

use futures_util::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use tenure_core::{Nonce, Token};
use tenure_store::{
    Admin, AdminFuture, BreakOutcome, HolderInfo, LockName, LockStatus, Page, StoreError,
};

use super::{
    forming::majority,
    store::{Redlock, Shared},
};
use crate::scan::invalid_cursor;

impl Admin for Redlock {
    /// Succeeds once a majority has stored the record, because every status asks at least one of
    /// those servers.
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        Box::pin(async move {
            let records =
                self.0.nodes.iter().map(|node| node.holders.record(lock, nonce, token, info));
            let mut records: FuturesUnordered<_> = records.collect();
            let mut recorded = 0;
            let mut outcome = Ok(());
            while let Some(record) = records.next().await {
                if record.is_ok() {
                    recorded += 1;
                }
                if recorded == majority(self.0.nodes.len()) {
                    return Ok(());
                }
                // Keep the first error.
                outcome = outcome.and(record);
            }
            outcome
        })
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(self.0.status(lock))
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        Box::pin(self.0.page(prefix, cursor))
    }

    fn break_lock<'a>(&'a self, _: &'a LockName, _: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(future::ready(Err(StoreError::unsupported(
            "a RedLock cannot be broken, because its servers cannot compare a token in one step: \
             stop the holder, and the lock is free when its TTL ends",
        ))))
    }
}

impl Shared {
    /// Describes the holder that a majority names. Without one, the lock may still be unavailable.
    async fn status(&self, lock: &LockName) -> Result<LockStatus, StoreError> {
        let mut reads: FuturesUnordered<_> =
            self.nodes.iter().map(|node| node.holders.read(lock)).collect();
        let mut seen = Vec::new();
        while let Some(read) = reads.next().await {
            let Ok((status, nonce)) = read else { continue };
            seen.push((status, nonce));
            let same =
                || seen.iter().filter(|(_, other)| *other == nonce).map(|(status, _)| status);
            if same().count() < majority(self.nodes.len()) {
                continue;
            }
            let has_info = |status: &&LockStatus| status.grants.iter().any(|it| it.info.is_some());
            match same().find(has_info) {
                Some(status) => return Ok(status.clone()),
                None => break,
            }
        }

        let mut status = LockStatus::new(lock.clone(), self.inspect(lock).await?);
        if status.is_held() {
            status.warnings.extend(seen.into_iter().find_map(|(mut it, _)| it.warnings.pop()));
        }
        Ok(status)
    }

    /// Scans one server after the other. A held lock is on a majority, so any minority may be
    /// skipped.
    async fn page(&self, prefix: &[u8], cursor: Option<&[u8]>) -> Result<Page, StoreError> {
        let Cursor { index, mut skipped, position } = cursor
            .map_or_else(|| Some(Cursor::default()), Cursor::decode)
            .ok_or_else(invalid_cursor)?;
        let node = self.nodes.get(usize::from(index)).ok_or_else(invalid_cursor)?;

        // `spare` is how many servers may fail without losing the majority.
        let spare = self.nodes.len() - majority(self.nodes.len());
        let (names, position) = match node.scan(prefix, position).await {
            Ok(page) => page,
            Err(error) if skipped.count_ones() as usize >= spare => return Err(error),
            Err(_) => {
                skipped |= 1 << index;
                (Vec::new(), 0)
            }
        };

        // A lock that is held on a server that was scanned earlier has already been listed.
        let was_skipped = move |index: u8| skipped & (1 << index) != 0;
        let scanned = || (0..index).zip(&self.nodes).filter(move |(at, _)| !was_skipped(*at));
        let reads = names.iter().map(|name| async move {
            for (_, earlier) in scanned() {
                if earlier.holders.read(name).await.is_ok_and(|(status, _)| status.is_held()) {
                    return Ok(None);
                }
            }
            self.status(name).await.map(Some)
        });
        let mut locks = Vec::new();
        for read in join_all(reads).await {
            locks.extend(read?.filter(LockStatus::is_held));
        }

        // Position 0 means that this server's scan is complete.
        let index = if position == 0 { index + 1 } else { index };
        // Every majority includes one of any `spare + 1` servers.
        let is_done = usize::from(index) > spare + skipped.count_ones() as usize;
        Ok(Page::new(locks, (!is_done).then(|| Cursor { index, skipped, position }.encode())))
    }
}

#[derive(Default)]
struct Cursor {
    /// The server that is being scanned.
    index: u8,
    /// One bit for each earlier server that failed.
    skipped: u16,
    /// The server's own cursor.
    position: u64,
}

impl Cursor {
    fn encode(&self) -> Vec<u8> {
        format!("{} {} {}", self.index, self.skipped, self.position).into_bytes()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut words = str::from_utf8(bytes).ok()?.split(' ');
        Some(Self {
            index: words.next()?.parse().ok()?,
            skipped: words.next()?.parse().ok()?,
            position: words.next()?.parse().ok()?,
        })
    }
}
