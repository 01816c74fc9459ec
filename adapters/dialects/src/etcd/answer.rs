use tenure_core::Token;

use super::LeaseId;

/// A response from etcd, in the form that a conversation reads.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum Answer<'v> {
    /// The response to `Grant`.
    Granted {
        /// The lease's id.
        id: i64,
        /// The time to live that the server chose, in seconds.
        ttl: i64,
    },
    /// The response to `TimeToLive`.
    Left {
        /// The remaining TTL in seconds, or −1 if the lease does not exist.
        ttl: i64,
        /// The granted TTL in seconds.
        granted_ttl: i64,
    },
    /// The response to `KeepAlive`.
    KeptAlive {
        /// The lease's id.
        id: i64,
        /// The new time to live, in seconds; 0 if there is no such lease.
        ttl: i64,
    },
    /// The response to `Revoke`.
    Revoked,
    /// The response to `Txn` or `Range`.
    Txn {
        /// Whether the comparison held.
        succeeded: bool,
        /// The revision of the store after it (`header.revision`).
        revision: i64,
        /// The keys that each read in the executed branch found, in order.
        found: &'v [&'v [KeyValue<'v>]],
    },
    /// The confirmation of `Watch`.
    Watching,
    /// An error in response to any operation.
    Error {
        /// The gRPC status code; over the JSON gateway the field `code`.
        code: u32,
        /// Its message.
        message: &'v str,
    },
}

/// A key that was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "drivers build it")]
pub struct KeyValue<'v> {
    /// The key.
    pub key: &'v [u8],
    /// Its value; empty if it was not asked for.
    pub value: &'v [u8],
    /// The revision that it was created at.
    pub create_revision: i64,
    /// The revision that it was last written at.
    pub mod_revision: i64,
    /// The id of its lease; 0 if it has none.
    pub lease: i64,
}

impl KeyValue<'_> {
    pub(super) fn token(&self) -> Option<Token> {
        token(self.create_revision)
    }

    /// Whether it was written again since it was created.
    pub(super) const fn is_rewritten(&self) -> bool {
        self.mod_revision > self.create_revision
    }

    pub(super) fn lease(&self) -> Option<LeaseId> {
        LeaseId::new(self.lease)
    }
}

pub(super) fn token(revision: i64) -> Option<Token> {
    Token::new(u64::try_from(revision).ok()?)
}
