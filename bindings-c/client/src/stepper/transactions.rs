//! The transactions of a fenced call that has its turn. The earlier ones install its tokens or are
//! repeated, and the last one runs the block.

use std::{mem, time::Duration};

use tenure_dialects::fenced::{
    self as dialect, Answer as Response, Call, Error as Failure, PortableAttempt, Progress, Server,
    Stage, Step, TransactionId,
};
use tenure_support::{
    fenced_nesting::OpenBlock,
    fenced_queue::{Place, Turn},
};

use super::{
    abi::*,
    action::{Action, Answer, Outcome, outcome_of},
    holder::Holder,
    nesting::{Enclosing, Registration},
    request::Settings,
    statement,
};
use crate::{
    error::{Error, Result},
    status::tenure_client_status::TENURE_CLIENT_CANCELLED,
};

/// SQLite's `BEGIN IMMEDIATE` waits by the application's timeout, which may be 0.
const PAUSE_AFTER_BLOCKED_BEGIN: Duration = Duration::from_millis(10);

/// An error that no server has. Unlike a missing code, it leaves the session's settings to be restored.
const CANCELLED_CODE: &str = "cancelled";

pub(super) struct Transactions {
    /// The handle of the call.
    call: u64,
    holder: Holder,
    settings: Settings,
    enclosing: Vec<TransactionId>,
    place: Place,
    turn: Turn,
    awaited: Awaited,
    is_cancelled: bool,
    has_run_block: bool,
}

/// The action that the host is carrying out.
enum Awaited {
    /// It has the transaction's first statement.
    Begin(PortableAttempt, Action),
    Pause(Progress),
    Statement(PortableAttempt),
    Block(PortableAttempt, Registration),
    InstallCommit(Progress),
    Commit,
    RollBackToRetry(Progress),
    RollBackToEnd(Outcome),
    Nothing,
}

/// A [`Step`] that borrows nothing.
enum Next {
    Send(Action),
    RunBlock(TransactionId),
    Commit,
    CommitAndContinue(Progress),
    RollBackAndContinue(Progress),
    Fail(Failure),
}

/// Returns the outcome of a call that the host has cancelled, which it also does after a loss.
pub(super) fn cancelled(holder: &Holder) -> Outcome {
    holder.check()?;
    Err(Error::new(TENURE_CLIENT_CANCELLED, "the fenced transaction was cancelled"))
}

impl Transactions {
    pub(super) const fn new(
        call: u64,
        holder: Holder,
        settings: Settings,
        enclosing: Vec<TransactionId>,
        place: Place,
        turn: Turn,
    ) -> Self {
        Self {
            call,
            holder,
            settings,
            enclosing,
            place,
            turn,
            awaited: Awaited::Nothing,
            is_cancelled: false,
            has_run_block: false,
        }
    }

    pub(super) fn start(&mut self) -> Result<Action> {
        let stage = if !self.enclosing.is_empty() {
            Stage::Probe
        } else if self.holder.queue.has_installed() {
            Stage::Work
        } else {
            Stage::Install
        };
        self.begin(stage.into())
    }

    pub(super) fn step(&mut self, answer: Answer) -> Result<Action> {
        self.is_cancelled |= matches!(answer, Answer::Cancelled);

        match (mem::replace(&mut self.awaited, Awaited::Nothing), answer) {
            (Awaited::Begin(attempt, first), Answer::Done { .. }) => {
                Ok(self.expect(Awaited::Statement(attempt), first))
            }
            (Awaited::Begin(attempt, _), answer) => self.not_begun(attempt, &answer),
            (Awaited::Statement(attempt), answer) => Ok(self.answered(attempt, &answer)),
            (Awaited::Block(attempt, registration), answer) => {
                drop(registration);
                Ok(self.after_block(attempt, &answer))
            }
            (Awaited::InstallCommit(progress), Answer::Done { .. })
            | (Awaited::Pause(progress) | Awaited::RollBackToRetry(progress), _) => {
                self.begin(progress)
            }
            (Awaited::InstallCommit(_), _) => Ok(self.fail(Failure::Client)),
            (Awaited::Commit, answer) => Ok(self.after_commit(&answer)),
            (Awaited::RollBackToEnd(outcome), _) => outcome,
            (Awaited::Nothing, _) => Err(Error::argument("no action awaits an answer")),
        }
    }

    fn begin(&mut self, progress: Progress) -> Result<Action> {
        if self.is_cancelled {
            return cancelled(&self.holder);
        }
        self.holder.check()?;

        let progress = Progress { newest_token: self.place.newest_token(), ..progress };
        let (attempt, step) =
            PortableAttempt::start(&self.call(), progress, self.place.remaining());
        let first = match self.own(step, &attempt) {
            Next::Send(first) => first,
            Next::Fail(failure) => return self.outcome_of(failure),
            Next::RunBlock(_)
            | Next::Commit
            | Next::CommitAndContinue(_)
            | Next::RollBackAndContinue(_) => unreachable!("a transaction starts with a statement"),
        };

        // MySQL cannot change the level of a transaction that has begun.
        let mut begin = Action::cancellable(TENURE_CLIENT_FENCED_BEGIN);
        if self.settings.server == Server::Mysql && progress.stage != Stage::Install {
            begin.isolation = self.settings.isolation.map_or(0, |level| level.number);
        }
        Ok(self.expect(Awaited::Begin(attempt, first), begin))
    }

    fn not_begun(&mut self, mut attempt: PortableAttempt, answer: &Answer) -> Result<Action> {
        let code = match answer {
            Answer::Cancelled => return cancelled(&self.holder),
            Answer::AlreadyOpen => return self.outcome_of(Failure::AlreadyOpen),
            Answer::Failed(reported) => PortableAttempt::code(self.settings.server, reported),
            Answer::Done { .. } | Answer::Ended => "",
        };

        match self.advance(&mut attempt, Response::Error(code)) {
            Next::RollBackAndContinue(progress) => {
                let mut pause = Action::cancellable(TENURE_CLIENT_FENCED_PAUSE);
                pause.duration = Some(PAUSE_AFTER_BLOCKED_BEGIN);
                Ok(self.expect(Awaited::Pause(progress), pause))
            }
            Next::Fail(failure) => self.outcome_of(failure),
            Next::Send(_) | Next::RunBlock(_) | Next::Commit | Next::CommitAndContinue(_) => {
                self.outcome_of(Failure::Client)
            }
        }
    }

    fn answered(&mut self, mut attempt: PortableAttempt, answer: &Answer) -> Action {
        let cells: Vec<&str>;
        let response = match answer {
            Answer::Done { row, .. } => {
                cells = row.iter().map(String::as_str).collect();
                Response::Done { row: &cells, is_autocommit: false }
            }
            Answer::Failed(reported) => {
                Response::Error(PortableAttempt::code(self.settings.server, reported))
            }
            Answer::Cancelled => Response::Error(CANCELLED_CODE),
            Answer::Ended if self.has_run_block => return self.fail(Failure::Ended),
            Answer::Ended | Answer::AlreadyOpen => return self.fail(Failure::Client),
        };

        let next = self.advance(&mut attempt, response);
        self.follow(attempt, next)
    }

    fn follow(&mut self, attempt: PortableAttempt, next: Next) -> Action {
        match next {
            Next::Send(mut action) => {
                // A block that has returned is committed, whatever has been cancelled since.
                action.is_cancellable &= !self.has_run_block;
                self.expect(Awaited::Statement(attempt), action)
            }
            _ if self.is_cancelled => self.roll_back(cancelled(&self.holder)),
            Next::RunBlock(transaction) => self.run_block(attempt, transaction),
            Next::Commit => self.expect(Awaited::Commit, Action::new(TENURE_CLIENT_FENCED_COMMIT)),
            Next::CommitAndContinue(progress) => {
                let commit = Action::new(TENURE_CLIENT_FENCED_COMMIT);
                self.expect(Awaited::InstallCommit(progress), commit)
            }
            Next::RollBackAndContinue(progress) => {
                let roll_back = Action::new(TENURE_CLIENT_FENCED_ROLL_BACK);
                self.expect(Awaited::RollBackToRetry(progress), roll_back)
            }
            Next::Fail(failure) => self.fail(failure),
        }
    }

    fn run_block(&mut self, attempt: PortableAttempt, transaction: TransactionId) -> Action {
        if let Err(loss) = self.holder.check() {
            return self.roll_back(Err(loss));
        }
        self.turn.begin_block();
        self.has_run_block = true;

        let block = OpenBlock::new(self.holder.queue.clone(), &self.holder.names(), transaction);
        let registration =
            Enclosing { block, database: self.settings.database }.register(self.call);

        let mut action = Action::cancellable(TENURE_CLIENT_FENCED_RUN_BLOCK);
        action.duration = self.holder.time_to_limit();
        self.expect(Awaited::Block(attempt, registration), action)
    }

    fn after_block(&mut self, mut attempt: PortableAttempt, answer: &Answer) -> Action {
        if let Some(overrun) = self.holder.overrun() {
            return self.roll_back(Err(overrun));
        }
        if self.is_cancelled {
            return self.roll_back(cancelled(&self.holder));
        }
        if !matches!(answer, Answer::Done { .. }) {
            return self.roll_back(Ok(Action::new(TENURE_CLIENT_FENCED_OWN_ERROR)));
        }

        let step = attempt.after_block(&self.call());
        let next = self.own(step, &attempt);
        self.follow(attempt, next)
    }

    fn after_commit(&mut self, answer: &Answer) -> Action {
        let server = self.settings.server;
        let code = match answer {
            Answer::Done { .. } => return Action::new(TENURE_CLIENT_FENCED_COMMITTED),
            Answer::Ended => return self.fail(Failure::Ended),
            Answer::Failed(reported) => PortableAttempt::code(server, reported),
            Answer::Cancelled | Answer::AlreadyOpen => "",
        };
        if !dialect::leaves_commit_unknown(server, code) {
            return self.fail(Failure::Client);
        }

        let lock = self.holder.name(0);
        let kind = TENURE_CLIENT_FENCED_COMMIT_UNKNOWN;
        self.roll_back(Ok(Action::outcome(kind, lock, dialect::COMMIT_UNKNOWN)))
    }

    fn fail(&mut self, failure: Failure) -> Action {
        self.roll_back(self.outcome_of(failure))
    }

    fn roll_back(&mut self, outcome: Outcome) -> Action {
        self.expect(Awaited::RollBackToEnd(outcome), Action::new(TENURE_CLIENT_FENCED_ROLL_BACK))
    }

    fn expect(&mut self, awaited: Awaited, action: Action) -> Action {
        self.awaited = awaited;
        action
    }

    fn outcome_of(&self, failure: Failure) -> Outcome {
        outcome_of(failure, self.holder.name(failure.claim()))
    }

    fn advance(&self, attempt: &mut PortableAttempt, response: Response<'_>) -> Next {
        let step = attempt.next(&self.call(), response);
        self.own(step, attempt)
    }

    fn own(&self, step: Step<'_>, attempt: &PortableAttempt) -> Next {
        match step {
            Step::Send(next) => Next::Send(statement::send(next, attempt, &self.settings)),
            Step::RunBlock(transaction) => Next::RunBlock(transaction),
            Step::Commit => Next::Commit,
            Step::CommitAndContinue(progress) => Next::CommitAndContinue(progress),
            Step::RollBackAndContinue(progress) => Next::RollBackAndContinue(progress),
            Step::Fail(failure) => Next::Fail(failure),
        }
    }

    fn call(&self) -> Call<'_> {
        let Settings { server, isolation, idle_timeout, .. } = self.settings;
        Call {
            dialect: server.dialect(),
            claims: self.holder.claims(),
            isolation: isolation.filter(|_| server == Server::Postgres).map(|it| it.isolation),
            idle_timeout,
            enclosing: &self.enclosing,
            is_in_test_transaction: false,
        }
    }
}
