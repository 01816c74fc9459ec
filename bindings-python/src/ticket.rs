//! The ticket of a detached lease.

use std::convert::Infallible;

use pyo3::{prelude::*, types::PyString};
use tenure::ticket;

use crate::{convert::duration, error::Result, operation::Operation, store::Store};

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Ticket(tenure::Ticket);

#[pymethods]
impl Ticket {
    #[new]
    fn new(text: &[u8]) -> Result<Self> {
        Ok(Self(tenure::Ticket::parse(text)?))
    }

    #[getter]
    fn name(&self) -> &[u8] {
        self.0.name().as_bytes()
    }

    #[getter]
    fn token(&self) -> u64 {
        self.0.token().get()
    }

    fn expose(&self) -> &str {
        self.0.expose()
    }

    fn extend(&self, store: &Store, ttl: Option<f64>) -> Operation {
        let (store, ticket) = (store.0.clone(), self.0.clone());
        Operation::new(async move {
            Ok(ticket::extend(&store, &ticket, ttl.map(duration)).await?.as_secs_f64())
        })
    }

    fn release(&self, store: &Store) -> Operation {
        let (store, ticket) = (store.0.clone(), self.0.clone());
        Operation::new(async move { Ok(ticket::release(&store, &ticket).await?) })
    }
}

/// The result of a detach. It releases the lease unless it becomes the ticket's text in Python.
pub(crate) struct Unclaimed(pub(crate) Box<dyn FnOnce() -> tenure::Ticket + Send>);

impl<'py> IntoPyObject<'py> for Unclaimed {
    type Target = PyString;
    type Output = Bound<'py, PyString>;
    type Error = Infallible;

    fn into_pyobject(self, py: Python<'py>) -> std::result::Result<Self::Output, Infallible> {
        Ok(PyString::new(py, self.0().expose()))
    }
}
