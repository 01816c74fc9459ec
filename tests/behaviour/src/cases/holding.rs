//! Holding a lock: renewal, and holders that are killed or suspended.

use std::time::Duration;

use anyhow::{Result, ensure};
use tokio::time::sleep;

use crate::{
    case::cases,
    fixture::{Fixture, Proxies, acquire, ensure_busy, ensure_kept, heavy_load, release, within},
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

/// Holds the lock for two and a half TTLs.
async fn a_lease_is_kept_beyond_its_term(fixture: &Fixture) -> Result<()> {
    let one = fixture.short_lock().await?;
    let other = fixture.lock().await?;
    let guard = acquire(&one).await?;
    for _ in 0..10 {
        // There is no event for "nothing happened": the server's own time has to pass.
        sleep(fixture.traits().term / 4).await;
        ensure_kept(&guard, &other).await?;
    }
    release(guard).await
}

async fn a_holder_that_is_killed_is_followed(fixture: &Fixture) -> Result<()> {
    let lock = fixture.lock().await?;
    let holder = within("the other process", fixture.other_process()).await??;
    ensure_busy(&lock).await?;
    let first = holder.token();
    holder.kill().await?;
    let guard = acquire(&lock).await?;
    ensure!(guard.token() > first, "{} after {first}", guard.token());
    release(guard).await
}

async fn a_holder_that_stands_still_is_followed(fixture: &Fixture) -> Result<()> {
    let lock = fixture.lock().await?;
    let holder = within("the other process", fixture.other_process()).await??;
    holder.freeze()?;
    let guard = acquire(&lock).await?;
    ensure!(guard.token() > holder.token(), "{} after {}", guard.token(), holder.token());

    // The old holder must not disturb its successor when it resumes.
    holder.thaw()?;
    sleep(fixture.traits().term).await;
    ensure_kept(&guard, &lock).await?;
    holder.kill().await?;
    release(guard).await
}

async fn a_holder_that_stands_still_keeps_its_session(fixture: &Fixture) -> Result<()> {
    let lock = fixture.lock().await?;
    // MySQL ends a session that is silent for 30 s. This holder is stopped before its first probe.
    let ttl = fixture.traits().term.min(Duration::from_secs(6));
    let holder = within("the other process", fixture.other(Role::WithTtl(ttl))).await??;
    holder.freeze()?;
    for _ in 0..3 {
        sleep(ttl).await;
        ensure_busy(&lock).await?;
    }
    holder.kill().await?;
    release(acquire(&lock).await?).await
}

/// The leases must share a few connections.
async fn a_thousand_leases_are_kept_by_one_client(fixture: &Fixture) -> Result<()> {
    const LEASES: usize = 1_000;
    const CONNECTIONS: usize = 5;
    let _permit = heavy_load().await?;
    let (client, proxies) = fixture.proxied_if_possible().await?;

    let name = fixture.name();
    let ttl = Duration::from_secs(30);
    let mut acquiring = tokio::task::JoinSet::new();
    for number in 0..LEASES {
        let lock = fixture.builder(client.clone(), format!("{name}-{number}")).ttl(ttl).build()?;
        acquiring.spawn(async move { acquire(&lock).await });
    }
    let mut guards = Vec::new();
    while let Some(guard) = within("a grant", acquiring.join_next()).await? {
        guards.push(guard??);
    }

    sleep(Fixture::soak_time().max(ttl + ttl / 3)).await;
    let lost = guards.iter().filter(|guard| guard.held().is_none()).count();
    ensure!(lost == 0, "{lost} of {LEASES} were lost");
    let connections = proxies.as_ref().map_or(0, Proxies::connections);
    ensure!(connections <= CONNECTIONS, "{connections} connections");

    let mut releasing = tokio::task::JoinSet::new();
    for guard in guards {
        releasing.spawn(release(guard));
    }
    while let Some(released) = within("a release", releasing.join_next()).await? {
        released??;
    }
    Ok(())
}
