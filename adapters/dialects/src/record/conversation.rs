//! Executes one lock request as a series of reads and conditional writes of the lock's record.

use core::time::Duration;

use tenure_core::{Detached, Failure, Instant, Nonce, Promise, Reply, RequestKind, Token};

use super::{DialectError, Holder, Record, Seen, Version};

/// How many write conflicts a request tolerates before it tells the machine to retry later.
const MAX_CONFLICTS: u8 = 8;

/// An operation on a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every operation")]
pub enum Operation {
    /// Read the record.
    Read,
    /// Create the record, unless it exists.
    Create(Record),
    /// Replace the record, if it has this version.
    Replace(Record, Version),
}

impl Operation {
    /// Returns the write counter that this operation stores with the record.
    ///
    /// It makes every write differ from all earlier ones (S41). A renewal changes nothing else, so
    /// a store that derives versions from content would keep the version, and waiters would take
    /// the lock from a live holder.
    #[must_use]
    pub fn writes(&self) -> u64 {
        match self {
            Self::Read => 0,
            Self::Create(_) => 1,
            Self::Replace(_, version) => version.writes().wrapping_add(1),
        }
    }
}

/// The store's response to an [`Operation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver builds it")]
pub enum Answer {
    /// The record, its version, and its minimum age, which is zero if unknown. The age must come
    /// from the store and hold for all of the store's clocks.
    Found(Record, Version, Duration),
    /// The record does not exist.
    Missing,
    /// The record was written, and has this version.
    Written(Version),
    /// Nothing was written: the record exists already, has another version, or is gone.
    Changed,
    /// The request failed.
    Failed(DialectError),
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

/// The state of one lock request, which may take several operations.
#[derive(Clone, Debug)]
pub struct Conversation {
    request: RequestKind,
    seen: Option<Seen>,
    freshness: Freshness,
    conflicts: u8,
    /// The token of the grant, if the request is a ticket's extension.
    extends: Option<Token>,
    stage: Stage,
}

/// How current the conversation's copy of the record is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Freshness {
    /// There is no copy, or another client has written since.
    Unknown,
    /// The copy is from an earlier request. A write may be based on it, because the store compares
    /// versions, but a reply may not.
    Cached,
    /// This conversation read or wrote the record.
    Current,
}

/// The operation whose response the conversation is waiting for.
#[derive(Clone, Copy, Debug)]
enum Stage {
    Reading,
    /// Writes the record, and returns the reply if that succeeds.
    Writing(Record, Reply),
    Finished,
}

/// Starts executing `request`. `seen` is the result of [`Conversation::seen`] from the previous
/// request for this lock.
#[must_use]
pub fn start(request: RequestKind, seen: Option<Seen>, now: Instant) -> (Conversation, Step) {
    let freshness = if seen.is_some() { Freshness::Cached } else { Freshness::Unknown };
    let mut conversation = Conversation {
        request,
        seen,
        freshness,
        conflicts: 0,
        extends: None,
        stage: Stage::Finished,
    };
    let step = conversation.advance(now);
    (conversation, step)
}

/// Starts making a [detached](crate::ticket) `grant` last for at least `ttl`. The reply is
/// `Renewed` with its remaining TTL, or `Gone`. The store must report each record's age, or else an
/// expired lease would be revived.
///
/// `seen` is as for [`start`], but the record is still read first. If it is unchanged, the earlier
/// expiry counts, so a lease that the client has seen expire is not extended.
#[must_use]
pub fn extend(
    grant: &Detached,
    ttl: Duration,
    seen: Option<Seen>,
    now: Instant,
) -> (Conversation, Step) {
    let (conversation, step) =
        start(RequestKind::Renew { nonce: grant.nonce, term: ttl }, None, now);
    (Conversation { seen, extends: Some(grant.token), ..conversation }, step)
}

impl Conversation {
    /// Handles the response to the last operation. Read `now` after the response has arrived.
    #[must_use]
    pub fn next(&mut self, answer: Answer, now: Instant) -> Step {
        if let Answer::Failed(error) = answer {
            // Keep the stage, because `interrupted` needs to know which operation failed.
            return Step::Done(Err(error));
        }
        match (core::mem::replace(&mut self.stage, Stage::Finished), answer) {
            (Stage::Reading, Answer::Found(record, version, age)) => {
                self.remember(Seen::at(now, record, version, age));
                self.advance(now)
            }
            (Stage::Reading, Answer::Missing) => {
                self.seen = None;
                self.freshness = Freshness::Current;
                self.advance(now)
            }
            (Stage::Writing(record, reply), Answer::Written(version)) => {
                self.remember(Seen::at(now, record, version, Duration::ZERO));
                Step::Done(Ok(reply))
            }
            (Stage::Writing(..), Answer::Changed) => {
                self.freshness = Freshness::Unknown;
                self.conflicts = self.conflicts.saturating_add(1);
                if self.conflicts > MAX_CONFLICTS {
                    Step::Done(Err(DialectError::Contended))
                } else {
                    self.advance(now)
                }
            }
            _ => Step::Done(Err(DialectError::Nonsense)),
        }
    }

    /// Returns the last known state of the record, for the next request for this lock. If the
    /// driver discards it, a waiter starts its wait again.
    #[must_use]
    pub const fn seen(&self) -> Option<Seen> {
        self.seen
    }

    /// Returns the failure to report to the state machine. A failed read has changed nothing.
    #[must_use]
    pub const fn interrupted(&self, failure: Failure) -> Failure {
        match (self.stage, failure) {
            (Stage::Reading, Failure::Unknown) => {
                Failure::Refused { permanent: false, retry_after: None }
            }
            _ => failure,
        }
    }

    fn remember(&mut self, seen: Seen) {
        let seen = self.seen.map_or(seen, |earlier| seen.or_earlier(earlier));
        self.seen = Some(seen);
        self.freshness = Freshness::Current;
    }

    fn advance(&mut self, now: Instant) -> Step {
        if self.freshness == Freshness::Unknown {
            return self.read();
        }
        match self.request {
            RequestKind::Acquire { nonce, term, .. } => self.acquire(nonce, term, now),
            RequestKind::Renew { nonce, term } => self.renew(nonce, term, now),
            RequestKind::Release { nonce } => self.release(nonce, now),
            RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Disconnect { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Unwatch { .. }
            | _ => Step::Done(Err(DialectError::Unsupported)),
        }
    }

    fn acquire(&mut self, nonce: Nonce, term: Duration, now: Instant) -> Step {
        let record = self.seen.map(|seen| seen.record).unwrap_or_default();
        let left = self.seen.and_then(|seen| seen.remaining(now));
        match (record.holder, left) {
            // A repeated acquire, whose TTL counts from the first send (D2). It writes the record
            // again, because a read from one replica does not show that the first write is durable.
            (Some(holder), _) if holder.nonce == nonce => match record.token {
                Some(token) => self.write(record, granted(nonce, token, holder.term)),
                None => self.finish_if_current(|| Err(DialectError::NoRecord)),
            },
            (Some(_), Some(left)) => self.finish_if_current(|| {
                Ok(Reply::Busy { retry_after: Some(left), holder: record.token })
            }),
            _ => {
                let last = record.token.map_or(0, Token::get);
                let Some(token) = Token::new(last.saturating_add(1)) else {
                    return Step::Done(Err(DialectError::NoRecord));
                };
                let holder = Some(Holder { nonce, term });
                self.write(Record { token: Some(token), holder }, granted(nonce, token, term))
            }
        }
    }

    fn renew(&mut self, nonce: Nonce, term: Duration, now: Instant) -> Step {
        let left = self.seen.and_then(|seen| seen.ttl_left(now));
        if let Some(token) = self.extends {
            let is_held =
                left.is_some() && self.seen.is_some_and(|seen| seen.record.token == Some(token));
            if !is_held {
                return Step::Done(Ok(Reply::Gone));
            }
        }

        // A ticket may have extended the lease.
        let term = term.max(left.unwrap_or_default());
        match self.seen.filter(|seen| seen.is_of(nonce)) {
            Some(Seen { record, .. }) => {
                let holder = Some(Holder { nonce, term });
                self.write(Record { holder, ..record }, Reply::Renewed { term })
            }
            None => self.finish_if_current(|| Ok(Reply::Gone)),
        }
    }

    fn release(&mut self, nonce: Nonce, now: Instant) -> Step {
        let free = Record { token: self.seen.and_then(|seen| seen.record.token), holder: None };
        if self.seen.is_some_and(|seen| seen.is_of(nonce)) {
            return self.write(free, Reply::Released);
        }
        match self.seen.and_then(|seen| seen.remaining(now)) {
            // Another attempt holds the lock. A delayed write of this one is based on an older
            // version, so it will fail.
            Some(_) => self.finish_if_current(|| Ok(Reply::Gone)),
            // Write even a free record, so that a delayed write of this attempt fails.
            None if self.freshness == Freshness::Current => self.write(free, Reply::Gone),
            None => self.read(),
        }
    }

    /// Ends with `outcome` if the copy of the record is current, and otherwise reads it first.
    fn finish_if_current(&mut self, outcome: impl FnOnce() -> Result<Reply, DialectError>) -> Step {
        if self.freshness == Freshness::Current { Step::Done(outcome()) } else { self.read() }
    }

    const fn read(&mut self) -> Step {
        self.stage = Stage::Reading;
        Step::Send(Operation::Read)
    }

    const fn write(&mut self, record: Record, reply: Reply) -> Step {
        self.stage = Stage::Writing(record, reply);
        Step::Send(match self.seen {
            Some(seen) => Operation::Replace(record, seen.version),
            None => Operation::Create(record),
        })
    }
}

const fn granted(nonce: Nonce, token: Token, term: Duration) -> Reply {
    Reply::Granted { nonce, token, promise: Promise::Term(term) }
}

#[cfg(test)]
mod tests;
