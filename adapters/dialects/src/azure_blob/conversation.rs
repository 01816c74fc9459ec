//! Executes one lock request as a series of HTTP requests to Azure Blob Storage.
//!
//! An acquire takes the blob's lease, and then increments the token counter in the blob's metadata.
//! *Looking* reads that metadata, and *counting* writes the new token to it.

use core::time::Duration;

use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind, Token};

use super::{
    Answer, DialectError, Observation, Operation, inspect::last_grant, operation::LOCK_CONTENT_TYPE,
};
use crate::http::Version;

/// The shortest TTL that the service grants. A shorter one is raised to it.
pub const SHORTEST_TERM: Duration = Duration::from_secs(15);

/// The longest TTL that the service grants. A longer one is lowered to it.
pub const LONGEST_TERM: Duration = Duration::from_secs(60);

const BUSY: Step = Step::Done(Ok(Reply::Busy { retry_after: None, holder: None }));
const NO_TOKEN: Step = Step::Done(Err(DialectError::NoToken));

/// Starts the sequence of HTTP requests that executes `request`.
///
/// A `Renew` must have [the same TTL as its `Acquire`](crate::azure_blob#renewing-a-lease).
#[must_use]
pub fn start(request: RequestKind) -> (Conversation, Step) {
    let nonce = request.nonce();
    let mut conversation = Conversation {
        nonce,
        seconds: 0,
        has_lease: false,
        is_retry: false,
        has_created: false,
        prepared: None,
        stage: Stage::Finished,
    };
    let step = match request {
        RequestKind::Acquire { term, .. } => {
            conversation.seconds = seconds(term);
            conversation.send(Stage::Checking, Operation::Look)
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
        | _ => Step::Done(Err(DialectError::Unsupported)),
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
    Done(Result<R, DialectError>),
}

/// The state of one lock request, which may take several HTTP requests.
#[derive(Clone, Debug)]
pub struct Conversation {
    nonce: Nonce,
    seconds: u64,
    /// Whether this request has acquired the lease.
    has_lease: bool,
    /// Whether an earlier request acquired the lease. The machine has not learned that request's
    /// outcome, so it releases the nonce when it gives up.
    is_retry: bool,
    /// Whether this request has tried to create the blob.
    has_created: bool,
    /// The next token and the version to write it on, if the first read has settled them.
    prepared: Option<(Token, Version)>,
    stage: Stage,
}

/// The operation whose response the conversation is waiting for.
#[derive(Clone, Copy, Debug)]
enum Stage {
    /// Reading the blob before the lease is acquired. An acquire that fails later must not release
    /// the lease, because a late release could free a later grant (S47).
    Checking,
    /// Finding out whether the blob's lease is this attempt's. `is_locked` is false if the lease
    /// status is hidden.
    Identifying {
        is_locked: bool,
    },
    Acquiring,
    /// Creating the blob. `is_checked` says whether it was read before it vanished.
    Creating {
        is_checked: bool,
    },
    /// Writing the token that the first read has prepared.
    CountingEarly(Token),
    /// Reading the counter while the lease is held.
    Looking,
    /// Writing the token. With `verify`, it is then read back.
    Counting {
        token: Token,
        verify: bool,
    },
    /// Reading back the first token, to prove that the counter is visible to this client.
    Verifying(Token),
    Renewing,
    Releasing,
    Finished,
}

impl Conversation {
    /// Handles the response to the last operation, and returns the next step.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step {
        let stage = core::mem::replace(&mut self.stage, Stage::Finished);
        let term = Duration::from_secs(self.seconds);
        match (stage, answer.status, answer.code()) {
            (Stage::Checking, 200, _) => self.checked(answer),
            (Stage::Identifying { .. }, 200, _) => {
                self.is_retry = true;
                self.acquire()
            }
            (Stage::Identifying { is_locked: true }, 409 | 412, _) => BUSY,
            (Stage::Identifying { is_locked: false }, 409 | 412, _) => self.acquire(),
            (Stage::Acquiring, 200 | 201, _) => {
                self.has_lease = true;
                let Some((token, version)) = self.prepared else {
                    return self.send(Stage::Looking, Operation::Look);
                };
                let count = Operation::Count { nonce: self.nonce, token, version };
                self.send(Stage::CountingEarly(token), count)
            }
            // The blob has changed since the first read.
            (Stage::CountingEarly(_), 412, _) => self.send(Stage::Looking, Operation::Look),
            (
                Stage::Acquiring,
                409,
                "LeaseAlreadyPresent" | "LeaseIsBreakingAndCannotBeAcquired",
            ) => BUSY,
            (
                Stage::Checking | Stage::Identifying { .. } | Stage::Acquiring,
                404,
                "BlobNotFound",
            ) if !self.has_created => {
                self.has_created = true;
                let is_checked = !matches!(stage, Stage::Checking);
                self.send(Stage::Creating { is_checked }, Operation::Create)
            }
            // 409 and 412 mean that another client created the blob first, and may have its lease.
            (Stage::Creating { is_checked: true }, 201 | 409 | 412, _) => self.acquire(),
            (Stage::Creating { is_checked: false }, 201 | 409 | 412, _) => {
                self.send(Stage::Checking, Operation::Look)
            }
            (Stage::Looking, 200, _) => self.count(answer).unwrap_or(NO_TOKEN),
            (Stage::CountingEarly(token) | Stage::Counting { token, verify: false }, 200, _) => {
                self.granted(token)
            }
            (Stage::Counting { token, verify: true }, 200, _) => {
                self.send(Stage::Verifying(token), Operation::Look)
            }
            (Stage::Verifying(token), 200, _) => match answer.header("x-ms-meta-tenure1") {
                Some(last) if last_grant(last) == Some((self.nonce, token)) => self.granted(token),
                // The lease has expired and has a new holder.
                Some(_) => BUSY,
                None => NO_TOKEN,
            },
            (Stage::Renewing, 200, _) => Step::Done(Ok(Reply::Renewed { term })),
            (Stage::Releasing, 200, _) => Step::Done(Ok(Reply::Released)),
            (Stage::Renewing | Stage::Releasing, 404 | 409 | 412, _) => Step::Done(Ok(Reply::Gone)),
            _ => Step::Done(Err(DialectError::of(answer))),
        }
    }

    /// Returns the failure to report to the state machine. It is `Unknown` once the lease has been
    /// acquired, even if the next request was not sent, so that the machine releases the lease. A
    /// permanent error is reported by the retry, which finds that lease.
    #[must_use]
    pub const fn interrupted(&self, failure: Failure) -> Failure {
        let ends_wait =
            self.is_retry && matches!(failure, Failure::Refused { permanent: true, .. });
        if self.has_lease && !ends_wait { Failure::Unknown } else { failure }
    }

    /// Decides from the first read whether to acquire the lease.
    fn checked(&mut self, seen: Answer<'_>) -> Step {
        let observation = Observation::read(seen);
        let is_locked = matches!(observation, Ok(Observation::Held { .. }));
        if !is_locked && Counter::read(seen).is_none() {
            return NO_TOKEN;
        }
        if observation == Ok(Observation::Free) {
            self.prepared = self.prepare(seen);
            return self.acquire();
        }
        self.send(Stage::Identifying { is_locked }, Operation::LookUnder { nonce: self.nonce })
    }

    /// Prepares the token's write, so that it can follow the lease without another read. `If-Match`
    /// makes that safe.
    fn prepare(&self, seen: Answer<'_>) -> Option<(Token, Version)> {
        // Drivers copy other programs' metadata from the response just before the write.
        if seen.has_other_metadata() {
            return None;
        }
        let last = match Counter::read(seen)? {
            Counter::Last(nonce, token) if nonce != self.nonce => token.get(),
            Counter::New => 0,
            Counter::Last(..) | Counter::Unmarked => return None,
        };
        Some((Token::new(last.saturating_add(1))?, Version::read(seen.header("etag")?)?))
    }

    fn acquire(&mut self) -> Step {
        self.send(Stage::Acquiring, Operation::Acquire { nonce: self.nonce, seconds: self.seconds })
    }

    /// Increments the blob's counter, unless this attempt has already done so (S14). Returns `None`
    /// if the counter is unreadable.
    fn count(&mut self, seen: Answer<'_>) -> Option<Step> {
        let (last, verify) = match Counter::read(seen)? {
            Counter::Last(nonce, token) if nonce == self.nonce => return Some(self.granted(token)),
            Counter::Last(_, token) => (token.get(), false),
            Counter::New => (0, false),
            Counter::Unmarked => (0, true),
        };
        let version = Version::read(seen.header("etag")?)?;
        let token = Token::new(last.saturating_add(1))?;
        let count = Operation::Count { nonce: self.nonce, token, version };
        Some(self.send(Stage::Counting { token, verify }, count))
    }

    /// Reports the grant. Its TTL counts from the first send of the nonce, even in a retry (D2).
    fn granted(&self, token: Token) -> Step {
        let promise = Promise::Term(Duration::from_secs(self.seconds));
        Step::Done(Ok(Reply::Granted { nonce: self.nonce, token, promise }))
    }

    const fn send(&mut self, stage: Stage, operation: Operation) -> Step {
        self.stage = stage;
        Step::Send(operation)
    }
}

/// The token counter that a blob shows.
#[derive(Clone, Copy)]
enum Counter {
    /// The nonce and token of the last grant.
    Last(Nonce, Token),
    /// The blob has the marker that the first token replaces.
    New,
    /// The blob seems unused, but a CORS rule may hide its counter.
    Unmarked,
}

impl Counter {
    /// Returns `None` if the counter is lost, malformed or hidden.
    fn read(seen: Answer<'_>) -> Option<Self> {
        match seen.header("x-ms-meta-tenure1") {
            Some(last) => last_grant(last).map(|(nonce, token)| Self::Last(nonce, token)),
            // Writing a blob replaces its metadata, so a blob with content has lost its counter.
            None if seen.header("content-length") != Some("0") => None,
            None if seen.header("x-ms-meta-tenure0").is_some() => Some(Self::New),
            None => is_unmarked_and_unused(seen).then_some(Self::Unmarked),
        }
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

/// Rounds `term` up to whole seconds, and clamps it to the range that the service grants.
fn seconds(term: Duration) -> u64 {
    let whole = term.as_secs().saturating_add(u64::from(term.subsec_nanos() > 0));
    whole.clamp(SHORTEST_TERM.as_secs(), LONGEST_TERM.as_secs())
}

#[cfg(test)]
mod late_tests;

#[cfg(test)]
mod tests {
    use alloc::{
        format,
        string::{String, ToString as _},
    };

    use super::*;

    const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
    const TTL: Duration = Duration::from_millis(20_500);
    const ACQUIRE: RequestKind = RequestKind::Acquire { nonce: NONCE, term: TTL, block: false };
    const RENEW: RequestKind = RequestKind::Renew { nonce: NONCE, term: TTL };
    const RELEASE: RequestKind = RequestKind::Release { nonce: NONCE };

    /// Runs `request` against `answers`. Returns the first line of each HTTP request, and the
    /// result.
    fn run(request: RequestKind, answers: &[&str]) -> (String, Result<Reply, Failure>) {
        let (mut conversation, mut step) = start(request);
        let mut sent = String::new();
        let mut answers = answers.iter();
        loop {
            match step {
                Step::Send(operation) => {
                    sent.push_str(operation.to_string().lines().next().unwrap());
                    sent.push('|');
                    step = conversation.next(Answer::read(answers.next().unwrap()));
                }
                Step::Done(outcome) => {
                    assert_eq!(answers.next(), None);
                    let failed = |error: DialectError| conversation.interrupted(error.failure());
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
    fn first_acquire_creates_the_blob() {
        let missing = "404\nx-ms-error-code: BlobNotFound";
        let created = &*format!("{FREE}\netag: 1");
        let answers = [missing, "201", created, "201", "200"];
        let (sent, outcome) = run(ACQUIRE, &answers);
        assert_eq!(sent, "HEAD |PUT |HEAD |PUT comp=lease|PUT comp=metadata|");
        assert_eq!(outcome, granted(1));
    }

    #[test]
    fn blob_that_lost_its_counter_is_refused() {
        for written in ["200\netag: \"1\"\ncontent-length: 3", "200\netag: \"1\""] {
            let (sent, outcome) = run(ACQUIRE, &[written]);
            assert_eq!((&*sent, outcome), ("HEAD |", NEVER));
        }
    }

    const EMPTY: &str = "200\netag: \"1\"\ncontent-length: 0\n";
    const FREE: &str =
        "200\nx-ms-lease-status: unlocked\ncontent-length: 0\nx-ms-meta-tenure0: new";
    const LOCKED: &str = "200\nx-ms-lease-status: locked";

    #[test]
    fn counter_that_may_be_hidden_is_not_overwritten() {
        for visible in [
            "",
            "last-modified: Mon",
            "x-ms-creation-time: Mon\nlast-modified: Tue",
            "x-ms-creation-time: Mon\nlast-modified: Mon\ncontent-type: application/x-tenure-lock",
        ] {
            let (sent, outcome) = run(ACQUIRE, &[&[EMPTY, visible].concat()]);
            assert_eq!((&*sent, outcome), ("HEAD |", NEVER));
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
            assert_eq!(run(ACQUIRE, &[FREE, "201", seen, "200", ours]).1, granted(1));
            assert_eq!(run(ACQUIRE, &[FREE, "201", seen, "200", theirs]).1, busy);
            assert_eq!(run(ACQUIRE, &[FREE, "201", seen, "200", seen]).1, Err(Failure::Unknown));
            assert_eq!(run(ACQUIRE, &[LOCKED, "200", "201", seen, "200", seen]).1, NEVER);
        }
    }

    #[test]
    fn the_first_read_serves_for_the_token_unless_the_blob_has_changed() {
        let seen = |token| format!("200\netag: {token}\nx-ms-meta-tenure1: {:032}:{token}", 0);
        let free = seen(33) + "\nx-ms-lease-status: unlocked";
        let (sent, outcome) = run(ACQUIRE, &[&free, "201", "200"]);
        assert_eq!((&*sent, outcome), ("HEAD |PUT comp=lease|PUT comp=metadata|", granted(34)));
        assert_eq!(run(ACQUIRE, &[&free, "201", "412", &seen(35), "200"]).1, granted(36));
    }

    #[test]
    fn repeated_acquire_gets_the_same_token() {
        let seen = "200\netag: \"1\"\nx-ms-meta-tenure1: abababababababababababababababab:34";
        assert_eq!(run(ACQUIRE, &[LOCKED, "200", "201", seen]).1, granted(34));
    }

    #[test]
    fn token_write_is_conditional_on_lease_and_version() {
        let (mut conversation, _) = start(ACQUIRE);
        let _ = conversation.next(Answer::read(FREE));
        let _ = conversation.next(Answer::read("201"));
        let seen = "200\netag: \"0x8D\"\nx-ms-meta-tenure1: 00000000000000000000000000000000:33";
        let Step::Send(count) = conversation.next(Answer::read(seen)) else { panic!("no count") };
        let head = "PUT comp=metadata\nx-ms-lease-id: abababab-abab-abab-abab-abababababab\n\
                    if-match: \"0x8D\"\nx-ms-meta-tenure1: abababababababababababababababab:34\n";
        assert!(count.to_string().starts_with(head), "{count}");
    }

    #[test]
    fn responses_are_classified() {
        let busy = Ok(Reply::Busy { retry_after: None, holder: None });
        let seen = "200\netag: \"1\"\ncontent-length: 0\nx-ms-meta-tenure0: new";
        for (request, answers, outcome) in [
            (ACQUIRE, &[FREE, "409\nx-ms-error-code: LeaseAlreadyPresent"][..], busy),
            (ACQUIRE, &[LOCKED, "412"], busy),
            (ACQUIRE, &[FREE, "403"], NEVER),
            (ACQUIRE, &["404\nx-ms-error-code: ContainerNotFound"], NEVER),
            (ACQUIRE, &["403"], NEVER),
            (ACQUIRE, &["400\nx-ms-error-code: InvalidUri"], NEVER),
            (ACQUIRE, &["503"], Err(Failure::Unknown)),
            (ACQUIRE, &["429\nretry-after: 2"], LATER),
            (RENEW, &["429\nretry-after: 2"], LATER),
            (ACQUIRE, &[FREE, "201", "429"], Err(Failure::Unknown)),
            (ACQUIRE, &["<html>"], Err(Failure::Unknown)),
            // The machine must release the lease, which it does only after an unknown outcome.
            (ACQUIRE, &[FREE, "201", "403"], Err(Failure::Unknown)),
            (ACQUIRE, &[FREE, "201", "200\nx-ms-meta-tenure1: 34"], Err(Failure::Unknown)),
            (ACQUIRE, &[FREE, "201", seen, "412"], Err(Failure::Unknown)),
            // The retry finds that lease, and reports a permanent error as such.
            (ACQUIRE, &[LOCKED, "200", "201", "403"], NEVER),
            (ACQUIRE, &[LOCKED, "200", "201", "200\nx-ms-meta-tenure1: 34"], NEVER),
            (ACQUIRE, &[LOCKED, "200", "201", seen, "403"], NEVER),
            (ACQUIRE, &[LOCKED, "200", "201", "429"], Err(Failure::Unknown)),
            (RENEW, &["200"], Ok(Reply::Renewed { term: Duration::from_secs(21) })),
            (RENEW, &["409\nx-ms-error-code: LeaseIdMismatchWithLeaseOperation"], Ok(Reply::Gone)),
            (RENEW, &["500"], Err(Failure::Unknown)),
            (RELEASE, &["200"], Ok(Reply::Released)),
            (RELEASE, &["409"], Ok(Reply::Gone)),
        ] {
            assert_eq!(run(request, answers).1, outcome, "{request:?} {answers:?}");
        }
    }

    #[test]
    fn ttl_is_clamped_to_the_service_limits() {
        let acquire = |seconds| {
            let term = Duration::from_secs(seconds);
            let (mut conversation, _) =
                start(RequestKind::Acquire { nonce: NONCE, term, block: false });
            conversation.next(Answer::read(FREE))
        };
        assert_eq!(acquire(1), Step::Send(Operation::Acquire { nonce: NONCE, seconds: 15 }));
        assert_eq!(acquire(60), Step::Send(Operation::Acquire { nonce: NONCE, seconds: 60 }));
        assert_eq!(acquire(61), Step::Send(Operation::Acquire { nonce: NONCE, seconds: 60 }));
    }
}
