//! One fenced call, from its place in the queue to its outcome.
//!
//! A call takes one or more transactions. The earlier ones look for an enclosing block, install the
//! tokens or are repeated, and the last one runs the block.

use alloc::vec::Vec;
use core::{fmt, mem, time::Duration};

use tenure_core::Instant;
use tenure_dialects::fenced::{
    self as dialect, COMMIT_UNKNOWN, Claim, Error, PortableAttempt, Progress, Server, Stage, Step,
    TransactionId, WAIT_SLICE, leaves_commit_unknown,
};

use crate::{
    action::{Action, Answer, Query},
    commits::Undecided,
    ending::{Ending, Outcome},
    nesting::Block,
    queue::Queue,
    request::{LeaseState, Request},
};

/// SQLite's `BEGIN IMMEDIATE` waits by the application's timeout, which may be 0.
const PAUSE_AFTER_BLOCKED_BEGIN: Duration = Duration::from_millis(10);

/// An error that no server has. Unlike a missing code, it leaves the session's settings to be restored.
const CANCELLED_CODE: &str = "cancelled";

/// One fenced call. To abandon it, roll its transaction back and drop it.
#[derive(Debug)]
pub struct Machine<'a> {
    request: Request<'a>,
    /// The transactions whose blocks enclose the call, and may have locked its fences.
    enclosing: Vec<TransactionId>,
    joined_at: Instant,
    awaited: Awaited,
    is_cancelled: bool,
    /// The block's transaction, once the fences have admitted it.
    admitted: Option<TransactionId>,
    undecided: Option<Undecided>,
}

/// The world at one step.
pub struct Situation<'s> {
    /// The time on a monotonic clock, which all calls of the queue share.
    pub now: Instant,
    /// The queue in which the call waits: that of the innermost block that
    /// [may block](Block::may_block) it, or else its holder's.
    pub queue: &'s mut Queue,
    /// Reads the state of the lease. Most steps do not call it.
    pub lease: &'s dyn Fn() -> LeaseState,
}

impl fmt::Debug for Situation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Situation").field("now", &self.now).finish_non_exhaustive()
    }
}

/// The action that the host is carrying out.
#[derive(Debug)]
enum Awaited {
    Start {
        is_nested: bool,
    },
    Turn,
    /// It has the transaction's first statement.
    Begin(PortableAttempt, Query),
    Statement(PortableAttempt),
    Block(PortableAttempt),
    InstallCommit(Progress),
    /// A rollback or a pause.
    Retry(Progress),
    Commit,
    Nothing(Ending),
}

impl<'a> Machine<'a> {
    /// Creates a call, and starts its timeout. `enclosing` are those of the blocks around the caller
    /// that [may block](Block::may_block) it.
    #[must_use]
    pub fn new(mut request: Request<'a>, enclosing: &[&Block], now: Instant) -> Self {
        // In this order, two calls cannot deadlock.
        request.claims.sort_by_key(|claim| claim.name);
        if let Some(commits) = request.holder.commits() {
            commits.record_call();
        }

        // Blocks of other clients may be on this database too, but only PostgreSQL can tell.
        let is_nested = enclosing.iter().any(|block| block.is_on(request.database));
        let mut probed = Vec::new();
        if request.server == Server::Postgres {
            probed.extend(enclosing.iter().map(|block| block.transaction));
        }

        Self {
            request,
            enclosing: probed,
            joined_at: now,
            awaited: Awaited::Start { is_nested },
            is_cancelled: false,
            admitted: None,
            undecided: None,
        }
    }

    /// Takes the answer to the last action, and returns the next one.
    pub fn step(&mut self, situation: &mut Situation<'_>, answer: Answer<'_>) -> Action {
        self.is_cancelled |= matches!(answer, Answer::Cancelled);

        match (mem::replace(&mut self.awaited, Awaited::Turn), answer) {
            (Awaited::Start { is_nested }, _) => self.start(situation, is_nested),
            (Awaited::Turn, Answer::Done { .. }) => self.take_turn(situation),
            (Awaited::Turn, _) => self.wait_again(situation),
            (Awaited::Begin(attempt, first), Answer::Done { .. }) => self.send(attempt, first),
            (Awaited::Begin(attempt, _), _) => self.not_begun(situation, attempt, answer),
            (Awaited::Statement(attempt), _) => self.answered(situation, attempt, answer),
            (Awaited::Block(attempt), _) => self.after_block(situation, attempt, answer),
            (Awaited::InstallCommit(progress), Answer::Done { .. })
            | (Awaited::Retry(progress), _) => self.begin(situation, progress),
            (Awaited::InstallCommit(_), _) => self.roll_back(Error::Client),
            (Awaited::Commit, _) => self.after_commit(answer),
            (Awaited::Nothing(ending), _) => self.end(ending),
        }
    }

    /// Returns the statement that follows the one in flight, if the host may send both at once. It
    /// then answers the next [`Action::Send`] with that statement's result.
    #[must_use]
    pub fn pipelined(&self) -> Option<Query> {
        let Awaited::Statement(attempt) = &self.awaited else { return None };
        let (statement, attempt) = attempt.pipelined(&self.call())?;
        Some(Query::new(&statement, &attempt))
    }

    /// Describes the block of [`Action::RunBlock`], for the calls inside it.
    #[must_use]
    pub fn block(&self) -> Block {
        Block::new(&self.request, self.admitted.unwrap_or_default())
    }

    /// Returns the fences and their tokens, sorted by name.
    #[must_use]
    pub fn claims(&self) -> &[Claim<'a>] {
        &self.request.claims
    }

    /// Replaces [`Request::idle_timeout`] for the transactions that have not begun.
    pub const fn set_idle_timeout(&mut self, timeout: Option<Duration>) {
        self.request.idle_timeout = timeout;
    }

    fn start(&mut self, situation: &mut Situation<'_>, is_nested: bool) -> Action {
        if let Some(outcome) = self.interruption(situation) {
            return self.end(outcome);
        }
        if is_nested {
            return self.end(Error::Nested);
        }

        if !self.has_lease() {
            let received = self.request.claims.iter().map(|claim| claim.token).max();
            situation.queue.newest_token = situation.queue.newest_token.max(received);
        }
        self.wait(situation)
    }

    fn wait(&mut self, situation: &Situation<'_>) -> Action {
        self.expect(Awaited::Turn, Action::Wait(self.remaining(situation).min(WAIT_SLICE)))
    }

    fn wait_again(&mut self, situation: &Situation<'_>) -> Action {
        if let Some(outcome) = self.interruption(situation) {
            return self.end(outcome);
        }
        if self.remaining(situation).is_zero() {
            let message = situation.queue.timeout_message(self.has_lease());
            return self.end(Ending::new(Outcome::Timeout, message));
        }
        self.wait(situation)
    }

    fn take_turn(&mut self, situation: &Situation<'_>) -> Action {
        // A lease's earlier block proves that some database has its tokens. Without a lease, each call
        // may have another token.
        let stage = if !self.enclosing.is_empty() {
            Stage::Probe
        } else if self.has_lease() && situation.queue.has_run_block() {
            Stage::Work
        } else {
            Stage::Install
        };
        self.begin(situation, stage.into())
    }

    fn begin(&mut self, situation: &Situation<'_>, progress: Progress) -> Action {
        if let Some(outcome) = self.interruption(situation) {
            return self.end(outcome);
        }

        let progress = Progress { newest_token: situation.queue.newest_token, ..progress };
        let remaining = self.remaining(situation);
        let is_generic = self.request.is_generic_client;
        let (attempt, step) = PortableAttempt::start(&self.call(), progress, remaining, is_generic);

        match Next::of(step, &attempt) {
            Next::Send(first) => {
                let first_statement = first.text.clone();
                let action = Action::Begin { stage: progress.stage, first_statement };
                self.expect(Awaited::Begin(attempt, first), action)
            }
            Next::Fail(error) => self.end(error),
            Next::RunBlock(_) | Next::Commit | Next::CommitInstall(_) | Next::Retry(_) => {
                self.end(Error::Garbled)
            }
        }
    }

    fn not_begun(
        &mut self,
        situation: &Situation<'_>,
        mut attempt: PortableAttempt,
        answer: Answer<'_>,
    ) -> Action {
        if self.is_cancelled {
            return self.end(cancellation(situation));
        }
        if matches!(answer, Answer::AlreadyOpen) {
            return self.end(Error::AlreadyOpen);
        }

        let step = attempt.next(&self.call(), dialect::Answer::Error(self.code(answer)));
        if let Step::RollBackAndContinue(progress) = step {
            self.expect(Awaited::Retry(progress), Action::Pause(PAUSE_AFTER_BLOCKED_BEGIN))
        } else if let Step::Fail(error @ (Error::Blocked { .. } | Error::AlreadyOpen)) = step {
            self.end(error)
        } else {
            // No statement has reached the fence, so advice about its table would mislead.
            self.end(Error::Client)
        }
    }

    fn answered(
        &mut self,
        situation: &mut Situation<'_>,
        mut attempt: PortableAttempt,
        answer: Answer<'_>,
    ) -> Action {
        let response = match answer {
            Answer::Done { row, is_autocommit } => dialect::Answer::Done { row, is_autocommit },
            Answer::Failed(_) => dialect::Answer::Error(self.code(answer)),
            Answer::Cancelled => dialect::Answer::Error(CANCELLED_CODE),
            Answer::Ended if self.admitted.is_some() => return self.roll_back(Error::Ended),
            Answer::Ended | Answer::AlreadyOpen => return self.roll_back(Error::Client),
        };

        let next = Next::of(attempt.next(&self.call(), response), &attempt);
        self.follow(situation, attempt, next)
    }

    fn follow(
        &mut self,
        situation: &mut Situation<'_>,
        attempt: PortableAttempt,
        next: Next,
    ) -> Action {
        match next {
            // Even after a cancellation, a statement may have to restore the session's settings.
            Next::Send(query) => self.send(attempt, query),
            _ if self.is_cancelled => self.roll_back(cancellation(situation)),
            Next::RunBlock(transaction) => self.run_block(situation, attempt, transaction),
            Next::Commit => {
                if let Some(undecided) = &mut self.undecided {
                    undecided.begin_commit();
                }
                self.expect(Awaited::Commit, Action::Commit)
            }
            Next::CommitInstall(progress) => {
                self.expect(Awaited::InstallCommit(progress), Action::CommitInstall)
            }
            Next::Retry(progress) => self.expect(Awaited::Retry(progress), Action::RollBack),
            Next::Fail(error) => self.roll_back(error),
        }
    }

    fn send(&mut self, attempt: PortableAttempt, mut query: Query) -> Action {
        // A block that has returned is committed, whatever has been cancelled since.
        query.is_cancellable &= self.admitted.is_none();
        self.expect(Awaited::Statement(attempt), Action::Send(query))
    }

    fn run_block(
        &mut self,
        situation: &mut Situation<'_>,
        attempt: PortableAttempt,
        transaction: TransactionId,
    ) -> Action {
        // In this order, either the block does not run, or the error of the loss counts it.
        self.undecided = self.request.holder.commits().map(Undecided::begin_block);
        if (situation.lease)() != LeaseState::Held {
            return self.roll_back(Outcome::Lost);
        }

        situation.queue.begin_block(situation.now);
        self.admitted = Some(transaction);
        self.expect(Awaited::Block(attempt), Action::RunBlock)
    }

    /// A loss is no reason to roll back: the transaction keeps the successor out.
    fn after_block(
        &mut self,
        situation: &mut Situation<'_>,
        mut attempt: PortableAttempt,
        answer: Answer<'_>,
    ) -> Action {
        if self.is_cancelled {
            return self.roll_back(cancellation(situation));
        }
        if self.request.can_stop_block && (situation.lease)() == LeaseState::PastTimeLimit {
            return self.roll_back(Outcome::TimeLimit);
        }
        if !matches!(answer, Answer::Done { .. }) {
            return self.roll_back(Outcome::BlockFailed);
        }

        let next = Next::of(attempt.after_block(&self.call()), &attempt);
        self.follow(situation, attempt, next)
    }

    fn after_commit(&mut self, answer: Answer<'_>) -> Action {
        if matches!(answer, Answer::Done { .. }) {
            if let Some(undecided) = self.undecided.take() {
                undecided.committed();
            }
            return self.end(Outcome::Committed);
        }

        let was_sent = !matches!(answer, Answer::Ended);
        if was_sent && leaves_commit_unknown(self.request.server, self.code(answer)) {
            return self.roll_back(Ending::new(Outcome::CommitUnknown, COMMIT_UNKNOWN));
        }

        if let Some(undecided) = self.undecided.take() {
            undecided.refused();
        }
        self.roll_back(if was_sent { Error::Client } else { Error::Ended })
    }

    fn roll_back(&mut self, ending: impl Into<Ending>) -> Action {
        self.end(Ending { rolls_back: true, ..ending.into() })
    }

    fn end(&mut self, ending: impl Into<Ending>) -> Action {
        let ending = ending.into();
        self.undecided = None;
        self.expect(Awaited::Nothing(ending.clone()), Action::End(ending))
    }

    fn expect(&mut self, awaited: Awaited, action: Action) -> Action {
        self.awaited = awaited;
        action
    }

    /// Returns why the call must not go on towards its block, if there is a reason.
    fn interruption(&self, situation: &Situation<'_>) -> Option<Outcome> {
        if (situation.lease)() == LeaseState::Held {
            self.is_cancelled.then_some(Outcome::Cancelled)
        } else {
            Some(Outcome::Lost)
        }
    }

    /// Returns how much longer the call may wait, in the queue or in the database.
    fn remaining(&self, situation: &Situation<'_>) -> Duration {
        let waited = situation.queue.waited(self.joined_at, situation.now);
        self.request.effective_timeout().saturating_sub(waited)
    }

    const fn has_lease(&self) -> bool {
        self.request.holder.commits().is_some()
    }

    /// Returns the server's code for a failure, which is empty if there is none.
    fn code<'c>(&self, answer: Answer<'c>) -> &'c str {
        let Answer::Failed(reported) = answer else { return "" };
        PortableAttempt::code(self.request.server, reported)
    }

    fn call(&self) -> dialect::Call<'_> {
        dialect::Call {
            dialect: self.request.server.dialect(),
            claims: &self.request.claims,
            isolation: self.request.isolation,
            idle_timeout: self.request.idle_timeout,
            enclosing: &self.enclosing,
            is_in_test_transaction: self.request.is_in_test_transaction,
        }
    }
}

/// Returns the outcome of a call that the host has cancelled, which it also does after a loss.
fn cancellation(situation: &Situation<'_>) -> Outcome {
    if (situation.lease)() == LeaseState::Held { Outcome::Cancelled } else { Outcome::Lost }
}

/// A [`Step`] that borrows nothing.
enum Next {
    Send(Query),
    RunBlock(TransactionId),
    Commit,
    CommitInstall(Progress),
    Retry(Progress),
    Fail(Error),
}

impl Next {
    fn of(step: Step<'_>, attempt: &PortableAttempt) -> Self {
        match step {
            Step::Send(statement) => Self::Send(Query::new(&statement, attempt)),
            Step::RunBlock(transaction) => Self::RunBlock(transaction),
            Step::Commit => Self::Commit,
            Step::CommitAndContinue(progress) => Self::CommitInstall(progress),
            Step::RollBackAndContinue(progress) => Self::Retry(progress),
            Step::Fail(error) => Self::Fail(error),
        }
    }
}
