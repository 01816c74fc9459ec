//! Describes the transactions of PostgreSQL that hold a lock or block its fence, in text and JSON.

use serde_json::{Value, json};
use tenure::{LockName, store::BlockingBackend};

use crate::{
    duration::{humanize, millis},
    output::say,
    store::Address,
};

/// The text that describes them comes from other clients, and is not escaped.
#[derive(Default)]
pub(crate) struct Transactions(pub(crate) Vec<BlockingBackend>);

impl Transactions {
    /// Reads them as an addition to the holders of leases, so a failure is only a warning.
    pub(crate) async fn read(address: &Address, name: &LockName) -> Self {
        address.blocking_backends(name).await.map(Self).unwrap_or_else(|error| {
            say(&format!("warning: transactions that hold the lock may be missing: {error}"));
            Self::default()
        })
    }

    /// Returns whether one of them holds the lock, and does not only block the fence.
    pub(crate) fn hold_lock(&self) -> bool {
        self.0.iter().any(|backend| backend.holds_lock)
    }

    /// Returns a line for each, such as `held by a transaction: backend 42, idle in transaction`.
    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|backend| format!("{}: {}", headline(backend), details(backend)))
    }

    /// Returns a line for each, for someone who has just broken the lease.
    pub(crate) fn lines_after_break(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|backend| {
            let remedy = match backend.pid {
                Some(pid) => format!("if it hangs, end it with SELECT pg_terminate_backend({pid})"),
                None => "find it in pg_prepared_xacts".to_owned(),
            };
            format!("the next fenced transaction must wait for {}; {remedy}", details(backend))
        })
    }

    pub(crate) fn objects(&self) -> Value {
        self.0.iter().map(object).collect()
    }
}

const fn headline(backend: &BlockingBackend) -> &'static str {
    match backend {
        BlockingBackend { holds_lock: false, .. } => "a transaction blocks the fence",
        BlockingBackend { holds_fence: true, .. } => {
            "held by a fenced transaction, which blocks the fence"
        }
        BlockingBackend { is_in_transaction: false, .. } => "held as a session's advisory lock",
        BlockingBackend { is_shared: true, .. } => "held by a transaction in shared mode",
        BlockingBackend { .. } => "held by a transaction",
    }
}

fn details(backend: &BlockingBackend) -> String {
    let Some(pid) = backend.pid else { return "a prepared transaction".to_owned() };
    let parts = [
        Some(format!("backend {pid}")),
        backend.application.as_ref().map(|name| format!("application {name:?}")),
        backend.client.as_ref().map(|address| format!("client {address}")),
        backend.state.clone(),
        backend.open_for.map(|age| format!("open for {}", humanize(age))),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn object(backend: &BlockingBackend) -> Value {
    let mode = if backend.is_shared { "shared" } else { "exclusive" };
    json!({
        "backend": backend.pid,
        "mode": backend.holds_lock.then_some(mode),
        "fenced": backend.holds_fence,
        "application": backend.application,
        "client": backend.client,
        "state": backend.state,
        "open_ms": backend.open_for.map(millis),
    })
}
