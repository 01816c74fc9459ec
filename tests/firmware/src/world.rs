//! What the firmware has to live through: a rival of its own kind, and a line that fails.

use std::{env, ffi::OsStr, process::Stdio, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use tenure::{AcquireError, Inspection, Lock, Token, redis::RedisStore};
use tenure_servers::{Proxy, redis, url};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader, Lines},
    process::{Child, ChildStdout, Command},
    runtime, try_join,
};

/// That of the firmware.
const TERM: Duration = Duration::from_secs(6);
/// The whole takes about a minute.
const PATIENCE: Duration = Duration::from_secs(600);
/// The most stack that the firmware may use, in bytes.
const STACK: usize = 5 * 1024;

pub(crate) fn run() -> Result<()> {
    let firmware = env::args_os().nth(1).context("which firmware?")?;
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async { tokio::time::timeout(PATIENCE, live(&firmware)).await? })
}

async fn live(firmware: &OsStr) -> Result<()> {
    let server = redis::start(&[])?;
    let line = Proxy::before(server.port()).await?;
    let store = RedisStore::connect(&url("redis", &[server.port()])).await?;
    let valve = Lock::builder(store.clone(), "valve").ttl(TERM).build()?;
    let shift = Lock::builder(store, "shift").ttl(TERM).build()?;

    let on_duty = shift.acquire().await?;
    let mut device = Device::start(firmware, line.port())?;
    let first = device.opens().await?;
    let refused = valve.acquire_timeout(TERM * 3).await;
    ensure!(matches!(refused, Err(AcquireError::Busy(_))), "not kept for three terms: {refused:?}");
    println!("the device kept the lock for three terms");

    let (rival, ()) = try_join!(async { Ok(valve.acquire().await?) }, async {
        on_duty.release().await;
        device.says("shut, since the shift is over").await
    })?;
    let on_duty = shift.acquire().await?;
    let stack = device.stack().await?;
    let early = tokio::time::timeout(TERM * 2, device.opens()).await;
    ensure!(early.is_err() && rival.held().is_some(), "two holders: {early:?}");
    println!("the rival kept the lock for two terms");

    let second = rival.token();
    rival.release().await;
    let third = device.opens().await?;
    ensure!(first < second && second < third, "tokens {first}, {second}, {third}");
    println!("tokens {first}, {second} and {third}: in order");

    // What the server still answers comes late, when the line is whole again.
    line.hold(true);
    line.swallow(true);
    device.says("shut, since the lease ends").await?;
    let held = valve.store().inspect(valve.name()).await?;
    let in_time = matches!(held, Inspection::Held { token: Some(token), .. } if token == third);
    ensure!(in_time, "the valve was open without the lock: {held:?}");
    device.says("lost").await?;
    let rival = valve.acquire().await?;
    println!("the line was cut, and the device shut in time");

    line.swallow(false);
    line.hold(false);
    let (fourth, stack) = (rival.token(), stack.max(device.stack().await?));
    rival.release().await;
    let fifth = device.opens().await?;
    ensure!(third < fourth && fourth < fifth, "tokens {third}, {fourth}, {fifth}");
    println!("the line is whole, and the device has the lock again");

    on_duty.release().await;
    device.says("shut, since the shift is over").await?;
    let stack = stack.max(device.stack().await?);
    println!("the device used {stack} bytes of stack; {STACK} are allowed");
    ensure!(stack <= STACK, "too much stack");
    Ok(())
}

/// An emulated microcontroller, gone with the value.
struct Device {
    _process: Child,
    said: Lines<BufReader<ChildStdout>>,
}

impl Device {
    /// Its serial line ends at this port.
    fn start(firmware: &OsStr, port: u16) -> Result<Self> {
        let mut qemu = Command::new("qemu-system-arm");
        qemu.args(["-machine", "lm3s6965evb", "-nographic", "-monitor", "none"]);
        // Half a command makes Redis hang up; whoever joins a line to a network then dials anew.
        let line = format!("socket,id=line,host=127.0.0.1,port={port},reconnect=1");
        qemu.args(["-chardev", &line, "-serial", "chardev:line"]);
        qemu.args(["-semihosting-config", "enable=on,target=native", "-kernel"]).arg(firmware);
        qemu.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut process = qemu.spawn().context("cannot start qemu-system-arm")?;
        let said = process.stdout.take().context("no standard output")?;
        Ok(Self { _process: process, said: BufReader::new(said).lines() })
    }

    async fn next(&mut self) -> Result<String> {
        let line = self.said.next_line().await?.context("the device stopped")?;
        println!("    device: {line}");
        Ok(line)
    }

    async fn says(&mut self, wanted: &str) -> Result<()> {
        let line = self.next().await?;
        ensure!(line == wanted, "it said \"{line}\" and not \"{wanted}\"");
        Ok(())
    }

    async fn opens(&mut self) -> Result<Token> {
        let line = self.next().await?;
        let Some(token) = line.strip_prefix("opened with token ") else { bail!("it said {line}") };
        Ok(token.parse::<u64>()?.try_into()?)
    }

    async fn stack(&mut self) -> Result<usize> {
        let line = self.next().await?;
        let bytes =
            line.strip_prefix("used ").and_then(|line| line.strip_suffix(" bytes of stack"));
        Ok(bytes.with_context(|| format!("it said {line}"))?.parse()?)
    }
}
