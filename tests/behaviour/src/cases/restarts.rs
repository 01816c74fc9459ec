//! Servers that are killed, restarted or suspended.

use anyhow::{Result, ensure};
use tenure::Tenancy;

use crate::{
    case::cases,
    fixture::{Fixture, acquire, ensure_excludes, release, within},
};

cases![
    #[needs(OwnServers)]
    servers_that_are_killed_come_back_without_a_second_holder,
    #[needs(OwnServers)]
    a_holder_hears_of_servers_that_stand_still,
    #[needs(OwnServers)]
    an_acquire_waits_out_servers_that_are_down,
];

async fn servers_that_are_killed_come_back_without_a_second_holder(
    fixture: &mut Fixture,
) -> Result<()> {
    let guard = acquire(&fixture.short_lock().await?).await?;
    let first = guard.token();

    fixture.restart_servers()?;
    let other = fixture.lock().await?;
    if fixture.traits().outlives_restart && guard.held().is_some() {
        ensure_excludes(&guard, &other).await?;
    }
    if fixture.traits().tenancy == Tenancy::Session {
        within("the loss", guard.lost()).await?;
    }

    drop(guard);
    let successor = acquire(&other).await?;
    ensure!(successor.token() > first, "{} after {first}", successor.token());
    release(successor).await
}

async fn a_holder_hears_of_servers_that_stand_still(fixture: &mut Fixture) -> Result<()> {
    let lock = fixture.short_lock().await?;
    let guard = acquire(&lock).await?;
    let first = guard.token();

    fixture.servers()?.freeze();
    let lost = within("the loss", guard.lost()).await;
    fixture.servers()?.thaw();
    lost?;

    drop(guard);
    let successor = acquire(&lock).await?;
    ensure!(successor.token() > first, "{} after {first}", successor.token());
    release(successor).await
}

async fn an_acquire_waits_out_servers_that_are_down(fixture: &mut Fixture) -> Result<()> {
    let lock = fixture.lock().await?;
    release(acquire(&lock).await?).await?;
    fixture.servers()?.kill();
    let acquiring = tokio::spawn(async move { acquire(&lock).await });
    fixture.restart_servers()?;
    release(within("the grant", acquiring).await???).await
}
