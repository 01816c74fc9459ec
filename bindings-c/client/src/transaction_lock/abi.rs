//! The types and numbers that a transaction's lock shares with its hosts.

use std::ffi::c_char;

/// One call that locks a transaction. Use it from one thread at a time.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_transaction_lock {
    /// Opaque; 0 is no call.
    pub id: u64,
}

/// How long to let a statement go on after the caller has cancelled the call. Interrupting it aborts
/// the transaction, so that is only for a server that does not answer.
pub const TENURE_CLIENT_TRANSACTION_LOCK_GRACE_MS: u32 = 5000;

/// The arguments of a call. Start from all zeros.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_transaction_lock_request {
    /// The key, if `number_count` is 0. It is the same lock as on postgres+advisory://.
    pub name: *const c_char,
    /// The length of `name`.
    pub name_length: usize,
    /// The arguments of pg_advisory_lock(): one number of 64 bits, or two of 32 bits.
    pub numbers: [i64; 2],
    /// How many of `numbers` are the key: 0, 1 or 2.
    pub number_count: u32,
    /// Not 0 for a lock that admits other shared holders.
    pub shared: u32,
    /// Not 0 if the caller may cancel the call, or the client limits the time of a statement. The wait
    /// then has slices of at most the server's deadlock_timeout and 3 s, and others can overtake it.
    pub is_cancellable: u32,
    /// Not 0 if you set `is_in_transaction` in each answer. Otherwise the first lock of a transaction
    /// takes a second round trip to find that out.
    pub has_status: u32,
    /// How long to wait, or TENURE_CLIENT_FOREVER. 0 tries once.
    pub timeout_ms: i64,
    /// For later options. Must be zero.
    pub reserved: [u64; 4],
}

/// Send `text`, which has no placeholders, in the transaction. Await its result even if the caller has
/// cancelled the call, and answer with its first cell, if it has one.
pub const TENURE_CLIENT_TRANSACTION_LOCK_QUERY: u32 = 1;
/// An outcome: the transaction holds the lock.
pub const TENURE_CLIENT_TRANSACTION_LOCK_HELD: u32 = 32;
/// The outcome after the answer FAILED. Report your client's error, such as that of a deadlock.
pub const TENURE_CLIENT_TRANSACTION_LOCK_OWN_ERROR: u32 = 33;

/// What to do next.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_transaction_lock_action {
    /// QUERY, HELD or OWN_ERROR.
    pub kind: u32,
    /// The statement of QUERY, and otherwise "". It is valid until the next step, or until the call is
    /// freed.
    pub text: *const c_char,
}

/// The statement has succeeded. This is also the answer with which a call starts.
pub const TENURE_CLIENT_TRANSACTION_LOCK_DONE: u32 = 0;
/// The statement has failed.
pub const TENURE_CLIENT_TRANSACTION_LOCK_FAILED: u32 = 1;
/// The client knows that the transaction has ended.
pub const TENURE_CLIENT_TRANSACTION_LOCK_ENDED: u32 = 2;
/// The client is not for PostgreSQL. The cell names its database.
pub const TENURE_CLIENT_TRANSACTION_LOCK_OTHER_DATABASE: u32 = 3;

/// The result of a statement.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_transaction_lock_answer {
    /// DONE, FAILED, ENDED or OTHER_DATABASE. Each can be the first answer.
    pub kind: u32,
    /// Not 0 if the caller has cancelled the call. It ends as soon as that leaves the transaction usable.
    pub is_cancelled: u32,
    /// With `has_status`, not 0 if the connection is in a transaction after the statement.
    pub is_in_transaction: u32,
    /// The first cell, as NUL-terminated text. NULL counts as empty.
    pub cell: *const c_char,
}
