use anyhow::{Result, ensure};
use tenure::Tenancy;

use crate::{
    case::cases,
    ground::{Ground, excludes, give_back, take, within},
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
    ground: &mut Ground,
) -> Result<()> {
    let guard = take(&ground.brief_lock().await?).await?;
    let first = guard.token();
    ground.restart_servers()?;
    let other = ground.lock().await?;
    if ground.traits().outlives_restart && guard.held().is_some() {
        excludes(&guard, &other).await?;
    }
    if ground.traits().tenancy == Tenancy::Session {
        within("the loss", guard.lost()).await?;
    }
    drop(guard);
    let successor = take(&other).await?;
    ensure!(successor.token() > first, "{} after {first}", successor.token());
    give_back(successor).await
}

async fn a_holder_hears_of_servers_that_stand_still(ground: &mut Ground) -> Result<()> {
    let lock = ground.brief_lock().await?;
    let guard = take(&lock).await?;
    let first = guard.token();
    ground.servers()?.freeze();
    let lost = within("the loss", guard.lost()).await;
    ground.servers()?.thaw();
    lost?;
    drop(guard);
    let successor = take(&lock).await?;
    ensure!(successor.token() > first, "{} after {first}", successor.token());
    give_back(successor).await
}

async fn an_acquire_waits_out_servers_that_are_down(ground: &mut Ground) -> Result<()> {
    let lock = ground.lock().await?;
    give_back(take(&lock).await?).await?;
    ground.servers()?.kill();
    let taking = tokio::spawn(async move { take(&lock).await });
    ground.restart_servers()?;
    give_back(within("the grant", taking).await???).await
}
