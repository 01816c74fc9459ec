//! Gives the client library tokio as its runtime.
//!
//! The library would find tokio in a list that the linker collects. A C linker leaves that entry
//! out of a static library, because nothing refers to it.

use std::future::poll_fn;

use spawns_core::{Spawn, Task};

struct Tokio;

impl Spawn for Tokio {
    fn spawn(&self, task: Task) {
        tokio::spawn(Box::into_pin(task.future));
    }
}

/// Runs `connect` so that the session's task, which it spawns, runs on tokio.
pub(crate) fn on_tokio<T>(connect: impl Future<Output = T>) -> impl Future<Output = T> {
    let mut connect = Box::pin(connect);
    poll_fn(move |context| {
        let _scope = spawns_core::enter(&Tokio);
        connect.as_mut().poll(context)
    })
}
