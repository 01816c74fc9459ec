//! Leases of the lease table.

use tenure_core::{Reply, RequestKind};

use super::error_codes::read;
pub use crate::sql::lease::{Inspect, Observation};
use crate::sql::{Answer, Conversation, DialectError, Key, Statement, Step, lease::reply, micros};

// Released names.
#[doc(hidden)]
pub use self::{Inspect as Look, Observation as Sight};

/// The statements of a lock.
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
        Err(trouble) => Step::Done(Err(trouble)),
    };
    (Lease(request), step)
}

/// Starts to inspect `lock` without acquiring it.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Inspect, Step<'static, Observation>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(INSPECT, [key.into()])),
        Err(trouble) => Step::Done(Err(trouble)),
    };
    (Inspect(read), step)
}

/// A request to the lease table under way: one statement, one row.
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
    fn a_row_says_all() {
        let [no, one, token, left] = [0, 1, 34, 1_500].map(Cell::Integer);
        let term = Duration::from_secs(30);
        let token_34 = Token::new(34).unwrap();
        let granted =
            Reply::Granted { nonce: NONCE, token: token_34, promise: Promise::Term(term) };
        // Asked again, the row says how long the lease still is.
        assert_eq!(row(&[one, token, Cell::Null], TAKE), Ok(granted));
        assert_eq!(row(&[one, token, left], TAKE), Ok(granted));
        let retry_after = Some(Duration::from_micros(1_500));
        let busy = Reply::Busy { retry_after, holder: Some(token_34) };
        assert_eq!(row(&[no, token, left], TAKE), Ok(busy));
        assert_eq!(row(&[one], KEEP), Ok(Reply::Renewed { term }));
        assert_eq!(row(&[one], FREE), Ok(Reply::Released));
        assert_eq!(row(&[no], KEEP), Ok(Reply::Gone));
        assert_eq!(row(&[no], FREE), Ok(Reply::Gone));
    }

    #[test]
    fn an_error_says_whether_it_was_executed() {
        let error = |number| Answer::Error(ErrorCode::number(number));
        let failure = |number| answered(TAKE, error(number)).unwrap_err().failure();
        assert_eq!(failure(1222), Failure::Refused { permanent: false, retry_after: None });
        assert_eq!(failure(208), Failure::Refused { permanent: true, retry_after: None });
        assert_eq!(failure(596), Failure::Unknown);
    }

    #[test]
    fn what_cannot_be_asked_is_not_sent() {
        invalid_requests_are_refused(|lock, request| start(lock, request).1);
    }

    /// `DATEADD` takes no number above an `int`.
    #[test]
    fn the_longest_term_has_few_enough_seconds() {
        assert!(i32::try_from(LeaseConfig::MAX_TTL.as_secs()).is_ok());
    }

    proptest! {
        #[test]
        fn hostile_rows_grant_nothing(
            cells in proptest::collection::vec(crate::sql::any_cell(), 0..6),
        ) {
            only_a_grant_grants(&cells, row);
        }
    }
}
