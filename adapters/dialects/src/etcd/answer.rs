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
        /// The new time to live in seconds, or 0 if the lease does not exist.
        ttl: i64,
    },
    /// The response to `Revoke`.
    Revoked,
    /// The response to `Txn` or `Range`.
    Txn {
        /// Whether the comparison held.
        succeeded: bool,
        /// The store's revision after the operation (`header.revision`).
        revision: i64,
        /// The keys that each read in the executed branch found, in order.
        found: &'v [&'v [KeyValue<'v>]],
    },
    /// The confirmation of `Watch`.
    Watching,
    /// An error in response to any operation.
    Error {
        /// The gRPC status code, which is the field `code` in the JSON gateway.
        code: u32,
        /// The error message.
        message: &'v str,
    },
}

/// A key and its metadata, as a read returned them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "drivers build it")]
pub struct KeyValue<'v> {
    /// The key.
    pub key: &'v [u8],
    /// The value, or empty if the read was keys-only.
    pub value: &'v [u8],
    /// The revision at which the key was created.
    pub create_revision: i64,
    /// The revision at which the key was last written.
    pub mod_revision: i64,
    /// The ID of the key's lease, or 0 if it has none.
    pub lease: i64,
}

impl KeyValue<'_> {
    pub(super) fn token(&self) -> Option<Token> {
        token(self.create_revision)
    }

    /// Returns whether the key was overwritten after it was created.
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
