//! Leases in the table `tenure_v1_lease`.

use core::time::Duration;

use tenure_core::{Nonce, Reply, RequestKind};

use super::{error_codes::read, routing::on_primary};
use crate::compact::compact;
pub use crate::sql::lease::{Inspect, Observation};
use crate::sql::{Answer, Conversation, DialectError, Key, Statement, Step, lease::reply, micros};

/// The frequently used statements, for a driver that prepares them in advance.
pub const STATEMENTS: [&str; 4] = [ACQUIRE, RENEW, RELEASE, INSPECT];

/// `acquire.sql` expects a CTE `reserved`. It is empty here, so reservations are ignored.
const ACQUIRE: &str =
    compact!(concat!("WITH reserved AS (SELECT WHERE false),\n", include_str!("acquire.sql")));
pub(super) const RENEW: &str = include_str!("renew.sql");
pub(super) const RELEASE: &str = compact!(include_str!("release.sql"));
const INSPECT: &str = on_primary!(include_str!("inspect.sql"));
const INSPECT_OWN: &str = compact!(include_str!("inspect_own.sql"));

/// Starts executing a state machine's `request` for `lock`.
///
/// The server waits up to `timeout` (at least 1 ms) for the lease's row, so a stalled peer causes
/// a retryable error instead of a request without a reply.
///
/// The driver handles `Watch` and `Unwatch` itself, by listening on [`CHANNEL`](super::CHANNEL) and
/// marking the lock as described there.
#[must_use]
pub fn start(lock: &[u8], request: RequestKind, timeout: Duration) -> (Lease, Step<'_, Reply>) {
    Lease::start([ACQUIRE, RENEW, RELEASE], lock, request, timeout)
}

/// Starts reading the state of `lock` without acquiring it.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Inspect, Step<'static, Observation>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(INSPECT, [key.into()])),
        Err(error) => Step::Done(Err(error)),
    };
    (Inspect(read), step)
}

/// Like [`inspect`], but `lock` counts as free unless `nonce` holds it. On a standby the statement
/// fails.
#[must_use]
pub fn inspect_own(lock: &[u8], nonce: Nonce) -> (Inspect, Step<'static, Observation>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(INSPECT_OWN, [key.into(), nonce.into()])),
        Err(error) => Step::Done(Err(error)),
    };
    (Inspect(read), step)
}

/// The operation started by [`start`]. It sends one statement.
#[derive(Clone, Copy, Debug)]
pub struct Lease(pub(super) RequestKind);

impl Lease {
    /// `texts` are the statements that acquire, renew and release.
    pub(super) fn start<'a>(
        texts: [&'static str; 3],
        lock: &'a [u8],
        request: RequestKind,
        timeout: Duration,
    ) -> (Self, Step<'a, Reply>) {
        let step = match statement(texts, lock, request, timeout) {
            Ok(statement) => Step::Send(statement),
            Err(error) => Step::Done(Err(error)),
        };
        (Self(request), step)
    }
}

impl<'a> Conversation<'a> for Lease {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row(cells) => reply(self.0, cells).ok_or(DialectError::Garbled),
            Answer::Done { .. } => Ok(match self.0 {
                // The lock is reserved, or another session took it after the statement had begun.
                RequestKind::Acquire { .. } => Reply::Busy { retry_after: None, holder: None },
                RequestKind::Renew { .. } | RequestKind::Release { .. } | _ => Reply::Gone,
            }),
        })
    }
}

fn statement<'a>(
    [acquire, renew, release]: [&'static str; 3],
    lock: &'a [u8],
    request: RequestKind,
    timeout: Duration,
) -> Result<Statement<'a>, DialectError> {
    let key = Key::checked(lock)?.into();
    let timeout = millis(timeout).into();
    Ok(match request {
        RequestKind::Acquire { nonce, term, block: false } => {
            Statement::new(acquire, [key, lock.into(), nonce.into(), micros(term)?.into(), timeout])
        }
        RequestKind::Renew { nonce, term } => {
            Statement::new(renew, [key, nonce.into(), micros(term)?.into(), timeout])
        }
        RequestKind::Release { nonce } => Statement::new(release, [key, nonce.into(), timeout]),
        RequestKind::Acquire { block: true, .. }
        | RequestKind::Enqueue { .. }
        | RequestKind::Claim { .. }
        | RequestKind::Disconnect { .. }
        | RequestKind::Watch { .. }
        | RequestKind::Unwatch { .. }
        | _ => return Err(DialectError::Unsupported),
    })
}

/// Converts `timeout` to a `lock_timeout`, which is an `int` of milliseconds. The result is at
/// least 1, because 0 means no limit.
pub(super) fn millis(timeout: Duration) -> i64 {
    i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX).max(1).into()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tenure_core::{Failure, Promise, Token};

    use super::*;
    use crate::sql::{Cell, ErrorCode, lease_checks::*};

    const TIMEOUT: Duration = Duration::from_secs(2);

    fn answered(request: RequestKind, answer: Answer<'_>) -> Result<Reply, DialectError> {
        let (mut conversation, Step::Send(_)) = start(b"nightly", request, TIMEOUT) else {
            panic!("nothing to send")
        };
        let Step::Done(result) = conversation.next(answer) else { panic!("more to send") };
        result
    }

    fn row(cells: &[Cell<'_>], request: RequestKind) -> Result<Reply, DialectError> {
        answered(request, Answer::Row(cells))
    }

    #[test]
    fn grant_has_the_requested_ttl() {
        let [one, token] = [1, 34].map(Cell::Integer);
        let promise = Promise::Term(Duration::from_secs(30));
        let granted = Reply::Granted { nonce: NONCE, token: Token::new(34).unwrap(), promise };
        assert_eq!(row(&[one, token, Cell::Null], ACQUIRE_REQUEST), Ok(granted));
        let texts = [Cell::Text(b"1"), Cell::Text(b"34"), Cell::Null];
        assert_eq!(row(&texts, ACQUIRE_REQUEST), Ok(granted), "with all cells as text");
    }

    #[test]
    fn busy_reply_describes_the_holder() {
        let busy = |left, holder| Reply::Busy {
            retry_after: Some(Duration::from_micros(left)),
            holder: Token::new(holder),
        };
        let [no, token, left, over] = [0, 33, 1_500, -2].map(Cell::Integer);
        assert_eq!(row(&[no, token, left], ACQUIRE_REQUEST), Ok(busy(1_500, 33)));
        assert_eq!(row(&[no, token, over], ACQUIRE_REQUEST), Ok(busy(0, 33)));
        let lost_the_race = Reply::Busy { retry_after: None, holder: None };
        assert_eq!(answered(ACQUIRE_REQUEST, Answer::done(0, 0)), Ok(lost_the_race));
    }

    #[test]
    fn renew_and_release_succeed_or_report_gone() {
        let one = Cell::Integer(1);
        let renewed = Reply::Renewed { term: Duration::from_secs(30) };
        assert_eq!(row(&[one], RENEW_REQUEST), Ok(renewed));
        assert_eq!(row(&[one, Cell::Text(b"")], RELEASE_REQUEST), Ok(Reply::Released));
        assert_eq!(answered(RENEW_REQUEST, Answer::done(0, 0)), Ok(Reply::Gone));
        assert_eq!(answered(RELEASE_REQUEST, Answer::done(0, 0)), Ok(Reply::Gone));
    }

    #[test]
    fn errors_are_classified() {
        let error = |state| Answer::Error(ErrorCode::state(state));
        let failure = |state| answered(ACQUIRE_REQUEST, error(state)).unwrap_err().failure();
        assert_eq!(failure(b"55P03"), Failure::Refused { permanent: false, retry_after: None });
        assert_eq!(failure(b"42P01"), Failure::Refused { permanent: true, retry_after: None });
        assert_eq!(failure(b"57P01"), Failure::Unknown);
    }

    #[test]
    fn invalid_request_is_not_sent() {
        invalid_requests_are_refused(|lock, request| start(lock, request, TIMEOUT).1);
    }

    #[test]
    fn zero_timeout_does_not_disable_the_limit() {
        for (timeout, sent) in [
            (Duration::ZERO, 1),
            (Duration::from_micros(1), 1),
            (Duration::from_secs(2), 2_000),
            (Duration::MAX, i64::from(i32::MAX)),
        ] {
            assert_eq!(millis(timeout), sent);
        }
    }

    proptest! {
        #[test]
        fn hostile_rows_grant_nothing(
            cells in proptest::collection::vec(crate::sql::any_cell(), 0..6),
        ) {
            grants_only_if_the_row_does(&cells, row);
        }
    }
}
