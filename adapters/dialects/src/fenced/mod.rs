//! The statements and retry rules of a fenced transaction, which runs on the application's own
//! database client.
//!
//! The *block* is the user's code that the fence protects. One call takes one or more transactions,
//! and an [`Attempt`] leads the driver through each:
//!
//! 1. [`Stage::Install`] raises the fences to the holder's tokens, and commits. From then on earlier
//!    holders are rejected, even if the block rolls back (S18).
//! 2. [`Stage::Work`] locks the fences' rows and compares their tokens, runs the block, verifies that
//!    the transaction is still the one that holds those locks, and commits (S17). On PostgreSQL it also
//!    takes the advisory locks of their names, which excludes a transaction's lock.
//!
//! Only the transactions before the block are repeated, so a block never runs twice.
//!
//! The crate `tenure-fenced` decides the call around them. This module is for Tenure's own clients,
//! and may change in any release.

#![expect(
    clippy::exhaustive_enums,
    clippy::exhaustive_structs,
    reason = "the clients of the same release build and match these types"
)]

mod advisory;
mod attempt;
mod commit;
mod error;
mod portable;
mod statements;

use core::time::Duration;

pub use attempt::Attempt;
pub use commit::{COMMIT_UNKNOWN, leaves_commit_unknown};
pub use error::{Blocker, Error, READER};
pub use portable::PortableAttempt;
pub use statements::{Dialect, Statement, Value};
use tenure_core::Token;

/// The longest wait of one statement for a row or a table, and the first wait for an advisory lock.
///
/// Between two waits the driver notices a lost lease, and the connection can serve a renewal. A short
/// wait also stays within the client's own limits, such as Prisma's 5 s for a transaction.
pub const WAIT_SLICE: Duration = Duration::from_secs(1);

/// The kind of database that has the data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Server {
    /// PostgreSQL.
    Postgres,
    /// MySQL or MariaDB.
    Mysql,
    /// SQLite.
    Sqlite,
}

/// The name of a fence, and the holder's token for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim<'a> {
    /// The name of the lock, or of a permit's slot.
    pub name: &'a [u8],
    /// The token.
    pub token: Token,
}

/// An isolation level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// `READ UNCOMMITTED`.
    ReadUncommitted,
    /// `READ COMMITTED`.
    ReadCommitted,
    /// `REPEATABLE READ`.
    RepeatableRead,
    /// `SERIALIZABLE`.
    Serializable,
}

/// What stays the same during one call.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    /// The kind of database, from [`Server::dialect`].
    pub dialect: Dialect,
    /// The fences to check. There must be at least one, and they must be sorted by name, so that
    /// two calls cannot deadlock.
    pub claims: &'a [Claim<'a>],
    /// The level of the block's transaction, if the client does not set it.
    pub isolation: Option<Isolation>,
    /// How long PostgreSQL lets a transaction stay idle before it ends the session.
    pub idle_timeout: Option<Duration>,
    /// The transactions of the same lease whose blocks enclose this call.
    pub enclosing: &'a [TransactionId],
    /// Whether a test framework runs each transaction as a savepoint of its own transaction.
    pub is_in_test_transaction: bool,
}

/// PostgreSQL's `xid`, or 0 on other servers.
pub type TransactionId = u32;

/// What the next transaction of a call is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Finds out whether one of [`Call::enclosing`] is on this database. Only for PostgreSQL.
    Probe,
    /// Installs the tokens.
    Install,
    /// Runs the block. If this database turns out not to have the tokens, it installs them first.
    Work,
    /// Runs the block, after this call has installed the tokens.
    WorkAfterInstall,
}

/// What one transaction of a call passes on to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// What the next transaction is for.
    pub stage: Stage,
    /// The index of the claim at which the last transaction was blocked.
    pub blocked_at: Option<usize>,
    /// How many transactions in a row have not got an advisory lock.
    pub advisory_setbacks: u32,
    /// The highest received token among the calls that queue with this one in its process. The driver
    /// sets it before each transaction.
    pub newest_token: Option<Token>,
}

impl From<Stage> for Progress {
    fn from(stage: Stage) -> Self {
        Self { stage, blocked_at: None, advisory_setbacks: 0, newest_token: None }
    }
}

/// The statements that a driver sends together with `BEGIN`: see [`Attempt::opening`].
#[derive(Clone, Copy, Debug)]
pub struct Opening<'a> {
    /// The statements, in order.
    pub statements: [Option<Statement<'a>>; 4],
    /// Whether `COMMIT` follows them in the same request. If that request succeeds, the transaction
    /// has ended, so the driver neither commits nor rolls back at the next [`Step`].
    pub commits: bool,
}

/// The response to a [`Statement`].
#[derive(Clone, Copy, Debug)]
pub enum Answer<'a> {
    /// The statement succeeded.
    Done {
        /// The cells of the first row as text, if there is one. In MySQL, the last insert ID stands
        /// in for a missing row.
        row: &'a [&'a str],
        /// Whether the client knows that its connection is in no transaction.
        is_autocommit: bool,
    },
    /// The statement failed, or the transaction did not begin. The text is PostgreSQL's SQLSTATE,
    /// MySQL's error number or SQLite's message, and empty if the server sent none.
    Error(&'a str),
}

/// The driver's next action.
#[derive(Clone, Copy, Debug)]
pub enum Step<'a> {
    /// Send this statement in the transaction, and pass the response to [`Attempt::next`].
    Send(Statement<'a>),
    /// Run the block, and then call [`Attempt::after_block`]. Roll back if the block fails.
    RunBlock(TransactionId),
    /// Commit, which completes the call.
    Commit,
    /// Commit, and start another attempt.
    CommitAndContinue(Progress),
    /// Roll back, and start another attempt.
    RollBackAndContinue(Progress),
    /// Roll back, and fail.
    Fail(Error),
}
