use core::fmt;

use tenure_core::Token;

use super::{Bytes, LeaseId};

/// One request to etcd. Each variant names its gRPC method and its JSON gateway path.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every operation")]
#[expect(clippy::large_enum_variant, reason = "there is no allocator to box a transaction with")]
pub enum Operation<'a> {
    /// `Lease/LeaseGrant`, `/v3/lease/grant`. The response is [`Granted`](super::Answer::Granted).
    Grant {
        /// The ID of the new lease.
        lease: LeaseId,
        /// Its time to live, in seconds.
        ttl: i64,
    },
    /// `Lease/LeaseTimeToLive`, `/v3/lease/timetolive`. The response is
    /// [`Left`](super::Answer::Left).
    TimeToLive {
        /// The lease.
        lease: LeaseId,
    },
    /// `Lease/LeaseKeepAlive`, `/v3/lease/keepalive`, with one message in each direction. The
    /// response is [`KeptAlive`](super::Answer::KeptAlive). The new TTL counts from just before
    /// the request is sent.
    KeepAlive {
        /// The lease.
        lease: LeaseId,
    },
    /// `Lease/LeaseRevoke`, `/v3/lease/revoke`. The response is
    /// [`Revoked`](super::Answer::Revoked).
    Revoke {
        /// The lease.
        lease: LeaseId,
    },
    /// `KV/Range`, `/v3/kv/range`. The response is [`Txn`](super::Answer::Txn), as for a
    /// transaction with one read. It is not sent as one, because some versions refuse all
    /// transactions while the database is full.
    Range(Range<'a>),
    /// `KV/Txn`, `/v3/kv/txn`. The response is [`Txn`](super::Answer::Txn). Never resend it: report
    /// a missing response through [`Conversation::interrupted`](super::Conversation::interrupted).
    Txn(Txn<'a>),
    /// `Watch/Watch`, `/v3/watch`, for future deletions of one key. The response is
    /// [`Watching`](super::Answer::Watching) once etcd has created the watch. Later messages and
    /// the end of the stream are wake-up hints.
    Watch {
        /// The key to watch.
        key: Bytes<'a>,
    },
}

/// A transaction. It runs `success` if the comparison holds or is absent, and `failure` otherwise.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Txn<'a> {
    /// The comparison.
    pub compare: Option<Compare<'a>>,
    success: [Option<TxnOp<'a>>; 2],
    failure: [Option<TxnOp<'a>>; 2],
}

impl<'a> Txn<'a> {
    /// Returns the actions to run if the comparison holds.
    pub fn success(&self) -> impl Iterator<Item = &TxnOp<'a>> {
        self.success.iter().flatten()
    }

    /// Returns the actions to run otherwise.
    pub fn failure(&self) -> impl Iterator<Item = &TxnOp<'a>> {
        self.failure.iter().flatten()
    }

    pub(super) const fn read(first: Range<'a>, second: Range<'a>) -> Self {
        let success = [Some(TxnOp::Range(first)), Some(TxnOp::Range(second))];
        Self { compare: None, success, failure: [None; 2] }
    }

    pub(super) const fn when(
        compare: Compare<'a>,
        success: [Option<TxnOp<'a>>; 2],
        failure: [Option<TxnOp<'a>>; 2],
    ) -> Self {
        Self { compare: Some(compare), success, failure }
    }
}

/// A condition on a key's current state.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Compare<'a> {
    /// The key.
    pub key: Bytes<'a>,
    /// The required relation.
    pub relation: Relation,
    /// The property to compare, and the value to compare it with.
    pub with: Property<'a>,
}

impl<'a> Compare<'a> {
    pub(super) const fn new(key: Bytes<'a>, relation: Relation, with: Property<'a>) -> Self {
        Self { key, relation, with }
    }
}

/// The relation between the stored value and the given one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every relation")]
pub enum Relation {
    /// `EQUAL`
    Equal,
    /// `GREATER`
    Greater,
    /// `LESS`
    Less,
}

/// A property of a key.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every property")]
pub enum Property<'a> {
    /// The create revision (`CREATE`), or 0 if the key does not exist.
    CreateRevision(i64),
    /// The revision of the last write (`MOD`), or 0 if the key does not exist.
    ModRevision(i64),
    /// The value (`VALUE`), compared bytewise. No relation holds for a missing key.
    Value(Bytes<'a>),
}

/// One action in a transaction.
#[derive(Clone, Copy)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every action")]
pub enum TxnOp<'a> {
    /// Reads a range of keys.
    Range(Range<'a>),
    /// Writes one key.
    Put {
        /// The key.
        key: Bytes<'a>,
        /// Its value.
        value: Bytes<'a>,
        /// The lease to attach the key to.
        lease: Option<LeaseId>,
    },
    /// Deletes one key.
    Delete {
        /// The key.
        key: Bytes<'a>,
    },
}

/// Omits values, which may be user data.
impl fmt::Debug for TxnOp<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) => range.fmt(f),
            Self::Put { key, lease, .. } => write!(f, "Put({key:?}, {lease:?})"),
            Self::Delete { key } => write!(f, "Delete({key:?})"),
        }
    }
}

/// A read of one key, or of the keys in `key..end`, sorted by create revision.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Range<'a> {
    /// The key.
    pub key: Bytes<'a>,
    /// The exclusive end of the range.
    pub end: Option<Bytes<'a>>,
    /// The lowest create revision to read (`min_create_revision`).
    pub from: Option<Token>,
    /// The highest create revision to read (`max_create_revision`).
    pub to: Option<Token>,
    /// Whether to sort newest first (`DESCEND`) instead of oldest first (`ASCEND`).
    pub latest_first: bool,
    /// Whether to return at most one key (`limit` 1).
    pub one: bool,
    /// Whether to omit values (`keys_only`). etcd 3.7 then omits the lease too.
    pub keys_only: bool,
    /// If set, read at most this many keys, sorted by key instead. Only
    /// [`admin::scan`](super::admin::scan) sets it.
    pub page: Option<u16>,
}

impl<'a> Range<'a> {
    pub(super) const fn of_key(key: Bytes<'a>) -> Self {
        Self {
            key,
            end: None,
            from: None,
            to: None,
            latest_first: false,
            one: true,
            keys_only: false,
            page: None,
        }
    }

    pub(super) fn of_lock(lock: &'a [u8]) -> Self {
        let (key, end) = super::layout::range(lock);
        Self { end: Some(end), one: false, ..Self::of_key(key) }
    }
}
