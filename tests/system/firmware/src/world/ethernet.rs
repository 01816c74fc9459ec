//! The scenarios on Ethernet. Each returns the bytes of stack that the device used.

use std::time::Duration;

use anyhow::{Result, ensure};
use tenure::Token;
use tokio::time::timeout;

use super::site::{PASSWORD, Site};

/// Longer than the firmware's TTL of 15 s, so that it must renew.
const HOLD: Duration = Duration::from_secs(20);

pub(super) async fn lock(firmware: &str) -> Result<u64> {
    share_a_lock(&mut Site::new()?, firmware).await
}

/// Also checks the defmt frames, in which string arguments appear as they are.
pub(super) async fn logged_lock(firmware: &str) -> Result<u64> {
    let mut site = Site::new()?;
    let stack = share_a_lock(&mut site, firmware).await?;
    let log = site.log()?;
    ensure!(log.contains("valve"), "the log does not name the lost lock: {log:?}");
    ensure!(!log.contains(PASSWORD), "the log contains the password");
    Ok(stack)
}

async fn share_a_lock(site: &mut Site, firmware: &str) -> Result<u64> {
    site.boot(firmware)?;
    let first = site.console.token("opened").await?;
    site.console.stack().await?;

    let mut rival = site.rival(&["run", "valve"])?;
    expect_no_change(site).await?;
    let second = pull_the_cable(site).await?;
    expect_no_change(site).await?;

    ensure!(rival.wait().await?.success(), "`tenure run` failed");
    let third = site.console.token("opened").await?;
    ensure!(first < second && second < third, "tokens {first}, {second}, {third}");
    site.console.stack().await
}

pub(super) async fn election(firmware: &str) -> Result<u64> {
    let site = &mut Site::new()?;
    let mut rival = site.rival(&["elect", "--value=alpha", "gateway"])?;
    let first = site.console.token("job").await?;
    site.boot(firmware)?;
    site.console.expect_line(&format!("alpha leads with token {first}")).await?;
    site.console.stack().await?;

    ensure!(rival.wait().await?.success(), "`tenure elect` failed");
    let second = site.console.token("elected").await?;
    let mut rival = site.rival(&["elect", "--value=beta", "gateway"])?;
    expect_no_change(site).await?;
    let leader = site.tenure(&["leader", "gateway"])?.output().await?;
    ensure!(leader.stdout == format!("{second} device\n").as_bytes(), "wrong leader: {leader:?}");

    let third = pull_the_cable(site).await?;
    site.console.expect_line(&format!("beta leads with token {third}")).await?;
    ensure!(first < second && second < third, "tokens {first}, {second}, {third}");
    ensure!(rival.wait().await?.success(), "`tenure elect` failed");
    site.console.stack().await
}

async fn expect_no_change(site: &mut Site) -> Result<()> {
    let line = timeout(HOLD, site.console.next()).await;
    ensure!(line.is_err(), "expected no change, but got {line:?}");
    Ok(())
}

/// Checks that the device stops before the waiting job starts, and returns the job's token. Then it
/// restores the link.
async fn pull_the_cable(site: &mut Site) -> Result<Token> {
    site.set_link("off").await?;
    site.console.expect_line("stopped").await?;
    let token = site.console.token("job").await?;
    site.set_link("on").await?;
    Ok(token)
}
