//! The dialect of a transaction's lock. `tenure._transaction_lock` does the I/O.

use std::{mem, time::Duration};

use pyo3::{exceptions::PyRuntimeError, prelude::*, types::PyInt};
use tenure::{ErrorKind, Excerpt};
use tenure_dialects::postgres::transaction_lock::{
    BUSY, Evidence, IsHeld, Key, LONG_WAIT, Refusal, Reply, Request, Round, Step,
};
use tenure_support::transaction_log::{Outcome, TransactionLog};

use crate::{convert::duration, error::Error};

/// One call that locks a transaction.
#[pyclass(module = "tenure._native")]
pub(crate) struct TransactionLock {
    request: Request,
    /// How messages name the lock.
    label: String,
    /// It is `None` once the call has ended.
    log: Option<TransactionLog>,
    /// Whether the round in progress returns the holder, for the warning.
    is_finding_holder: bool,
    /// Whether the wait has been long enough for a warning.
    #[pyo3(get)]
    is_overdue: bool,
}

#[pymethods]
impl TransactionLock {
    #[classattr]
    const HELD: &'static str = IsHeld::YES;

    /// `numbers` is the key if there is no `name`. `warns` is whether a warning would be logged.
    #[new]
    fn new(
        name: Option<&[u8]>,
        numbers: Vec<Bound<'_, PyInt>>,
        is_shared: bool,
        timeout: Option<f64>,
        is_cancellable: bool,
        warns: bool,
    ) -> PyResult<Self> {
        // A number that does not even fit here is out of range too.
        let numbers: Vec<_> =
            numbers.into_iter().map(|number| number.extract().unwrap_or(i128::MAX)).collect();
        let key = name.map_or_else(|| Key::of_numbers(&numbers), Key::of_name);
        let key = key.map_err(|invalid| Error::new(ErrorKind::InvalidArgument, invalid))?;

        let label = match (name, key) {
            (Some(name), _) => format!("lock '{}'", Excerpt::of(name)),
            (None, Key::Number(number)) => format!("lock {number}"),
            (None, Key::Pair(first, second)) => format!("lock ({first}, {second})"),
        };
        let request = Request {
            key,
            is_shared,
            timeout: timeout.map(duration),
            is_cancellable,
            evidence: Evidence::Setting,
            warn_after: warns.then_some(LONG_WAIT),
        };

        let lock = name.map_or_else(|| key.to_string(), |name| name.escape_ascii().to_string());
        let log = Some(TransactionLog::begin(lock));
        Ok(Self { request, label, log, is_finding_holder: false, is_overdue: false })
    }

    #[staticmethod]
    fn pool_message() -> String {
        Refusal::Pool.to_string()
    }

    #[staticmethod]
    fn other_database_message(name: &str) -> String {
        format!("{} {name}", Refusal::OtherDatabase)
    }

    /// Returns a statement whose cell is `HELD` if the session already holds the lock.
    fn is_held_statement(&self) -> String {
        self.request.is_held().to_string()
    }

    /// Returns the statements of the first round. `has_status` is whether the client tells if a
    /// transaction is open.
    fn first(&mut self, has_status: bool) -> Vec<String> {
        if has_status {
            self.request.evidence = Evidence::Status;
        }
        texts(self.request.first())
    }

    /// Returns the statements of the next round, or none if the lock is held.
    fn next(
        &mut self,
        cell: &str,
        is_first: bool,
        is_in_transaction: Option<bool>,
        elapsed: f64,
    ) -> PyResult<Vec<String>> {
        let elapsed = duration(elapsed);
        let step = if mem::take(&mut self.is_finding_holder) {
            if let Some(log) = &self.log {
                log.warn(cell, elapsed);
            }
            self.request.after_warning(elapsed)
        } else {
            self.request.next(Reply { cell, is_first, is_in_transaction, elapsed })
        };
        self.statements_of(step, elapsed)
    }

    /// Logs the request event. An `outcome` that is not known counts as `failed`.
    fn end(&mut self, outcome: &str) {
        let Some(log) = self.log.take() else { return };
        log.end(match outcome {
            "granted" => Outcome::Granted,
            "busy" => Outcome::Busy,
            "cancelled" => Outcome::Cancelled,
            _ => Outcome::Failed,
        });
    }
}

impl TransactionLock {
    fn statements_of(&mut self, step: Step, elapsed: Duration) -> PyResult<Vec<String>> {
        let label = &self.label;
        match step {
            Step::Send(round) => Ok(texts(round)),
            Step::Warn(round) => self.become_overdue(round, elapsed),
            Step::Held => Ok(Vec::new()),
            Step::Busy => Err(Error::new(ErrorKind::Busy, format!("{label}: {BUSY}")).into()),
            Step::Refuse(refusal @ (Refusal::Standby | Refusal::Yugabyte)) => {
                Err(Error::new(ErrorKind::UnsafeSettings, format!("{label}: {refusal}")).into())
            }
            Step::Refuse(refusal) => Err(PyRuntimeError::new_err(format!("{label}: {refusal}"))),
        }
    }

    /// Returns the statements of `find_holder`, unless the warning is left out.
    fn become_overdue(&mut self, find_holder: Round, elapsed: Duration) -> PyResult<Vec<String>> {
        self.is_overdue = true;
        self.is_finding_holder = self.log.as_mut().is_some_and(TransactionLog::become_overdue);
        if self.is_finding_holder {
            return Ok(texts(find_holder));
        }

        let step = self.request.after_warning(elapsed);
        self.statements_of(step, elapsed)
    }
}

fn texts(round: Round) -> Vec<String> {
    round.statements().map(|statement| statement.to_string()).collect()
}
