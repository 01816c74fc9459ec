//! Starts the threads that call completions and the logger.

use std::thread::{Builder, JoinHandle};

use crate::{
    error::{Error, Result},
    status::tenure_client_status::TENURE_CLIENT_OVERLOADED,
};

/// Starts a thread whose asynchronous signals are blocked.
pub(crate) fn spawn(name: &str, body: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>> {
    // The new thread inherits this thread's signal mask.
    #[cfg(unix)]
    let _inherited = tenure_support::BlockedSignals::block();
    Builder::new().name(name.to_owned()).spawn(body).map_err(|error| {
        Error::new(TENURE_CLIENT_OVERLOADED, format!("cannot start the thread {name}: {error}"))
    })
}
