//! `sp_getapplock` locks, which belong to a session or a transaction.
//!
//! Each lock has a *counter*, a row that holds its last token. The row also records the nonce of
//! the attempt that holds the lock, so every request can be repeated, and an unanswered acquire can
//! be undone. Send all requests of one attempt in one session.

use tenure_core::{Promise, Reply, RequestKind, Token};

use super::{
    AppLock,
    error_codes::{CANCELLED, DEADLOCK, NOT_TAKEN, read},
};
use crate::sql::{
    Answer, Cell, Conversation, DialectError, ErrorReply, Key, Statement, Step, lease::token,
};

/// The statements of a lock.
pub const STATEMENTS: [&str; 6] = [ACQUIRE, PROBE, RELEASE, INSPECT, IN_TRANSACTION, COUNT];

const ACQUIRE: &str = include_str!("applock_acquire.sql");
const PROBE: &str = include_str!("applock_probe.sql");
const RELEASE: &str = include_str!("applock_release.sql");
const INSPECT: &str = include_str!("applock_inspect.sql");
const IN_TRANSACTION: &str = include_str!("applock_transaction.sql");
const COUNT: &str = include_str!("count.sql");

/// Starts `request` for `lock`, without waiting. If the token cannot be committed, the same batch
/// releases the lock.
#[must_use]
pub fn start(lock: &[u8], request: RequestKind) -> (Session, Step<'_, Reply>) {
    let step = match statement(lock, request) {
        Ok(statement) => Step::Send(statement),
        Err(error) => Step::Done(Err(error)),
    };
    (Session(request), step)
}

/// The statement of [`pin`].
pub const PIN: &str = include_str!("applock_pin.sql");

/// The statement that [`start_pinned`] sends for an acquire.
pub const PINNED_ACQUIRE: &str =
    concat!(include_str!("applock_pinned.sql"), include_str!("applock_acquire.sql"));

/// Starts to mark this session as the caller's, with an application lock of its own. The reply is
/// the session's ID. It fails if another client has marked the same session.
#[must_use]
pub fn pin() -> (OneNumber, Step<'static, i64>) {
    (OneNumber, Step::Send(Statement::new(PIN, [])))
}

/// Like [`start`], but an acquire fails unless it runs in the `session` that [`pin`] marked, and
/// that session has not been reset. This refuses a proxy that shares sessions between clients.
#[must_use]
pub fn start_pinned(lock: &[u8], request: RequestKind, session: i64) -> (Session, Step<'_, Reply>) {
    let (RequestKind::Acquire { nonce, block: false, .. }, Ok(key)) = (request, Key::checked(lock))
    else {
        return start(lock, request);
    };
    let values = [AppLock::of(lock).into(), key.into(), lock.into(), nonce.into(), session.into()];
    (Session(request), Step::Send(Statement::new(PINNED_ACQUIRE, values)))
}

/// The statement of [`place`].
pub const PLACE: &str = include_str!("place.sql");

/// Starts to ask which server and database this session is in. Equal replies mean that two
/// sessions share their application locks and token counters.
#[must_use]
pub fn place() -> (Place, Step<'static, Key>) {
    (Place, Step::Send(Statement::new(PLACE, [])))
}

/// A [`place`] query in progress.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Place;

impl<'a> Conversation<'a> for Place {
    type Reply = Key;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Key> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([Cell::Text(hash)]) => Ok(Key::of(hash)),
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// Starts reading the state of `lock` without acquiring it. Use a session that does not hold it.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Inspect, Step<'_, Observation>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(INSPECT, [AppLock::of(lock).into(), key.into()])),
        Err(error) => Step::Done(Err(error)),
    };
    (Inspect, step)
}

/// Starts to take `lock` until the end of the current transaction.
#[must_use]
pub fn try_in_transaction(lock: &[u8]) -> (InTransaction, Step<'_, Option<i64>>) {
    let step = match Key::checked(lock) {
        Ok(_) => Step::Send(Statement::new(IN_TRANSACTION, [AppLock::of(lock).into()])),
        Err(error) => Step::Done(Err(error)),
    };
    (InTransaction, step)
}

/// Starts to ask which transaction this is sent in.
#[must_use]
pub fn transaction() -> (OneNumber, Step<'static, i64>) {
    (OneNumber, Step::Send(Statement::new(TRANSACTION, [])))
}

/// Selects the current transaction's ID. Outside a transaction it differs each time.
pub const TRANSACTION: &str = "SELECT CURRENT_TRANSACTION_ID();";

/// Starts to commit the next token of a lock that a transaction holds. Send it in another session,
/// outside a transaction. Then confirm with [`transaction`] that the holder's transaction is still
/// open.
#[must_use]
pub fn count(lock: &[u8]) -> (OneNumber, Step<'_, i64>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(COUNT, [key.into(), lock.into()])),
        Err(error) => Step::Done(Err(error)),
    };
    (OneNumber, step)
}

/// A request to a session in progress.
#[derive(Clone, Copy, Debug)]
pub struct Session(RequestKind);

impl<'a> Conversation<'a> for Session {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row(cells) => reply(self.0, cells),
            Answer::Done { .. } => Err(DialectError::Garbled),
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
        /// The last token issued, if any. It is the holder's if the holder uses Tenure.
        token: Option<Token>,
    },
}

impl<'a> Conversation<'a> for Inspect {
    type Reply = Observation;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Observation> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([free, last]) => match free.integer() {
                Some(1) => Ok(Observation::Free),
                Some(0) => Ok(Observation::Held { token: token(*last) }),
                Some(_) | None => Err(DialectError::Garbled),
            },
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// An acquire for a transaction. The reply is the transaction's ID, or `None` if the lock is busy.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct InTransaction;

impl<'a> Conversation<'a> for InTransaction {
    type Reply = Option<i64>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Option<i64>> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([code, transaction]) => match (outcome(*code), transaction.integer()) {
                (Ok(true), Some(transaction)) => Ok(Some(transaction)),
                (Ok(false), Some(_)) => Ok(None),
                (Err(error), _) => Err(error),
                (Ok(_), None) => Err(DialectError::Garbled),
            },
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// A query whose reply is one integer.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct OneNumber;

impl<'a> Conversation<'a> for OneNumber {
    type Reply = i64;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, i64> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row([cell]) => cell.integer().ok_or(DialectError::Garbled),
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

fn statement(lock: &[u8], request: RequestKind) -> Result<Statement<'_>, DialectError> {
    let name = AppLock::of(lock).into();
    let key = Key::checked(lock)?.into();
    Ok(match request {
        RequestKind::Acquire { nonce, block: false, .. } => {
            Statement::new(ACQUIRE, [name, key, lock.into(), nonce.into()])
        }
        RequestKind::Renew { nonce, .. } => Statement::new(PROBE, [name, key, nonce.into()]),
        RequestKind::Release { nonce } | RequestKind::Disconnect { nonce } => {
            Statement::new(RELEASE, [name, key, nonce.into()])
        }
        RequestKind::Acquire { block: true, .. }
        | RequestKind::Enqueue { .. }
        | RequestKind::Claim { .. }
        | RequestKind::Watch { .. }
        | RequestKind::Unwatch { .. }
        | _ => return Err(DialectError::Unsupported),
    })
}

fn reply(request: RequestKind, cells: &[Cell<'_>]) -> Result<Reply, DialectError> {
    match (request, cells) {
        (RequestKind::Acquire { nonce, .. }, [code, last]) => match (outcome(*code)?, token(*last))
        {
            (true, Some(token)) => Ok(Reply::Granted { nonce, token, promise: Promise::Session }),
            (false, holder) => Ok(Reply::Busy { retry_after: None, holder }),
            (true, None) => Err(DialectError::Garbled),
        },
        (RequestKind::Renew { term, .. }, [ours]) => match ours.integer() {
            Some(1) => Ok(Reply::Renewed { term }),
            Some(0) => Ok(Reply::Gone),
            Some(_) | None => Err(DialectError::Garbled),
        },
        // The cell is the result of `sp_releaseapplock`, or 1 if there was nothing to release.
        (RequestKind::Release { .. } | RequestKind::Disconnect { .. }, [code]) => {
            match code.integer() {
                Some(0) => Ok(Reply::Released),
                Some(1) => Ok(Reply::Gone),
                Some(_) | None => Err(DialectError::Garbled),
            }
        }
        _ => Err(DialectError::Garbled),
    }
}

/// Parses the result of `sp_getapplock`, and returns whether the lock was granted.
fn outcome(code: Cell<'_>) -> Result<bool, DialectError> {
    const fn refused(reply: ErrorReply) -> Result<bool, DialectError> {
        Err(DialectError::Answered(reply))
    }
    match code.integer() {
        // Granted at once (0), or after a wait (1).
        Some(0 | 1) => Ok(true),
        Some(-1) => Ok(false),
        Some(-2) => refused(CANCELLED),
        Some(-3) => refused(DEADLOCK),
        Some(-999) => refused(NOT_TAKEN),
        Some(_) | None => Err(DialectError::Garbled),
    }
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use proptest::prelude::*;
    use tenure_core::{Failure, Nonce};

    use super::*;
    use crate::sql::ErrorCode;

    const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
    const TTL: Duration = Duration::from_secs(30);
    const ACQUIRE_REQUEST: RequestKind =
        RequestKind::Acquire { nonce: NONCE, term: TTL, block: false };
    const RENEW_REQUEST: RequestKind = RequestKind::Renew { nonce: NONCE, term: TTL };
    const RELEASE_REQUEST: RequestKind = RequestKind::Release { nonce: NONCE };

    fn answered(request: RequestKind, answer: Answer<'_>) -> Result<Reply, DialectError> {
        let (mut session, Step::Send(_)) = start(b"nightly", request) else {
            panic!("nothing to send")
        };
        let Step::Done(result) = session.next(answer) else { panic!("more to send") };
        result
    }

    fn row<const N: usize>(cells: [i64; N], request: RequestKind) -> Result<Reply, DialectError> {
        answered(request, Answer::Row(&cells.map(Cell::Integer)))
    }

    #[test]
    fn sp_getapplock_results_are_classified() {
        let holder = Token::new(34);
        let granted =
            Reply::Granted { nonce: NONCE, token: holder.unwrap(), promise: Promise::Session };
        for at_once_or_later in [0, 1] {
            assert_eq!(row([at_once_or_later, 34], ACQUIRE_REQUEST), Ok(granted));
        }
        assert_eq!(row([-1, 34], ACQUIRE_REQUEST), Ok(Reply::Busy { retry_after: None, holder }));
        let never_counted = Reply::Busy { retry_after: None, holder: None };
        let cells = [Cell::Integer(-1), Cell::Null];
        assert_eq!(answered(ACQUIRE_REQUEST, Answer::Row(&cells)), Ok(never_counted));
        for (code, permanent) in [(-2, false), (-3, false), (-999, true)] {
            let failure = Failure::Refused { permanent, retry_after: None };
            assert_eq!(row([code, 34], ACQUIRE_REQUEST).unwrap_err().failure(), failure, "{code}");
        }
        assert_eq!(row([2, 34], ACQUIRE_REQUEST), Err(DialectError::Garbled));
        assert_eq!(row([0, 0], ACQUIRE_REQUEST), Err(DialectError::Garbled));
    }

    #[test]
    fn renew_and_release_succeed_or_report_gone() {
        assert_eq!(row([1], RENEW_REQUEST), Ok(Reply::Renewed { term: TTL }));
        assert_eq!(row([0], RENEW_REQUEST), Ok(Reply::Gone));
        for request in [RELEASE_REQUEST, RequestKind::Disconnect { nonce: NONCE }] {
            assert_eq!(row([0], request), Ok(Reply::Released));
            assert_eq!(row([1], request), Ok(Reply::Gone));
            assert_eq!(row([-999], request), Err(DialectError::Garbled));
        }
        let killed = answered(RENEW_REQUEST, Answer::Error(ErrorCode::number(596)));
        assert_eq!(killed.unwrap_err().failure(), Failure::Unknown);
    }

    #[test]
    fn lock_in_a_transaction_returns_its_id() {
        let result_of = |code| match try_in_transaction(b"nightly")
            .0
            .next(Answer::Row(&[Cell::Integer(code), Cell::Integer(4711)]))
        {
            Step::Done(result) => result,
            Step::Send(_) => panic!("not done"),
        };
        assert_eq!(result_of(0), Ok(Some(4711)));
        assert_eq!(result_of(-1), Ok(None));
        assert!(result_of(-3).is_err());
    }

    proptest! {
        #[test]
        fn hostile_rows_grant_nothing(
            cells in proptest::collection::vec(crate::sql::any_cell(), 0..4),
        ) {
            let row = Answer::Row(&cells);
            if let Ok(Reply::Granted { token, .. }) = answered(ACQUIRE_REQUEST, row) {
                prop_assert!(matches!(cells[0].integer(), Some(0 | 1)));
                prop_assert_eq!(cells[1].integer(), Some(token.get().cast_signed()));
            }
            let _ = (answered(RENEW_REQUEST, row), answered(RELEASE_REQUEST, row));
            let _ = inspect(b"nightly").0.next(row);
            let _ = try_in_transaction(b"nightly").0.next(row);
            let _ = transaction().0.next(row);
        }
    }
}
