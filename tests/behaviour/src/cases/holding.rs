use std::time::Duration;

use anyhow::{Result, ensure};
use tokio::time::sleep;

use crate::{
    case::cases,
    ground::{Ground, Proxies, give_back, heavy_load, is_kept, is_taken, take, within},
    other_process::Role,
};

cases![
    a_lease_is_kept_beyond_its_term,
    #[needs(Process)]
    a_holder_that_is_killed_is_followed,
    #[needs(Process, Term)]
    a_holder_that_stands_still_is_followed,
    #[needs(Process, Session)]
    a_holder_that_stands_still_keeps_its_session,
    #[needs(Crowd)]
    a_thousand_leases_are_kept_by_one_client,
];

/// For as long as several terms.
async fn a_lease_is_kept_beyond_its_term(ground: &Ground) -> Result<()> {
    let (one, other) = (ground.brief_lock().await?, ground.lock().await?);
    let guard = take(&one).await?;
    for _ in 0..10 {
        // There is no event for "nothing happened": the server's own time has to pass.
        sleep(ground.traits().term / 4).await;
        is_kept(&guard, &other).await?;
    }
    give_back(guard).await
}

async fn a_holder_that_is_killed_is_followed(ground: &Ground) -> Result<()> {
    let lock = ground.lock().await?;
    let holder = within("the other process", ground.other_process()).await??;
    is_taken(&lock).await?;
    let first = holder.token();
    holder.kill().await?;
    let guard = take(&lock).await?;
    ensure!(guard.token() > first, "{} after {first}", guard.token());
    give_back(guard).await
}

async fn a_holder_that_stands_still_is_followed(ground: &Ground) -> Result<()> {
    let lock = ground.lock().await?;
    let holder = within("the other process", ground.other_process()).await??;
    holder.freeze()?;
    let guard = take(&lock).await?;
    ensure!(guard.token() > holder.token(), "{} after {}", guard.token(), holder.token());
    // What it does when it goes on is nothing to its successor.
    holder.thaw()?;
    sleep(ground.traits().term).await;
    is_kept(&guard, &lock).await?;
    holder.kill().await?;
    give_back(guard).await
}

async fn a_holder_that_stands_still_keeps_its_session(ground: &Ground) -> Result<()> {
    let lock = ground.lock().await?;
    // MySQL ends a session that is silent for 30 s. This holder is stopped before its first probe.
    let ttl = ground.traits().term.min(Duration::from_secs(6));
    let holder = within("the other process", ground.other(Role::WithTtl(ttl))).await??;
    holder.freeze()?;
    for _ in 0..3 {
        sleep(ttl).await;
        is_taken(&lock).await?;
    }
    holder.kill().await?;
    give_back(take(&lock).await?).await
}

/// Over as few connections as the store can do with.
async fn a_thousand_leases_are_kept_by_one_client(ground: &Ground) -> Result<()> {
    const LEASES: usize = 1_000;
    const CONNECTIONS: usize = 5;
    let _turn = heavy_load().await?;
    let proxied = if ground.traits().proxied { Some(ground.proxied().await?) } else { None };
    let (client, proxies) = match proxied {
        Some((client, proxies)) => (client, Some(proxies)),
        None => (ground.client().await?, None),
    };
    let name = ground.name();
    let term = Duration::from_secs(30);
    let mut taking = tokio::task::JoinSet::new();
    for number in 0..LEASES {
        let lock = ground.builder(client.clone(), format!("{name}-{number}")).ttl(term).build()?;
        taking.spawn(async move { take(&lock).await });
    }
    let mut guards = Vec::new();
    while let Some(guard) = within("a grant", taking.join_next()).await? {
        guards.push(guard??);
    }
    sleep(Ground::long().max(term + term / 3)).await;
    let lost = guards.iter().filter(|guard| guard.held().is_none()).count();
    ensure!(lost == 0, "{lost} of {LEASES} were lost");
    let connections = proxies.as_ref().map_or(0, Proxies::connections);
    ensure!(connections <= CONNECTIONS, "{connections} connections");
    let mut releasing = tokio::task::JoinSet::new();
    guards.into_iter().for_each(|guard| {
        releasing.spawn(give_back(guard));
    });
    while let Some(released) = within("a release", releasing.join_next()).await? {
        released??;
    }
    Ok(())
}
