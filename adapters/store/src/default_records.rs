use std::time::Duration;

use tenure_core::{Nonce, Token};

use crate::{AdminFuture, HolderInfo, LockName};

/// Keeps the holder records that long leases write by default. It is not a stable API.
///
/// Nobody has asked for these records, so a request must never make a renewal or a release wait.
/// Unlike [`Admin::record_holder`](crate::Admin::record_holder), the caller refreshes and erases them.
pub trait DefaultRecords: Send + Sync {
    /// Writes `records`, with one request if the store can. Returns after how long the write must be
    /// repeated, if they expire. A repeat may be up to one TTL late.
    fn write<'a>(&'a self, records: &'a [HolderRecord]) -> AdminFuture<'a, Option<Duration>>;

    /// Erases the records of `grants`, with one request if the store can.
    fn erase<'a>(&'a self, grants: &'a [RecordedGrant]) -> AdminFuture<'a, ()>;

    /// Fails at once if reading a lock's status would wait for the records, and renewals with it.
    fn check_readable(&self) -> AdminFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}

/// A record to write.
#[derive(Clone, Debug)]
#[expect(clippy::exhaustive_structs, reason = "the driver builds it")]
pub struct HolderRecord {
    /// The grant, which has just been renewed.
    pub grant: RecordedGrant,
    /// The lease's TTL.
    pub ttl: Duration,
    /// What the holder says about itself.
    pub info: HolderInfo,
}

/// The grant that a holder record belongs to.
#[derive(Clone, Debug)]
#[expect(clippy::exhaustive_structs, reason = "the driver builds it")]
pub struct RecordedGrant {
    /// The lock's name.
    pub lock: LockName,
    /// The grant's nonce.
    pub nonce: Nonce,
    /// The grant's token.
    pub token: Token,
}
