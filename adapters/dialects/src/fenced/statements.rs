//! The statements of a fenced transaction, and how to read their rows.

use core::{fmt, time::Duration};

use tenure_core::Token;

use super::{
    Blocker, Call, Claim, Isolation, Server, TransactionId, advisory::Advisory, error::Obstacle,
};
use crate::{
    postgres::on_primary,
    record::{Id, sqlite},
    sql::Key,
};

const MAX_VALUES: usize = 8;

/// The highest value of a timeout setting.
const MAX_MILLIS: u64 = i32::MAX as u64;

/// A statement. `Display` gives its text.
///
/// Every client must be able to send it, so each value and each cell is text, and each placeholder
/// (`$1`, or `?1` in SQLite) occurs once and in order. A statement for PostgreSQL has no `?`, `%` or `:`,
/// which some clients would take for a placeholder.
#[derive(Clone, Copy, Debug)]
pub struct Statement<'a> {
    text: &'static str,
    /// The number that replaces `#` in the text, for a setting that has no placeholder.
    argument: Option<u64>,
    values: [Option<Value<'a>>; MAX_VALUES],
}

impl<'a> Statement<'a> {
    /// Returns the values of the placeholders, in order.
    pub fn values(&self) -> impl Iterator<Item = Value<'a>> + use<'a> {
        self.values.into_iter().flatten()
    }

    const fn plain(text: &'static str) -> Self {
        Self { text, argument: None, values: [None; MAX_VALUES] }
    }

    fn new(text: &'static str, values: &[Value<'a>]) -> Self {
        let mut statement = Self::plain(text);
        for (place, value) in statement.values.iter_mut().zip(values) {
            *place = Some(*value);
        }
        statement
    }
}

impl fmt::Display for Statement<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.argument.zip(self.text.split_once('#')) {
            Some((number, (before, after))) => write!(f, "{before}{number}{after}"),
            None => f.write_str(self.text),
        }
    }
}

/// The value of a placeholder. `Display` gives the text to send.
#[derive(Clone, Copy, Debug)]
pub enum Value<'a> {
    /// A number, in decimal.
    Number(u64),
    /// A fence's name, in hexadecimal.
    Name(&'a [u8]),
    /// The key of the fence with this name, in hexadecimal.
    Key(&'a [u8]),
    /// The number of PostgreSQL's advisory lock with this name, in decimal.
    AdvisoryKey(&'a [u8]),
    /// The ID of SQLite's record for the fence with this name.
    Record(&'a [u8]),
}

impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Number(number) => write!(f, "{number}"),
            Self::Name(name) => name.iter().try_for_each(|byte| write!(f, "{byte:02x}")),
            Self::Key(name) => write!(f, "{}", Key::of(name)),
            Self::AdvisoryKey(name) => write!(f, "{}", Key::of(name).number()),
            Self::Record(name) => write!(f, "{}", Id::of_fence(name)),
        }
    }
}

/// What [`Dialect::raise`] is to do for one fence.
#[derive(Clone, Copy, Debug)]
pub(super) struct Raise<'a> {
    pub(super) claim: Claim<'a>,
    /// The token to which the fence is raised.
    pub(super) offered: Token,
    /// How long to wait for the fence's row.
    pub(super) wait: Duration,
    pub(super) advisory: Advisory,
}

/// What [`Dialect::raise`] returns. Only PostgreSQL reports more than the token.
pub(super) struct Raised {
    pub(super) highest: Token,
    pub(super) transaction: TransactionId,
    pub(super) is_in_savepoint: bool,
    /// Whether the transaction had changed or locked a row before this statement.
    pub(super) had_written: bool,
    /// Whether the statement ran in another transaction than [`limit_postgres_wait`] before it.
    pub(super) is_autocommit: bool,
    /// Whether another session has the advisory lock that the transaction needs.
    pub(super) is_advisory_lock_busy: bool,
}

/// Saves the application's `lock_timeout`, and limits the transaction's waits until a fence's
/// statement restores it. That statement cannot limit its own wait for the table, which the server
/// locks before it runs any part of it. This one also notes the time, from which the waits for all
/// advisory locks are counted.
///
/// It has no placeholder, which would cost postgres.js a round trip.
pub(super) fn limit_postgres_wait(wait: Duration) -> Statement<'static> {
    let text = on_primary!(include_str!("postgres_limit_wait.sql"));
    Statement { argument: Some(millis(wait)), ..Statement::plain(text) }
}

/// Limits the waits for a row and for the table to one second, which is the shortest that MySQL allows.
pub(super) const LIMIT_MYSQL_WAIT: Statement<'_> =
    Statement::plain(include_str!("mysql_limit_wait.sql"));

pub(super) const RESTORE_MYSQL_WAIT: Statement<'_> =
    Statement::plain(include_str!("mysql_restore_wait.sql"));

/// Reads what [`LIMIT_MYSQL_WAIT`] would save in user variables.
pub(super) const READ_MYSQL_WAITS: Statement<'_> = Statement::plain(
    "SELECT @@session.innodb_lock_wait_timeout AS row_wait, @@session.lock_wait_timeout AS table_wait",
);

/// Has the effect of [`LIMIT_MYSQL_WAIT`], but saves nothing.
pub(super) const SHORTEN_MYSQL_WAITS: Statement<'_> =
    Statement::plain("SET SESSION innodb_lock_wait_timeout = 1, SESSION lock_wait_timeout = 1");

/// The values [belong in the text](super::PortableAttempt::changes_session).
pub(super) fn set_mysql_waits(row_seconds: u64, table_seconds: u64) -> Statement<'static> {
    let text = "SET SESSION innodb_lock_wait_timeout = $1, SESSION lock_wait_timeout = $2";
    Statement::new(text, &[Value::Number(row_seconds), Value::Number(table_seconds)])
}

pub(super) const READ_MYSQL_INSERT_ID: Statement<'_> =
    Statement::plain("SELECT LAST_INSERT_ID() AS highest");

pub(super) const READ_SQLITE_WAIT: Statement<'_> = Statement::plain("PRAGMA busy_timeout");

pub(super) const SET_SAVEPOINT: Statement<'_> = Statement::plain("SAVEPOINT tenure_fenced");

pub(super) const fn set_sqlite_wait(millis: u64) -> Statement<'static> {
    Statement { argument: Some(millis), ..Statement::plain("PRAGMA busy_timeout = #") }
}

pub(super) const fn set_isolation(level: Isolation) -> Statement<'static> {
    Statement::plain(match level {
        Isolation::ReadUncommitted => "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED",
        Isolation::ReadCommitted => "SET TRANSACTION ISOLATION LEVEL READ COMMITTED",
        Isolation::RepeatableRead => "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ",
        Isolation::Serializable => "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
    })
}

/// A server and the function that builds its fence statement. A program that uses a constant
/// `Dialect` links only that server's statement.
#[derive(Clone, Copy, Debug)]
pub struct Dialect {
    pub(super) server: Server,
    /// Locks a fence's row, raises it to the offered token, and returns the highest token.
    pub(super) raise: for<'a> fn(&Call<'_>, Raise<'a>) -> Statement<'a>,
}

impl Server {
    /// Returns the dialect for a [`Call`].
    #[must_use]
    pub const fn dialect(self) -> Dialect {
        let raise = match self {
            Self::Postgres => raise_in_postgres,
            Self::Mysql => raise_in_mysql,
            Self::Sqlite => raise_in_sqlite,
        };
        Dialect { server: self, raise }
    }
}

/// Builds the statement that raises a fence. It is an upsert even when the row exists, because an
/// `UPDATE` might scan the table, and serializable transactions under different locks would then
/// conflict.
///
/// It tries the advisory lock only if the fence has the `claimed` token, which is never 0. It does
/// without that lock if the holder's `own_session` has it, which is one that has
/// [published](crate::postgres::advisory) that token.
fn raise_in_postgres<'a>(call: &Call<'_>, raise: Raise<'a>) -> Statement<'a> {
    let Raise { claim, offered, wait, advisory } = raise;
    let claimed = if matches!(advisory, Advisory::Skip) { 0 } else { claim.token.get() };
    let slice = if let Advisory::Wait(slice) = advisory { millis(slice) } else { 0 };

    // In a test's savepoint, the idle timeout would stay set for the rest of the test.
    let idle_timeout = if call.is_in_test_transaction { None } else { call.idle_timeout };
    let values = [
        Value::Number(millis(wait)),
        Value::Number(idle_timeout.map_or(0, millis)),
        Value::Key(claim.name),
        Value::Name(claim.name),
        Value::Number(offered.get()),
        Value::Number(claimed),
        Value::AdvisoryKey(claim.name),
        Value::Number(slice),
    ];
    Statement::new(include_str!("postgres_raise.sql"), &values)
}

/// Writes the row twice, for the reason that [`crate::mysql::fence`] gives.
fn raise_in_mysql<'a>(_: &Call<'_>, Raise { claim, offered, .. }: Raise<'a>) -> Statement<'a> {
    let key = Value::Key(claim.name);
    let values = [key, key, Value::Name(claim.name), Value::Number(offered.get())];
    Statement::new(include_str!("mysql_raise.sql"), &values)
}

fn raise_in_sqlite<'a>(_: &Call<'_>, Raise { claim, offered, .. }: Raise<'a>) -> Statement<'a> {
    Statement::new(sqlite::ADMIT, &[Value::Record(claim.name), Value::Number(offered.get())])
}

pub(super) fn read_raised(server: Server, row: &[&str]) -> Option<Raised> {
    let highest = Token::new(read_number(row)?)?;
    if server != Server::Postgres {
        return Some(Raised {
            highest,
            transaction: 0,
            is_in_savepoint: false,
            had_written: false,
            is_autocommit: false,
            is_advisory_lock_busy: false,
        });
    }

    let [_, transaction, row_writer, had_written, restored, advisory] = row else { return None };
    Some(Raised {
        highest,
        transaction: transaction.parse().ok()?,
        is_in_savepoint: row_writer != transaction,
        had_written: *had_written == "true",
        is_autocommit: restored.is_empty(),
        is_advisory_lock_busy: *advisory == "busy",
    })
}

/// The SQLSTATE with which [`reject_stale`] fails: a division by zero.
pub(super) const REJECTED: &str = "22012";

/// Returns no row, or fails if the claim is stale.
///
/// Such an install would leave the token as it is, but its commit would still be a write. That makes
/// the real holder's transaction fail above `READ COMMITTED`, and waits for a synchronous standby.
pub(super) fn reject_stale(claim: Claim<'_>) -> Statement<'_> {
    let text = on_primary!(include_str!("postgres_reject_stale.sql"));
    Statement::new(text, &[Value::Number(claim.token.get()), Value::Key(claim.name)])
}

/// Fails, or returns another ID, unless the transaction that was checked is still open.
pub(super) const fn verify(server: Server) -> Statement<'static> {
    Statement::plain(match server {
        Server::Postgres => include_str!("postgres_verify.sql"),
        Server::Mysql | Server::Sqlite => "RELEASE SAVEPOINT tenure_fenced",
    })
}

/// Returns a backend that holds or awaits a lock on the whole table. It does not wait for that lock.
pub(super) const FIND_TABLE_BLOCKER: Statement<'_> =
    Statement::plain(include_str!("postgres_table_blocker.sql"));

/// Returns a backend that holds the advisory lock of `name`.
pub(super) fn find_advisory_blocker(name: &[u8]) -> Statement<'_> {
    Statement::new(include_str!("postgres_advisory_blocker.sql"), &[Value::AdvisoryKey(name)])
}

/// Reads the row of [`FIND_TABLE_BLOCKER`] or [`find_advisory_blocker`].
pub(super) fn read_lock_holder(row: &[&str], obstacle: Obstacle) -> Option<Blocker> {
    let pid = row.first()?.parse().ok()?;
    Some(Blocker { pid, transaction: None, is_idle: false, obstacle })
}

/// Returns the backend that has changed a fence's row.
///
/// A row that is not committed yet, or was changed in a savepoint, does not show its writer. The oldest
/// transaction that has locked any fence is then the best guess.
pub(super) fn find_blocker(name: &[u8]) -> Statement<'_> {
    Statement::new(include_str!("postgres_blocker.sql"), &[Value::Key(name)])
}

pub(super) fn read_blocker(row: &[&str]) -> Option<Blocker> {
    let [pid, transaction, state] = row else { return None };
    Some(Blocker {
        pid: pid.parse().ok()?,
        transaction: transaction.parse().ok(),
        is_idle: state.starts_with("idle"),
        obstacle: Obstacle::Row,
    })
}

pub(super) fn read_number(row: &[&str]) -> Option<u64> {
    row.first()?.parse().ok()
}

/// Converts a timeout. To PostgreSQL, 0 would mean no limit.
pub(super) fn millis(timeout: Duration) -> u64 {
    u64::try_from(timeout.as_millis()).unwrap_or(MAX_MILLIS).clamp(1, MAX_MILLIS)
}
