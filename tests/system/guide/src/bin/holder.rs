//! A program that holds a lock in one of several ways, for the tests of exit, stop and fork.
//!
//! Usage: `holder SCENARIO URL NAME`. A scenario that prints `held` then waits for a line of input.

use std::{
    env,
    future::pending,
    io::stdin,
    process::{ExitCode, exit},
    thread::sleep,
    time::Duration,
};

use anyhow::{Result, bail, ensure};
use tenure::{ErrorKind, Lock, LossReason, blocking};

/// For leases that must not expire during a test.
const LONG_TTL: Duration = Duration::from_secs(600);
const SHORT_TTL: Duration = Duration::from_secs(12);

fn main() -> Result<ExitCode> {
    let [_, scenario, url, name] = &env::args().collect::<Vec<_>>()[..] else {
        bail!("usage: holder SCENARIO URL NAME");
    };
    match scenario.as_str() {
        "blocking" => {
            let lock = blocking::Lock::builder(blocking::connect(url)?, name).ttl(LONG_TTL);
            let _guard = lock.build()?.acquire()?;
        }
        "report" => report(url, name)?,
        "fork" => fork(url, name)?,
        _ => return async_main(scenario, url, name),
    }
    Ok(ExitCode::SUCCESS)
}

#[tokio::main]
async fn async_main(scenario: &str, url: &str, name: &str) -> Result<ExitCode> {
    let lock = Lock::builder(tenure::connect(url).await?, name).ttl(LONG_TTL).build()?;
    match scenario {
        "failing-work" => {
            let failed = lock.with(async |_| Err::<(), _>("the work failed")).await?;
            return Ok(ExitCode::from(if failed.is_err() { 3 } else { 0 }));
        }
        "dropped" => {
            let _guard = lock.acquire().await?;
        }
        "dropped-on-input" => {
            let _guard = lock.acquire().await?;
            wait_for_input()?;
        }
        "dropped-in-task" => {
            let guard = lock.acquire().await?;
            tokio::spawn(async move { guard.run(pending::<()>()).await });
        }
        "dropped-before-exit" => {
            drop(lock.acquire().await?);
            exit(0);
        }
        "held-at-exit" => {
            let _guard = lock.acquire().await?;
            exit(0);
        }
        _ => bail!("unknown scenario {scenario}"),
    }
    Ok(ExitCode::SUCCESS)
}

/// Acquires the lock, waits for a line of input, and prints whether the lease is still held.
fn report(url: &str, name: &str) -> Result<()> {
    let lock = blocking::Lock::builder(blocking::connect(url)?, name).ttl(SHORT_TTL).build()?;
    let guard = lock.acquire()?;
    wait_for_input()?;
    println!("{:?}", guard.check().map_err(|lost| lost.reason));
    Ok(())
}

/// Forks while this process holds a lock and a permit. Checks that the child cannot use or release
/// them, but can acquire its own, and that the parent keeps both.
fn fork(url: &str, name: &str) -> Result<()> {
    let store = blocking::connect(url)?;
    let lock = |name| blocking::Lock::builder(store.clone(), name).ttl(SHORT_TTL).build();
    let parent_lock = lock(name.to_owned())?;
    let child_lock = lock(format!("{name}-child"))?;
    let guard = parent_lock.acquire()?;
    let permits = blocking::Semaphore::from_lock(lock(format!("{name}-permits"))?, 2)?;
    let permit = permits.acquire()?;

    // SAFETY: the child uses only the allocator, standard error and Tenure, which is under test.
    let child = unsafe { libc::fork() };
    ensure!(child >= 0, "cannot fork");
    if child == 0 {
        // The inherited guard and permit are lost in the child.
        ensure!(guard.held().is_none() && guard.wait_lost() == LossReason::Forked);
        ensure!(guard.cancellation_token().is_cancelled());
        ensure!(!guard.release().confirmed);
        ensure!(permit.held().is_none() && permit.cancellation_token().is_cancelled());

        // The child can acquire a permit and a lock of its own, but not the parent's lock.
        let own_permit = permits.acquire_timeout(LONG_TTL / 10)?;
        ensure!(own_permit.slot() != permit.slot() && !permit.release().confirmed);
        let own = child_lock.acquire_timeout(LONG_TTL / 10)?;
        ensure!(parent_lock.try_acquire().is_err_and(|error| error.kind() == ErrorKind::Busy));

        // The child's leases outlive their TTL, so they are being renewed.
        sleep(SHORT_TTL + SHORT_TTL / 4);
        own.check()?;
        own_permit.check()?;
        // The exit completes this release.
        drop(own.into_async());
        return Ok(());
    }

    // After the child's exit, the parent still holds its leases, and the child's lock is free.
    let mut status = 0;
    // SAFETY: `status` is valid for a write.
    ensure!(unsafe { libc::waitpid(child, &raw mut status, 0) } == child && status == 0);
    guard.check()?;
    permit.check()?;
    ensure!(child_lock.try_acquire()?.release().confirmed && guard.release().confirmed);
    Ok(())
}

fn wait_for_input() -> Result<()> {
    println!("held");
    stdin().read_line(&mut String::new())?;
    Ok(())
}
