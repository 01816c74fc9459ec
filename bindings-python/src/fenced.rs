//! The queue and the machine of fenced transactions. `tenure._fenced` does the I/O.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use pyo3::{
    exceptions::PyValueError,
    prelude::*,
    pybacked::{PyBackedBytes, PyBackedStr},
    types::PyInt,
};
use self_cell::self_cell;
use tenure::{FenceError, LockName, Token};
use tenure_dialects::fenced::{COMMIT_UNKNOWN, Error};
use tenure_support::{
    fenced::{
        self, Action, Answer, Claim, CommitCount, Ending, Holder, Isolation, LeaseState, Outcome,
        QueuedCall, READER, Request, Server, Stage,
    },
    locked,
};

use crate::{convert::duration, operation::Operation, store::to_token};

/// The fenced transactions of one lease, or of one name's received tokens.
#[pyclass(frozen, module = "tenure._native")]
#[derive(Default)]
pub(crate) struct FencedQueue(fenced::FencedQueue);

#[pymethods]
impl FencedQueue {
    #[new]
    fn new() -> Self {
        Self::default()
    }

    /// Returns the queue of the calls without a lease that have this key. Its registry is locked only
    /// under the GIL, so a fork cannot leave it locked.
    #[staticmethod]
    fn of_name(key: &str) -> Self {
        Self(fenced::FencedQueue::of_name(key.as_bytes()))
    }

    #[getter]
    fn id(&self) -> usize {
        self.0.id()
    }

    fn wait(&self) -> Operation {
        let waiting = self.0.wait();
        Operation::new(async move { Ok(FencedTurn(Mutex::new(Some(waiting.await)))) })
    }
}

// A call's right to run, which it keeps until `end`. The next call in the queue waits for it.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct FencedTurn(Mutex<Option<fenced::Turn>>);

#[pymethods]
impl FencedTurn {
    #[getter]
    fn has_ended(&self) -> bool {
        locked(&self.0).is_none()
    }

    fn end(&self) {
        *locked(&self.0) = None;
    }
}

// A block that is running, for the calls inside it.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct OpenBlock(Arc<fenced::OpenBlock>);

/// What the host does next.
#[pyclass(frozen, get_all, module = "tenure._native")]
#[derive(Default)]
pub(crate) struct FencedAction {
    kind: &'static str,
    /// The stage of a `begin`, or the outcome of an `end`.
    detail: &'static str,
    /// A statement, the first one of a `begin`, or the message of an `end`.
    text: String,
    values: Vec<String>,
    seconds: f64,
    /// The name of the lock that an `end` is about.
    lock: Vec<u8>,
}

/// The attributes of a call's `Holder` that its request needs.
#[derive(FromPyObject)]
struct HolderFields<'py> {
    claims: Vec<(PyBackedBytes, u64)>,
    queue: PyRef<'py, FencedQueue>,
    ttl: Option<f64>,
    time_limit: Option<Bound<'py, PyAny>>,
}

/// The attributes of `Options`.
#[derive(FromPyObject)]
struct Options {
    server: PyBackedStr,
    database: u64,
    isolation: Option<PyBackedStr>,
    timeout: Option<f64>,
    idle_timeout: Option<f64>,
    is_in_test_transaction: bool,
}

/// One call, which takes one or more transactions.
#[pyclass(module = "tenure._native")]
pub(crate) struct FencedCall(Call);

self_cell!(
    struct Call {
        owner: Vec<(PyBackedBytes, u64)>,
        #[covariant]
        dependent: QueuedCall,
    }
);

#[pymethods]
impl FencedCall {
    #[classattr]
    const COMMIT_UNKNOWN: &'static str = COMMIT_UNKNOWN;

    #[classattr]
    const READER: &'static str = READER;

    /// Returns the message of an error that the client can detect without a statement.
    #[staticmethod]
    fn message(error: &str) -> PyResult<String> {
        let error = match error {
            "aborted" => Error::Aborted,
            "ended" => Error::Ended,
            _ => return Err(PyValueError::new_err("unknown error")),
        };
        Ok(error.to_string())
    }

    /// Returns the end of a lost lease's message, which is about its fenced transactions.
    #[staticmethod]
    fn describe_commits(committed: u64, is_unknown: bool) -> String {
        let committed = committed.try_into().unwrap_or(u32::MAX);
        CommitCount { has_calls: true, committed, is_unknown }.to_string()
    }

    /// Refuses a name or a token that no lock can have.
    #[staticmethod]
    fn check_claim(name: &[u8], token: &Bound<'_, PyInt>) -> crate::error::Result<()> {
        LockName::new(name)?;
        to_token(token)?;
        Ok(())
    }

    #[new]
    fn new(
        holder: HolderFields<'_>,
        options: Options,
        open: Vec<PyRef<'_, OpenBlock>>,
    ) -> PyResult<Self> {
        let queue = &holder.queue.0;
        let kind = holder.ttl.map_or(Holder::Remote, |ttl| queue.lease(duration(ttl)));
        let open: Vec<_> = open.iter().map(|block| Arc::clone(&block.0)).collect();

        let call = Call::try_new(holder.claims, |claims| {
            let request = Request {
                database: Some(options.database),
                isolation: options.isolation.as_deref().map(to_isolation).transpose()?,
                timeout: options.timeout.map(duration),
                idle_timeout: options.idle_timeout.map(duration),
                can_stop_block: holder.time_limit.is_some(),
                is_in_test_transaction: options.is_in_test_transaction,
                ..Request::new(kind, to_claims(claims)?, to_server(&options.server)?)
            };
            PyResult::Ok(QueuedCall::new(request, queue, &open))
        });
        call.map(Self)
    }

    /// The queue in which it waits.
    #[getter]
    fn queue(&self) -> FencedQueue {
        FencedQueue(self.0.borrow_dependent().queue.clone())
    }

    fn open_block(&self) -> OpenBlock {
        OpenBlock(self.0.borrow_dependent().open_block())
    }

    fn done(&mut self, lease: &str) -> FencedAction {
        self.step(to_state(lease), Answer::DONE)
    }

    fn failed(&mut self, lease: &str, code: &str) -> FencedAction {
        self.step(to_state(lease), Answer::Failed(code))
    }

    fn cancelled(&mut self, lease: &str) -> FencedAction {
        self.step(to_state(lease), Answer::Cancelled)
    }

    /// This takes no state of the lease, because the host prepares its client for the block, and only
    /// then reads that.
    fn answered(&mut self, cells: Vec<PyBackedStr>, is_autocommit: bool) -> FencedAction {
        let row: Vec<&str> = cells.iter().map(|cell| &**cell).collect();
        self.step(LeaseState::Held, Answer::Done { row: &row, is_autocommit })
    }
}

impl FencedCall {
    fn step(&mut self, lease: LeaseState, answer: Answer<'_>) -> FencedAction {
        match self.0.with_dependent_mut(|_, call| call.step(&|| lease, answer)) {
            Action::Wait(duration) => FencedAction::lasting("wait", duration),
            Action::Pause(duration) => FencedAction::lasting("pause", duration),
            Action::Begin { stage, first_statement } => {
                let detail = if stage == Stage::Install { "install" } else { "check" };
                FencedAction { detail, text: first_statement, ..FencedAction::new("begin") }
            }
            Action::Send(query) => {
                FencedAction { text: query.text, values: query.values, ..FencedAction::new("send") }
            }
            Action::RunBlock => FencedAction::new("run_block"),
            Action::CommitInstall => FencedAction::new("commit_install"),
            Action::Commit => FencedAction::new("commit"),
            Action::RollBack => FencedAction::new("roll_back"),
            Action::End(ending) => self.end(ending),
        }
    }

    fn end(&self, Ending { outcome, claim, message, .. }: Ending) -> FencedAction {
        let text = if let Outcome::Stale(stale) = outcome {
            FenceError::Stale(stale).to_string()
        } else {
            message
        };
        let lock = self.0.borrow_dependent().machine.claims()[claim].name.into();
        FencedAction { detail: name_of(outcome), text, lock, ..FencedAction::new("end") }
    }
}

impl FencedAction {
    fn new(kind: &'static str) -> Self {
        Self { kind, ..Self::default() }
    }

    fn lasting(kind: &'static str, duration: Duration) -> Self {
        Self { seconds: duration.as_secs_f64(), ..Self::new(kind) }
    }
}

const fn name_of(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Committed => "committed",
        Outcome::CommitUnknown => "commit_unknown",
        Outcome::Lost => "lost",
        Outcome::TimeLimit => "time_limit",
        Outcome::Stale(_) => "stale",
        Outcome::Timeout => "timeout",
        Outcome::NameTooLong => "invalid_argument",
        Outcome::NotInitialised => "not_initialised",
        Outcome::Permission => "permission",
        Outcome::ClientFailed => "client",
        Outcome::Cancelled | Outcome::BlockFailed | Outcome::NotCommitted | Outcome::Refused => {
            "misuse"
        }
    }
}

fn to_claims(tokens: &[(PyBackedBytes, u64)]) -> PyResult<Vec<Claim<'_>>> {
    let claims =
        tokens.iter().map(|(name, token)| Some(Claim { name, token: Token::new(*token)? }));
    claims.collect::<Option<_>>().ok_or_else(|| PyValueError::new_err("a token is out of range"))
}

fn to_state(name: &str) -> LeaseState {
    match name {
        "held" => LeaseState::Held,
        "past_time_limit" => LeaseState::PastTimeLimit,
        _ => LeaseState::Ended,
    }
}

fn to_server(name: &str) -> PyResult<Server> {
    match name {
        "postgresql" => Ok(Server::Postgres),
        "mysql" => Ok(Server::Mysql),
        "sqlite" => Ok(Server::Sqlite),
        _ => Err(PyValueError::new_err("unknown server")),
    }
}

fn to_isolation(name: &str) -> PyResult<Isolation> {
    match name {
        "READ UNCOMMITTED" => Ok(Isolation::ReadUncommitted),
        "READ COMMITTED" => Ok(Isolation::ReadCommitted),
        "REPEATABLE READ" => Ok(Isolation::RepeatableRead),
        "SERIALIZABLE" => Ok(Isolation::Serializable),
        _ => Err(PyValueError::new_err("unknown isolation level")),
    }
}
