//! `GET_LOCK` locks, which belong to a connection.
//!
//! Send all requests of one attempt on one connection. The server grants a name again to the
//! connection that holds it, so never [`acquire`] a lock that the connection may hold. [`try_lock`]
//! checks this on the server.
//!
//! Such a lock has no token of its own. To *count* is to commit the next token in the table
//! `tenure_v1_counter`. A *probe* checks that the lock is still held, in place of a renewal. A
//! connection is *pinned* if no proxy shares its server session with other clients.

use core::time::Duration;

use tenure_core::{Failure, Nonce, Promise, Reply, Token};

use super::{
    UserLock,
    error_codes::{NOT_PINNED, OTHER_COUNTER, read},
};
use crate::sql::{
    Answer, Cell, Conversation, DialectError, ErrorCode, ErrorReply, Key, Statement, Step,
    lease::token,
};

/// The frequently used statements, for a driver that prepares them in advance.
pub const STATEMENTS: [&str; 4] = [LOCK, COUNT, PROBE, UNLOCK];

const LOCK: &str = "\
SELECT GET_LOCK(?, 0), CONNECTION_ID(), (SELECT token FROM tenure_v1_counter WHERE key_hash = ?)";
const COUNT: &str = include_str!("count.sql");
/// Checks that this connection holds the lock. It also checks `read_only`: a demoted server keeps
/// its locks, but they do not exclude the new primary's clients. The setting is a number, or a word
/// in MariaDB 12.
const PROBE: &str = "\
SELECT IS_USED_LOCK(?) = CONNECTION_ID() AND CAST(@@global.read_only AS CHAR) IN ('0', 'OFF'),
    CONNECTION_ID()";
const UNLOCK: &str = "SELECT RELEASE_LOCK(?)";

/// The result of [`PINNED_LOCK`] on a connection that a proxy shares.
const RESULT_NOT_PINNED: i64 = -1;

/// The result of [`PINNED_LOCK`] if the holder's token counter is in another database.
const RESULT_OTHER_COUNTER: i64 = -2;

/// Starts to take `lock` without waiting, and then to commit its token on the same connection.
/// Dropping the conversation releases nothing: call [`release`] or close the connection.
#[must_use]
pub fn acquire(lock: &[u8]) -> (Acquire<'_>, Step<'_, Locked>) {
    let user_lock = UserLock::of(lock);
    let (key, step) = match Key::checked(lock) {
        Ok(key) => (key, Step::Send(Statement::new(LOCK, [user_lock.into(), key.into()]))),
        Err(error) => (Key::of(b""), Step::Done(Err(error))),
    };
    (Acquire { lock, user_lock, key, stage: Stage::Locking }, step)
}

/// The statements that [`try_lock`], [`count`], [`probe`] and [`release`] send.
pub const PINNED_STATEMENTS: [&str; 4] = [PINNED_LOCK, COUNT, PROBE, UNLOCK];

const PINNED_LOCK: &str = include_str!("get_lock_pinned.sql");

/// Takes two marker locks that tell other clients which database holds this connection's token
/// counter. Send it once, before [`try_lock`]. Reading the markers needs no privilege.
pub const ANNOUNCE: &str = "\
DO GET_LOCK(CONCAT('tenure:session:', CONNECTION_ID(), ':', LEFT(SHA2(DATABASE(), 256), 24)), 0),
    GET_LOCK(CONCAT('tenure:session:', CONNECTION_ID()), 0)";

/// Starts the first half of a checked [`acquire`]: takes `lock`, without a token. The reply is
/// `None` if the lock was taken, and [`Locked::Busy`] otherwise. After `None`, call [`count`] or
/// [`release`].
///
/// The statement fails without locking if it runs on a connection other than `handshake_id`, if
/// the connection already holds the lock for a client that shares it, or if the holder has
/// [announced](ANNOUNCE) a counter in another database.
#[must_use]
pub fn try_lock(lock: &[u8], handshake_id: u32) -> (TryLock<'_>, Step<'_, Option<Locked>>) {
    let (acquire, _) = acquire(lock);
    let step = match Key::checked(lock) {
        Ok(key) => {
            let name = acquire.user_lock.into();
            let key = key.into();
            let values = [i64::from(handshake_id).into(), name, name, name, name, key, name, key];
            Step::Send(Statement::new(PINNED_LOCK, values))
        }
        Err(error) => Step::Done(Err(error)),
    };
    (TryLock(acquire), step)
}

/// Starts to commit the token of a lock that [`try_lock`] took. A failure releases the lock.
#[must_use]
pub fn count(lock: &[u8], handshake_id: u32) -> (Acquire<'_>, Step<'_, Locked>) {
    let (mut acquire, step) = acquire(lock);
    let Step::Send(_) = step else { return (acquire, step) };
    let connection = handshake_id.into();
    acquire.stage = Stage::Counting { connection };
    (acquire, Step::Send(acquire.count(connection)))
}

/// A [`try_lock`] in progress.
#[derive(Clone, Copy, Debug)]
pub struct TryLock<'a>(Acquire<'a>);

impl<'a> Conversation<'a> for TryLock<'a> {
    type Reply = Option<Locked>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Option<Locked>> {
        if let (Stage::Locking, Answer::Row([result, _, _])) = (self.0.stage, answer) {
            match result.integer() {
                // `GET_LOCK` returns 1 if it has taken the lock.
                Some(1) => return Step::Done(Ok(None)),
                Some(RESULT_NOT_PINNED) => {
                    return Step::Done(Err(DialectError::Answered(NOT_PINNED)));
                }
                Some(RESULT_OTHER_COUNTER) => {
                    return Step::Done(Err(DialectError::Answered(OTHER_COUNTER)));
                }
                Some(_) | None => {}
            }
        }
        match self.0.next(answer) {
            Step::Send(statement) => Step::Send(statement),
            Step::Done(result) => Step::Done(result.map(Some)),
        }
    }
}

/// Starts to check that `connection`, from [`Locked::Granted`], still holds the lock. The reply is
/// `Gone` on any other connection, and on a read-only server. Close the connection then, since it
/// may still hold the lock.
#[must_use]
pub fn probe(
    user_lock: UserLock,
    connection: i64,
    term: Duration,
) -> (Probe, Step<'static, Reply>) {
    let step = Step::Send(Statement::new(PROBE, [user_lock.into()]));
    (Probe { connection, term }, step)
}

/// Starts to release a lock on its holder's connection. The reply is `Gone` if it was not held.
#[must_use]
pub fn release(user_lock: UserLock) -> (Release, Step<'static, Reply>) {
    (Release, Step::Send(unlock(user_lock)))
}

/// Starts to inspect `lock` without acquiring it.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Inspect, Step<'static, Observation>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(
            include_str!("get_lock_inspect.sql"),
            [UserLock::of(lock).into(), key.into()],
        )),
        Err(error) => Step::Done(Err(error)),
    };
    (Inspect, step)
}

/// The result of an acquire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Locked {
    /// The connection has the lock.
    #[non_exhaustive]
    Granted {
        /// The grant's token.
        token: Token,
        /// The server's ID of the connection (`CONNECTION_ID()`).
        connection: i64,
    },
    /// Another client holds the lock.
    #[non_exhaustive]
    Busy {
        /// The last token issued, if any. It is the holder's if the holder uses Tenure.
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

/// An acquire in progress.
#[derive(Clone, Copy, Debug)]
pub struct Acquire<'a> {
    lock: &'a [u8],
    user_lock: UserLock,
    key: Key,
    stage: Stage,
}

/// The statement whose response the conversation is waiting for.
#[derive(Clone, Copy, Debug)]
enum Stage {
    /// Calls `GET_LOCK`.
    Locking,
    /// Commits the token of a lock that the connection holds.
    Counting { connection: i64 },
    /// Releases a lock that a failed statement may have taken, since a rollback does not (S16). It
    /// has the server's error, or `None` after a malformed response.
    Undoing(Option<ErrorReply>),
}

impl<'a> Conversation<'a> for Acquire<'a> {
    type Reply = Locked;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Locked> {
        let failed = match (self.stage, answer) {
            (Stage::Undoing(failed), answer) => return Step::Done(Err(undone(failed, answer))),
            (Stage::Locking | Stage::Counting { .. }, Answer::Error(code)) => Some(read(code)),
            (Stage::Locking, Answer::Row(cells)) => match GetLockResult::read(cells) {
                Some(GetLockResult::Granted { connection }) => {
                    self.stage = Stage::Counting { connection };
                    return Step::Send(self.count(connection));
                }
                Some(GetLockResult::Busy { holder }) => {
                    return Step::Done(Ok(Locked::Busy { holder }));
                }
                Some(GetLockResult::Cancelled) => Some(read(CANCELLED)),
                None => None,
            },
            (Stage::Counting { connection }, Answer::Done { last_id, .. }) => {
                match Token::new(last_id) {
                    Some(token) => return Step::Done(Ok(Locked::Granted { token, connection })),
                    None => None,
                }
            }
            (Stage::Locking, Answer::Done { .. }) | (Stage::Counting { .. }, Answer::Row(_)) => {
                None
            }
        };

        self.stage = Stage::Undoing(failed);
        Step::Send(unlock(self.user_lock))
    }
}

impl<'a> Acquire<'a> {
    fn count(&self, connection: i64) -> Statement<'a> {
        let connection = connection.into();
        Statement::new(COUNT, [self.key.into(), self.lock.into(), connection, connection])
    }
}

/// Returns the acquire's error, given the response to the unlock. After a successful unlock the
/// connection has no lock, whether or not it had one before.
fn undone(failed: Option<ErrorReply>, answer: Answer<'_>) -> DialectError {
    match (failed, answer) {
        (_, Answer::Error(code)) => DialectError::Halfway(read(code)),
        (Some(error), Answer::Row([_])) if error.failure() != Failure::Unknown => {
            DialectError::Answered(error)
        }
        (Some(error), _) => DialectError::Halfway(error),
        (None, _) => DialectError::Garbled,
    }
}

/// The result of `GET_LOCK`.
enum GetLockResult {
    Granted { connection: i64 },
    Busy { holder: Option<Token> },
    Cancelled,
}

/// The error that a null result of `GET_LOCK` is treated as.
const CANCELLED: ErrorCode = ErrorCode::number(1317);

impl GetLockResult {
    fn read(cells: &[Cell<'_>]) -> Option<Self> {
        let [got, connection, last] = cells else { return None };
        match (*got, got.integer()) {
            (Cell::Null, _) => Some(Self::Cancelled),
            (_, Some(1)) => Some(Self::Granted { connection: connection.integer()? }),
            (_, Some(0)) => Some(Self::Busy { holder: token(*last) }),
            _ => None,
        }
    }
}

/// A probe in progress.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    connection: i64,
    term: Duration,
}

impl<'a> Conversation<'a> for Probe {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([ours, connection]) => {
                match (*ours, ours.integer(), connection.integer()) {
                    (_, Some(1), Some(connection)) if connection == self.connection => {
                        Ok(Reply::Renewed { term: self.term })
                    }
                    (Cell::Null, _, Some(_)) | (_, Some(0 | 1), Some(_)) => Ok(Reply::Gone),
                    _ => Err(DialectError::Garbled),
                }
            }
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// A release in progress.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Release;

impl<'a> Conversation<'a> for Release {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([cell]) => match (*cell, cell.integer()) {
                (_, Some(1)) => Ok(Reply::Released),
                (Cell::Null, _) | (_, Some(0)) => Ok(Reply::Gone),
                _ => Err(DialectError::Garbled),
            },
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// An inspection in progress.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Inspect;

/// The state of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Observation {
    /// The lock is free.
    Free,
    /// The lock is held.
    #[non_exhaustive]
    Held {
        /// The holder's token, or `None` if the holder does not use Tenure.
        token: Option<Token>,
        /// The server's ID of the holder's connection.
        connection: i64,
    },
}

impl<'a> Conversation<'a> for Inspect {
    type Reply = Observation;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Observation> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Done { .. } => Ok(Observation::Free),
            Answer::Row([connection, last]) => match connection.integer() {
                Some(connection) => Ok(Observation::Held { token: token(*last), connection }),
                None => Err(DialectError::Garbled),
            },
            Answer::Row(_) => Err(DialectError::Garbled),
        })
    }
}

fn unlock(user_lock: UserLock) -> Statement<'static> {
    Statement::new(UNLOCK, [user_lock.into()])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TERM: Duration = Duration::from_secs(30);
    const ONE: [Cell<'static>; 1] = [Cell::Integer(1)];
    const NULL: [Cell<'static>; 1] = [Cell::Null];

    /// Runs an acquire against `answers`. Returns its result and the number of statements sent.
    fn acquired(answers: &[Answer<'_>]) -> (Result<Locked, DialectError>, usize) {
        let (mut acquire, mut step) = acquire(b"nightly");
        for (sent, answer) in answers.iter().enumerate() {
            match &step {
                Step::Send(_) => {}
                Step::Done(result) => return (*result, sent),
            }
            step = acquire.next(*answer);
        }
        match step {
            Step::Done(result) => (result, answers.len()),
            Step::Send(statement) => panic!("not done: {statement:?}"),
        }
    }

    fn error(number: u32) -> Answer<'static> {
        Answer::Error(ErrorCode::number(number))
    }

    #[test]
    fn a_grant_has_its_token() {
        let [yes, no, connection, last] = [1, 0, 4711, 33].map(Cell::Integer);
        let granted = Locked::Granted { token: Token::new(34).unwrap(), connection: 4711 };
        let got = Answer::Row(&[yes, connection, last]);
        assert_eq!(acquired(&[got, Answer::done(2, 34)]), (Ok(granted), 2));
        let busy = |holder| (Ok(Locked::Busy { holder }), 1);
        assert_eq!(acquired(&[Answer::Row(&[no, connection, last])]), busy(Token::new(33)));
        assert_eq!(acquired(&[Answer::Row(&[no, connection, Cell::Null])]), busy(None));
    }

    #[test]
    fn lock_without_a_token_is_released() {
        let got = [Cell::Integer(1), Cell::Integer(4711), Cell::Null];
        let got = Answer::Row(&got);
        let failure = |answers: &[Answer<'_>]| {
            let (result, sent) = acquired(answers);
            (result.unwrap_err().failure(), sent)
        };
        let later = Failure::Refused { permanent: false, retry_after: None };
        let never = Failure::Refused { permanent: true, retry_after: None };
        for unlocked in [Answer::Row(&ONE), Answer::Row(&NULL)] {
            assert_eq!(failure(&[got, error(1205), unlocked]), (later, 3));
            assert_eq!(failure(&[got, error(1146), unlocked]), (never, 3));
            assert_eq!(failure(&[got, error(1180), unlocked]), (Failure::Unknown, 3));
            assert_eq!(failure(&[got, Answer::done(0, 0), unlocked]), (Failure::Unknown, 3));
            assert_eq!(failure(&[error(3058), unlocked]), (later, 2));
        }
        assert_eq!(failure(&[got, error(1205), error(1205)]), (Failure::Unknown, 3));
    }

    #[test]
    fn cancelled_get_lock_is_a_retryable_error() {
        let cancelled = [Cell::Null, Cell::Integer(4711), Cell::Null];
        let (result, sent) = acquired(&[Answer::Row(&cancelled), Answer::Row(&NULL)]);
        let later = Failure::Refused { permanent: false, retry_after: None };
        assert_eq!((result.unwrap_err().failure(), sent), (later, 2));
    }

    #[test]
    fn probe_fails_on_another_connection() {
        let probed = |cells: [Cell<'_>; 2]| {
            let lock = UserLock::of(b"nightly");
            match probe(lock, 4711, TERM).0.next(Answer::Row(&cells)) {
                Step::Done(result) => result,
                Step::Send(_) => panic!("not done"),
            }
        };
        let [no, yes, same, other] = [0, 1, 4711, 4712].map(Cell::Integer);
        assert_eq!(probed([yes, same]), Ok(Reply::Renewed { term: TERM }));
        for gone in [[no, same], [Cell::Null, same], [yes, other], [no, other]] {
            assert_eq!(probed(gone), Ok(Reply::Gone), "{gone:?}");
        }
        assert_eq!(probed([yes, Cell::Null]), Err(DialectError::Garbled));
        assert_eq!(probed([other, same]), Err(DialectError::Garbled));
    }

    proptest! {
        #[test]
        fn hostile_answers_grant_nothing(
            cells in proptest::collection::vec(crate::sql::any_cell(), 0..5),
            last_id in prop_oneof![0..3_u64, any::<u64>()],
        ) {
            let row = Answer::Row(&cells);
            match acquired(&[row, Answer::done(1, last_id), row, row]).0 {
                Ok(Locked::Granted { token, .. }) => {
                    prop_assert_eq!(cells[0].integer(), Some(1));
                    prop_assert_eq!(token.get(), last_id);
                }
                Ok(Locked::Busy { .. }) => prop_assert_eq!(cells[0].integer(), Some(0)),
                Err(_) => {}
            }
            let user_lock = UserLock::of(b"nightly");
            let _ = probe(user_lock, 4711, TERM).0.next(row);
            let _ = release(user_lock).0.next(row);
            let _ = inspect(b"nightly").0.next(row);
        }
    }
}
