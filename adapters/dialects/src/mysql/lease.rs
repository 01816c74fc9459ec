//! Leases of the lease table.

use core::time::Duration;

use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};

use super::error_codes::read;
pub use crate::sql::lease::{Inspect, Observation};
use crate::sql::{
    Answer, Conversation, DialectError, Key, Statement, Step, lease::sight, micros, whole_micros,
};

// Released names.
#[doc(hidden)]
pub use self::{Inspect as Look, Observation as Sight};

/// The statements of a lock, for a driver that prepares them ahead.
pub const STATEMENTS: [&str; 4] = [ACQUIRE, RENEW, RELEASE, INSPECT];

/// A repeat adds a microsecond to the expiry, because a statement that changes nothing does not wait
/// for the disk. Without a binary log, InnoDB shows the first request's commit before it is durable
/// (MySQL bug 74303).
const ACQUIRE: &str = include_str!("acquire.sql");
const RENEW: &str = include_str!("renew.sql");
const RELEASE: &str = include_str!("release.sql");
const INSPECT: &str = include_str!("inspect.sql");

/// Starts `request` for `lock`. An acquire that finds the lock busy sends a second statement, which
/// reads the holder's token and remaining time.
#[must_use]
pub fn start(lock: &[u8], request: RequestKind) -> (Lease, Step<'_, Reply>) {
    let (key, step) = match Key::checked(lock) {
        Ok(key) => (key, statement(key, lock, request).map_or_else(refuse, Step::Send)),
        Err(trouble) => (Key::of(b""), refuse(trouble)),
    };
    (Lease { key, request, busy: false }, step)
}

/// Starts to inspect `lock` without acquiring it.
#[must_use]
pub fn inspect(lock: &[u8]) -> (Inspect, Step<'static, Observation>) {
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(look(key)),
        Err(trouble) => Step::Done(Err(trouble)),
    };
    (Inspect(read), step)
}

/// A request to the lease table in progress.
#[derive(Clone, Copy, Debug)]
pub struct Lease {
    key: Key,
    request: RequestKind,
    /// Somebody else has it, and we only look.
    busy: bool,
}

impl<'a> Conversation<'a> for Lease {
    type Reply = Reply;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        if self.busy {
            return Step::Done(Ok(busy(answer)));
        }
        let last_id = match answer {
            Answer::Done { last_id, .. } => last_id,
            Answer::Error(code) => return refuse(DialectError::Answered(read(code))),
            Answer::Row(_) => return refuse(DialectError::Garbled),
        };
        let reply = match (self.request, last_id) {
            (RequestKind::Acquire { .. }, 0) => {
                self.busy = true;
                return Step::Send(look(self.key));
            }
            (RequestKind::Renew { .. } | RequestKind::Release { .. }, 0) => Some(Reply::Gone),
            (request, last_id) => Token::new(last_id).and_then(|token| done(request, token)),
        };
        Step::Done(reply.ok_or(DialectError::Garbled))
    }
}

fn statement(key: Key, lock: &[u8], request: RequestKind) -> Result<Statement<'_>, DialectError> {
    let key = key.into();
    Ok(match request {
        RequestKind::Acquire { nonce, term, block: false } => {
            let (nonce, term) = (nonce.into(), micros(term)?.into());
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

fn look(key: Key) -> Statement<'static> {
    Statement::new(INSPECT, [key.into()])
}

fn refuse<'a>(trouble: DialectError) -> Step<'a, Reply> {
    Step::Done(Err(trouble))
}

/// It was not ours when we asked. That it is free by now, or that nobody can say, changes nothing.
fn busy(answer: Answer<'_>) -> Reply {
    let seen = match answer {
        Answer::Row(cells) => sight(cells),
        Answer::Done { .. } | Answer::Error(_) => None,
    };
    match seen {
        Some(Observation::Held { token, remaining, .. }) => {
            Reply::Busy { retry_after: Some(remaining), holder: Some(token) }
        }
        Some(Observation::Free) | None => Reply::Busy { retry_after: None, holder: None },
    }
}

fn done(request: RequestKind, token: Token) -> Option<Reply> {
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

/// Asked again, the server answers the same: the term is that of the first time (D2).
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
    fn a_grant_is_of_the_term_asked_for() {
        let promise = Promise::Term(Duration::from_secs(30));
        let granted = Reply::Granted { nonce: NONCE, token: Token::new(34).unwrap(), promise };
        for changed in 0..3 {
            assert_eq!(answered(TAKE, &[Answer::done(changed, 34)]), Ok(granted));
        }
        assert_eq!(answered(TAKE, &[Answer::done(1, u64::MAX)]), Err(DialectError::Garbled));
    }

    #[test]
    fn the_holder_is_told_to_who_comes_second() {
        let busy = |left, holder| Reply::Busy {
            retry_after: Some(Duration::from_micros(left)),
            holder: Token::new(holder),
        };
        let [token, left, over] = [33, 1_500, -2].map(Cell::Integer);
        let refused = Answer::done(0, 0);
        let asked = |seen: Answer<'_>| answered(TAKE, &[refused, seen]);
        assert_eq!(asked(Answer::Row(&[token, left])), Ok(busy(1_500, 33)));
        assert_eq!(asked(Answer::Row(&[token, over])), Ok(busy(0, 33)));
        for unseen in [refused, Answer::Error(ErrorCode::number(1053)), Answer::Row(&[])] {
            assert_eq!(asked(unseen), Ok(BUSY), "{unseen:?}");
        }
    }

    #[test]
    fn renewals_and_releases_are_of_this_nonce_or_gone() {
        let renewed = Reply::Renewed { term: Duration::from_secs(30) };
        for changed in 0..2 {
            // Nothing changes if the clock did not move on.
            assert_eq!(answered(KEEP, &[Answer::done(changed, 34)]), Ok(renewed));
            assert_eq!(answered(FREE, &[Answer::done(changed, 34)]), Ok(Reply::Released));
            assert_eq!(answered(KEEP, &[Answer::done(changed, 0)]), Ok(Reply::Gone));
            assert_eq!(answered(FREE, &[Answer::done(changed, 0)]), Ok(Reply::Gone));
        }
    }

    #[test]
    fn an_error_says_whether_it_was_executed() {
        let failure = |number| {
            let error = Answer::Error(ErrorCode::number(number));
            answered(TAKE, &[error]).unwrap_err().failure()
        };
        assert_eq!(failure(1205), Failure::Refused { permanent: false, retry_after: None });
        assert_eq!(failure(1146), Failure::Refused { permanent: true, retry_after: None });
        assert_eq!(failure(1053), Failure::Unknown);
    }

    #[test]
    fn what_cannot_be_asked_is_not_sent() {
        invalid_requests_are_refused(|lock, request| start(lock, request).1);
    }

    proptest! {
        #[test]
        fn hostile_answers_grant_nothing(
            cells in proptest::collection::vec(crate::sql::any_cell(), 0..5),
            last_id in prop_oneof![0..3_u64, any::<u64>()],
        ) {
            for request in [TAKE, KEEP, FREE] {
                prop_assert_eq!(answered(request, &[Answer::Row(&cells)]), Err(DialectError::Garbled));
                let (mut conversation, _) = start(b"nightly", request);
                match conversation.next(Answer::done(1, last_id)) {
                    Step::Done(Ok(Reply::Granted { nonce, token, .. })) => {
                        prop_assert_eq!(nonce, NONCE);
                        prop_assert_eq!(token.get(), last_id);
                    }
                    Step::Done(Ok(_)) => {}
                    Step::Done(Err(trouble)) => prop_assert_eq!(trouble, DialectError::Garbled),
                    Step::Send(_) => prop_assert_eq!(last_id, 0),
                }
            }
            match answered(TAKE, &[Answer::done(0, 0), Answer::Row(&cells)]) {
                Ok(Reply::Busy { .. }) => {}
                other => prop_assert!(false, "{other:?}"),
            }
            let _ = inspect(b"nightly").0.next(Answer::Row(&cells));
        }
    }
}
