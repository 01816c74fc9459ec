//! Opens a session in three ways at once, to cover cases in which the client library alone fails.
//!
//! The library tries a name's addresses in turn. It has one limit for the look-up, the handshake
//! and any later silence, which must be short for a lease to survive a failover.

use std::{future::pending, net::IpAddr, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tenure_core::Instant;
use tenure_support::{tcp, timeouts};
use tokio::{
    select,
    time::{sleep, timeout},
};
use zookeeper_client::{Client, Error, StateWatcher};

use crate::{address::Address, clock::now};

/// How long the library tries the host names by itself, before their IP addresses are raced.
const NAMES_ALONE: Duration = Duration::from_secs(1);

/// Enough time for the library to give up on a silent server and get a session from the next.
const ORDINARY_TIME: Duration = Duration::from_millis(2_500);

/// A session that has just been opened.
pub(crate) struct Opened {
    pub(crate) client: Client,
    /// A time before the session began.
    pub(crate) started: Instant,
    /// Reports every change of its state since then.
    pub(crate) changes: StateWatcher,
}

/// Opens a session with the timeout `ttl`. The caller limits the time.
pub(crate) async fn reach(address: &Address, ttl: Duration) -> Result<Opened, Error> {
    select! {
        biased;
        opened = connect_normally(address, ttl) => opened,
        opened = Box::pin(connect_by_ip(address, ttl)) => opened,
        opened = Box::pin(connect_over_slow_link(address, ttl)) => opened,
    }
}

/// Connects in the usual way. It restarts regularly, because the library's pauses double without a
/// limit.
async fn connect_normally(address: &Address, ttl: Duration) -> Result<Opened, Error> {
    loop {
        if let Ok(opened) = timeout(timeouts::DEFAULT, until_open(address, ttl)).await {
            return opened;
        }
    }
}

/// Connects with the working IP addresses of slow host names added to the list. The names stay in
/// the list, since servers may move.
async fn connect_by_ip(address: &Address, ttl: Duration) -> Result<Opened, Error> {
    // This cannot work with TLS, because the library would verify the certificate for the IP
    // address.
    if address.is_tls() {
        return pending().await;
    }
    sleep(NAMES_ALONE).await;
    let names = address.hosts().filter(|(host, _)| host.parse::<IpAddr>().is_err());
    let probes = names.map(|(host, port)| async move {
        let started = now();
        let ip = tcp::connect(&host, port).await.ok()?.peer_addr().ok()?;
        (now().saturating_since(started) >= tcp::STAGGER).then_some(ip)
    });

    let mut found = probes.collect::<FuturesUnordered<_>>().filter_map(std::future::ready);
    let Some(first) = found.next().await else { return pending().await };
    let mut ips = vec![first];
    while let Ok(Some(ip)) = timeout(tcp::STAGGER, found.next()).await {
        ips.push(ip);
    }
    until_open(&address.with_ips(&ips), ttl).await
}

/// Connects with the limits for a slow link. Such a session is slow to leave a silent server, so it
/// is kept only if an ordinary attempt still fails now that a server is known to be up.
async fn connect_over_slow_link(address: &Address, ttl: Duration) -> Result<Opened, Error> {
    sleep(ORDINARY_TIME).await;
    let opened = until_open(&address.for_slow_link(), ttl).await?;
    timeout(ORDINARY_TIME, until_open(address, ttl)).await.unwrap_or(Ok(opened))
}

async fn until_open(address: &Address, ttl: Duration) -> Result<Opened, Error> {
    loop {
        let started = now();
        match address.open(ttl).await {
            // The library gives up after the session's timeout, so try again.
            Err(Error::Timeout) => {}
            opened => {
                return opened.map(|client| Opened {
                    changes: client.state_watcher(),
                    client,
                    started,
                });
            }
        }
    }
}
