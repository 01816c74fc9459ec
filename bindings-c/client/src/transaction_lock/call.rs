//! Gives the host the dialect's rounds, one statement at a time.

use std::{collections::VecDeque, fmt::Display};

use tenure::LockName;
use tenure_dialects::postgres::transaction_lock::{
    BUSY, Evidence, Key, Refusal, Reply, Request, Round, Step,
};
use tenure_support::transaction_log::{Outcome, TransactionLog};
use tokio::time::Instant;

use crate::{
    error::{Error, Result},
    status::tenure_client_status::{
        self, TENURE_CLIENT_BUSY, TENURE_CLIENT_CANCELLED, TENURE_CLIENT_INVALID_ARGUMENT,
        TENURE_CLIENT_OTHER, TENURE_CLIENT_UNSAFE_SETTINGS, TENURE_CLIENT_UNSUPPORTED,
    },
};

/// One call that locks a transaction.
pub(super) struct Call {
    request: Request,
    /// How messages name the lock.
    label: String,
    started: Instant,
    /// It is `None` once the call has an outcome.
    log: Option<TransactionLog>,
    stage: Stage,
    /// The rest of the current round.
    statements: VecDeque<String>,
}

/// The result of the last statement.
pub(super) struct Answer {
    pub(super) sent: Sent,
    pub(super) cell: String,
    pub(super) is_cancelled: bool,
    pub(super) is_in_transaction: bool,
}

/// What became of a statement.
#[derive(Clone, Copy)]
pub(super) enum Sent {
    Done,
    Failed,
    Ended,
    OtherDatabase,
}

/// What the host does next.
pub(super) enum Action {
    Query(String),
    Held,
    OwnError,
}

/// What the current round is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    NotStarted,
    FirstTry,
    LaterTry,
    FindingHolder,
}

impl Call {
    pub(super) fn new(request: Request, name: Option<&LockName>) -> Self {
        let label = match (name, request.key) {
            (Some(name), _) => format!("lock \"{}\"", name.excerpt()),
            (None, Key::Number(number)) => format!("lock {number}"),
            (None, Key::Pair(first, second)) => format!("lock ({first}, {second})"),
        };
        let lock = name.map_or_else(|| request.key.to_string(), LockName::to_string);

        Self {
            request,
            label,
            started: Instant::now(),
            log: Some(TransactionLog::begin(lock)),
            stage: Stage::NotStarted,
            statements: VecDeque::new(),
        }
    }

    /// Returns the action that follows `answer`, and logs the request event at an outcome.
    pub(super) fn step(&mut self, answer: &Answer) -> Result<Action> {
        let mut log = self.log.take().ok_or_else(|| Error::argument("the call has ended"))?;
        let action = self.follow(answer, &mut log);

        match &action {
            Ok(Action::Query(_)) => self.log = Some(log),
            Ok(Action::Held) => log.end(Outcome::Granted),
            Err(error) if error.status == TENURE_CLIENT_BUSY => log.end(Outcome::Busy),
            Err(error) if error.status == TENURE_CLIENT_CANCELLED => log.end(Outcome::Cancelled),
            Ok(Action::OwnError) | Err(_) => log.end(Outcome::Failed),
        }
        action
    }

    fn follow(&mut self, answer: &Answer, log: &mut TransactionLog) -> Result<Action> {
        match answer.sent {
            Sent::Done => {}
            // The cancellation may have interrupted the statement, or rolled the transaction back.
            Sent::Failed | Sent::Ended if answer.is_cancelled => return Err(self.cancelled()),
            Sent::Failed => return Ok(Action::OwnError),
            Sent::Ended => return Err(self.refused(Refusal::NoTransaction)),
            Sent::OtherDatabase => {
                let message = format!("{} {}", Refusal::OtherDatabase, answer.cell);
                return Err(self.error(TENURE_CLIENT_UNSUPPORTED, message));
            }
        }

        // A round is always completed, because its statements change a setting and restore it.
        if let Some(statement) = self.statements.pop_front() {
            return Ok(Action::Query(statement));
        }

        let mut step = self.end_round(answer, log);
        loop {
            match step {
                Step::Send(_) | Step::Warn(_) if answer.is_cancelled => {
                    return Err(self.cancelled());
                }
                Step::Send(round) if self.stage == Stage::NotStarted => {
                    return Ok(self.begin_round(round, Stage::FirstTry));
                }
                Step::Send(round) => return Ok(self.begin_round(round, Stage::LaterTry)),
                Step::Warn(round) => {
                    if log.become_overdue() {
                        return Ok(self.begin_round(round, Stage::FindingHolder));
                    }
                    step = self.request.after_warning(self.started.elapsed());
                }
                Step::Held => return Ok(Action::Held),
                Step::Busy => return Err(self.error(TENURE_CLIENT_BUSY, BUSY)),
                Step::Refuse(refusal) => return Err(self.refused(refusal)),
            }
        }
    }

    fn begin_round(&mut self, round: Round, stage: Stage) -> Action {
        self.stage = stage;
        self.statements = round.statements().map(|statement| statement.to_string()).collect();
        Action::Query(self.statements.pop_front().unwrap_or_default())
    }

    fn end_round(&mut self, answer: &Answer, log: &TransactionLog) -> Step {
        let elapsed = self.started.elapsed();
        let has_status = self.request.evidence == Evidence::Status;

        match self.stage {
            Stage::NotStarted => Step::Send(self.request.first()),
            Stage::FirstTry | Stage::LaterTry => self.request.next(Reply {
                cell: &answer.cell,
                is_first: self.stage == Stage::FirstTry,
                is_in_transaction: has_status.then_some(answer.is_in_transaction),
                elapsed,
            }),
            Stage::FindingHolder => {
                log.warn(&answer.cell, elapsed);
                self.request.after_warning(elapsed)
            }
        }
    }

    fn cancelled(&self) -> Error {
        self.error(TENURE_CLIENT_CANCELLED, "the wait was cancelled")
    }

    fn refused(&self, refusal: Refusal) -> Error {
        let status = match refusal {
            Refusal::Standby | Refusal::Yugabyte => TENURE_CLIENT_UNSAFE_SETTINGS,
            Refusal::NoTransaction | Refusal::RepeatableRead | Refusal::Serializable => {
                TENURE_CLIENT_INVALID_ARGUMENT
            }
            Refusal::Garbled | Refusal::Pool | Refusal::OtherDatabase | _ => TENURE_CLIENT_OTHER,
        };
        self.error(status, refusal)
    }

    fn error(&self, status: tenure_client_status, message: impl Display) -> Error {
        Error::new(status, format!("{}: {message}", self.label))
    }
}
