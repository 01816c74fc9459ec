//! The one thread that performs the waits of the asynchronous functions, and calls their completions.
//!
//! Leases are renewed on another thread, so a completion that blocks cannot delay a renewal.

use std::{future::pending, sync::Mutex};

use tenure_support::{blocking, locked};
use tokio::{
    runtime::{Builder, Handle},
    sync::oneshot,
};

use crate::{
    error::{Error, Result},
    handles::{self, Object},
    status::tenure_client_status::TENURE_CLIENT_OTHER,
    thread,
};

/// The handle of the dispatcher's runtime, once its thread has started.
#[derive(Default)]
struct Runtime(Mutex<Option<Handle>>);

impl Object for Runtime {
    const NAME: &'static str = "dispatcher";
}

pub(crate) struct Dispatcher(Handle);

impl Dispatcher {
    /// Returns this process's dispatcher, and starts its thread if there is none.
    pub(crate) fn get() -> Result<Self> {
        let runtime = handles::of_process::<Runtime>();
        let mut runtime = locked(&runtime.0);
        let handle = runtime.clone().map_or_else(start, Ok)?;
        *runtime = Some(handle.clone());
        Ok(Self(handle))
    }

    /// Runs `wait`, drops it, and passes its result or its panic to `complete`.
    pub(crate) fn run<T: Send + 'static>(
        &self,
        wait: impl Future<Output = Result<T>> + Send + 'static,
        complete: impl FnOnce(Result<T>) + Send + 'static,
    ) {
        let task = self.0.spawn(wait);
        self.0.spawn(async move {
            // Nothing aborts the task or ends the runtime, so only a panic makes it fail.
            complete(task.await.unwrap_or_else(|error| Err(Error::panic(&*error.into_panic()))));
        });
    }
}

/// Starts a thread that runs a runtime for ever, and returns that runtime's handle.
fn start() -> Result<Handle> {
    let (sender, receiver) = oneshot::channel();
    thread::spawn("tenure-complete", move || {
        if let Ok(runtime) = Builder::new_current_thread().enable_time().build() {
            drop(sender.send(runtime.handle().clone()));
            runtime.block_on(pending())
        }
    })?;
    blocking::receive(receiver)
        .ok_or_else(|| Error::new(TENURE_CLIENT_OTHER, "cannot start the dispatcher"))
}
