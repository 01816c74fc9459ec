//! Connects once for all the threads and tasks that use a store first.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use pyo3::prelude::*;
use tenure::Client;
use tokio::sync::Mutex;

use crate::{
    error::{Error, Result},
    operation::Operation,
    store::Store,
};

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Connector(Arc<Attempts>);

struct Attempts {
    address: String,
    /// Locked during an attempt.
    latest: Mutex<Option<Result<Client>>>,
    completed: AtomicU64,
}

#[pymethods]
impl Connector {
    #[new]
    fn new(address: String) -> Self {
        Self(Arc::new(Attempts { address, latest: Mutex::new(None), completed: AtomicU64::new(0) }))
    }

    /// Callers that wait for an attempt share its failure. The next caller tries again.
    fn connect(&self) -> Operation {
        let attempts = Arc::clone(&self.0);
        let earlier = attempts.completed.load(Ordering::Relaxed);
        Operation::new(async move {
            let mut latest = attempts.latest.lock().await;
            let is_new = attempts.completed.load(Ordering::Relaxed) != earlier;
            if let Some(result) = latest.clone().filter(|result| is_new || result.is_ok()) {
                return result.map(Store);
            }
            let result = tenure::connect(attempts.address.clone()).await.map_err(Error::from);
            attempts.completed.fetch_add(1, Ordering::Relaxed);
            latest.insert(result).clone().map(Store)
        })
    }
}
