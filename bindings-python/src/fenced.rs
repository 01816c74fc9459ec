//! The queue and the dialect of fenced transactions. `tenure._fenced` does the I/O.

use std::{sync::Mutex, time::Duration};

use pyo3::{
    exceptions::{PyRuntimeError, PyValueError},
    prelude::*,
    pybacked::{PyBackedBytes, PyBackedStr},
    types::PyInt,
};
use self_cell::self_cell;
use tenure::{FenceError, LockName, Token};
use tenure_dialects::fenced::{
    self as dialect, Answer, Attempt, Call, Claim, Commits, Error, Isolation, Progress, Server,
    Stage, Step,
};
use tenure_support::{fenced_queue, locked};

use crate::{convert::duration, operation::Operation, store::to_token};

/// The name of a step, and for a statement its text and values. A failure has its message as the text,
/// and its kind and the index of its claim as the values. A rollback's value is the stage of the next
/// transaction.
type RawStep = (&'static str, String, Vec<String>);

/// The fenced transactions of one lease, or of one name's received tokens, on one database.
#[pyclass(frozen, weakref, module = "tenure._native")]
#[derive(Default)]
pub(crate) struct FencedQueue(fenced_queue::FencedQueue);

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
        Self(fenced_queue::FencedQueue::of_name(key.as_bytes()))
    }

    #[getter]
    fn has_installed(&self) -> bool {
        self.0.has_installed()
    }

    fn note_token(&self, token: &Bound<'_, PyInt>) -> crate::error::Result<()> {
        self.0.note_token(to_token(token)?);
        Ok(())
    }

    fn join(&self, timeout: f64) -> FencedPlace {
        FencedPlace(self.0.join(duration(timeout)))
    }
}

// One call's place in the queue.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct FencedPlace(fenced_queue::Place);

#[pymethods]
impl FencedPlace {
    fn wait(&self) -> Operation {
        let waiting = self.0.wait();
        Operation::new(async move { Ok(FencedTurn(Mutex::new(Some(waiting.await)))) })
    }

    fn remaining(&self) -> f64 {
        self.0.remaining().as_secs_f64()
    }

    fn timeout_message(&self) -> &'static str {
        self.0.timeout_message()
    }
}

// A call's right to run, which it keeps until `end`. The next call in the queue waits for it.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct FencedTurn(Mutex<Option<fenced_queue::Turn>>);

#[pymethods]
impl FencedTurn {
    #[getter]
    fn has_ended(&self) -> bool {
        locked(&self.0).is_none()
    }

    fn begin_block(&self) {
        if let Some(turn) = &*locked(&self.0) {
            turn.begin_block();
        }
    }

    fn end(&self) {
        *locked(&self.0) = None;
    }
}

/// One call, which takes one or more transactions.
#[pyclass(module = "tenure._native")]
pub(crate) struct FencedCall {
    settings: Settings,
    progress: Progress,
    attempt: Option<Attempt>,
}

/// What a [`Call`] borrows.
struct Settings {
    server: Server,
    claims: Claims,
    isolation: Option<Isolation>,
    idle_timeout: Option<Duration>,
    is_in_test_transaction: bool,
}

type ClaimList<'a> = Vec<Claim<'a>>;

self_cell!(
    /// Each resource's name and the token to check for it. Every statement needs the whole list, so
    /// it is built once.
    struct Claims {
        owner: Vec<(PyBackedBytes, Token)>,
        #[covariant]
        dependent: ClaimList,
    }
);

#[pymethods]
impl FencedCall {
    #[classattr]
    const DEFAULT_TIMEOUT_IN_TTLS: u32 = dialect::DEFAULT_TIMEOUT_IN_TTLS;

    #[classattr]
    const DEFAULT_TIMEOUT_WITHOUT_LEASE: f64 = dialect::DEFAULT_TIMEOUT_WITHOUT_LEASE.as_secs_f64();

    #[classattr]
    const WAIT_SLICE: f64 = dialect::WAIT_SLICE.as_secs_f64();

    #[classattr]
    const COMMIT_UNKNOWN: &'static str = dialect::COMMIT_UNKNOWN;

    #[classattr]
    const READER: &'static str = dialect::READER;

    /// Returns the message of an error that the client can detect without a statement.
    #[staticmethod]
    fn message(error: &str) -> PyResult<String> {
        let error = match error {
            "nested" => Error::Nested,
            "aborted" => Error::Aborted,
            "ended" => Error::Ended,
            _ => return Err(PyValueError::new_err("unknown error")),
        };
        Ok(error.to_string())
    }

    /// Returns what a lost lease's error says about its fenced transactions.
    #[staticmethod]
    fn describe_commits(committed: u64, is_unknown: bool) -> String {
        let committed = committed.try_into().unwrap_or(u32::MAX);
        Commits { committed, is_unknown }.to_string()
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
        server: &str,
        tokens: Vec<(PyBackedBytes, u64)>,
        isolation: Option<&str>,
        idle_timeout: Option<f64>,
        is_in_test_transaction: bool,
        has_installed: bool,
    ) -> PyResult<Self> {
        let to_token = |(name, number)| Some((name, Token::new(number)?));
        let tokens = tokens.into_iter().map(to_token).collect::<Option<_>>();
        let tokens = tokens.ok_or_else(|| PyValueError::new_err("a token is out of range"))?;
        let claims = Claims::new(tokens, |tokens| {
            tokens.iter().map(|(name, token)| Claim { name, token: *token }).collect()
        });
        let settings = Settings {
            server: to_server(server)?,
            claims,
            isolation: isolation.map(to_isolation).transpose()?,
            idle_timeout: idle_timeout.map(duration),
            is_in_test_transaction,
        };

        let stage = if has_installed { Stage::Work } else { Stage::Install };
        Ok(Self { settings, progress: stage.into(), attempt: None })
    }

    /// Returns the first step of the next transaction.
    fn start(&mut self, place: &FencedPlace) -> RawStep {
        let call = self.settings.call();
        self.progress.newest_token = place.0.newest_token();
        let (attempt, step) = Attempt::start(&call, self.progress, place.0.remaining());
        self.attempt = Some(attempt);
        to_raw(step, &mut self.progress)
    }

    fn answered(&mut self, cells: Vec<PyBackedStr>, is_autocommit: bool) -> PyResult<RawStep> {
        let row: Vec<&str> = cells.iter().map(|cell| &**cell).collect();
        self.advance(|attempt, call| attempt.next(call, Answer::Done { row: &row, is_autocommit }))
    }

    fn failed(&mut self, code: &str) -> PyResult<RawStep> {
        self.advance(|attempt, call| attempt.next(call, Answer::Error(code)))
    }

    fn after_block(&mut self) -> PyResult<RawStep> {
        self.advance(Attempt::after_block)
    }

    fn leaves_commit_unknown(&self, code: &str) -> bool {
        dialect::leaves_commit_unknown(self.settings.server, code)
    }
}

impl FencedCall {
    fn advance(
        &mut self,
        next: impl for<'a> FnOnce(&mut Attempt, &Call<'a>) -> Step<'a>,
    ) -> PyResult<RawStep> {
        let attempt = self.attempt.as_mut();
        let attempt = attempt.ok_or_else(|| PyRuntimeError::new_err("no attempt has started"))?;
        let step = next(attempt, &self.settings.call());
        Ok(to_raw(step, &mut self.progress))
    }
}

impl Settings {
    fn call(&self) -> Call<'_> {
        Call {
            dialect: self.server.dialect(),
            claims: self.claims.borrow_dependent(),
            isolation: self.isolation,
            idle_timeout: self.idle_timeout,
            enclosing: &[],
            is_in_test_transaction: self.is_in_test_transaction,
        }
    }
}

/// Converts a step, and keeps its progress for the next transaction.
fn to_raw(step: Step<'_>, progress: &mut Progress) -> RawStep {
    let name = match step {
        Step::Send(statement) => {
            let values = statement.values().map(|value| value.to_string()).collect();
            return ("send", statement.to_string(), values);
        }
        Step::Fail(error) => return failure(error),
        Step::RunBlock(_) => "run_block",
        Step::Commit => "commit",
        Step::CommitAndContinue(next) => {
            *progress = next;
            "commit_and_continue"
        }
        Step::RollBackAndContinue(next) => {
            *progress = next;
            let stage = if next.stage == Stage::Install { "install" } else { "work" };
            return ("roll_back_and_continue", String::new(), vec![stage.to_owned()]);
        }
    };
    (name, String::new(), Vec::new())
}

fn failure(error: Error) -> RawStep {
    let kind = match error {
        Error::Stale { .. } => "stale",
        Error::Blocked { .. } => "timeout",
        Error::NameTooLong { .. } => "invalid_argument",
        Error::NotInitialised => "not_initialised",
        Error::Permission => "permission",
        Error::Client => "client",
        Error::Nested
        | Error::AlreadyOpen
        | Error::NoTransaction
        | Error::InstallUndone
        | Error::Aborted
        | Error::Ended
        | Error::Garbled => "misuse",
    };
    let message = if let Error::Stale { stale, .. } = error {
        FenceError::Stale(stale).to_string()
    } else {
        error.to_string()
    };
    ("fail", message, vec![kind.to_owned(), error.claim().to_string()])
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
