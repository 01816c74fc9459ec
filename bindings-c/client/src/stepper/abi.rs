//! The types and numbers that the stepper shares with its hosts.

use std::ffi::c_char;

use crate::{acquire::tenure_client_member, lease::tenure_client_lease};

/// One fenced call. Use it from one thread at a time.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct tenure_client_fenced {
    /// Opaque; 0 is no call.
    pub id: u64,
}

/// The call acquires `members`, and nothing else runs under its lease.
pub const TENURE_CLIENT_FENCED_ON_LOCK: u32 = 1;
/// The call runs under `lease`.
pub const TENURE_CLIENT_FENCED_ON_LEASE: u32 = 2;
/// The call has received `token` for the lock that its one member names.
pub const TENURE_CLIENT_FENCED_ON_TOKEN: u32 = 3;

/// The data is in PostgreSQL.
pub const TENURE_CLIENT_FENCED_POSTGRES: u32 = 1;
/// The data is in MySQL or MariaDB.
pub const TENURE_CLIENT_FENCED_MYSQL: u32 = 2;
/// The data is in SQLite.
pub const TENURE_CLIENT_FENCED_SQLITE: u32 = 3;

/// Placeholders are `$1`, `$2` and so on.
pub const TENURE_CLIENT_FENCED_DOLLARS: u32 = 1;
/// Each placeholder is `?`.
pub const TENURE_CLIENT_FENCED_QUESTION_MARKS: u32 = 2;
/// Placeholders are `@p1`, `@p2` and so on.
pub const TENURE_CLIENT_FENCED_NAMES: u32 = 3;

/// An isolation level. 0 is the client's default.
pub const TENURE_CLIENT_FENCED_READ_UNCOMMITTED: u32 = 1;
/// An isolation level.
pub const TENURE_CLIENT_FENCED_READ_COMMITTED: u32 = 2;
/// An isolation level.
pub const TENURE_CLIENT_FENCED_REPEATABLE_READ: u32 = 3;
/// An isolation level.
pub const TENURE_CLIENT_FENCED_SERIALIZABLE: u32 = 4;

/// The arguments of a call. Start from all zeros.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_fenced_request {
    /// ON_LOCK, ON_LEASE or ON_TOKEN.
    pub form: u32,
    /// POSTGRES, MYSQL or SQLITE.
    pub server: u32,
    /// DOLLARS, QUESTION_MARKS or NAMES.
    pub placeholders: u32,
    /// The isolation level of the block's transaction.
    pub isolation: u32,
    /// Not 0 if the lock of ON_LOCK has a schedule, which is refused.
    pub has_schedule: u32,
    /// If 0, `timeout_ms` is ignored, and the timeout is two TTLs, or 60 s for ON_TOKEN.
    pub has_timeout: u32,
    /// How long the call waits behind one other transaction, or TENURE_CLIENT_FOREVER.
    pub timeout_ms: i64,
    /// If not 0, PostgreSQL ends the session if the transaction sends nothing for this long.
    pub idle_timeout_ms: u64,
    /// A number that two calls share only if they use the same database, or 0 if you have none.
    pub database: u64,
    /// For ON_LEASE.
    pub lease: tenure_client_lease,
    /// For ON_TOKEN.
    pub token: u64,
    /// For ON_LOCK and ON_TOKEN.
    pub members: *const tenure_client_member,
    /// The number of `members`.
    pub member_count: usize,
    /// The calls whose blocks have led to this one, from the outermost to the innermost. Those that
    /// have ended are ignored.
    pub enclosing: *const tenure_client_fenced,
    /// The number of `enclosing`.
    pub enclosing_count: usize,
    /// For later options. Must be zero.
    pub reserved: [u64; 4],
}

/// Acquire the lock, and answer DONE with its `lease`. Release it after the call is freed, and only
/// log a loss or a failure of that release.
pub const TENURE_CLIENT_FENCED_ACQUIRE: u32 = 1;
/// Wait for the earlier calls of the lease or the name, with tenure_client_fenced_wait().
///
/// A program that must not block keeps the queues itself instead, for all its calls: join the FIFO
/// queue that has the number `queue`, unless the call is in it already, and wait at most `duration_ms`
/// to be the first. Answer DONE if it is, and otherwise FAILED. Leave the queue after the call is freed.
pub const TENURE_CLIENT_FENCED_WAIT: u32 = 2;
/// Sleep for `duration_ms`.
pub const TENURE_CLIENT_FENCED_PAUSE: u32 = 3;
/// Take a connection, and begin a transaction at the level `isolation`. After a failure, give the
/// connection back.
pub const TENURE_CLIENT_FENCED_BEGIN: u32 = 4;
/// Send `text` with `values`, read the whole result, and answer with its first row, if it has one.
pub const TENURE_CLIENT_FENCED_QUERY: u32 = 5;
/// Send `text` with `values`, and ignore any rows.
pub const TENURE_CLIENT_FENCED_EXECUTE: u32 = 6;
/// Run the application's block. Answer FAILED for any error of it, also a cancellation. Unless
/// `duration_ms` is TENURE_CLIENT_FOREVER, a block that takes longer is rolled back, so stop it then.
pub const TENURE_CLIENT_FENCED_RUN_BLOCK: u32 = 7;
/// Commit. After a success, give the connection back, and answer DONE even if that fails.
pub const TENURE_CLIENT_FENCED_COMMIT: u32 = 8;
/// Roll back, if the transaction is still open, and give the connection back. It also follows a
/// failed commit. Its answer is ignored.
pub const TENURE_CLIENT_FENCED_ROLL_BACK: u32 = 9;

/// An outcome, as are all higher numbers: the transaction has committed.
pub const TENURE_CLIENT_FENCED_COMMITTED: u32 = 32;
/// The acquire or the block has failed. Report that error.
pub const TENURE_CLIENT_FENCED_OWN_ERROR: u32 = 33;
/// Nothing was committed, because of the client's first error since the last BEGIN. Each outcome from
/// this one on has a message in `text`.
pub const TENURE_CLIENT_FENCED_DATABASE_ERROR: u32 = 34;
/// Another transaction kept the fence locked, so the block did not run.
pub const TENURE_CLIENT_FENCED_TIMEOUT: u32 = 35;
/// The call cannot be fenced, so the block did not run.
pub const TENURE_CLIENT_FENCED_REFUSED: u32 = 36;
/// The block returned, but its transaction had failed or ended.
pub const TENURE_CLIENT_FENCED_NOT_COMMITTED: u32 = 37;
/// The commit failed with the client's error, and may have taken effect.
pub const TENURE_CLIENT_FENCED_COMMIT_UNKNOWN: u32 = 38;

/// What to do next. Its pointers are valid until the next step, or until the call is freed.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_fenced_action {
    /// One of the actions or outcomes.
    pub kind: u32,
    /// If 0, the action must be carried out and awaited, even if the caller has cancelled the call.
    pub is_cancellable: u32,
    /// For BEGIN. It is 0 unless the server needs the level before the transaction.
    pub isolation: u32,
    /// The number of `values`.
    pub value_count: u32,
    /// For WAIT, PAUSE and RUN_BLOCK.
    pub duration_ms: i64,
    /// For WAIT.
    pub queue: u64,
    /// A statement, or an outcome's message. It is never NULL.
    pub text: *const c_char,
    /// The values of the statement's placeholders, in order, or NULL. Send them as text.
    pub values: *const *const c_char,
}

/// The action has succeeded. This is also the answer with which a call starts.
pub const TENURE_CLIENT_FENCED_DONE: u32 = 0;
/// The action has failed. For a database's error, the one cell is PostgreSQL's SQLSTATE, MySQL's
/// error number or SQLite's message. There is no cell if the server sent none of these.
pub const TENURE_CLIENT_FENCED_FAILED: u32 = 1;
/// A cancellable action was interrupted or left out, because the caller has cancelled the call or the
/// lease is lost.
pub const TENURE_CLIENT_FENCED_CANCELLED: u32 = 2;
/// The client did not send the statement or the commit, because the block has ended the transaction.
pub const TENURE_CLIENT_FENCED_ENDED: u32 = 3;
/// For BEGIN: the application has a transaction open on the connection, or around the call.
pub const TENURE_CLIENT_FENCED_ALREADY_OPEN: u32 = 4;

/// The result of an action.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_client_fenced_answer {
    /// DONE, FAILED, CANCELLED, ENDED or ALREADY_OPEN.
    pub kind: u32,
    /// The number of `cells`.
    pub cell_count: u32,
    /// A row, or an error's code, as NUL-terminated texts. SQL's NULL is "".
    pub cells: *const *const c_char,
    /// For ACQUIRE.
    pub lease: tenure_client_lease,
}
