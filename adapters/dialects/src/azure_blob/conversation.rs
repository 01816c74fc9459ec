use core::time::Duration;

use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind, Token};

use super::{Answer, Operation, Trouble, operation::LOCK_CONTENT_TYPE};
use crate::http::Version;

/// The shortest TTL that the service grants. A shorter one is raised to it.
pub const SHORTEST_TERM: Duration = Duration::from_secs(15);

/// The longest TTL that the service grants. A longer one is lowered to it.
pub const LONGEST_TERM: Duration = Duration::from_secs(60);

/// Starts the sequence of HTTP requests that executes `request`.
///
/// A `Renew` must have [the same TTL as its `Acquire`](crate::azure_blob#renewing-a-lease).
#[must_use]
pub fn start(request: RequestKind) -> (Conversation, Step) {
    let nonce = request.nonce();
    let mut conversation = Conversation { nonce, seconds: 0, changed: false, stage: Stage::Over };
    let step = match request {
        RequestKind::Acquire { term, .. } => {
            conversation.seconds = seconds(term);
            conversation.acquire(Stage::Acquiring { created: false })
        }
        RequestKind::Renew { term, .. } => {
            conversation.seconds = seconds(term);
            conversation.send(Stage::Renewing, Operation::Renew { nonce })
        }
        RequestKind::Release { .. } => {
            conversation.send(Stage::Releasing, Operation::Release { nonce })
        }
        RequestKind::Enqueue { .. }
        | RequestKind::Claim { .. }
        | RequestKind::Disconnect { .. }
        | RequestKind::Watch { .. }
        | RequestKind::Unwatch { .. }
        | _ => Step::Done(Err(Trouble::Unsupported)),
    };
    (conversation, step)
}

/// The driver's next action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every step")]
pub enum Step<R = Reply> {
    /// Send this operation, and pass the response to `next`.
    Send(Operation),
    /// The operation has ended. Classify a failure with [`Conversation::interrupted`].
    Done(Result<R, Trouble>),
}

/// The state of one lock request, which may take several HTTP requests.
#[derive(Clone, Debug)]
pub struct Conversation {
    nonce: Nonce,
    seconds: u64,
    /// The lease was taken, and not yet counted.
    changed: bool,
    stage: Stage,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    Acquiring {
        created: bool,
    },
    Creating,
    Looking,
    Counting {
        token: Token,
        verify: bool,
    },
    /// Reading back the first token, to prove that the counter is visible to this client.
    Verifying(Token),
    GivingBack,
    Renewing,
    Releasing,
    Over,
}

impl Conversation {
    /// Handles the response to the last operation, and returns the next step.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step {
        let stage = core::mem::replace(&mut self.stage, Stage::Over);
        let term = Duration::from_secs(self.seconds);
        match (stage, answer.status, answer.code()) {
            (Stage::Acquiring { .. }, 200 | 201, _) => {
                self.changed = true;
                self.send(Stage::Looking, Operation::Look)
            }
            (
                Stage::Acquiring { .. },
                409,
                "LeaseAlreadyPresent" | "LeaseIsBreakingAndCannotBeAcquired",
            ) => Step::Done(Ok(Reply::Busy { retry_after: None, holder: None })),
            (Stage::Acquiring { created: false }, 404, "BlobNotFound") => {
                self.send(Stage::Creating, Operation::Create)
            }
            // Or somebody else made it first, and may have the lease already.
            (Stage::Creating, 201 | 409 | 412, _) => {
                self.acquire(Stage::Acquiring { created: true })
            }
            // Whoever may write has the lease, and perhaps may not look.
            (Stage::Looking, 200 | 403, _) => {
                self.count(answer).unwrap_or_else(|| self.give_back())
            }
            (Stage::Counting { token, verify: false }, 200, _) => self.granted(token),
            (Stage::Counting { token, verify: true }, 200, _) => {
                self.send(Stage::Verifying(token), Operation::Look)
            }
            (Stage::Verifying(token), 200, _) => match answer.header("x-ms-meta-tenure1") {
                Some(last) if last_grant(last) == Some((self.nonce, token)) => self.granted(token),
                // The lease has expired and has a new holder.
                Some(_) => Step::Done(Ok(Reply::Busy { retry_after: None, holder: None })),
                None => self.give_back(),
            },
            (Stage::GivingBack, 200 | 404 | 409 | 412, _) => {
                self.changed = false;
                Step::Done(Err(Trouble::NoToken))
            }
            (Stage::Renewing, 200, _) => Step::Done(Ok(Reply::Renewed { term })),
            (Stage::Releasing, 200, _) => Step::Done(Ok(Reply::Released)),
            (Stage::Renewing | Stage::Releasing, 404 | 409 | 412, _) => Step::Done(Ok(Reply::Gone)),
            _ => Step::Done(Err(Trouble::of(answer))),
        }
    }

    /// Returns the failure to report to the state machine. It is `Unknown` once the lease has been
    /// acquired, even if the next request was not sent.
    #[must_use]
    pub const fn interrupted(&self, failure: Failure) -> Failure {
        if self.changed { Failure::Unknown } else { failure }
    }

    fn acquire(&mut self, stage: Stage) -> Step {
        self.send(stage, Operation::Acquire { nonce: self.nonce, seconds: self.seconds })
    }

    /// Counts up from what the blob shows, unless this attempt has done so already (S14). `None` if it shows no
    /// token.
    fn count(&mut self, seen: Answer<'_>) -> Option<Step> {
        let (last, verify) = match seen.header("x-ms-meta-tenure1").map(last_grant) {
            Some(last) => match last? {
                (nonce, token) if nonce == self.nonce => return Some(self.granted(token)),
                (_, token) => (token.get(), false),
            },
            // Writing a blob replaces its metadata, so a blob with content has lost its counter.
            None if seen.header("content-length") != Some("0") => return None,
            // The first token replaces this marker.
            None if seen.header("x-ms-meta-tenure0").is_some() => (0, false),
            None if is_unmarked_and_unused(seen) => (0, true),
            None => return None,
        };
        let version = Version::read(seen.header("etag")?)?;
        let token = Token::new(last.saturating_add(1))?;
        let count = Operation::Count { nonce: self.nonce, token, version };
        Some(self.send(Stage::Counting { token, verify }, count))
    }

    const fn give_back(&mut self) -> Step {
        self.send(Stage::GivingBack, Operation::Release { nonce: self.nonce })
    }

    /// The term counts from the first request, which was the one that started it.
    fn granted(&self, token: Token) -> Step {
        let promise = Promise::Term(Duration::from_secs(self.seconds));
        Step::Done(Ok(Reply::Granted { nonce: self.nonce, token, promise }))
    }

    const fn send(&mut self, stage: Stage, operation: Operation) -> Step {
        self.stage = stage;
        Step::Send(operation)
    }
}

/// Returns whether an empty blob without a visible counter really has none.
///
/// A CORS rule can hide the counter, and writing the first token would then overwrite it. Older
/// clients and other programs create blobs without the `tenure0` marker. Such a blob counts as
/// unused if other metadata is visible, or if it has not been modified since it was created.
fn is_unmarked_and_unused(seen: Answer<'_>) -> bool {
    // Browsers always show `last-modified`, but other drivers need not pass it on.
    let unmodified = |created| seen.header("last-modified").is_none_or(|last| last == created);
    seen.header("content-type") != Some(LOCK_CONTENT_TYPE)
        && (seen.has_metadata() || seen.header("x-ms-creation-time").is_some_and(unmodified))
}

/// What the service makes of a term.
fn seconds(term: Duration) -> u64 {
    let whole = term.as_secs().saturating_add(u64::from(term.subsec_nanos() > 0));
    whole.clamp(SHORTEST_TERM.as_secs(), LONGEST_TERM.as_secs())
}

pub(super) fn last_grant(value: &str) -> Option<(Nonce, Token)> {
    let (nonce, token) = value.split_once(':')?;
    Some((Nonce::from_hex(nonce.as_bytes())?, Token::new(token.parse().ok()?)?))
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString as _};

    use super::*;

    const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
    const TERM: Duration = Duration::from_millis(20_500);
    const ACQUIRE: RequestKind = RequestKind::Acquire { nonce: NONCE, term: TERM, block: false };
    const RENEW: RequestKind = RequestKind::Renew { nonce: NONCE, term: TERM };
    const RELEASE: RequestKind = RequestKind::Release { nonce: NONCE };

    /// The heads of the requests, and how it ended, when these answers come.
    fn converse(request: RequestKind, answers: &[&str]) -> (String, Result<Reply, Failure>) {
        let (mut conversation, mut step) = start(request);
        let (mut sent, mut answers) = (String::new(), answers.iter());
        loop {
            match step {
                Step::Send(operation) => {
                    sent.push_str(operation.to_string().lines().next().unwrap());
                    sent.push('|');
                    step = conversation.next(Answer::read(answers.next().unwrap()));
                }
                Step::Done(outcome) => {
                    assert_eq!(answers.next(), None);
                    let failed = |trouble: Trouble| conversation.interrupted(trouble.failure());
                    return (sent, outcome.map_err(failed));
                }
            }
        }
    }

    fn granted(token: u64) -> Result<Reply, Failure> {
        let promise = Promise::Term(Duration::from_secs(21));
        Ok(Reply::Granted { nonce: NONCE, token: Token::new(token).unwrap(), promise })
    }

    const NEVER: Result<Reply, Failure> =
        Err(Failure::Refused { permanent: true, retry_after: None });

    const LATER: Result<Reply, Failure> =
        Err(Failure::Refused { permanent: false, retry_after: Some(Duration::from_secs(2)) });

    #[test]
    fn the_first_attempt_makes_the_blob() {
        let missing = "404\nx-ms-error-code: BlobNotFound";
        let made = "200\netag: \"1\"\ncontent-length: 0\nx-ms-meta-tenure0: new";
        let answers = [missing, "201", "201", made, "200"];
        let (sent, outcome) = converse(ACQUIRE, &answers);
        assert_eq!(sent, "PUT comp=lease|PUT |PUT comp=lease|HEAD |PUT comp=metadata|");
        assert_eq!(outcome, granted(1));
    }

    #[test]
    fn a_blob_that_was_written_without_its_counter_is_not_counted_anew() {
        for written in ["200\netag: \"1\"\ncontent-length: 3", "200\netag: \"1\""] {
            let (sent, outcome) = converse(ACQUIRE, &["201", written, "200"]);
            assert_eq!((&*sent, outcome), ("PUT comp=lease|HEAD |PUT comp=lease|", NEVER));
        }
    }

    const EMPTY: &str = "200\netag: \"1\"\ncontent-length: 0\n";

    #[test]
    fn counter_that_may_be_hidden_is_not_overwritten() {
        for visible in [
            "",
            "last-modified: Mon",
            "x-ms-creation-time: Mon\nlast-modified: Tue",
            "x-ms-creation-time: Mon\nlast-modified: Mon\ncontent-type: application/x-tenure-lock",
        ] {
            let (sent, outcome) = converse(ACQUIRE, &["201", &[EMPTY, visible].concat(), "200"]);
            assert_eq!((&*sent, outcome), ("PUT comp=lease|HEAD |PUT comp=lease|", NEVER));
        }
    }

    #[test]
    fn first_token_of_an_unmarked_blob_is_granted_only_if_it_reads_back() {
        let ours = "200\nx-ms-meta-tenure1: abababababababababababababababab:1";
        let theirs = "200\nx-ms-meta-tenure1: 00000000000000000000000000000000:2";
        let busy = Ok(Reply::Busy { retry_after: None, holder: None });
        for visible in [
            "x-ms-creation-time: Mon\nlast-modified: Mon",
            "x-ms-creation-time: Mon",
            "x-ms-creation-time: Mon\nlast-modified: Tue\nX-Ms-Meta-Owner: other",
        ] {
            let seen = &*[EMPTY, visible].concat();
            assert_eq!(converse(ACQUIRE, &["201", seen, "200", ours]).1, granted(1));
            assert_eq!(converse(ACQUIRE, &["201", seen, "200", theirs]).1, busy);
            assert_eq!(converse(ACQUIRE, &["201", seen, "200", seen, "200"]).1, NEVER);
        }
    }

    #[test]
    fn an_attempt_that_asks_again_is_given_the_same_token() {
        let seen = "200\netag: \"1\"\nx-ms-meta-tenure1: abababababababababababababababab:34";
        assert_eq!(converse(ACQUIRE, &["201", seen]).1, granted(34));
    }

    #[test]
    fn a_token_is_counted_under_the_lease_and_on_what_was_seen() {
        let (mut conversation, _) = start(ACQUIRE);
        let _ = conversation.next(Answer::read("201"));
        let seen = "200\netag: \"0x8D\"\nx-ms-meta-tenure1: 00000000000000000000000000000000:33";
        let Step::Send(count) = conversation.next(Answer::read(seen)) else { panic!("no count") };
        let head = "PUT comp=metadata\nx-ms-lease-id: abababab-abab-abab-abab-abababababab\n\
                    if-match: \"0x8D\"\nx-ms-meta-tenure1: abababababababababababababababab:34\n";
        assert!(count.to_string().starts_with(head), "{count}");
    }

    #[test]
    fn every_answer_has_its_meaning() {
        let busy = Ok(Reply::Busy { retry_after: None, holder: None });
        let seen = "200\netag: \"1\"\ncontent-length: 0\nx-ms-meta-tenure0: new";
        for (request, answers, outcome) in [
            (ACQUIRE, &["409\nx-ms-error-code: LeaseAlreadyPresent"][..], busy),
            (ACQUIRE, &["404\nx-ms-error-code: ContainerNotFound"], NEVER),
            (ACQUIRE, &["403"], NEVER),
            (ACQUIRE, &["400\nx-ms-error-code: InvalidUri"], NEVER),
            (ACQUIRE, &["503"], Err(Failure::Unknown)),
            (ACQUIRE, &["429\nretry-after: 2"], LATER),
            (RENEW, &["429\nretry-after: 2"], LATER),
            (ACQUIRE, &["201", "429"], Err(Failure::Unknown)),
            (ACQUIRE, &["<html>"], Err(Failure::Unknown)),
            // The lease was taken, and is given back.
            (ACQUIRE, &["201", "403", "200"], NEVER),
            (ACQUIRE, &["201", "200", "409"], NEVER),
            (ACQUIRE, &["201", "200\nx-ms-meta-tenure1: 34", "200"], NEVER),
            // None of these undoes it.
            (ACQUIRE, &["201", "403", "403"], Err(Failure::Unknown)),
            (ACQUIRE, &["201", seen, "412"], Err(Failure::Unknown)),
            (RENEW, &["200"], Ok(Reply::Renewed { term: Duration::from_secs(21) })),
            (RENEW, &["409\nx-ms-error-code: LeaseIdMismatchWithLeaseOperation"], Ok(Reply::Gone)),
            (RENEW, &["500"], Err(Failure::Unknown)),
            (RELEASE, &["200"], Ok(Reply::Released)),
            (RELEASE, &["409"], Ok(Reply::Gone)),
        ] {
            assert_eq!(converse(request, answers).1, outcome, "{request:?} {answers:?}");
        }
    }

    #[test]
    fn a_term_fits_the_service() {
        let acquire = |seconds| {
            let term = Duration::from_secs(seconds);
            start(RequestKind::Acquire { nonce: NONCE, term, block: false }).1
        };
        assert_eq!(acquire(1), Step::Send(Operation::Acquire { nonce: NONCE, seconds: 15 }));
        assert_eq!(acquire(60), Step::Send(Operation::Acquire { nonce: NONCE, seconds: 60 }));
        assert_eq!(acquire(61), Step::Send(Operation::Acquire { nonce: NONCE, seconds: 60 }));
    }
}
