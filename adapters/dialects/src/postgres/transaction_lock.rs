//! An advisory lock that ends with the caller's own transaction. Not a stable API.
//!
//! A [`Request`] proceeds in [`Round`]s. The driver sends each round's statements in order, and
//! gives the one cell of the last to [`Request::next`]. It never stops within a round, because the
//! first statement of a wait changes a setting that the second restores. An error of the server
//! ends the request, and goes to the caller as it is, so that a deadlock looks like any other.
//!
//! A wait that has lasted [`LONG_WAIT`] gives one [`Step::Warn`]. The connection can ask who holds
//! the lock only between two waits, so the first wait ends at that time.
//!
//! No statement has a parameter, so any function that runs a query will do. Only integers that are
//! formatted here enter the text.

use core::{fmt, time::Duration};

use super::ON_PRIMARY;
use crate::sql::{self, NAME_MAX};

/// How long a call waits before it warns.
pub const LONG_WAIT: Duration = Duration::from_secs(30);

/// A wait ends this much after the warning is due. If the server's clock is a little faster than the
/// client's, it would otherwise be interrupted twice.
const WARNING_MARGIN: Duration = Duration::from_millis(50);

/// The shortest wait of a caller that can cancel. Later ones last half of the time so far.
const MIN_SLICE: Duration = Duration::from_millis(100);

/// The longest wait of a caller that can cancel is the server's `deadlock_timeout` and this many
/// milliseconds. The server looks for a deadlock only after that timeout, and a wait that ends
/// before its turn in the queue never gets the lock.
const SLICE_MARGIN_MS: u32 = 3_000;

/// The highest `lock_timeout`.
const MAX_WAIT_MS: u32 = i32::MAX.unsigned_abs();

/// One of PostgreSQL's two kinds of key. A number never excludes a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "PostgreSQL has no other kind")]
pub enum Key {
    /// A `bigint`.
    Number(i64),
    /// Two `integer`s.
    Pair(i32, i32),
}

impl Key {
    /// Returns the number that the store of advisory locks gives `name`.
    ///
    /// # Errors
    ///
    /// If that store has no such name.
    pub fn of_name(name: &[u8]) -> Result<Self, InvalidKey> {
        let key = sql::Key::checked(name).ok().filter(|_| !name.is_empty());
        key.map(|key| Self::Number(key.number())).ok_or(InvalidKey::Name)
    }

    /// Returns the key of one number, or of a pair.
    ///
    /// # Errors
    ///
    /// If a number is out of range, or there are more or fewer.
    pub fn of_numbers(numbers: &[i128]) -> Result<Self, InvalidKey> {
        match *numbers {
            [number] => number.try_into().map(Self::Number).map_err(|_| InvalidKey::Number),
            [first, second] => match (first.try_into(), second.try_into()) {
                (Ok(first), Ok(second)) => Ok(Self::Pair(first, second)),
                _ => Err(InvalidKey::Pair),
            },
            _ => Err(InvalidKey::Pair),
        }
    }

    /// Returns the key as `pg_locks` shows it.
    fn tag(self) -> Tag {
        let (high, low, numbers) = match self {
            Self::Number(number) => (number >> 32, number, 1),
            Self::Pair(first, second) => (first.into(), second.into(), 2),
        };
        let mask = i64::from(u32::MAX);
        Tag { high: high & mask, low: low & mask, numbers }
    }
}

/// The field `lock` of the events, for a key without a name. Metrics group locks by the text before
/// the colon.
impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => write!(f, "number:{number}"),
            Self::Pair(first, second) => write!(f, "pair:{first},{second}"),
        }
    }
}

/// A key's two unsigned halves, and how many numbers it has.
struct Tag {
    high: i64,
    low: i64,
    numbers: u8,
}

/// Why a name or a number is no [`Key`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InvalidKey {
    /// The name is empty or too long.
    Name,
    /// The number is no `bigint`.
    Number,
    /// The numbers are not two `integer`s.
    Pair,
}

/// One call that locks a transaction.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "each driver must set every field")]
pub struct Request {
    /// What to lock.
    pub key: Key,
    /// Whether other shared requests may hold the lock at the same time.
    pub is_shared: bool,
    /// `None` waits without limit, and zero tries once.
    pub timeout: Option<Duration>,
    /// Whether the caller may give up between rounds, which must then be short. Each takes a new
    /// place in the server's queue.
    pub is_cancellable: bool,
    /// What shows that a transaction is open.
    pub evidence: Evidence,
    /// When [`Step::Warn`] is due. It is [`LONG_WAIT`], or `None` if nobody would get the warning or
    /// that step has been taken.
    pub warn_after: Option<Duration>,
}

/// What shows that a try has run in a transaction that is still open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "the clients of the same release choose one")]
pub enum Evidence {
    /// The client tells, in [`Reply::is_in_transaction`].
    Status,
    /// The transaction began before the statement. This needs simple queries, because a prepared
    /// statement is always later than its own transaction.
    StartTime,
    /// A second try sees a setting that the first has left, and that ends with its transaction. It is
    /// the last choice, because `set_config` pins the connection on RDS Proxy.
    Setting,
}

impl Evidence {
    /// Returns an expression that is `on` if the transaction is older than the try, or else `new`.
    const fn expression(self) -> &'static str {
        match self {
            Self::Status => "'new'",
            Self::StartTime => "CASE WHEN now() = statement_timestamp() THEN 'new' ELSE 'on' END",
            Self::Setting => {
                "CASE WHEN current_setting('tenure.xact_tried', true) = 'on' THEN 'on' \
                 WHEN set_config('tenure.xact_tried', 'on', true) = 'on' THEN 'new' END"
            }
        }
    }
}

/// What a round has returned.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "each driver must set every field")]
pub struct Reply<'a> {
    /// The only cell of the last statement.
    pub cell: &'a str,
    /// Whether the round was [`Request::first`].
    pub is_first: bool,
    /// Whether the connection is in a transaction after the round, if its client tells.
    pub is_in_transaction: Option<bool>,
    /// The time since the call began.
    pub elapsed: Duration,
}

/// What to do after a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "each driver must handle every step")]
pub enum Step {
    /// Send another round, unless the caller has given up.
    Send(Round),
    /// The wait is long. Log a warning, and go on with [`Request::after_warning`].
    ///
    /// The round's cell describes the holder, in one line of printable ASCII. A driver that leaves
    /// the warning out need not send the round.
    Warn(Round),
    /// The transaction holds the lock.
    Held,
    /// Another session has held the lock until the timeout. The transaction is still usable.
    Busy,
    /// The lock would protect nothing.
    Refuse(Refusal),
}

impl Request {
    /// Returns the first round, which is one statement.
    #[must_use]
    pub const fn first(&self) -> Round {
        self.round(Purpose::Try)
    }

    /// Returns the step that follows `reply`.
    #[must_use]
    pub fn next(&self, reply: Reply<'_>) -> Step {
        let (outcome, is_shown_open) = match reply.cell.split_once(',') {
            Some((outcome, "on")) => (outcome, true),
            Some((outcome, "new")) => (outcome, false),
            _ => return Step::Refuse(Refusal::Garbled),
        };
        let is_held = match outcome {
            "held" => true,
            "busy" => false,
            "yugabyte" => return Step::Refuse(Refusal::Yugabyte),
            "standby" => return Step::Refuse(Refusal::Standby),
            "repeatable read" => return Step::Refuse(Refusal::RepeatableRead),
            "serializable" => return Step::Refuse(Refusal::Serializable),
            _ => return Step::Refuse(Refusal::Garbled),
        };

        let needs_second_try = reply.is_first && self.evidence == Evidence::Setting;
        match reply.is_in_transaction {
            None if !is_shown_open && needs_second_try => Step::Send(self.first()),
            None if !is_shown_open => Step::Refuse(Refusal::NoTransaction),
            Some(false) => Step::Refuse(Refusal::NoTransaction),
            _ if is_held => Step::Held,
            _ => self.wait(reply.elapsed),
        }
    }

    /// Returns the step that follows [`Step::Warn`], which is then not given again.
    #[must_use]
    pub fn after_warning(&mut self, elapsed: Duration) -> Step {
        self.warn_after = None;
        self.wait(elapsed)
    }

    /// Returns the statement that asks whether the session already holds the lock.
    #[must_use]
    pub const fn is_held(&self) -> IsHeld {
        IsHeld { key: self.key, is_shared: self.is_shared }
    }

    fn wait(&self, elapsed: Duration) -> Step {
        let mut limit = self.timeout.map(|timeout| timeout.saturating_sub(elapsed));
        if limit == Some(Duration::ZERO) {
            return Step::Busy;
        }

        if let Some(due) = self.warn_after {
            if elapsed >= due {
                return Step::Warn(self.round(Purpose::FindHolder));
            }
            let until_warning = due.saturating_sub(elapsed).saturating_add(WARNING_MARGIN);
            limit = Some(shorter(limit, until_warning));
        }
        if self.is_cancellable {
            let slice = elapsed.checked_div(2).unwrap_or_default().max(MIN_SLICE);
            limit = Some(shorter(limit, slice));
        }

        let wait = Wait { millis: limit.map_or(0, to_millis), is_slice: self.is_cancellable };
        Step::Send(self.round(Purpose::Wait(wait)))
    }

    const fn round(&self, purpose: Purpose) -> Round {
        Round { key: self.key, is_shared: self.is_shared, evidence: self.evidence, purpose }
    }
}

fn shorter(limit: Option<Duration>, other: Duration) -> Duration {
    limit.map_or(other, |limit| limit.min(other))
}

/// Rounds up, because a `lock_timeout` of zero means no limit.
fn to_millis(limit: Duration) -> u32 {
    let millis = u32::try_from(limit.as_nanos().div_ceil(1_000_000));
    millis.unwrap_or(u32::MAX).min(MAX_WAIT_MS)
}

/// Statements that are sent in order, and of which the last returns one cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Round {
    key: Key,
    is_shared: bool,
    evidence: Evidence,
    purpose: Purpose,
}

impl Round {
    /// Returns the text of each statement.
    pub fn statements(self) -> impl Iterator<Item = impl fmt::Display> {
        let Self { key, is_shared, evidence, purpose } = self;
        let suffix = if is_shared { "_shared" } else { "" };
        let attempt = Statement::Try { key, suffix, evidence };

        let (before, last) = match purpose {
            Purpose::Try => (None, attempt),
            Purpose::Wait(wait) => {
                (Some([Statement::Prepare(key, wait), Statement::Wait { suffix }]), attempt)
            }
            Purpose::FindHolder => {
                (Some([Statement::Seek(key), Statement::FindHolder]), Statement::ReadHolder)
            }
        };
        before.into_iter().flatten().chain([last])
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    Try,
    /// A wait, and then a try, which tells whether it has got the lock.
    Wait(Wait),
    FindHolder,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Wait {
    /// The `lock_timeout`.
    millis: u32,
    is_slice: bool,
}

/// A `suffix` ends the name of the function that locks, and so selects its mode.
enum Statement {
    Try {
        key: Key,
        suffix: &'static str,
        evidence: Evidence,
    },
    /// Passes the key and the limit in settings, because `pg_stat_statements` would keep each text
    /// of a `DO` block. It also lifts the `statement_timeout`, which would abort the transaction.
    Prepare(Key, Wait),
    Wait {
        suffix: &'static str,
    },
    /// Passes the key to [`Self::FindHolder`].
    Seek(Key),
    /// Describes the holder with the oldest transaction, and counts the others. The only text from
    /// outside is the application's name, which the server keeps to printable ASCII.
    FindHolder,
    ReadHolder,
}

impl fmt::Display for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Try { key, suffix, evidence } => {
                f.write_str(ON_PRIMARY)?;
                let key = Arguments(key);
                let evidence = evidence.expression();
                write!(
                    f,
                    include_str!("transaction_lock_try.sql"),
                    key = key,
                    suffix = suffix,
                    evidence = evidence
                )
            }
            Self::Prepare(key, wait) => {
                f.write_str(ON_PRIMARY)?;
                let key = Arguments(key);
                write!(f, include_str!("transaction_lock_prepare.sql"), key = key, limit = wait)
            }
            Self::Wait { suffix } => {
                write!(f, include_str!("transaction_lock_wait.sql"), suffix = suffix)
            }
            Self::Seek(key) => {
                let Tag { high, low, numbers } = key.tag();
                f.write_str(ON_PRIMARY)?;
                write!(
                    f,
                    "SELECT set_config('tenure.xact_sought', \
                     CAST(ARRAY[{high}, {low}, {numbers}] AS text), true) AS sought"
                )
            }
            Self::FindHolder => f.write_str(include_str!("transaction_lock_holder.sql")),
            Self::ReadHolder => {
                f.write_str(ON_PRIMARY)?;
                f.write_str("SELECT current_setting('tenure.xact_holder') AS holder")
            }
        }
    }
}

/// Asks whether the session already holds a lock, and takes none. `Display` gives its text.
///
/// Only the server knows, because a rollback to a savepoint releases the lock. It does not say
/// whether the lock ends with the transaction, so a [`Request`] must follow. An exclusive lock
/// counts for a shared request, but a shared lock does not count for an exclusive one.
#[derive(Clone, Copy, Debug)]
pub struct IsHeld {
    key: Key,
    is_shared: bool,
}

impl IsHeld {
    /// The statement's only cell if the lock is held.
    pub const YES: &str = "held";
}

impl fmt::Display for IsHeld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tag { high, low, numbers } = self.key.tag();
        let modes = if self.is_shared { "'ExclusiveLock', 'ShareLock'" } else { "'ExclusiveLock'" };

        f.write_str(ON_PRIMARY)?;
        write!(
            f,
            include_str!("transaction_lock_is_held.sql"),
            modes = modes,
            high = high,
            low = low,
            numbers = numbers
        )
    }
}

/// A key as the arguments of a function.
struct Arguments(Key);

impl fmt::Display for Arguments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Key::Number(number) => write!(f, "CAST({number} AS bigint)"),
            Key::Pair(first, second) => {
                write!(f, "CAST({first} AS integer), CAST({second} AS integer)")
            }
        }
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const DEADLOCK_MS: &str =
            "1000 * extract(epoch FROM CAST(current_setting('deadlock_timeout') AS interval))";

        let millis = self.millis;
        if self.is_slice {
            write!(f, "least({millis}, CAST({DEADLOCK_MS} AS bigint) + {SLICE_MARGIN_MS})")
        } else {
            write!(f, "{millis}")
        }
    }
}

/// Why a lock would protect nothing. Drivers detect the last two before they send anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refusal {
    /// Each statement commits by itself.
    NoTransaction,
    /// The isolation level is REPEATABLE READ.
    RepeatableRead,
    /// The isolation level is SERIALIZABLE.
    Serializable,
    /// The server is a standby, which has advisory locks of its own.
    Standby,
    /// The server is YugabyteDB. It can report READ COMMITTED while it keeps one snapshot for the
    /// transaction, and can grant every try without taking a lock.
    Yugabyte,
    /// The cell is not one that the statement returns.
    Garbled,
    /// The client is a pool.
    Pool,
    /// The client is for another database. The driver appends its name.
    OtherDatabase,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const OLD_SNAPSHOT: &str = "the transaction's snapshot is older than the lock, and can \
                                    miss the last holder's writes: use READ COMMITTED";

        match self {
            Self::NoTransaction => f.write_str(
                "no transaction is open, so the lock would end at once: begin one first, and pass \
                 the connection that runs it",
            ),
            Self::RepeatableRead => write!(f, "at REPEATABLE READ, {OLD_SNAPSHOT}"),
            Self::Serializable => write!(f, "at SERIALIZABLE, {OLD_SNAPSHOT}"),
            Self::Standby => f.write_str(
                "the server is a standby, whose locks exclude nobody on the primary: run the \
                 transaction on the primary",
            ),
            Self::Yugabyte => f.write_str(
                "the server is YugabyteDB, where the lock can be granted with a snapshot that \
                 misses the last holder's writes: use PostgreSQL, or lock the rows with SELECT FOR \
                 UPDATE",
            ),
            Self::Garbled => f.write_str("the client did not return the row of the lock's query"),
            Self::Pool => f.write_str(
                "a pool has no transaction of its own, so the lock would end at once: begin a \
                 transaction, and pass that or its connection",
            ),
            Self::OtherDatabase => f.write_str("a transaction's lock needs PostgreSQL, not"),
        }
    }
}

impl fmt::Display for InvalidKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name => write!(f, "a lock's name must have from 1 to {NAME_MAX} bytes"),
            Self::Number => f.write_str(
                "a lock's number must be from -2^63 to 2^63 - 1: convert an unsigned hash to a \
                 signed one",
            ),
            Self::Pair => {
                f.write_str("a lock's pair must be two numbers, each from -2^31 to 2^31 - 1")
            }
        }
    }
}

/// The message for [`Step::Busy`].
pub const BUSY: &str = "another session holds the lock: wait longer, or try again later";
