//! Why a fenced transaction fails, and what the servers' errors mean for it.
//!
//! The *block* is the user's code that runs in the transaction. A *claim* is the name of one fence
//! with the holder's token for it.

use core::{error, fmt};

use tenure_core::StaleToken;

use super::{Server, TransactionId};
use crate::sql::DialectError;

/// The message for a lease that includes a reader.
pub const READER: &str =
    "a reader has no token for writes, so it cannot run a fenced transaction: take the write lock";

/// The reason why a fenced call fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Error {
    /// A fence has seen a higher token.
    Stale {
        /// The index of the claim.
        claim: usize,
        /// Both tokens.
        stale: StaleToken,
    },
    /// Another session kept a fence, or the advisory lock of its name, locked until the call's timeout.
    Blocked {
        /// The index of the claim.
        claim: usize,
        /// The kind of database.
        server: Server,
        /// The blocking transaction, if the server reveals it.
        blocker: Option<Blocker>,
    },
    /// A name is longer than the database's table for fences allows.
    NameTooLong {
        /// The index of the claim.
        claim: usize,
    },
    /// The call is inside the block of another call for its fence, on the same database.
    Nested,
    /// The connection was in a transaction before the call.
    AlreadyOpen,
    /// The client opened no transaction.
    NoTransaction,
    /// The tokens are missing, although the call has installed them.
    InstallUndone,
    /// A statement of the block failed, and the block went on.
    Aborted,
    /// The transaction ended before the block did.
    Ended,
    /// The database has no table for fences.
    NotInitialised,
    /// PostgreSQL denies the role a right that the fence needs.
    Permission,
    /// A row does not have the expected form.
    Garbled,
    /// A statement failed for another reason, which the client's own error gives.
    Client,
}

/// A backend of PostgreSQL that blocks a fence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Blocker {
    pub(super) pid: u32,
    /// `None` if the backend is only a guess.
    pub(super) transaction: Option<TransactionId>,
    pub(super) is_idle: bool,
    pub(super) obstacle: Obstacle,
}

/// What a [`Blocker`] has locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    Row,
    Table,
    AdvisoryLock,
}

impl Error {
    /// Returns the index of the claim whose name belongs in the message.
    #[must_use]
    pub const fn claim(&self) -> usize {
        if let Self::Stale { claim, .. }
        | Self::Blocked { claim, .. }
        | Self::NameTooLong { claim } = self
        {
            *claim
        } else {
            0
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Stale { stale, .. } => return stale.fmt(f),
            Self::Blocked { server, blocker, .. } => return write_blocked(f, *server, *blocker),
            Self::NameTooLong { .. } => return DialectError::NameTooLong.fmt(f),
            Self::Nested => {
                "fenced transactions of one lock cannot be nested on one database, because the inner \
                 one would wait for the outer one: use the outer transaction, or end it first"
            }
            Self::AlreadyOpen => {
                "a transaction is already open, so the fenced one could not commit by itself: end it \
                 first, or use a multi-lock if it is another lease's fenced transaction; a hook that \
                 sends a query at the start of each transaction has the same effect above READ \
                 COMMITTED"
            }
            Self::NoTransaction => {
                "the client opened no transaction, so the fence would protect nothing: use a client \
                 that is not in autocommit mode"
            }
            Self::InstallUndone => {
                "the token was installed, but the next transaction does not see it: check that the \
                 client commits, and that all its connections use one database and schema"
            }
            Self::Aborted => {
                "the fenced transaction was rolled back, because a statement in it failed and the \
                 block went on: let the error end the block, or run that statement in a savepoint"
            }
            Self::Ended => {
                "the fenced transaction ended before its block did, as after a commit, a rollback or \
                 a caught deadlock, and later statements were not fenced: let the call end the \
                 transaction, and let errors end the block"
            }
            Self::NotInitialised => {
                "the database that has the data lacks Tenure's table for fences: create it with \
                 `tenure store init URL` or a migration, or check the search path"
            }
            Self::Permission => {
                "this role lacks a privilege that the fence needs: run `GRANT SELECT, INSERT, UPDATE \
                 ON tenure_v1_fence TO ROLE`, and check that it may read pg_locks and take advisory locks"
            }
            Self::Garbled => "the result of the fence's statement has an unexpected form",
            Self::Client => "the fenced transaction failed, and did not commit",
        })
    }
}

impl error::Error for Error {}

fn write_blocked(
    f: &mut fmt::Formatter<'_>,
    server: Server,
    blocker: Option<Blocker>,
) -> fmt::Result {
    f.write_str("timed out waiting for the fence, which is blocked by ")?;

    match (server, blocker) {
        (_, Some(Blocker { pid, obstacle: Obstacle::Table, .. })) => {
            return write!(
                f,
                "a lock on the table tenure_v1_fence, as of VACUUM FULL or a migration: let backend \
                 {pid} finish, or end it"
            );
        }
        (_, Some(Blocker { pid, obstacle: Obstacle::AdvisoryLock, .. })) => {
            return write!(
                f,
                "the advisory lock of its name, as of a transaction's lock: let backend {pid} \
                 finish, or end it"
            );
        }
        (_, Some(Blocker { pid, transaction, is_idle, obstacle: Obstacle::Row })) => {
            let doubt = if transaction.is_some() { "" } else { "probably " };
            let state = if is_idle { ", which is idle" } else { "" };
            write!(f, "another transaction, {doubt}that of backend {pid}{state}")?;
        }
        (Server::Postgres, None) => f.write_str("another transaction (see pg_stat_activity)")?,
        (Server::Mysql, None) => {
            f.write_str(
                "another transaction (see information_schema.INNODB_TRX) or a lock on the table \
                 tenure_v1_fence (see SHOW PROCESSLIST)",
            )?;
        }
        (Server::Sqlite, None) => f.write_str("another connection's transaction on the file")?,
    }

    f.write_str("; if an earlier holder is paused in it, resume or end that session")
}

/// What a server's error means for a fenced transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// Another transaction was in the way, so a new one may succeed.
    Contention,
    /// The statement had to be the first of its transaction.
    InTransaction,
    /// An earlier statement of the transaction failed.
    Aborted,
    NoSavepoint,
    NoTable,
    Denied,
    /// The session has ended, or its state is unknown.
    Disconnected,
    Other,
}

pub(super) fn cause(server: Server, code: &str) -> Cause {
    match server {
        Server::Postgres => postgres_cause(code),
        Server::Mysql => mysql_cause(code),
        Server::Sqlite => sqlite_cause(code),
    }
}

fn postgres_cause(state: &str) -> Cause {
    match state {
        // 57014 is the application's `statement_timeout`, which may be shorter than the wait.
        "55P03" | "57014" | "40001" | "40P01" => Cause::Contention,
        "25001" => Cause::InTransaction,
        "25P02" => Cause::Aborted,
        "42P01" => Cause::NoTable,
        "42501" => Cause::Denied,
        "" | "40003" => Cause::Disconnected,
        _ if state.starts_with("08") || state.starts_with("57P") => Cause::Disconnected,
        _ => Cause::Other,
    }
}

fn mysql_cause(number: &str) -> Cause {
    match number {
        // A lock timeout, a deadlock, a changed row, and the application's limit on a statement.
        "1205" | "1213" | "1020" | "1969" => Cause::Contention,
        "1568" => Cause::InTransaction,
        "1305" => Cause::NoSavepoint,
        "1146" => Cause::NoTable,
        // A shutdown, a failure in the commit, a killed session, and the clients' own numbers.
        "" | "0" | "1053" | "1180" | "1927" | "2006" | "2013" | "2026" | "2055" => {
            Cause::Disconnected
        }
        _ => Cause::Other,
    }
}

/// Python reports SQLite's codes only from version 3.11 on, and most of these share one.
fn sqlite_cause(message: &str) -> Cause {
    if message.starts_with("database is locked") || message.starts_with("database table is locked")
    {
        Cause::Contention
    } else if message.starts_with("no such savepoint") {
        Cause::NoSavepoint
    } else if message.starts_with("no such table") {
        Cause::NoTable
    } else {
        Cause::Other
    }
}
