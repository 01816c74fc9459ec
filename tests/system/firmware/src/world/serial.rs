//! The scenario on a serial line: a competing client, and a line that fails.

use std::time::Duration;

use anyhow::{Result, ensure};
use tenure::{AcquireError, Inspection, Lock, redis::RedisStore};
use tenure_servers::{Proxy, redis, url};
use tokio::try_join;

use super::{console::Console, qemu};

/// The firmware's TTL.
const TTL: Duration = Duration::from_secs(6);

/// Returns the bytes of stack that the device used.
pub(super) async fn lock(firmware: &str) -> Result<u64> {
    let server = redis::start(&[])?;
    let line = Proxy::start(server.port()).await?;
    let store = RedisStore::connect(&url("redis", &[server.port()])).await?;
    let valve = Lock::builder(store.clone(), "valve").ttl(TTL).build()?;
    let shift = Lock::builder(store, "shift").ttl(TTL).build()?;

    let on_duty = shift.acquire().await?;
    let mut device = boot(firmware, line.port())?;
    let first = device.token("opened").await?;
    let refused = valve.acquire_timeout(TTL * 3).await;
    ensure!(matches!(refused, Err(AcquireError::Busy(_))), "not kept for three terms: {refused:?}");
    println!("the device kept the lock for three terms");

    let (rival, ()) = try_join!(async { Ok(valve.acquire().await?) }, async {
        on_duty.release().await;
        device.expect_line("shut, since the shift is over").await
    })?;
    let on_duty = shift.acquire().await?;
    let stack = device.stack().await?;
    let early = tokio::time::timeout(TTL * 2, device.token("opened")).await;
    ensure!(early.is_err() && rival.held().is_some(), "two holders: {early:?}");
    println!("the rival kept the lock for two terms");

    let second = rival.token();
    rival.release().await;
    let third = device.token("opened").await?;
    ensure!(first < second && second < third, "tokens {first}, {second}, {third}");
    println!("tokens {first}, {second} and {third}: in order");

    // Cut the line. The server's last replies are delivered late, when the line is restored.
    line.hold(true);
    line.swallow(true);
    device.expect_line("shut, since the lease ends").await?;
    let held = valve.store().inspect(valve.name()).await?;
    let in_time = matches!(held, Inspection::Held { token: Some(token), .. } if token == third);
    ensure!(in_time, "the valve was open without the lock: {held:?}");
    device.expect_line("lost").await?;
    let rival = valve.acquire().await?;
    println!("the line was cut, and the device shut in time");

    line.swallow(false);
    line.hold(false);
    let fourth = rival.token();
    let stack = stack.max(device.stack().await?);
    rival.release().await;
    let fifth = device.token("opened").await?;
    ensure!(third < fourth && fourth < fifth, "tokens {third}, {fourth}, {fifth}");
    println!("the line is whole, and the device has the lock again");

    on_duty.release().await;
    device.expect_line("shut, since the shift is over").await?;
    Ok(stack.max(device.stack().await?))
}

/// Lets the device run without a rival. Returns the bytes of stack that it used.
pub(super) async fn alone(firmware: &str) -> Result<u64> {
    let server = redis::start(&[])?;
    boot(firmware, server.port())?.stack().await
}

/// Starts a device whose serial line ends at `port`.
fn boot(firmware: &str, port: u16) -> Result<Console> {
    // Redis closes the connection after a partial command, and a terminal server would reconnect.
    let line = format!("socket,id=line,host=127.0.0.1,port={port},reconnect=1");
    let mut console = Console::new()?;
    console.boot(qemu(firmware).args(["-chardev", &line, "-serial", "chardev:line"]))?;
    Ok(console)
}
