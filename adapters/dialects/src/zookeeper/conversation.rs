use core::time::Duration;

use tenure_core::{Failure, Promise, Reply, RequestKind, Token};

use super::{
    Answer, DialectError, ErrorCode, Layout, LockPath, NodePath, Operation, Stat, Text,
    operation::{folder, node},
    queue::{Stand, newest, stand},
};

/// How often a place is tried to be taken, or what is left of one to be removed, before the trouble is
/// told: others make and remove nodes at the same time.
const ROUNDS: u8 = 8;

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
/// A reader holds the lock when no earlier entry is exclusive, and otherwise watches the last one that is.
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
    prefix: Text<56>,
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
        doing: Doing::Nothing,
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
    /// Its timeout, as the server granted it.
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
    prefix: Text<56>,
    attempt: Attempt,
    doing: Doing,
    rounds: u8,
    removed: bool,
    woken: bool,
}

/// What the next answer is to.
#[derive(Clone, Copy, Debug)]
enum Doing {
    Nothing,
    Creating,
    MakingFolder,
    /// For what a `create` without an answer may have left.
    Searching,
    /// Whether it lives in this session.
    Identifying {
        number: i32,
    },
    /// That a place which was taken earlier is still there. What is found by reading proves no term.
    Confirming,
    Standing,
    Watching,
    Checking,
    Deleting,
    /// For what to remove.
    Sweeping,
    Removing,
    /// The place has a number that must not be used.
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
        let doing = core::mem::replace(&mut self.doing, Doing::Nothing);
        match (doing, answer) {
            (Doing::Creating, Created { number, stat }) if self.owns(stat) => {
                self.placed(number, stat, |own, _| own.list(Doing::Standing))
            }
            (Doing::Creating, Error(Code::NO_NODE)) => {
                self.attempt = Attempt::Fresh;
                self.doing = Doing::MakingFolder;
                Step::Send(Operation::MakeFolder(folder(&self.lock)))
            }
            (Doing::MakingFolder, Done) => self.create(),
            (Doing::Withdrawing, Done | Error(Code::NO_NODE)) => {
                self.attempt = Attempt::Fresh;
                done(Err(DialectError::NumbersUsedUp))
            }

            (Doing::Searching, Children(children)) => match newest(children, &self.prefix) {
                Some((name, number)) => {
                    self.ask(Doing::Identifying { number }, Operation::Look, name)
                }
                None => self.create(),
            },
            (Doing::Identifying { number }, Exists(Some(stat))) if self.owns(stat) => {
                self.placed(number, stat, Self::confirm)
            }
            // What an older session left goes with that session.
            (Doing::Identifying { .. }, Exists(_)) | (Doing::Searching, Error(Code::NO_NODE)) => {
                self.create()
            }

            (Doing::Confirming, Done) => self.list(Doing::Standing),
            (Doing::Confirming, Error(Code::NO_NODE)) => self.create(),

            (Doing::Standing, Children(children)) => self.stands(children),
            (Doing::Standing, Error(Code::NO_NODE)) => self.stands(&[]),
            (Doing::Watching, Exists(stat)) => {
                self.woken = stat.is_none();
                done(Ok(Reply::Watching))
            }

            (Doing::Checking, Done) => done(Ok(Reply::Renewed { term: self.session.term })),
            (Doing::Deleting, Done) => self.nothing_left(Reply::Released),
            (Doing::Checking | Doing::Deleting, Error(Code::NO_NODE)) => {
                self.nothing_left(Reply::Gone)
            }

            (Doing::Sweeping, Children(children)) => match newest(children, &self.prefix) {
                Some((name, _)) => self.ask(Doing::Removing, Operation::Delete, name),
                None => self.swept(),
            },
            (Doing::Sweeping, Error(Code::NO_NODE)) => self.swept(),
            (Doing::Removing, Done | Error(Code::NO_NODE)) => {
                self.removed = true;
                self.sweep()
            }

            // All that lived in the session is gone.
            (_, Error(code @ Code::SESSION_EXPIRED)) => {
                self.attempt = Attempt::Fresh;
                let takes =
                    matches!(self.request, RequestKind::Enqueue { .. } | RequestKind::Watch { .. });
                done(if takes { Err(DialectError::Answered(code)) } else { Ok(Reply::Gone) })
            }
            (Doing::Creating, Error(code)) if code.failure() != Failure::Unknown => {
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
            (RequestKind::Enqueue { .. }, Attempt::Unresolved) => self.look_for(Doing::Searching),
            (RequestKind::Enqueue { .. }, Attempt::Placed { number, .. }) => self.confirm(number),
            (RequestKind::Claim { .. } | RequestKind::Watch { .. }, Attempt::Placed { .. }) => {
                self.list(Doing::Standing)
            }
            (RequestKind::Renew { .. }, Attempt::Placed { number, .. }) => {
                self.ask_own(Doing::Checking, Operation::Check, number)
            }
            (RequestKind::Release { .. }, Attempt::Placed { number, .. }) => {
                self.ask_own(Doing::Deleting, Operation::Delete, number)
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
        if self.exhausted() {
            return done(Err(DialectError::Vanishing));
        }
        self.attempt = Attempt::Unresolved;
        let prefix = self.prefix;
        self.ask(Doing::Creating, Operation::Create, &prefix)
    }

    fn placed(&mut self, number: i32, stat: Stat, then: fn(&mut Self, i32) -> Step) -> Step {
        // The server gives the last number again and again, or goes on with negative ones: who came first
        // is not seen any more.
        if number < 0 || number == i32::MAX {
            return self.ask_own(Doing::Withdrawing, Operation::Delete, number);
        }
        let Some(token) = u64::try_from(stat.czxid).ok().and_then(Token::new) else {
            return done(Err(DialectError::Garbled));
        };
        self.attempt = Attempt::Placed { number, token };
        then(self, number)
    }

    fn confirm(&mut self, number: i32) -> Step {
        self.ask_own(Doing::Confirming, Operation::Check, number)
    }

    fn stands(&mut self, children: &[&str]) -> Step {
        let Attempt::Placed { number, token } = self.attempt else {
            return done(Err(DialectError::Garbled));
        };
        let nonce = self.request.nonce();
        let term = self.session.term;
        let grant = |promise| done(Ok(Reply::Granted { nonce, token, promise }));
        match (self.request, stand(children, &self.name(number))) {
            (RequestKind::Enqueue { .. }, Stand::First) => grant(Promise::Term(term)),
            (RequestKind::Enqueue { .. }, Stand::Behind(_)) => {
                done(Ok(Reply::Enqueued { nonce, term, retry_after: None }))
            }
            (RequestKind::Enqueue { .. }, Stand::Gone) => self.create(),
            (RequestKind::Watch { .. }, Stand::Behind(before))
                if node(&self.lock, before).is_some() =>
            {
                self.ask(Doing::Watching, Operation::Watch, before)
            }
            // Whoever names a node so long is polled for.
            (RequestKind::Watch { .. }, Stand::Behind(_)) => done(Ok(Reply::Watching)),
            (RequestKind::Watch { .. }, Stand::First | Stand::Gone) => {
                self.woken = true;
                done(Ok(Reply::Watching))
            }
            (_, Stand::First) => grant(Promise::Place),
            (_, Stand::Behind(_)) => done(Ok(Reply::NotYet { retry_after: None })),
            (_, Stand::Gone) => self.nothing_left(Reply::Gone),
        }
    }

    fn sweep(&mut self) -> Step {
        if self.exhausted() {
            return done(Err(DialectError::Garbled));
        }
        self.look_for(Doing::Sweeping)
    }

    fn swept(&mut self) -> Step {
        self.nothing_left(if self.removed { Reply::Released } else { Reply::Gone })
    }

    const fn nothing_left(&mut self, reply: Reply) -> Step {
        self.attempt = Attempt::Fresh;
        done(Ok(reply))
    }

    fn list(&mut self, doing: Doing) -> Step {
        self.doing = doing;
        Step::Send(Operation::List(folder(&self.lock)))
    }

    /// For what a `create` without an answer may have left: a server that lags behind does not know
    /// of it yet (CURATOR-264).
    fn look_for(&mut self, doing: Doing) -> Step {
        self.doing = doing;
        Step::Send(Operation::SyncAndList(folder(&self.lock)))
    }

    fn ask_own(&mut self, doing: Doing, operation: fn(NodePath) -> Operation, number: i32) -> Step {
        let name = self.name(number);
        self.ask(doing, operation, &name)
    }

    fn ask(&mut self, doing: Doing, operation: fn(NodePath) -> Operation, name: &str) -> Step {
        let Some(path) = node(&self.lock, name) else { return done(Err(DialectError::Garbled)) };
        self.doing = doing;
        Step::Send(operation(path))
    }

    fn name(&self, number: i32) -> Text<67> {
        Text::of(format_args!("{}{number:010}", self.prefix))
    }

    const fn owns(&self, stat: Stat) -> bool {
        stat.ephemeral_owner == self.session.id
    }

    /// Whether a place may have been taken on behalf of a request that then failed.
    const fn is_halfway(&self) -> bool {
        matches!(self.request, RequestKind::Enqueue { .. })
            && !matches!(self.attempt, Attempt::Fresh)
    }

    const fn exhausted(&mut self) -> bool {
        self.rounds = self.rounds.saturating_add(1);
        self.rounds > ROUNDS
    }
}

const fn done(result: Result<Reply, DialectError>) -> Step {
    Step::Done(result)
}

#[cfg(test)]
mod tests;
