//! Slow connections, and the option `connect_timeout`.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use tenure::{ErrorKind, LockName, Store as _};
use tokio::time::timeout;

use crate::{
    case::cases,
    fixture::{Fixture, acquire, release},
};

cases![
    #[needs(Proxy, Registered)]
    connections_that_take_longer_than_a_request_are_used,
    #[needs(Proxy, Registered)]
    connect_timeout_ends_a_silent_connect,
];

fn with_timeout(address: &str, seconds: u32) -> String {
    let separator = if address.contains('?') { '&' } else { '?' };
    format!("{address}{separator}connect_timeout={seconds}")
}

async fn connections_that_take_longer_than_a_request_are_used(fixture: &Fixture) -> Result<()> {
    let (address, proxies) = fixture.proxied_address().await?;
    proxies.stall_new_connections(Duration::from_millis(5_200));
    let client = fixture.client_at(&with_timeout(&address, 90)).await?;
    // A program that asks only once has no second attempt.
    client.inspect(&LockName::new(fixture.name())?).await?;

    // Plain HTTP has no handshake, so this proxy would slow down the request and not the connect.
    if address.contains("http://") {
        proxies.stall_new_connections(Duration::ZERO);
    }
    proxies.cut();
    let lock = fixture.builder(client, fixture.name()).attempt_timeout(Duration::from_secs(5));
    release(acquire(&lock.build()?).await?).await
}

async fn connect_timeout_ends_a_silent_connect(fixture: &Fixture) -> Result<()> {
    const BELOW_THE_DEFAULT: Duration = Duration::from_secs(14);
    let (address, proxies) = fixture.proxied_address().await?;
    proxies.hold(true);
    let connected = timeout(BELOW_THE_DEFAULT, tenure::connect(&with_timeout(&address, 1))).await;
    let error = connected.context("the option was ignored")?.err().context("it connected")?;
    ensure!(error.kind() == ErrorKind::Unreachable, "{error}");
    Ok(())
}
