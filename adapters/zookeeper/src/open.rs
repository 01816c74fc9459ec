//! Opens a session, and finds out why when that fails.
//!
//! The client library retries until it times out and keeps the cause to itself, so a slow attempt is
//! diagnosed with separate connections to the same servers.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_core::Instant;
use tenure_store::{ErrorKind, StoreError};
use tenure_support::tls;
use tokio::{
    net::TcpStream,
    select,
    time::{sleep, timeout},
};
use zookeeper_client::{Client, Error};

use crate::{address::Address, connection::now, failure::not_connected};

/// How long an attempt may take before it is diagnosed, and how long each probe may take.
const PROBE_TIME: Duration = Duration::from_secs(1);

/// Opens a session with the timeout `ttl` within `limit`. Also returns a time before it began.
pub(crate) async fn open(
    address: &Address,
    ttl: Duration,
    limit: Duration,
) -> Result<(Client, Instant), StoreError> {
    let opening = async {
        loop {
            let started = now();
            match address.open(ttl).await {
                Ok(client) => return Ok((client, started)),
                // The library allows only the session's timeout, which may be less than `limit`.
                Err(Error::Timeout) => {}
                Err(error) => return Err(not_connected(address, &error)),
            }
        }
    };
    let mut causes = Vec::new();
    let diagnosing = async {
        sleep(PROBE_TIME).await;
        causes = join_all(address.hosts().map(|(host, port)| probe(address, host, port))).await;
        // A server that is down may start in time, but a certificate will not change.
        if !causes.iter().all(|cause| cause.kind() == ErrorKind::Tls) {
            std::future::pending::<()>().await;
        }
    };
    select! {
        biased;
        opened = opening => return opened,
        _ = timeout(limit, diagnosing) => {}
    }
    if let Some(index) = causes.iter().position(|cause| cause.kind() == ErrorKind::Tls) {
        return Err(causes.swap_remove(index));
    }
    let causes: String = causes.iter().map(|cause| format!("; {cause}")).collect();
    Err(StoreError::not_sent(format!("{address}: no session within {limit:.1?}{causes}")))
}

/// Returns the likely reason why one server gives no session.
async fn probe(address: &Address, host: String, port: u16) -> StoreError {
    let server =
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    match timeout(PROBE_TIME, TcpStream::connect((&*host, port))).await {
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
