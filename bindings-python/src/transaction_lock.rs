//! The dialect of a transaction's lock. `tenure._transaction_lock` does the I/O.

use pyo3::{exceptions::PyRuntimeError, prelude::*, types::PyInt};
use tenure::{ErrorKind, Excerpt};
use tenure_dialects::postgres::transaction_lock::{
    BUSY, Evidence, IsHeld, Key, Refusal, Reply, Request, Round, Step,
};

use crate::{convert::duration, error::Error};

/// One call that locks a transaction.
#[pyclass(module = "tenure._native")]
pub(crate) struct TransactionLock {
    request: Request,
    /// How messages name the lock.
    label: String,
}

#[pymethods]
impl TransactionLock {
    #[classattr]
    const HELD: &'static str = IsHeld::YES;

    /// `numbers` is the key if there is no `name`.
    #[new]
    fn new(
        name: Option<&[u8]>,
        numbers: Vec<Bound<'_, PyInt>>,
        timeout: Option<f64>,
        is_cancellable: bool,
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
            is_shared: false,
            timeout: timeout.map(duration),
            is_cancellable,
            evidence: Evidence::Setting,
            warn_after: None,
        };
        Ok(Self { request, label })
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
        &self,
        cell: &str,
        is_first: bool,
        is_in_transaction: Option<bool>,
        elapsed: f64,
    ) -> PyResult<Vec<String>> {
        let label = &self.label;
        let reply = Reply { cell, is_first, is_in_transaction, elapsed: duration(elapsed) };
        match self.request.next(reply) {
            Step::Send(round) | Step::Warn(round) => Ok(texts(round)),
            Step::Held => Ok(Vec::new()),
            Step::Busy => Err(Error::new(ErrorKind::Busy, format!("{label}: {BUSY}")).into()),
            Step::Refuse(refusal @ (Refusal::Standby | Refusal::Yugabyte)) => {
                Err(Error::new(ErrorKind::UnsafeSettings, format!("{label}: {refusal}")).into())
            }
            Step::Refuse(refusal) => Err(PyRuntimeError::new_err(format!("{label}: {refusal}"))),
        }
    }
}

fn texts(round: Round) -> Vec<String> {
    round.statements().map(|statement| statement.to_string()).collect()
}
