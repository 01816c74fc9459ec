//! Session-level advisory locks.
//!
//! Send all statements of one attempt on the same connection, which must be
//! [pinned](super::settings::Settings::pinned) to its backend. Advisory locks are reentrant, so
//! never request a lock on a session that holds, or may hold, a lock of the same [`family`].
//!
//! To *draw* a token is to take the next value of a sequence, of which a block is reserved on disk
//! in advance. A holder *publishes* its token by taking a second, shared lock, which other sessions
//! can see. That lock's number consists of the token's lower 40 bits and the first lock's *family*,
//! which is the upper 24 bits of its number.
//!
//! A session that has had an [unreplicated commit](super::replication) must grant no more locks. It
//! would draw tokens from a block that the standby may not know.
//!
//! A reader takes the lock in the server's shared mode, and draws and publishes its token in the
//! same way. Each reader of a lock therefore needs a session of its own.

use core::time::Duration;

use tenure_core::{Failure, Nonce, Promise, Reply, Token};

use super::{
    error_codes::{LOCK_NOT_AVAILABLE, read},
    lease::millis,
    routing::on_primary,
};
use crate::sql::{
    Answer, Cell, Conversation, DialectError, ErrorReply, Key, Param, Statement, Step, lease::token,
};

/// The frequently used statements, for a driver that prepares them in advance.
pub const STATEMENTS: [&str; 8] =
    [LOCK, LOCK_WITHIN, TRY_LOCK, NEXT_TOKEN, HOLDER, PROBE, UNLOCK, UNDO];

/// Tells a new session up to which token the sequence is safe to use. Send it as a simple query. If
/// it is omitted or fails, the session's first grant takes a second round trip.
pub const LEARN_RESERVE: &str = include_str!("advisory_learn_reserve.sql");

/// Builds a statement that checks `$condition`, evaluates the `CASE` arm `$first`, and then draws
/// and publishes a token. It also returns the highest token that the session may trust. `CASE`
/// fixes that order, and is faster on the server than a subquery.
///
/// The statement does not wait for the disk, because [`NEXT_TOKEN`] already did for the whole block
/// of tokens that it reserved. Only one draw in 32 writes anything, so only that one turns off
/// `synchronous_commit`, which is slow to do.
macro_rules! draw {
    ($(where $condition:literal,)? first $first:literal) => {
        on_primary!("SELECT CASE ", $first, "\n", include_str!("advisory_draw.sql"), $("WHERE ", $condition)?)
    };
}

const LOCK: &str = draw!(first "WHEN pg_advisory_lock($1::bigint) IS NULL THEN NULL");
const LOCK_WITHIN: &str = draw!(
    where "set_config('lock_timeout', $3::bigint::text, true) IS NOT NULL",
    first "WHEN pg_advisory_lock($1::bigint) IS NULL THEN NULL"
);
/// Does not wait for the lock. The timeout limits a wait for the sequence.
const TRY_LOCK: &str = draw!(
    where "pg_try_advisory_lock($1::bigint)",
    first "WHEN $3::bigint <> 0 AND set_config('lock_timeout', $3::bigint::text, true) IS NULL THEN NULL"
);
/// Stores the lock's number and the timeout in session settings, for [`WAIT`] to read.
const WANT: &str = on_primary!(
    "SELECT set_config('tenure.wanted', $1::bigint::text, false), \
                    set_config('tenure.wait', $2::bigint::text, false)"
);
const WAIT: &str = include_str!("advisory_wait.sql");
/// Returns no row unless [`WAIT`] took the lock.
const CLAIM: &str = draw!(
    where "current_setting('tenure.wanted') = ''",
    first "WHEN $1::bigint IS NULL THEN NULL"
);
const NEXT_TOKEN: &str = on_primary!(include_str!("advisory_next_token.sql"));
const HOLDER: &str = on_primary!(include_str!("advisory_inspect.sql"));
const PROBE: &str = on_primary!("SELECT pg_backend_pid()");
const UNLOCK: &str = on_primary!(include_str!("advisory_unlock.sql"));
const UNDO: &str = on_primary!(include_str!("advisory_undo.sql"));

/// The statements that take a lock in one mode.
#[derive(Debug)]
struct Mode {
    lock: &'static str,
    lock_within: &'static str,
    try_lock: &'static str,
    wait: &'static str,
}

const EXCLUSIVE: Mode =
    Mode { lock: LOCK, lock_within: LOCK_WITHIN, try_lock: TRY_LOCK, wait: WAIT };

const SHARED: Mode = Mode {
    lock: draw!(first "WHEN pg_advisory_lock_shared($1::bigint) IS NULL THEN NULL"),
    lock_within: draw!(
        where "set_config('lock_timeout', $3::bigint::text, true) IS NOT NULL",
        first "WHEN pg_advisory_lock_shared($1::bigint) IS NULL THEN NULL"
    ),
    try_lock: draw!(
        where "pg_try_advisory_lock_shared($1::bigint)",
        first "WHEN $3::bigint <> 0 AND set_config('lock_timeout', $3::bigint::text, true) IS NULL THEN NULL"
    ),
    wait: include_str!("advisory_wait_shared.sql"),
};

/// Returns the upper 24 bits of the lock's number. They identify the lock to which a published
/// token belongs.
#[must_use]
pub const fn family(key: Key) -> i64 {
    key.number() >> 40
}

/// Starts acquiring `lock` and drawing its token.
///
/// With `block`, the server waits for the lock and the result is `Busy` after `timeout` (at least
/// 1 ms; `None` uses the session's `lock_timeout`). Without it, `timeout` only limits the wait for
/// a new block of tokens.
///
/// Keep `timeout` below the server's `deadlock_timeout`, and continue with [`keep_waiting`]. A
/// waiting statement has a snapshot, so a long wait deadlocks with a holder that runs
/// `CREATE INDEX CONCURRENTLY`.
///
/// Dropping the conversation does not end the wait: cancel the statement and close the session.
#[must_use]
pub fn acquire(lock: &[u8], block: bool, timeout: Option<Duration>) -> (Acquire, Step<'_, Locked>) {
    EXCLUSIVE.acquire(lock, block, timeout)
}

/// Like [`acquire`], for a reader. It is refused, or waits, while a writer waits for the lock.
#[must_use]
pub fn acquire_shared(
    lock: &[u8],
    block: bool,
    timeout: Option<Duration>,
) -> (Acquire, Step<'_, Locked>) {
    SHARED.acquire(lock, block, timeout)
}

/// Like [`acquire`] or [`acquire_shared`] without `block`, except that a refusal names no holder. It
/// thus does not read `pg_locks`, which locks the server's whole lock table.
#[doc(hidden)]
#[must_use]
pub fn try_without_holder(
    lock: &[u8],
    shared: bool,
    timeout: Duration,
) -> (Acquire, Step<'_, Locked>) {
    let mode = if shared { &SHARED } else { &EXCLUSIVE };
    let (acquire, step) = mode.acquire(lock, false, Some(timeout));
    (Acquire { reads_holder: false, ..acquire }, step)
}

/// Waits for `lock` again, for at most `timeout`, after a blocking [`acquire`] returned `Busy`.
///
/// Unlike `acquire`, it writes no error to the server's log when the wait times out, so it can be
/// repeated indefinitely. It takes one more round trip after the lock becomes free.
#[must_use]
pub fn keep_waiting(lock: &[u8], timeout: Duration) -> (Acquire, Step<'_, Locked>) {
    EXCLUSIVE.keep_waiting(lock, timeout)
}

/// Like [`keep_waiting`], after [`acquire_shared`].
#[must_use]
pub fn keep_waiting_shared(lock: &[u8], timeout: Duration) -> (Acquire, Step<'_, Locked>) {
    SHARED.keep_waiting(lock, timeout)
}

/// Starts checking that the session of a grant is alive. `backend` comes from [`Locked::Granted`].
/// If another backend answers, the result is `Gone`.
#[must_use]
pub fn probe(backend: i64, term: Duration) -> (Probe, Step<'static, Reply>) {
    let step = Step::Send(Statement::new(PROBE, []));
    (Probe { backend, term }, step)
}

/// Starts releasing a lock on the session that acquired it. The result is `Gone` if the session
/// does not hold it.
#[must_use]
pub fn release(key: Key, token: Token) -> (Release, Step<'static, Reply>) {
    let statement = Statement::new(UNLOCK, [key.number().into(), mark(key, token.get())]);
    (Release, Step::Send(statement))
}

/// Like [`release`], for a reader.
#[must_use]
pub fn release_shared(key: Key, token: Token) -> (Release, Step<'static, Reply>) {
    let text = on_primary!(
        "SELECT pg_advisory_unlock_shared($1::bigint), pg_advisory_unlock_shared($2::bigint)"
    );
    (Release, Step::Send(Statement::new(text, [key.number().into(), mark(key, token.get())])))
}

/// Like [`release`], when it is unknown whether the session holds the lock, or with which token. It
/// also releases a reader's lock, for which the result is `Gone`.
#[must_use]
pub fn undo(key: Key) -> (Release, Step<'static, Reply>) {
    (Release, Step::Send(undo_of(key)))
}

/// Starts trying to acquire `lock` for the current transaction.
///
/// The lock ends with the transaction, or with a rollback to an earlier savepoint.
#[must_use]
pub fn try_in_transaction(lock: &[u8]) -> (InTransaction, Step<'static, Option<i64>>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(
            on_primary!("SELECT pg_try_advisory_xact_lock($1::bigint), pg_backend_pid()"),
            [key.number().into()],
        )),
        Err(error) => Step::Done(Err(error)),
    };
    (InTransaction, step)
}

/// Starts drawing a token for a lock that a transaction holds. Send it on another session, outside
/// a transaction, and then [`probe`] the first session. If that is still alive, it held the lock
/// throughout.
#[must_use]
pub fn draw() -> (Draw, Step<'static, Token>) {
    let text = on_primary!(
        "SELECT tenure_next_token() WHERE set_config('client_min_messages', 'warning', true) IS NOT NULL"
    );
    (Draw, Step::Send(Statement::new(text, [])))
}

/// Starts reading the state of `lock` without acquiring it. The statement returns one row for each
/// holder, and [`Inspect`] reads any of them.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Inspect, Step<'static, Observation>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(HOLDER, [key.number().into()])),
        Err(error) => Step::Done(Err(error)),
    };
    (Inspect, step)
}

impl Mode {
    fn acquire<'a>(
        &self,
        lock: &'a [u8],
        block: bool,
        timeout: Option<Duration>,
    ) -> (Acquire, Step<'a, Locked>) {
        let timeout = timeout.map_or(0, millis);
        let (key, step) = match Key::checked(lock) {
            Ok(key) => {
                let number = key.number().into();
                let marks = mark(key, 0);
                let statement = match (block, timeout) {
                    (true, 0) => Statement::new(self.lock, [number, marks]),
                    (true, _) => Statement::new(self.lock_within, [number, marks, timeout.into()]),
                    (false, _) => Statement::new(self.try_lock, [number, marks, timeout.into()]),
                };
                (key, Step::Send(statement))
            }
            Err(error) => (Key::of(b""), Step::Done(Err(error))),
        };
        let stage = Stage::Lock { block };
        (Acquire { wait: self.wait, key, timeout, reads_holder: true, stage }, step)
    }

    fn keep_waiting<'a>(&self, lock: &'a [u8], timeout: Duration) -> (Acquire, Step<'a, Locked>) {
        let timeout = millis(timeout);
        let (key, step) = match Key::checked(lock) {
            Ok(key) => {
                (key, Step::Send(Statement::new(WANT, [key.number().into(), timeout.into()])))
            }
            Err(error) => (Key::of(b""), Step::Done(Err(error))),
        };
        (Acquire { wait: self.wait, key, timeout, reads_holder: false, stage: Stage::Want }, step)
    }
}

/// The result of an acquire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Locked {
    /// The session holds the lock.
    #[non_exhaustive]
    Granted {
        /// The grant's token.
        token: Token,
        /// The session's process ID (`pg_backend_pid()`).
        backend: i64,
    },
    /// Another session holds the lock.
    #[non_exhaustive]
    Busy {
        /// The holder's token. `None` if the wait timed out, or the holder is a transaction or not
        /// a Tenure client.
        holder: Option<Token>,
    },
}

impl Locked {
    /// Converts the result to the reply for the state machine.
    #[must_use]
    pub const fn reply(self, nonce: Nonce) -> Reply {
        match self {
            Self::Granted { token, .. } => {
                Reply::Granted { nonce, token, promise: Promise::Session }
            }
            Self::Busy { holder } => Reply::Busy { retry_after: None, holder },
        }
    }
}

/// The operation started by [`acquire`] or [`keep_waiting`].
#[derive(Clone, Copy, Debug)]
pub struct Acquire {
    wait: &'static str,
    key: Key,
    timeout: i64,
    /// Whether a refused try goes on to read the holder.
    reads_holder: bool,
    stage: Stage,
}

/// The statement whose response the conversation is waiting for.
#[derive(Clone, Copy, Debug)]
enum Stage {
    /// Takes the lock and draws a token.
    Lock { block: bool },
    /// The first step of [`keep_waiting`]: stores the lock and the timeout in the session.
    Want,
    /// The second step: waits for the lock.
    Wait,
    /// The third step: draws a token if the wait took the lock.
    Claim,
    /// Draws a token to replace one that the session cannot trust.
    Token,
    /// Reads the current holder.
    Holder,
    /// Releases a lock that a failed statement may have taken, since a rollback does not (S16).
    Undo(UndoReason),
}

/// Why an acquire is being undone.
#[derive(Clone, Copy, Debug)]
enum UndoReason {
    TimedOut,
    Failed(ErrorReply),
    Garbled,
}

impl<'a> Conversation<'a> for Acquire {
    type Reply = Locked;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Locked> {
        let undo = |reason| (Stage::Undo(reason), undo_of(self.key));
        let (stage, statement) = match (self.stage, answer) {
            (Stage::Undo(reason), _) => return Step::Done(reason.outcome(answer)),
            (Stage::Holder, Answer::Row([_, last, ..])) => return busy(token(*last)),
            (Stage::Holder, _) | (Stage::Claim, Answer::Done { .. }) => return busy(None),
            (Stage::Want, Answer::Row([_, _])) => (Stage::Wait, Statement::new(self.wait, [])),
            (Stage::Wait, Answer::Done { .. }) => {
                (Stage::Claim, Statement::new(CLAIM, [self.key.number().into(), mark(self.key, 0)]))
            }
            (Stage::Lock { block: false }, Answer::Done { .. }) => {
                if !self.reads_holder {
                    return busy(None);
                }
                (Stage::Holder, Statement::new(HOLDER, [self.key.number().into()]))
            }
            (
                stage @ (Stage::Lock { .. } | Stage::Claim | Stage::Token),
                Answer::Row([drawn, reserved, backend]),
            ) => match (token(*drawn), backend.integer(), stage) {
                (Some(drawn), Some(backend), _) if is_trusted(drawn, *reserved) => {
                    return Step::Done(Ok(Locked::Granted { token: drawn, backend }));
                }
                (Some(drawn), Some(_), Stage::Lock { .. } | Stage::Claim) => {
                    (Stage::Token, next_token(self.key, self.timeout, drawn))
                }
                _ => undo(UndoReason::Garbled),
            },
            (_, Answer::Error(LOCK_NOT_AVAILABLE)) => undo(UndoReason::TimedOut),
            (_, Answer::Error(code)) => undo(UndoReason::Failed(read(code))),
            (_, Answer::Row(_) | Answer::Done { .. }) => undo(UndoReason::Garbled),
        };
        self.stage = stage;
        Step::Send(statement)
    }
}

/// Returns whether `drawn` is within the block of tokens that the session has `reserved`.
fn is_trusted(drawn: Token, reserved: Cell<'_>) -> bool {
    token(reserved).is_some_and(|highest| drawn <= highest)
}

fn busy<'a>(holder: Option<Token>) -> Step<'a, Locked> {
    Step::Done(Ok(Locked::Busy { holder }))
}

impl UndoReason {
    /// Returns the acquire's result, given the response to the unlock. After a successful unlock
    /// the session has no lock, whether or not it had one before.
    fn outcome(self, answer: Answer<'_>) -> Result<Locked, DialectError> {
        match (self, answer) {
            (_, Answer::Error(code)) => Err(DialectError::Halfway(read(code))),
            (Self::TimedOut, Answer::Row([_, _])) => Ok(Locked::Busy { holder: None }),
            // The statement failed, and any lock that it took has been released.
            (Self::Failed(error), Answer::Row([_, _])) if error.failure() != Failure::Unknown => {
                Err(DialectError::Answered(error))
            }
            (Self::Failed(error), _) => Err(DialectError::Halfway(error)),
            (Self::TimedOut | Self::Garbled, _) => Err(DialectError::Garbled),
        }
    }
}

/// The operation started by [`probe`].
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    backend: i64,
    term: Duration,
}

impl<'a> Conversation<'a> for Probe {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([cell]) => match cell.integer() {
                Some(backend) if backend == self.backend => Ok(Reply::Renewed { term: self.term }),
                Some(_) => Ok(Reply::Gone),
                None => Err(DialectError::Garbled),
            },
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// The operation started by [`release`] or [`undo`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Release;

impl<'a> Conversation<'a> for Release {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([cell, _]) => match cell.integer() {
                Some(1) => Ok(Reply::Released),
                Some(0) => Ok(Reply::Gone),
                Some(_) | None => Err(DialectError::Garbled),
            },
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// The operation started by [`try_in_transaction`]. It returns the session's process ID, or `None`
/// if the lock is busy.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct InTransaction;

impl<'a> Conversation<'a> for InTransaction {
    type Reply = Option<i64>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Option<i64>> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([got, backend]) => match (got.integer(), backend.integer()) {
                (Some(1), Some(backend)) => Ok(Some(backend)),
                (Some(0), Some(_)) => Ok(None),
                (_, Some(_) | None) => Err(DialectError::Garbled),
            },
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// The operation started by [`draw`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Draw;

impl<'a> Conversation<'a> for Draw {
    type Reply = Token;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Token> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([cell]) => token(*cell).ok_or(DialectError::Garbled),
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// The operation started by [`inspect`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Inspect;

/// The state of an advisory lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Observation {
    /// The lock is free.
    Free,
    /// The lock is held.
    #[non_exhaustive]
    Held {
        /// The holder's token. `None` if the holder is a transaction or not a Tenure client.
        token: Option<Token>,
        /// The process ID of the holder's session.
        backend: i64,
        /// Whether the holder is a reader.
        shared: bool,
    },
}

impl<'a> Conversation<'a> for Inspect {
    type Reply = Observation;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Observation> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Done { .. } => Ok(Observation::Free),
            Answer::Row([backend, last, rest @ ..]) => match backend.integer() {
                Some(backend) => {
                    let shared = rest.first().and_then(|cell| cell.integer()) == Some(1);
                    Ok(Observation::Held { token: token(*last), backend, shared })
                }
                None => Err(DialectError::Garbled),
            },
            Answer::Row(_) => Err(DialectError::Garbled),
        })
    }
}

/// Returns the number of the shared lock that publishes `token`.
fn mark(key: Key, token: u64) -> Param<'static> {
    const BITS: u32 = 40;
    ((family(key) << BITS) | (token & ((1 << BITS) - 1)).cast_signed()).into()
}

fn next_token(key: Key, timeout: i64, drawn: Token) -> Statement<'static> {
    Statement::new(NEXT_TOKEN, [mark(key, drawn.get()), mark(key, 0), timeout.into()])
}

fn undo_of(key: Key) -> Statement<'static> {
    Statement::new(UNDO, [key.number().into()])
}

#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};

    use proptest::prelude::*;

    use super::*;
    use crate::sql::{ErrorCode, Value};

    const TERM: Duration = Duration::from_secs(30);

    /// Runs an acquire against `answers`. Returns its result and the statements that it sent.
    fn acquired(
        block: bool,
        answers: &[Answer<'_>],
    ) -> (Result<Locked, DialectError>, Vec<&'static str>) {
        let (mut acquire, mut step) = acquire(b"nightly", block, Some(TERM));
        let mut sent = Vec::new();
        for answer in answers {
            match &step {
                Step::Send(statement) => sent.push(statement.text()),
                Step::Done(_) => break,
            }
            step = acquire.next(*answer);
        }
        let Step::Done(result) = step else { panic!("not done after {answers:?}") };
        (result, sent)
    }

    #[test]
    fn grant_needs_a_trusted_token() {
        let [below, token, backend] = [33, 34, 4711].map(Cell::Integer);
        let granted = Ok(Locked::Granted { token: Token::new(34).unwrap(), backend: 4711 });
        let trusted = [token, token, backend];
        for (block, lock) in [(true, LOCK_WITHIN), (false, TRY_LOCK)] {
            assert_eq!(acquired(block, &[Answer::Row(&trusted)]), (granted, vec![lock]));
            for reserved in [Cell::Null, Cell::Text(b""), below] {
                let answers = [[token, reserved, backend], trusted];
                let result = acquired(block, &answers.each_ref().map(|row| Answer::Row(row)));
                assert_eq!(result, (granted, vec![lock, NEXT_TOKEN]));
            }
        }
    }

    #[test]
    fn busy_reply_has_the_holders_token() {
        let none = Answer::done(0, 0);
        let backend = Cell::Integer(4711);
        let busy = |holder| (Ok(Locked::Busy { holder }), vec![TRY_LOCK, HOLDER]);
        let seen = [backend, Cell::Integer(34)];
        assert_eq!(acquired(false, &[none, Answer::Row(&seen)]), busy(Token::new(34)));
        assert_eq!(acquired(false, &[none, Answer::Row(&[backend, Cell::Null])]), busy(None));
        for gone in [none, Answer::Error(ErrorCode::state(b"53100"))] {
            assert_eq!(acquired(false, &[none, gone]), busy(None));
        }
    }

    #[test]
    fn a_try_without_the_holder_ends_at_its_refusal() {
        for (shared, mode) in [(false, EXCLUSIVE), (true, SHARED)] {
            let (mut acquire, step) = try_without_holder(b"nightly", shared, TERM);
            assert!(matches!(step, Step::Send(statement) if statement.text() == mode.try_lock));

            let step = acquire.next(Answer::done(0, 0));
            assert!(matches!(step, Step::Done(Ok(Locked::Busy { holder: None }))));
        }
    }

    #[test]
    fn a_mark_has_the_low_bits_of_family_and_token() {
        let key = Key::of(b"nightly");
        let token = Token::new((0x1ff << 32) | 0xffff_fffe).unwrap();
        let Step::Send(release) = release(key, token).1 else { panic!("nothing sent") };
        let mark = (family(key) << 40) | 0xff_ffff_fffe;
        let values = [key.number(), mark].map(Value::Integer);
        assert!(release.values().eq(values));
    }

    #[test]
    fn lock_without_a_token_is_released() {
        let error = |state| Answer::Error(ErrorCode::state(state));
        let one = [Cell::Integer(1); 2];
        let none = [Cell::Integer(0); 2];
        let untrusted = Answer::Row(&[Cell::Integer(34), Cell::Null, Cell::Integer(4711)]);
        for unlocked in [Answer::Row(&one), Answer::Row(&none)] {
            for first in [&[][..], &[untrusted]] {
                let acquired = |answer| {
                    let (result, sent) = acquired(true, &[first, &[answer, unlocked]].concat());
                    assert_eq!(sent[first.len()..], [[LOCK_WITHIN, NEXT_TOKEN][first.len()], UNDO]);
                    result
                };
                let failed = acquired(error(b"53100")).unwrap_err();
                assert_eq!(failed.failure(), read_failure(b"53100"));
                assert_eq!(acquired(error(b"XX000")).unwrap_err().failure(), Failure::Unknown);
                assert_eq!(acquired(error(b"55P03")), Ok(Locked::Busy { holder: None }));
                assert_eq!(acquired(Answer::Row(&one)), Err(DialectError::Garbled));
            }
            let still_untrusted = acquired(true, &[untrusted, untrusted, unlocked]);
            assert_eq!(
                still_untrusted,
                (Err(DialectError::Garbled), vec![LOCK_WITHIN, NEXT_TOKEN, UNDO])
            );
        }
        let (result, _) = acquired(true, &[error(b"53100"), error(b"53100")]);
        assert_eq!(result.unwrap_err().failure(), Failure::Unknown);
    }

    fn read_failure(state: &[u8]) -> Failure {
        read(ErrorCode::state(state)).failure()
    }

    #[test]
    fn a_driver_may_pass_on_all_cells_as_text() {
        let released = |cell| match release(Key::of(b"nightly"), Token::MIN)
            .0
            .next(Answer::Row(&[Cell::Text(cell), Cell::Text(b"t")]))
        {
            Step::Done(result) => result,
            Step::Send(_) => panic!("not done"),
        };
        assert_eq!(released(b"t"), Ok(Reply::Released));
        assert_eq!(released(b"f"), Ok(Reply::Gone));
    }

    #[test]
    fn probe_fails_on_another_session() {
        let probed = |cell| match probe(4711, TERM).0.next(Answer::Row(&[cell])) {
            Step::Done(result) => result,
            Step::Send(_) => panic!("not done"),
        };
        assert_eq!(probed(Cell::Integer(4711)), Ok(Reply::Renewed { term: TERM }));
        assert_eq!(probed(Cell::Integer(4712)), Ok(Reply::Gone));
        assert_eq!(probed(Cell::Null), Err(DialectError::Garbled));
    }

    proptest! {
        #[test]
        fn hostile_rows_grant_nothing(
            cells in proptest::collection::vec(crate::sql::any_cell(), 0..6),
        ) {
            let row = Answer::Row(&cells);
            match acquired(true, &[row, row, row]).0 {
                Ok(Locked::Granted { token, .. }) => {
                    prop_assert_eq!(cells[0].integer(), Some(token.get().cast_signed()));
                    prop_assert!(cells[1].integer() >= cells[0].integer());
                }
                Ok(busy @ Locked::Busy { .. }) => panic!("{busy:?}"),
                Err(error) => prop_assert_eq!(error, DialectError::Garbled),
            }
            let _ = acquired(false, &[Answer::done(0, 0), row]);
            let _ = undo(Key::of(b"nightly")).0.next(row);
            let _ = inspect(b"nightly").0.next(row);
        }
    }
}
