//! Opens a session, and finds out why when that fails.
//!
//! The client library retries until it times out and keeps the cause to itself, so a slow attempt
//! is diagnosed with separate connections to the same servers.

use std::{
    process,
    sync::atomic::{AtomicU32, Ordering::Relaxed},
    time::Duration,
};

use futures_util::future::join_all;
use tenure_store::{ErrorKind, StoreError};
use tenure_support::{tcp, timeouts, tls};
use tokio::{
    select,
    time::{sleep, timeout},
};

use crate::{
    address::Address,
    clock::now,
    failure::not_connected,
    reach::{Opened, reach},
};

/// How long an attempt may take before it is diagnosed, and how long each probe may take.
const PROBE_TIME: Duration = Duration::from_secs(1);

/// Opens a session with the timeout `ttl` within `limit`.
pub(crate) async fn open(
    address: &Address,
    ttl: Duration,
    limit: Duration,
) -> Result<Opened, StoreError> {
    refuse_after_fork()?;
    let started = now();
    let mut causes = Vec::new();

    // This future ends only when waiting any longer for a session is pointless.
    let diagnosing = async {
        sleep(PROBE_TIME).await;
        causes = join_all(address.hosts().map(|(host, port)| probe(address, host, port))).await;
        // A server that is down may start in time, but a certificate will not change.
        if causes.iter().all(|cause| cause.kind() == ErrorKind::Tls) {
            return;
        }

        // The rest of the timeout is for slow servers, not for closed ports.
        sleep(timeouts::DEFAULT.saturating_sub(now().saturating_since(started))).await;
        let ports = address
            .hosts()
            .map(|(host, port)| async move { tcp::connect(&host, port).await.is_ok() });
        if join_all(ports).await.contains(&true) {
            std::future::pending::<()>().await;
        }
    };

    select! {
        biased;
        opened = reach(address, ttl) => return opened.map_err(|error| not_connected(address, &error)),
        _ = timeout(limit, diagnosing) => {}
    }

    if let Some(index) = causes.iter().position(|cause| cause.kind() == ErrorKind::Tls) {
        return Err(causes.swap_remove(index));
    }
    let causes: String = causes.iter().map(|cause| format!("; {cause}")).collect();
    let limit = limit.min(now().saturating_since(started));
    Err(StoreError::not_sent(format!("{address}: no session within {limit:.1?}{causes}")))
}

/// Fails in a forked child of a process that has used the client library.
///
/// The library's sockets and timers depend on `async-io`'s thread, which starts only once. A child
/// would wait in vain, and add its sockets to the poller that it shares with its parent.
fn refuse_after_fork() -> Result<(), StoreError> {
    static FIRST_PROCESS: AtomicU32 = AtomicU32::new(0);
    match FIRST_PROCESS.compare_exchange(0, process::id(), Relaxed, Relaxed) {
        Err(first) if first != process::id() => Err(StoreError::unsupported(
            "the ZooKeeper client does not work in a forked child once the parent has used it: \
             connect only after the fork",
        )),
        _ => Ok(()),
    }
}

/// Returns the likely reason why one server gives no session.
async fn probe(address: &Address, host: String, port: u16) -> StoreError {
    let server =
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    match timeout(PROBE_TIME, tcp::connect(&host, port)).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => return StoreError::not_sent(format!("{server}: {error}")),
        Err(_) => return StoreError::not_sent(format!("{server}: the connection timed out")),
    }

    let mut tls_hint = "whether it needs TLS (zookeepers://)";
    if let Some(settings) = address.tls_settings() {
        tls_hint = "that it uses TLS on this port, whether it needs a client certificate";
        if let Some(failure) = tls::diagnose((&host, port), &settings, "ca=FILE").await {
            return failure;
        }
    }
    StoreError::not_sent(format!(
        "{server} accepts connections: check that it is a ZooKeeper server with a quorum, \
         {tls_hint}, and its maxClientCnxns"
    ))
}
