//! Connects to a store on first use, once for all threads and tasks.

use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicU64, Ordering},
};

use pyo3::{prelude::*, types::PyType};
use tenure::Client;
use tokio::sync::{Mutex, watch};

use crate::{
    error::{Error, Result},
    operation::Operation,
    store::Store,
};

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Connector(Arc<Attempts>);

// The state that all callers of `connect` share.
struct Attempts {
    address: String,
    client: OnceLock<Client>,
    /// The error of the last failed attempt. The mutex is held during an attempt.
    failure: Mutex<Option<Error>>,
    // How many attempts have ended, with or without success.
    completed: AtomicU64,
    closed: watch::Sender<bool>,
}

#[pymethods]
impl Connector {
    #[new]
    fn new(address: &str) -> Self {
        Self(Arc::new(Attempts {
            address: Client::absolute_address(address),
            client: OnceLock::new(),
            failure: Mutex::new(None),
            completed: AtomicU64::new(0),
            closed: watch::Sender::new(false),
        }))
    }

    /// A copy has the same absolute address, and makes its own attempts.
    fn __reduce__<'py>(&self, py: Python<'py>) -> (Bound<'py, PyType>, (String,)) {
        (py.get_type::<Self>(), (self.0.address.clone(),))
    }

    /// Callers that wait for an attempt share its failure. The next caller tries again.
    fn connect(&self) -> Operation {
        let attempts = Arc::clone(&self.0);
        let earlier = attempts.completed.load(Ordering::Relaxed);
        let mut closed = attempts.closed.subscribe();
        Operation::new(async move {
            tokio::select! {
                biased;
                _ = closed.wait_for(|closed| *closed) => Err(Error::closed()),
                connected = attempts.connect(earlier) => connected.map(Store),
            }
        })
    }

    /// Makes the attempt in progress and all later ones fail, and closes the store of an earlier
    /// one.
    fn close(&self) -> Operation {
        self.0.closed.send_replace(true);
        let closing = self.0.client.get().map(Client::close);
        Operation::new(async move {
            if let Some(closing) = closing {
                closing.await;
            }
            Ok(None::<()>)
        })
    }
}

impl Attempts {
    /// Returns the client, and makes an attempt if needed. `earlier` is the number of attempts that
    /// had been completed when the caller arrived.
    async fn connect(&self, earlier: u64) -> Result<Client> {
        let mut failure = self.failure.lock().await;
        if let Some(client) = self.client.get() {
            return Ok(client.clone());
        }
        let has_waited_for_attempt = self.completed.load(Ordering::Relaxed) != earlier;
        if has_waited_for_attempt && let Some(error) = failure.as_ref() {
            return Err(error.clone());
        }

        let result = tenure::connect(self.address.clone()).await;
        self.completed.fetch_add(1, Ordering::Relaxed);
        let client = match result {
            Ok(client) => client,
            Err(error) => {
                let error = Error::from(error);
                *failure = Some(error.clone());
                return Err(error);
            }
        };
        let client = self.client.get_or_init(|| client);
        // `close` on another thread may have found no client yet.
        if *self.closed.borrow() {
            drop(client.close());
        }
        Ok(client.clone())
    }
}
