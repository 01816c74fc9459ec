//! Opens connections one at a time, in a task that outlives the request.

use std::{fmt, sync::Arc, time::Duration};

use tenure_store::StoreError;
use tokio::{runtime::Handle, sync::Mutex, task::AbortHandle};

use crate::{mutex::locked, timeouts};

/// Opens connections one at a time, for a pool or for a single shared connection.
///
/// A connection is opened in a task of its own, so it is ready for the next request even if the
/// request that needed it has timed out. Dropping the gate ends that task.
#[derive(Debug, Default)]
pub struct ConnectGate {
    /// Held while a connection is being opened.
    opening: Arc<Mutex<()>>,
    runtime: Option<Handle>,
    /// The task that was started last, which is aborted when the gate is dropped.
    latest: std::sync::Mutex<Option<AbortHandle>>,
}

impl ConnectGate {
    /// Creates a gate that opens connections on `runtime`. The default is the caller's runtime.
    #[must_use]
    pub fn on(runtime: Handle) -> Self {
        Self { opening: Arc::default(), runtime: Some(runtime), latest: None.into() }
    }

    /// Returns the connection that `existing` finds, or waits up to `limit` for a new one.
    ///
    /// The future from `open` must bound its own duration, and must put its connection where
    /// `existing` finds it.
    ///
    /// # Errors
    ///
    /// The error of `open`, or a timeout. The caller's request has not been sent.
    pub async fn get_or_open<T, F>(
        &self,
        server: &(impl fmt::Display + Sync + ?Sized),
        limit: Duration,
        existing: impl Fn() -> Option<T>,
        open: impl FnOnce() -> F,
    ) -> Result<T, StoreError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        if let Some(connection) = existing() {
            return Ok(connection);
        }
        let opened = async move {
            let guard = Arc::clone(&self.opening).lock_owned().await;
            // Another request may have opened a connection while this one waited.
            if let Some(connection) = existing() {
                return Ok(connection);
            }
            let opening = open();
            let task = self.runtime.clone().unwrap_or_else(Handle::current).spawn(async move {
                let _guard = guard;
                opening.await
            });
            *locked(&self.latest) = Some(task.abort_handle());
            task.await.unwrap_or_else(|_| {
                Err(StoreError::not_sent(format!("{server}: the async runtime has shut down")))
            })
        };
        // Boxed, or every request's future would be as large as that of connecting.
        Box::pin(timeouts::connection(server, limit, opened)).await
    }

    /// Returns whether a connection is being opened.
    #[must_use]
    pub fn is_opening(&self) -> bool {
        self.opening.try_lock().is_err()
    }
}

impl Drop for ConnectGate {
    fn drop(&mut self) {
        if let Some(task) = &*locked(&self.latest) {
            task.abort();
        }
    }
}
