//! The ticket of a detached lease.

use pyo3::prelude::*;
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

    // Returns the ticket's secret text.
    fn expose(&self) -> &str {
        self.0.expose()
    }

    // Extends the lease, and completes with the seconds for which the caller can rely on it.
    fn extend(&self, store: &Store, ttl: Option<f64>) -> Operation {
        let store = store.0.clone();
        let ticket = self.0.clone();
        Operation::new(async move {
            Ok(ticket::extend(&store, &ticket, ttl.map(duration)).await?.as_secs_f64())
        })
    }

    fn release(&self, store: &Store) -> Operation {
        let store = store.0.clone();
        let ticket = self.0.clone();
        Operation::new(async move { Ok(ticket::release(&store, &ticket).await?) })
    }
}
