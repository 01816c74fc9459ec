//! Executes one lock request as a series of etcd operations.
//!
//! Each attempt puts one key in the lock's queue, and the first key holds the lock. A reader's key
//! also holds it if no earlier key is exclusive. In this file, *lease* means etcd's own lease
//! object, which deletes its keys when it expires.

use core::time::Duration;

use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind, Token};

use super::{
    Answer, Bytes, Compare, DialectError, KeyValue, LeaseId, Operation, Property, Range, Relation,
    Status, Txn, TxnOp,
    answer::token,
    layout::{Place, contenders, key, reader_value, seconds, value},
};
use crate::places::{self, blocker};

/// How often an `Acquire` tries to remove its key. One more try could exceed the eight operations
/// that drivers allow a request.
const MAX_WITHDRAWALS: u8 = 3;

/// Starts a conversation that executes `request` on `lock`, with its key attached to `reusable`.
#[must_use]
pub fn start(
    lock: &[u8],
    request: RequestKind,
    reusable: ReusableLease,
) -> (Conversation<'_>, Step<'_, Reply>) {
    start_as(false, lock, request, reusable)
}

/// Like [`start`], for a reader. Every request of the attempt must use this function.
///
/// A reader holds the lock when no earlier key is exclusive, and otherwise watches the last one
/// that is. It reads the whole queue with its values, which the [`gateway`](super::gateway) does
/// not support.
#[must_use]
pub fn start_shared(
    lock: &[u8],
    request: RequestKind,
    reusable: ReusableLease,
) -> (Conversation<'_>, Step<'_, Reply>) {
    start_as(true, lock, request, reusable)
}

fn start_as(
    shared: bool,
    lock: &[u8],
    request: RequestKind,
    reusable: ReusableLease,
) -> (Conversation<'_>, Step<'_, Reply>) {
    let mut conversation = Conversation {
        lock,
        shared,
        nonce: request.nonce(),
        reusable,
        keeps_place: true,
        changed: false,
        entry: OwnKey::Unseen,
        withdrawals: 0,
        waits: false,
        stage: Stage::Finished,
    };
    let step = conversation.begin(request);
    (conversation, step)
}

/// The etcd lease to which an attempt's key is attached.
///
/// By default an attempt has its own lease, named after its nonce, and needs two requests: one for
/// the lease and one for the key. A lease left by a release can be reused for any lock, which saves
/// the first request. It serves one attempt at a time, so that locks expire independently. Reuse it
/// only if every request of the previous attempt was answered, because an unanswered one may still
/// arrive, and not if [`Conversation::reusable_lease`] has cleared [`keep`](Self::keep).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReusableLease {
    /// The lease.
    pub lease: LeaseId,
    /// The TTL that etcd granted, or `None` if the lease has not been granted yet.
    pub term: Option<Duration>,
    /// Whether a release deletes only the key and keeps the lease for the next attempt.
    pub keep: bool,
}

impl ReusableLease {
    /// Returns a new lease that ends with the attempt.
    #[must_use]
    pub const fn own(nonce: Nonce) -> Self {
        Self { lease: LeaseId::of(nonce), term: None, keep: false }
    }

    /// Sets whether the lease is kept for the next attempt.
    #[must_use]
    pub const fn keeping(self, keep: bool) -> Self {
        Self { keep, ..self }
    }

    /// Wraps an existing lease that was granted with the TTL `term`.
    #[must_use]
    pub const fn on(lease: LeaseId, term: Duration) -> Self {
        Self { lease, term: Some(term), keep: true }
    }
}

/// The next step of a conversation.
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every step")]
#[expect(clippy::large_enum_variant, reason = "there is no allocator to box an operation with")]
pub enum Step<'a, R> {
    /// Send this operation, and pass the response to the conversation.
    Send(Operation<'a>),
    /// The conversation has ended. An error says whether etcd may have executed the request.
    Done(Result<R, DialectError>),
}

/// A request in progress, which may take several etcd operations.
#[derive(Clone, Debug)]
pub struct Conversation<'a> {
    lock: &'a [u8],
    shared: bool,
    nonce: Nonce,
    reusable: ReusableLease,
    /// Whether the attempt stays in the queue if it cannot hold the lock at once.
    keeps_place: bool,
    /// Whether this request may have changed the store.
    changed: bool,
    entry: OwnKey,
    /// How often this request has tried to remove its key.
    withdrawals: u8,
    /// Whether another key was still ahead after the watch was set up.
    waits: bool,
    stage: Stage,
}

/// What an acquire knows about the attempt's key.
#[derive(Clone, Copy, Debug)]
enum OwnKey {
    Unseen,
    /// This request created it.
    Created,
    /// An earlier request created it. The machine has not learned that request's outcome, so it
    /// releases the nonce when it gives up.
    Found,
}

/// The operation whose response the conversation is waiting for. Each `Duration` is a TTL.
#[derive(Clone, Copy, Debug)]
enum Stage {
    /// Reads the attempt's key and the first one, so that an `Acquire` of a held lock writes
    /// nothing.
    Peeking(Duration),
    /// Creates the lease.
    Granting,
    /// Reads the TTL of a lease that an earlier request of this attempt created.
    ReadingTtl,
    /// Creates the key if it is absent, and reads the first key of the queue.
    Entering(Duration),
    /// Reads the attempt's key, and the first key of the queue or `all` of them. `acquiring` is the
    /// lease's TTL during an acquire, and `None` during a claim.
    Ranking {
        acquiring: Option<Duration>,
        all: bool,
    },
    /// Renews the lease.
    KeepingAlive,
    /// Checks that the key still exists after its lease was renewed.
    Checking(Duration),
    /// Reads the attempt's key, to learn its create revision.
    Locating,
    /// Reads the last key that was created before `limit`, or `all` of them.
    Preceding {
        limit: Token,
        all: bool,
    },
    /// Sets up a watch on the predecessor, which was created at `revision`.
    Watching {
        place: Place,
        revision: Token,
    },
    /// Reads the predecessor and the attempt's key again, because a watch does not report
    /// deletions from before it was set up.
    Verifying {
        revision: Token,
    },
    /// Reads the attempt's key before a revoke, which succeeds even if the key has been deleted.
    Leaving,
    /// Revokes the lease, and then returns this reply.
    Revoking(Reply),
    /// Deletes the key.
    Deleting,
    /// Deletes the key of an `Acquire` that has to wait, or else ranks it again.
    Withdrawing {
        term: Duration,
        all: bool,
        holder: Token,
    },
    Finished,
}

impl<'a> Conversation<'a> {
    /// Handles etcd's response to the last operation.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step<'a, Reply> {
        let stage = core::mem::replace(&mut self.stage, Stage::Finished);
        if let Answer::Error { code, message } = answer {
            return self.failed(stage, Status::read(code, message));
        }
        self.proceed(stage, answer).unwrap_or(Step::Done(Err(DialectError::Garbled)))
    }

    /// Returns the failure to report to the state machine when the last operation got no response.
    /// It is `Unknown` if part of the request was executed, even if the rest was not sent.
    #[must_use]
    pub const fn interrupted(&self, failure: Failure) -> Failure {
        if self.changed { Failure::Unknown } else { failure }
    }

    /// Returns the lease that the attempt currently uses.
    #[must_use]
    pub const fn reusable_lease(&self) -> ReusableLease {
        self.reusable
    }

    /// Returns whether a read after the watch was set up found another key ahead. If so, the next
    /// claim can be skipped.
    #[must_use]
    pub const fn waits(&self) -> bool {
        self.waits
    }

    fn begin(&mut self, request: RequestKind) -> Step<'a, Reply> {
        match request {
            RequestKind::Acquire { term, .. } | RequestKind::Enqueue { term, .. } => {
                self.keeps_place = matches!(request, RequestKind::Enqueue { .. });
                match self.reusable.term {
                    Some(term) => self.enter(term),
                    None if self.keeps_place => self.grant(term),
                    None => {
                        self.read(Stage::Peeking(term), self.own_key(), Some(self.first(false)))
                    }
                }
            }
            RequestKind::Claim { .. } => self.rank(None, false),
            RequestKind::Renew { .. } => {
                self.send(Stage::KeepingAlive, Operation::KeepAlive { lease: self.reusable.lease })
            }
            RequestKind::Release { .. } if self.reusable.keep => self.delete(),
            RequestKind::Release { .. } => self.read(Stage::Leaving, self.own_key(), None),
            RequestKind::Watch { .. } => self.read(Stage::Locating, self.own_key(), None),
            RequestKind::Unwatch { .. } => self.done(Reply::Released),
            RequestKind::Disconnect { .. } | _ => Step::Done(Err(DialectError::Unsupported)),
        }
    }

    /// Handles a successful response. Returns `None` if it does not match the operation.
    fn proceed(&mut self, stage: Stage, answer: Answer<'_>) -> Option<Step<'a, Reply>> {
        match (stage, answer) {
            (Stage::Peeking(term), Answer::Txn { found, .. }) => {
                let [own, first] = *found else { return None };
                self.peeked(term, own, first)
            }
            (Stage::Granting, Answer::Granted { id, ttl }) if id == self.reusable.lease.get() => {
                self.changed = true;
                Some(self.enter(positive_ttl(ttl)?))
            }
            (Stage::ReadingTtl, Answer::Left { granted_ttl, .. }) => {
                Some(self.enter(positive_ttl(granted_ttl)?))
            }
            (Stage::Entering(term), Answer::Txn { succeeded, revision, found }) => {
                self.changed = true;
                self.entered(term, succeeded, revision, found)
            }
            (Stage::Ranking { acquiring, all }, Answer::Txn { found, .. }) => {
                self.read_rank(acquiring, all, found)
            }
            (Stage::Withdrawing { holder, .. }, Answer::Txn { succeeded: true, .. }) => {
                // A copy of the delete must not meet a reader that has reused the lease and key.
                self.reusable.keep = false;
                Some(self.busy(holder))
            }
            (Stage::Withdrawing { term, all, .. }, Answer::Txn { succeeded: false, found, .. }) => {
                self.read_rank(Some(term), all, found)
            }
            (Stage::KeepingAlive, Answer::KeptAlive { id, ttl })
                if id == self.reusable.lease.get() =>
            {
                Some(match positive_ttl(ttl) {
                    None => self.done(Reply::Gone),
                    Some(term) => self.read(Stage::Checking(term), self.own_key(), None),
                })
            }
            (Stage::Checking(term), Answer::Txn { found, .. }) => {
                let [own] = *found else { return None };
                let exists = self.ours(own).is_some();
                Some(self.done(if exists { Reply::Renewed { term } } else { Reply::Gone }))
            }
            (Stage::Locating, Answer::Txn { found, .. }) => {
                let [own] = *found else { return None };
                match self.ours(own) {
                    // The next claim reports that the key is gone.
                    None => Some(self.done(Reply::Watching)),
                    Some(own) => Some(self.find_predecessor(own.token()?, false)),
                }
            }
            (Stage::Preceding { limit, all }, Answer::Txn { found, .. }) => {
                let [before] = *found else { return None };
                self.watch_predecessor(limit, all, before)
            }
            (Stage::Watching { place, revision }, Answer::Watching) => {
                let key = Range::of_key(place.key(self.lock));
                Some(self.read(Stage::Verifying { revision }, key, Some(self.own_key())))
            }
            (Stage::Verifying { revision }, Answer::Txn { found, .. }) => {
                let [predecessor, own] = *found else { return None };
                let exists = predecessor.iter().any(|key| key.token() == Some(revision));
                self.waits = exists && self.ours(own).is_some();
                Some(if exists {
                    self.done(Reply::Watching)
                } else {
                    self.find_predecessor(revision, false)
                })
            }
            (Stage::Leaving, Answer::Txn { found, .. }) => {
                let [own] = *found else { return None };
                let reply = if self.ours(own).is_some() { Reply::Released } else { Reply::Gone };
                Some(
                    self.send(
                        Stage::Revoking(reply),
                        Operation::Revoke { lease: self.reusable.lease },
                    ),
                )
            }
            (Stage::Revoking(reply), Answer::Revoked) => Some(self.done(reply)),
            (Stage::Deleting, Answer::Txn { succeeded, .. }) => {
                Some(self.done(if succeeded { Reply::Released } else { Reply::Gone }))
            }
            _ => None,
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "only three errors depend on the stage")]
    fn failed(&mut self, stage: Stage, status: Status) -> Step<'a, Reply> {
        match stage {
            Stage::Granting if status.is_lease_exists() => {
                self.changed = true;
                self.send(Stage::ReadingTtl, Operation::TimeToLive { lease: self.reusable.lease })
            }
            // The reused lease has expired, so nothing was written. Start over with a new one.
            Stage::Entering(term) if self.reusable.keep && status.is_no_lease() => {
                self.reusable = ReusableLease::own(self.nonce);
                self.grant(term)
            }
            Stage::KeepingAlive | Stage::Revoking(_) if status.is_no_lease() => {
                self.done(Reply::Gone)
            }
            _ if self.is_halfway(status.failure()) => {
                Step::Done(Err(DialectError::Halfway(status)))
            }
            _ => Step::Done(Err(DialectError::Answered(status))),
        }
    }

    /// Returns whether `failure` must be reported as an unknown outcome.
    ///
    /// An acquire undoes nothing (S47). A lease without a key blocks nobody, and is left to expire.
    /// A key is released by the machine, which does so only after an unknown outcome. A permanent
    /// error therefore ends the wait at the retry, which finds the key.
    const fn is_halfway(&self, failure: Failure) -> bool {
        match self.entry {
            OwnKey::Unseen => self.changed && matches!(failure, Failure::Unknown),
            OwnKey::Created => true,
            OwnKey::Found => !matches!(failure, Failure::Refused { permanent: true, .. }),
        }
    }

    /// Ends an `Acquire` that would have to wait, unless it has a key to remove.
    fn peeked(
        &mut self,
        term: Duration,
        own: &[KeyValue<'_>],
        keys: &[KeyValue<'_>],
    ) -> Option<Step<'a, Reply>> {
        let must_wait =
            own.is_empty() && (!self.shared || self.blocker(Token::MAX, keys).is_some());
        Some(match contenders(self.lock, keys).next() {
            Some((_, first)) if must_wait => self.busy(first.token()?),
            Some(_) | None => self.grant(term),
        })
    }

    fn grant(&mut self, term: Duration) -> Step<'a, Reply> {
        let lease = self.reusable.lease;
        self.send(Stage::Granting, Operation::Grant { lease, ttl: seconds(term) })
    }

    fn enter(&mut self, term: Duration) -> Step<'a, Reply> {
        self.reusable.term = Some(term);
        let key = self.key();
        let absent = Compare::new(key, Relation::Equal, Property::CreateRevision(0));
        let put = TxnOp::Put { key, value: self.value(), lease: Some(self.reusable.lease) };
        let first = TxnOp::Range(self.first(false));
        let txn = Txn::when(
            absent,
            [Some(put), Some(first)],
            [Some(TxnOp::Range(self.own_key())), Some(first)],
        );
        self.send(Stage::Entering(term), Operation::Txn(txn))
    }

    fn entered(
        &mut self,
        term: Duration,
        was_created: bool,
        revision: i64,
        found: &[&[KeyValue<'_>]],
    ) -> Option<Step<'a, Reply>> {
        match (was_created, found) {
            (true, &[first]) => {
                self.entry = OwnKey::Created;
                self.ranked(Some(term), false, token(revision)?, first)
            }
            (false, _) => {
                self.entry = OwnKey::Found;
                self.read_rank(Some(term), false, found)
            }
            _ => None,
        }
    }

    /// Reads the attempt's key and the start of the queue. Set `all` if the first key under the
    /// lock's name was not a contender's.
    fn rank(&mut self, acquiring: Option<Duration>, all: bool) -> Step<'a, Reply> {
        self.read(Stage::Ranking { acquiring, all }, self.own_key(), Some(self.first(all)))
    }

    /// Handles a read of the attempt's key and of the start of the queue.
    fn read_rank(
        &mut self,
        acquiring: Option<Duration>,
        all: bool,
        found: &[&[KeyValue<'_>]],
    ) -> Option<Step<'a, Reply>> {
        let [own, first] = *found else { return None };
        let Some(own) = self.ours(own) else { return Some(self.gone(acquiring)) };
        self.ranked(acquiring, all, own.token()?, first)
    }

    /// Decides the result for a key that was created at `own`, given the start of the queue.
    fn ranked(
        &mut self,
        acquiring: Option<Duration>,
        all: bool,
        own: Token,
        keys: &[KeyValue<'_>],
    ) -> Option<Step<'a, Reply>> {
        let contends = |key: &&KeyValue<'_>| Place::read(self.lock, key.key).is_some();
        let Some(first) = keys.iter().find(contends) else {
            // The attempt's own key exists, so only a read of a single key can miss all contenders.
            if all || keys.is_empty() {
                return None;
            }
            return Some(self.rank(acquiring, true));
        };
        let holder = first.token()?;
        let nonce = self.nonce;
        if holder > own {
            return None;
        }

        let holds = if self.shared {
            // If the attempt's key is among `keys`, they include every key ahead of it.
            keys.iter().find(|key| self.key().is(key.key))?;
            self.blocker(own, keys).is_none()
        } else {
            self.key().is(first.key)
        };
        Some(match acquiring {
            Some(term) if holds => {
                self.done(Reply::Granted { nonce, token: own, promise: Promise::Term(term) })
            }
            None if holds => {
                self.done(Reply::Granted { nonce, token: own, promise: Promise::Place })
            }
            Some(term) if self.keeps_place => {
                self.done(Reply::Enqueued { nonce, term, retry_after: None })
            }
            Some(term) => {
                let ahead = if self.shared { self.blocker(own, keys)? } else { first };
                self.withdraw(Stage::Withdrawing { term, all, holder }, all, own, ahead)?
            }
            None => self.done(Reply::NotYet { retry_after: None }),
        })
    }

    /// Deletes the key that was created at `own`, on condition that the entry `ahead` still exists.
    ///
    /// No key of this attempt is granted until that entry is gone, and its create revision never
    /// returns. So the delete cannot free a grant, however late it arrives (S47).
    fn withdraw(
        &mut self,
        stage: Stage,
        all: bool,
        own: Token,
        ahead: &KeyValue<'_>,
    ) -> Option<Step<'a, Reply>> {
        if ahead.token()? >= own || self.key().is(ahead.key) {
            return None;
        }
        if self.withdrawals == MAX_WITHDRAWALS {
            return Some(Step::Done(Err(DialectError::Contended)));
        }
        self.withdrawals = self.withdrawals.saturating_add(1);

        let key = Place::read(self.lock, ahead.key)?.key(self.lock);
        let exists =
            Compare::new(key, Relation::Equal, Property::CreateRevision(ahead.create_revision));
        let txn = Txn::when(
            exists,
            [Some(TxnOp::Delete { key: self.key() }), None],
            [Some(TxnOp::Range(self.own_key())), Some(TxnOp::Range(self.first(all)))],
        );
        Some(self.send(stage, Operation::Txn(txn)))
    }

    fn busy(&mut self, holder: Token) -> Step<'a, Reply> {
        self.done(Reply::Busy { retry_after: None, holder: Some(holder) })
    }

    /// Reports that the attempt's key is gone: its lease expired, or another client deleted it.
    fn gone(&mut self, acquiring: Option<Duration>) -> Step<'a, Reply> {
        match acquiring {
            Some(_) => Step::Done(Err(DialectError::Disturbed)),
            None => self.done(Reply::Gone),
        }
    }

    /// Reads the last key that was created before `limit`, or `all` of them.
    fn find_predecessor(&mut self, limit: Token, all: bool) -> Step<'a, Reply> {
        let Some(to) = Token::new(limit.get().saturating_sub(1)) else {
            return self.done(Reply::Watching);
        };
        let all = all || self.shared;
        let before = Range { to: Some(to), latest_first: true, ..self.first(all) };
        self.read(Stage::Preceding { limit, all }, before, None)
    }

    /// Watches the predecessor among `before`, the keys that were created before `limit`.
    fn watch_predecessor(
        &mut self,
        limit: Token,
        all: bool,
        before: &[KeyValue<'_>],
    ) -> Option<Step<'a, Reply>> {
        let place = |key: &KeyValue<'_>| Some((Place::read(self.lock, key.key)?, key.token()?));
        let ahead = if self.shared {
            self.blocker(limit, before).and_then(place)
        } else {
            before.iter().find_map(place)
        };
        let Some((place, revision)) = ahead else {
            return Some(if all || before.is_empty() {
                // No key is ahead, so the next claim is granted.
                self.done(Reply::Watching)
            } else {
                self.find_predecessor(limit, true)
            });
        };
        if revision >= limit {
            return None;
        }

        let watch = Operation::Watch { key: place.key(self.lock) };
        Some(self.send(Stage::Watching { place, revision }, watch))
    }

    /// Deletes the key, if it is the attempt's own (S8).
    fn delete(&mut self) -> Step<'a, Reply> {
        let key = self.key();
        let ours = Compare::new(key, Relation::Equal, Property::Value(self.value()));
        let txn = Txn::when(ours, [Some(TxnOp::Delete { key }), None], [None; 2]);
        self.send(Stage::Deleting, Operation::Txn(txn))
    }

    fn read(
        &mut self,
        stage: Stage,
        first: Range<'a>,
        second: Option<Range<'a>>,
    ) -> Step<'a, Reply> {
        let operation = match second {
            None => Operation::Range(first),
            Some(second) => Operation::Txn(Txn::read(first, second)),
        };
        self.send(stage, operation)
    }

    fn send(&mut self, stage: Stage, operation: Operation<'a>) -> Step<'a, Reply> {
        self.stage = stage;
        Step::Send(operation)
    }

    fn done(&mut self, reply: Reply) -> Step<'a, Reply> {
        self.stage = Stage::Finished;
        Step::Done(Ok(reply))
    }

    fn key(&self) -> Bytes<'a> {
        key(self.lock, self.reusable.lease)
    }

    fn own_key(&self) -> Range<'a> {
        Range::of_key(self.key())
    }

    fn value(&self) -> Bytes<'a> {
        if self.shared { reader_value(self.nonce) } else { value(self.nonce) }
    }

    /// Returns a read of the queue's first key, or of all. A reader needs all, with their values.
    fn first(&self, all: bool) -> Range<'a> {
        Range { one: !all && !self.shared, keys_only: !self.shared, ..Range::of_lock(self.lock) }
    }

    /// Returns the last key that a reader created at `revision` must wait for.
    fn blocker<'k, 'v>(&self, revision: Token, keys: &'k [KeyValue<'v>]) -> Option<&'k KeyValue<'v>>
    where
        'a: 'k,
    {
        let order = i64::try_from(revision.get()).unwrap_or(i64::MAX);
        blocker(places::Place { order, shared: true }, contenders(self.lock, keys))
    }

    /// Returns the attempt's key if it still has the attempt's value and lease. A rewritten value
    /// also counts, because a leader replaces the marker with the value that it publishes.
    fn ours<'v>(&self, found: &'v [KeyValue<'v>]) -> Option<&'v KeyValue<'v>> {
        let key = self.key();
        let value = self.value();
        let lease = Some(self.reusable.lease);
        let ours = |found: &&KeyValue<'_>| {
            let put_by_us = value.is(found.value) || found.is_rewritten();
            key.is(found.key) && put_by_us && found.lease() == lease
        };
        found.iter().find(ours)
    }
}

/// Converts a TTL in seconds. etcd reports 0 or less if the lease does not exist.
fn positive_ttl(ttl: i64) -> Option<Duration> {
    let seconds = u64::try_from(ttl).ok()?;
    (seconds > 0).then(|| Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests;
