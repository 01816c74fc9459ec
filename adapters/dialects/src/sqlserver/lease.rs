//! Leases in the table `dbo.tenure_v1_lease`.

use tenure_core::{Reply, RequestKind};

use super::error_codes::read;
pub use crate::sql::lease::{Inspect, Observation};
use crate::sql::{Answer, Conversation, DialectError, Key, Statement, Step, lease::reply, micros};

/// The statements that acquire, renew, release and inspect a lease.
pub const STATEMENTS: [&str; 4] = [ACQUIRE, RENEW, RELEASE, INSPECT];

const ACQUIRE: &str = include_str!("acquire.sql");
const RENEW: &str = include_str!("renew.sql");
const RELEASE: &str = include_str!("release.sql");
const INSPECT: &str = include_str!("inspect.sql");

/// Starts `request` for `lock`.
#[must_use]
pub fn start(lock: &[u8], request: RequestKind) -> (Lease, Step<'_, Reply>) {
    let step = match statement(lock, request) {
        Ok(statement) => Step::Send(statement),
        Err(error) => Step::Done(Err(error)),
    };
    (Lease(request), step)
}

/// Starts to inspect `lock` without acquiring it.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Inspect, Step<'static, Observation>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(INSPECT, [key.into()])),
        Err(error) => Step::Done(Err(error)),
    };
    (Inspect(read), step)
}

/// The operation started by [`start`]. It sends one batch, which returns one row.
#[derive(Clone, Copy, Debug)]
pub struct Lease(RequestKind);

impl<'a> Conversation<'a> for Lease {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        Step::Done(match (self.0, answer) {
            (_, Answer::Error(code)) => Err(DialectError::Answered(read(code))),
            (RequestKind::Renew { .. } | RequestKind::Release { .. }, Answer::Row([cell]))
                if cell.integer() == Some(0) =>
            {
                Ok(Reply::Gone)
            }
            (request, Answer::Row(cells)) => reply(request, cells).ok_or(DialectError::Garbled),
            (_, Answer::Done { .. }) => Err(DialectError::Garbled),
        })
    }
}

fn statement(lock: &[u8], request: RequestKind) -> Result<Statement<'_>, DialectError> {
    let key = Key::checked(lock)?.into();
    Ok(match request {
        RequestKind::Acquire { nonce, term, block: false } => {
            Statement::new(ACQUIRE, [key, lock.into(), nonce.into(), micros(term)?.into()])
        }
        RequestKind::Renew { nonce, term } => {
            Statement::new(RENEW, [key, nonce.into(), micros(term)?.into()])
        }
        RequestKind::Release { nonce } => Statement::new(RELEASE, [key, nonce.into()]),
        RequestKind::Acquire { block: true, .. }
        | RequestKind::Enqueue { .. }
        | RequestKind::Claim { .. }
        | RequestKind::Disconnect { .. }
        | RequestKind::Watch { .. }
        | RequestKind::Unwatch { .. }
        | _ => return Err(DialectError::Unsupported),
    })
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use proptest::prelude::*;
    use tenure_core::{Failure, LeaseConfig, Promise, Token};

    use super::*;
    use crate::sql::{Cell, ErrorCode, lease_checks::*};

    fn answered(request: RequestKind, answer: Answer<'_>) -> Result<Reply, DialectError> {
        let (mut conversation, Step::Send(_)) = start(b"nightly", request) else {
            panic!("nothing to send")
        };
        let Step::Done(result) = conversation.next(answer) else { panic!("more to send") };
        result
    }

    fn row(cells: &[Cell<'_>], request: RequestKind) -> Result<Reply, DialectError> {
        answered(request, Answer::Row(cells))
    }

    #[test]
    fn rows_are_parsed_into_replies() {
        let [no, one, token, left] = [0, 1, 34, 1_500].map(Cell::Integer);
        let term = Duration::from_secs(30);
        let token_34 = Token::new(34).unwrap();
        let granted =
            Reply::Granted { nonce: NONCE, token: token_34, promise: Promise::Term(term) };
        // For a repeated acquire, the row also has the remaining TTL.
        assert_eq!(row(&[one, token, Cell::Null], ACQUIRE_REQUEST), Ok(granted));
        assert_eq!(row(&[one, token, left], ACQUIRE_REQUEST), Ok(granted));
        let retry_after = Some(Duration::from_micros(1_500));
        let busy = Reply::Busy { retry_after, holder: Some(token_34) };
        assert_eq!(row(&[no, token, left], ACQUIRE_REQUEST), Ok(busy));
        assert_eq!(row(&[one], RENEW_REQUEST), Ok(Reply::Renewed { term }));
        assert_eq!(row(&[one], RELEASE_REQUEST), Ok(Reply::Released));
        assert_eq!(row(&[no], RENEW_REQUEST), Ok(Reply::Gone));
        assert_eq!(row(&[no], RELEASE_REQUEST), Ok(Reply::Gone));
    }

    #[test]
    fn errors_are_classified() {
        let error = |number| Answer::Error(ErrorCode::number(number));
        let failure = |number| answered(ACQUIRE_REQUEST, error(number)).unwrap_err().failure();
        // The errors are a lock timeout, a missing table, and a session that is being killed.
        assert_eq!(failure(1222), Failure::Refused { permanent: false, retry_after: None });
        assert_eq!(failure(208), Failure::Refused { permanent: true, retry_after: None });
        assert_eq!(failure(596), Failure::Unknown);
    }

    #[test]
    fn invalid_request_is_not_sent() {
        invalid_requests_are_refused(|lock, request| start(lock, request).1);
    }

    /// `DATEADD` only accepts an `int`.
    #[test]
    fn max_ttl_in_seconds_fits_an_int() {
        assert!(i32::try_from(LeaseConfig::MAX_TTL.as_secs()).is_ok());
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
