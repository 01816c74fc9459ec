//! Executes one lock request as a series of ZooKeeper operations.
//!
//! A lock is a queue of *entries*, which are ephemeral nodes under the lock's container node. The
//! first entry holds the lock. A reader's entry also holds it if no earlier entry is exclusive.

use core::time::Duration;

use tenure_core::{Failure, Promise, Reply, RequestKind, Token};

use super::{
    Answer, DialectError, ErrorCode, Layout, LockPath, NodePath, Operation, Stat, Text,
    layout::Prefix,
    operation::{folder, node},
    queue::{Position, newest, position},
};

/// How often a request tries to create its entry, or to remove leftover ones, before it fails.
/// Other clients create and delete nodes concurrently.
const MAX_ROUNDS: u8 = 8;

/// Starts a conversation that executes `request` on `lock`.
///
/// `attempt` is [`Attempt::Fresh`], or the last [`Conversation::attempt`] for the request's nonce.
/// `session` must be the session in which the operations are sent.
#[must_use]
pub fn start(
    layout: Layout,
    lock: &LockPath,
    session: Session,
    attempt: Attempt,
    request: RequestKind,
) -> (Conversation, Step) {
    start_named(layout.prefix(request.nonce()), lock, session, attempt, request)
}

/// Like [`start`], for a reader. Every request of the attempt must use this function.
///
/// A reader holds the lock when no earlier entry is exclusive, and otherwise watches the last one
/// that is.
#[must_use]
pub fn start_shared(
    layout: Layout,
    lock: &LockPath,
    session: Session,
    attempt: Attempt,
    request: RequestKind,
) -> (Conversation, Step) {
    start_named(layout.reader_prefix(request.nonce()), lock, session, attempt, request)
}

fn start_named(
    prefix: Prefix,
    lock: &LockPath,
    session: Session,
    attempt: Attempt,
    request: RequestKind,
) -> (Conversation, Step) {
    let mut conversation = Conversation {
        lock: *lock,
        session,
        request,
        prefix,
        attempt,
        stage: Stage::Idle,
        rounds: 0,
        removed: false,
        woken: false,
    };
    let step = conversation.begin();
    (conversation, step)
}

/// The session that owns the queue entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "drivers build it")]
pub struct Session {
    /// The session ID.
    pub id: i64,
    /// The session timeout that the server granted.
    pub term: Duration,
}

/// The state of an attempt, kept between requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Attempt {
    /// The attempt has no node.
    Fresh,
    /// The attempt may have a node.
    Unresolved,
    /// The attempt has a queue entry.
    #[non_exhaustive]
    Placed {
        /// The number of its node.
        number: i32,
        /// The `czxid` of the node, which becomes the fencing token.
        token: Token,
    },
}

/// The next step of a conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every step")]
#[expect(clippy::large_enum_variant, reason = "there is no allocator to box an operation with")]
pub enum Step {
    /// Send this operation, and pass the response to [`Conversation::next`].
    Send(Operation),
    /// The conversation has ended. A [`DialectError`] says whether the server may have executed the
    /// request.
    Done(Result<Reply, DialectError>),
}

/// A request in progress, which may take several ZooKeeper operations.
#[derive(Clone, Debug)]
pub struct Conversation {
    lock: LockPath,
    session: Session,
    request: RequestKind,
    prefix: Prefix,
    attempt: Attempt,
    stage: Stage,
    rounds: u8,
    removed: bool,
    woken: bool,
}

/// The operation whose response the conversation is waiting for.
#[derive(Clone, Copy, Debug)]
enum Stage {
    Idle,
    /// Creates the attempt's entry.
    Creating,
    /// Creates the lock's container.
    MakingFolder,
    /// Lists the entries, to find one that an unanswered `create` left.
    Searching,
    /// Checks whether the entry that was found belongs to this session.
    Identifying {
        number: i32,
    },
    /// Checks with a write that the attempt's own entry still exists. A read would not prove the
    /// TTL.
    Confirming,
    /// Lists the entries, to find the attempt's position in the queue.
    Ranking,
    /// Sets a watch on the entry ahead.
    Watching,
    /// Checks the entry, for a renewal.
    Checking,
    /// Deletes the entry, for a release.
    Deleting,
    /// Lists the entries, to find any that an unresolved attempt left.
    Sweeping,
    /// Deletes an entry that the sweep found.
    Removing,
    /// Deletes an entry whose sequence number has overflowed.
    Withdrawing,
}

impl Conversation {
    /// Returns the request.
    #[must_use]
    pub const fn request(&self) -> RequestKind {
        self.request
    }

    /// Returns the attempt's state. Save it under the nonce before sending each operation: it stays
    /// correct if no response arrives.
    #[must_use]
    pub const fn attempt(&self) -> Attempt {
        self.attempt
    }

    /// Returns whether a `Watch` found nothing to watch, so the waiter must be woken at once.
    #[must_use]
    pub const fn woken(&self) -> bool {
        self.woken
    }

    /// Handles the server's response to the last operation.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Step {
        use Answer::{Children, Created, Done, Error, Exists};
        use ErrorCode as Code;
        let stage = core::mem::replace(&mut self.stage, Stage::Idle);
        match (stage, answer) {
            (Stage::Creating, Created { number, stat }) if self.owns(stat) => {
                self.placed(number, stat, |this, _| this.list(Stage::Ranking))
            }
            (Stage::Creating, Error(Code::NO_NODE)) => {
                self.attempt = Attempt::Fresh;
                self.stage = Stage::MakingFolder;
                Step::Send(Operation::MakeFolder(folder(&self.lock)))
            }
            (Stage::MakingFolder, Done) => self.create(),
            (Stage::Withdrawing, Done | Error(Code::NO_NODE)) => {
                self.attempt = Attempt::Fresh;
                done(Err(DialectError::NumbersUsedUp))
            }

            (Stage::Searching, Children(children)) => match newest(children, &self.prefix) {
                Some((name, number)) => {
                    self.send(Stage::Identifying { number }, Operation::Look, name)
                }
                None => self.create(),
            },
            (Stage::Identifying { number }, Exists(Some(stat))) if self.owns(stat) => {
                self.placed(number, stat, Self::confirm)
            }
            // An older session's entry is not reused, because it disappears with that session.
            (Stage::Identifying { .. }, Exists(_)) | (Stage::Searching, Error(Code::NO_NODE)) => {
                self.create()
            }

            (Stage::Confirming, Done) => self.list(Stage::Ranking),
            (Stage::Confirming, Error(Code::NO_NODE)) => self.create(),

            (Stage::Ranking, Children(children)) => self.ranked(children),
            (Stage::Ranking, Error(Code::NO_NODE)) => self.ranked(&[]),
            (Stage::Watching, Exists(stat)) => {
                self.woken = stat.is_none();
                done(Ok(Reply::Watching))
            }

            (Stage::Checking, Done) => done(Ok(Reply::Renewed { term: self.session.term })),
            (Stage::Deleting, Done) => self.finish_without_entry(Reply::Released),
            (Stage::Checking | Stage::Deleting, Error(Code::NO_NODE)) => {
                self.finish_without_entry(Reply::Gone)
            }

            (Stage::Sweeping, Children(children)) => match newest(children, &self.prefix) {
                Some((name, _)) => self.send(Stage::Removing, Operation::Delete, name),
                None => self.swept(),
            },
            (Stage::Sweeping, Error(Code::NO_NODE)) => self.swept(),
            (Stage::Removing, Done | Error(Code::NO_NODE)) => {
                self.removed = true;
                self.sweep()
            }

            // The session's ephemeral nodes have all been deleted.
            (_, Error(code @ Code::SESSION_EXPIRED)) => {
                self.attempt = Attempt::Fresh;
                let needs_session =
                    matches!(self.request, RequestKind::Enqueue { .. } | RequestKind::Watch { .. });
                done(if needs_session {
                    Err(DialectError::Answered(code))
                } else {
                    Ok(Reply::Gone)
                })
            }
            (Stage::Creating, Error(code)) if code.failure() != Failure::Unknown => {
                self.attempt = Attempt::Fresh;
                done(Err(DialectError::Answered(code)))
            }
            (_, Error(code)) if self.is_halfway() => done(Err(DialectError::Halfway(code))),
            (_, Error(code)) => done(Err(DialectError::Answered(code))),
            _ => done(Err(DialectError::Garbled)),
        }
    }

    fn begin(&mut self) -> Step {
        match (self.request, self.attempt) {
            (RequestKind::Enqueue { .. }, Attempt::Fresh) => self.create(),
            (RequestKind::Enqueue { .. }, Attempt::Unresolved) => {
                self.sync_and_list(Stage::Searching)
            }
            (RequestKind::Enqueue { .. }, Attempt::Placed { number, .. }) => self.confirm(number),
            (RequestKind::Claim { .. } | RequestKind::Watch { .. }, Attempt::Placed { .. }) => {
                self.list(Stage::Ranking)
            }
            (RequestKind::Renew { .. }, Attempt::Placed { number, .. }) => {
                self.send_own(Stage::Checking, Operation::Check, number)
            }
            (RequestKind::Release { .. }, Attempt::Placed { number, .. }) => {
                self.send_own(Stage::Deleting, Operation::Delete, number)
            }
            (RequestKind::Release { .. }, Attempt::Unresolved) => self.sweep(),
            (
                RequestKind::Claim { .. } | RequestKind::Renew { .. } | RequestKind::Release { .. },
                Attempt::Fresh | Attempt::Unresolved,
            ) => done(Ok(Reply::Gone)),
            (RequestKind::Watch { .. }, Attempt::Fresh | Attempt::Unresolved) => {
                self.woken = true;
                done(Ok(Reply::Watching))
            }
            (RequestKind::Unwatch { .. }, _) => done(Ok(Reply::Released)),
            (RequestKind::Acquire { .. } | RequestKind::Disconnect { .. } | _, _) => {
                done(Err(DialectError::Unsupported))
            }
        }
    }

    fn create(&mut self) -> Step {
        if !self.start_round() {
            return done(Err(DialectError::Vanishing));
        }
        self.attempt = Attempt::Unresolved;
        let prefix = self.prefix;
        self.send(Stage::Creating, Operation::Create, &prefix)
    }

    /// Records the attempt's entry, and continues with `then`.
    fn placed(&mut self, number: i32, stat: Stat, then: fn(&mut Self, i32) -> Step) -> Step {
        // After an overflow the server repeats the last number or continues with negative ones,
        // so the numbers no longer give the order of arrival.
        if number < 0 || number == i32::MAX {
            return self.send_own(Stage::Withdrawing, Operation::Delete, number);
        }
        let Some(token) = u64::try_from(stat.czxid).ok().and_then(Token::new) else {
            return done(Err(DialectError::Garbled));
        };
        self.attempt = Attempt::Placed { number, token };
        then(self, number)
    }

    fn confirm(&mut self, number: i32) -> Step {
        self.send_own(Stage::Confirming, Operation::Check, number)
    }

    /// Replies according to the attempt's position among `children`.
    fn ranked(&mut self, children: &[&str]) -> Step {
        let Attempt::Placed { number, token } = self.attempt else {
            return done(Err(DialectError::Garbled));
        };
        let nonce = self.request.nonce();
        let term = self.session.term;
        let grant = |promise| done(Ok(Reply::Granted { nonce, token, promise }));
        match (self.request, position(children, &self.name(number))) {
            (RequestKind::Enqueue { .. }, Position::First) => grant(Promise::Term(term)),
            (RequestKind::Enqueue { .. }, Position::Behind(_)) => {
                done(Ok(Reply::Enqueued { nonce, term, retry_after: None }))
            }
            (RequestKind::Enqueue { .. }, Position::Gone) => self.create(),
            (RequestKind::Watch { .. }, Position::Behind(before))
                if node(&self.lock, before).is_some() =>
            {
                self.send(Stage::Watching, Operation::Watch, before)
            }
            // A predecessor whose name is too long to watch is polled instead.
            (RequestKind::Watch { .. }, Position::Behind(_)) => done(Ok(Reply::Watching)),
            (RequestKind::Watch { .. }, Position::First | Position::Gone) => {
                self.woken = true;
                done(Ok(Reply::Watching))
            }
            (_, Position::First) => grant(Promise::Place),
            (_, Position::Behind(_)) => done(Ok(Reply::NotYet { retry_after: None })),
            (_, Position::Gone) => self.finish_without_entry(Reply::Gone),
        }
    }

    fn sweep(&mut self) -> Step {
        if !self.start_round() {
            return done(Err(DialectError::Garbled));
        }
        self.sync_and_list(Stage::Sweeping)
    }

    fn swept(&mut self) -> Step {
        self.finish_without_entry(if self.removed { Reply::Released } else { Reply::Gone })
    }

    const fn finish_without_entry(&mut self, reply: Reply) -> Step {
        self.attempt = Attempt::Fresh;
        done(Ok(reply))
    }

    fn list(&mut self, stage: Stage) -> Step {
        self.stage = stage;
        Step::Send(Operation::List(folder(&self.lock)))
    }

    /// Lists the entries after a `sync`, because a lagging server may not yet know the entry of an
    /// unanswered `create` (CURATOR-264).
    fn sync_and_list(&mut self, stage: Stage) -> Step {
        self.stage = stage;
        Step::Send(Operation::SyncAndList(folder(&self.lock)))
    }

    /// Sends `operation` for the attempt's entry with this `number`.
    fn send_own(
        &mut self,
        stage: Stage,
        operation: fn(NodePath) -> Operation,
        number: i32,
    ) -> Step {
        let name = self.name(number);
        self.send(stage, operation, &name)
    }

    /// Sends `operation` for the lock's child `name`.
    fn send(&mut self, stage: Stage, operation: fn(NodePath) -> Operation, name: &str) -> Step {
        let Some(path) = node(&self.lock, name) else { return done(Err(DialectError::Garbled)) };
        self.stage = stage;
        Step::Send(operation(path))
    }

    fn name(&self, number: i32) -> Text<67> {
        Text::of(format_args!("{}{number:010}", self.prefix))
    }

    const fn owns(&self, stat: Stat) -> bool {
        stat.ephemeral_owner == self.session.id
    }

    /// Returns whether a failed request may have created an entry.
    const fn is_halfway(&self) -> bool {
        matches!(self.request, RequestKind::Enqueue { .. })
            && !matches!(self.attempt, Attempt::Fresh)
    }

    /// Counts a round, and returns whether it is within the limit.
    const fn start_round(&mut self) -> bool {
        self.rounds = self.rounds.saturating_add(1);
        self.rounds <= MAX_ROUNDS
    }
}

const fn done(result: Result<Reply, DialectError>) -> Step {
    Step::Done(result)
}

#[cfg(test)]
mod tests;
