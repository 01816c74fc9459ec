//! Leases in the table `tenure_v1_lease`.
//!
//! A token is the larger of the row's last token plus one and the server's time in microseconds
//! since 1970. So tokens keep rising if the table returns to an earlier state. The time is
//! `UTC_TIMESTAMP`, which does not depend on the session's time zone.
//!
//! Each write reports the lease's token as its last insert ID, or 0 if it matched no lease.

use core::time::Duration;

use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};

use super::error_codes::read;
pub use crate::sql::lease::{Inspect, Observation};
use crate::sql::{
    Answer, Conversation, DialectError, Key, Statement, Step, lease::observation, micros,
    whole_micros,
};

/// The frequently used statements, for a driver that prepares them in advance.
pub const STATEMENTS: [&str; 4] = [ACQUIRE, RENEW, RELEASE, INSPECT];

/// A repeated acquire adds a microsecond to the expiry, so that it waits for the disk: a statement
/// that changes nothing does not. The wait is needed because, without a binary log, InnoDB shows
/// the first request's commit before it is durable (MySQL bug 74303).
const ACQUIRE: &str = include_str!("acquire.sql");
const RENEW: &str = include_str!("renew.sql");
const RELEASE: &str = include_str!("release.sql");
const INSPECT: &str = include_str!("inspect.sql");

/// Starts `request` for `lock`. An acquire that finds the lock busy sends a second statement, which
/// reads the holder's token and remaining time.
#[must_use]
pub fn start(lock: &[u8], request: RequestKind) -> (Lease, Step<'_, Reply>) {
    let (key, step) = match Key::checked(lock) {
        Ok(key) => (key, statement(key, lock, request).map_or_else(fail, Step::Send)),
        Err(error) => (Key::of(b""), fail(error)),
    };
    (Lease { key, request, reading_holder: false }, step)
}

/// Starts reading the state of `lock` without acquiring it.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Inspect, Step<'static, Observation>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(inspect_statement(key)),
        Err(error) => Step::Done(Err(error)),
    };
    (Inspect(read), step)
}

/// A request to the lease table in progress.
#[derive(Clone, Copy, Debug)]
pub struct Lease {
    key: Key,
    request: RequestKind,
    /// Whether the acquire found the lock busy, and the conversation is now reading its holder.
    reading_holder: bool,
}

impl<'a> Conversation<'a> for Lease {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        if self.reading_holder {
            return Step::Done(Ok(busy_reply(answer)));
        }

        let last_id = match answer {
            Answer::Done { last_id, .. } => last_id,
            Answer::Error(code) => return fail(DialectError::Answered(read(code))),
            Answer::Row(_) => return fail(DialectError::Garbled),
        };
        let reply = match (self.request, last_id) {
            (RequestKind::Acquire { .. }, 0) => {
                self.reading_holder = true;
                return Step::Send(inspect_statement(self.key));
            }
            (RequestKind::Renew { .. } | RequestKind::Release { .. }, 0) => Some(Reply::Gone),
            (request, last_id) => {
                Token::new(last_id).and_then(|token| success_reply(request, token))
            }
        };
        Step::Done(reply.ok_or(DialectError::Garbled))
    }
}

fn statement(key: Key, lock: &[u8], request: RequestKind) -> Result<Statement<'_>, DialectError> {
    let key = key.into();
    Ok(match request {
        RequestKind::Acquire { nonce, term, block: false } => {
            let nonce = nonce.into();
            let term = micros(term)?.into();
            Statement::new(ACQUIRE, [key, lock.into(), nonce, term, nonce, nonce, term])
        }
        RequestKind::Renew { nonce, term } => {
            Statement::new(RENEW, [micros(term)?.into(), key, nonce.into()])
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

fn inspect_statement(key: Key) -> Statement<'static> {
    Statement::new(INSPECT, [key.into()])
}

fn fail<'a>(error: DialectError) -> Step<'a, Reply> {
    Step::Done(Err(error))
}

/// Builds the reply to a refused acquire from the read of the holder. The reply is `Busy` even if
/// that read fails or finds the lock free by now.
fn busy_reply(answer: Answer<'_>) -> Reply {
    let seen = match answer {
        Answer::Row(cells) => observation(cells),
        Answer::Done { .. } | Answer::Error(_) => None,
    };
    match seen {
        Some(Observation::Held { token, remaining, .. }) => {
            Reply::Busy { retry_after: Some(remaining), holder: Some(token) }
        }
        Some(Observation::Free) | None => Reply::Busy { retry_after: None, holder: None },
    }
}

/// Builds the reply to a write that matched the lease with `token`.
fn success_reply(request: RequestKind, token: Token) -> Option<Reply> {
    match request {
        RequestKind::Acquire { nonce, term, .. } => Some(granted(nonce, token, term)),
        RequestKind::Renew { term, .. } => Some(Reply::Renewed { term: whole_micros(term) }),
        RequestKind::Release { .. } => Some(Reply::Released),
        RequestKind::Enqueue { .. }
        | RequestKind::Claim { .. }
        | RequestKind::Disconnect { .. }
        | RequestKind::Watch { .. }
        | RequestKind::Unwatch { .. }
        | _ => None,
    }
}

/// Builds a grant. A retry gets the same reply, and its TTL counts from the first request (D2).
const fn granted(nonce: Nonce, token: Token, term: Duration) -> Reply {
    Reply::Granted { nonce, token, promise: Promise::Term(whole_micros(term)) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tenure_core::Failure;

    use super::*;
    use crate::sql::{Cell, ErrorCode, lease_checks::*};

    const BUSY: Reply = Reply::Busy { retry_after: None, holder: None };

    fn answered(request: RequestKind, answers: &[Answer<'_>]) -> Result<Reply, DialectError> {
        let (mut conversation, mut step) = start(b"nightly", request);
        for answer in answers {
            assert!(matches!(step, Step::Send(_)), "{answer:?}");
            step = conversation.next(*answer);
        }
        let Step::Done(result) = step else { panic!("more to send") };
        result
    }

    #[test]
    fn grant_has_the_requested_ttl() {
        let promise = Promise::Term(Duration::from_secs(30));
        let granted = Reply::Granted { nonce: NONCE, token: Token::new(34).unwrap(), promise };
        for changed in 0..3 {
            assert_eq!(answered(ACQUIRE_REQUEST, &[Answer::done(changed, 34)]), Ok(granted));
        }
        assert_eq!(
            answered(ACQUIRE_REQUEST, &[Answer::done(1, u64::MAX)]),
            Err(DialectError::Garbled)
        );
    }

    #[test]
    fn busy_reply_describes_the_holder() {
        let busy = |left, holder| Reply::Busy {
            retry_after: Some(Duration::from_micros(left)),
            holder: Token::new(holder),
        };
        let [token, left, over] = [33, 1_500, -2].map(Cell::Integer);
        let refused = Answer::done(0, 0);
        let reply_to = |seen: Answer<'_>| answered(ACQUIRE_REQUEST, &[refused, seen]);
        assert_eq!(reply_to(Answer::Row(&[token, left])), Ok(busy(1_500, 33)));
        assert_eq!(reply_to(Answer::Row(&[token, over])), Ok(busy(0, 33)));
        for no_holder in [refused, Answer::Error(ErrorCode::number(1053)), Answer::Row(&[])] {
            assert_eq!(reply_to(no_holder), Ok(BUSY), "{no_holder:?}");
        }
    }

    #[test]
    fn renew_and_release_succeed_or_report_gone() {
        let renewed = Reply::Renewed { term: Duration::from_secs(30) };
        for changed in 0..2 {
            // The row is unchanged if the server's clock has not advanced.
            assert_eq!(answered(RENEW_REQUEST, &[Answer::done(changed, 34)]), Ok(renewed));
            assert_eq!(
                answered(RELEASE_REQUEST, &[Answer::done(changed, 34)]),
                Ok(Reply::Released)
            );
            assert_eq!(answered(RENEW_REQUEST, &[Answer::done(changed, 0)]), Ok(Reply::Gone));
            assert_eq!(answered(RELEASE_REQUEST, &[Answer::done(changed, 0)]), Ok(Reply::Gone));
        }
    }

    #[test]
    fn errors_are_classified() {
        let failure = |number| {
            let error = Answer::Error(ErrorCode::number(number));
            answered(ACQUIRE_REQUEST, &[error]).unwrap_err().failure()
        };
        assert_eq!(failure(1205), Failure::Refused { permanent: false, retry_after: None });
        assert_eq!(failure(1146), Failure::Refused { permanent: true, retry_after: None });
        assert_eq!(failure(1053), Failure::Unknown);
    }

    #[test]
    fn invalid_request_is_not_sent() {
        invalid_requests_are_refused(|lock, request| start(lock, request).1);
    }

    proptest! {
        #[test]
        fn hostile_answers_grant_nothing(
            cells in proptest::collection::vec(crate::sql::any_cell(), 0..5),
            last_id in prop_oneof![0..3_u64, any::<u64>()],
        ) {
            for request in [ACQUIRE_REQUEST, RENEW_REQUEST, RELEASE_REQUEST] {
                prop_assert_eq!(answered(request, &[Answer::Row(&cells)]), Err(DialectError::Garbled));
                let (mut conversation, _) = start(b"nightly", request);
                match conversation.next(Answer::done(1, last_id)) {
                    Step::Done(Ok(Reply::Granted { nonce, token, .. })) => {
                        prop_assert_eq!(nonce, NONCE);
                        prop_assert_eq!(token.get(), last_id);
                    }
                    Step::Done(Ok(_)) => {}
                    Step::Done(Err(error)) => prop_assert_eq!(error, DialectError::Garbled),
                    Step::Send(_) => prop_assert_eq!(last_id, 0),
                }
            }
            match answered(ACQUIRE_REQUEST, &[Answer::done(0, 0), Answer::Row(&cells)]) {
                Ok(Reply::Busy { .. }) => {}
                other => prop_assert!(false, "{other:?}"),
            }
            let _ = inspect(b"nightly").0.next(Answer::Row(&cells));
        }
    }
}
