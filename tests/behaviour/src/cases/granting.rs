use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use tenure::{Basis, ConfigError, LeaseConfig, LockError, Store as _, Tenancy};

use crate::{
    case::cases,
    ground::{Ground, TERM, excludes, give_back, take},
};

cases![
    the_guarantees_are_as_declared,
    a_free_lock_is_granted_and_given_back,
    a_held_lock_is_busy_for_everybody_else,
    two_holders_in_one_process_exclude_each_other,
    an_acquire_can_be_repeated_after_the_release,
    #[needs(RoundTrips)]
    a_free_lock_costs_the_fewest_round_trips,
    #[needs(Term)]
    the_longest_term_is_granted_and_given_back,
    a_term_without_room_to_renew_is_refused,
];

async fn the_guarantees_are_as_declared(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let found = client.guarantees();
    let expected = ground.traits();
    ensure!(found.fencing == expected.fencing, "fencing: {found}");
    ensure!(found.tenancy == expected.tenancy, "tenancy: {found}");
    ensure!(found.failover == expected.failover, "failover: {found}");
    ensure!(found.fairness == expected.fairness, "fairness: {found}");
    Ok(())
}

async fn a_free_lock_is_granted_and_given_back(ground: &Ground) -> Result<()> {
    let guard = take(&ground.lock().await?).await?;
    let held = guard.held().context("it is not held")?;
    match ground.traits().tenancy {
        Tenancy::Term => {
            let remaining = guard.remaining().context("a term has an end")?;
            ensure!(remaining <= TERM, "{remaining:?} of {TERM:?}");
            ensure!(matches!(held.basis, Basis::Term { .. }));
        }
        Tenancy::Session | _ => {
            ensure!(guard.remaining().is_none(), "a session has no deadline");
            ensure!(matches!(held.basis, Basis::Session { .. }));
        }
    }
    give_back(guard).await
}

async fn a_held_lock_is_busy_for_everybody_else(ground: &Ground) -> Result<()> {
    let (one, other) = (ground.lock().await?, ground.lock().await?);
    let guard = take(&one).await?;
    excludes(&guard, &other).await?;
    excludes(&guard, &one).await?;
    give_back(guard).await?;
    give_back(take(&other).await?).await
}

async fn two_holders_in_one_process_exclude_each_other(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let (one, other) = (ground.lock_of(client.clone())?, ground.lock_of(client)?);
    let first = take(&one).await?;
    excludes(&first, &other).await?;
    excludes(&first, &one).await?;
    give_back(first).await?;
    let second = take(&other).await?;
    excludes(&second, &one).await?;
    give_back(second).await
}

async fn an_acquire_can_be_repeated_after_the_release(ground: &Ground) -> Result<()> {
    let lock = ground.lock().await?;
    for _ in 0..20 {
        give_back(take(&lock).await?).await?;
    }
    Ok(())
}

async fn a_free_lock_costs_the_fewest_round_trips(ground: &Ground) -> Result<()> {
    let (client, proxies) = ground.proxied().await?;
    let lock = ground.lock_of(client)?;
    let mut fewest = [usize::MAX; 2];
    // The first time a store may have more to do, and a sign of life may come in between.
    for _ in 0..10 {
        let before = proxies.round_trips();
        let guard = take(&lock).await?;
        let held = proxies.round_trips();
        give_back(guard).await?;
        let trips = [held - before, proxies.round_trips() - held];
        fewest = [fewest[0].min(trips[0]), fewest[1].min(trips[1])];
    }
    ensure!(Some(fewest) == ground.traits().round_trips, "{fewest:?}");
    Ok(())
}

async fn the_longest_term_is_granted_and_given_back(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let lock = ground.builder(client, ground.name()).ttl(LeaseConfig::MAX_TTL).build()?;
    let guard = take(&lock).await?;
    // A store may grant less than it was asked for, and then that counts.
    ensure!(guard.remaining().is_some_and(|left| left > ground.traits().term), "{guard:?}");
    excludes(&guard, &lock).await?;
    give_back(guard).await
}

async fn a_term_without_room_to_renew_is_refused(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let build = |term| ground.builder(client.clone(), ground.name()).ttl(term).build();
    for term in [Duration::ZERO, Duration::from_nanos(1), Duration::MAX] {
        match build(term) {
            Err(LockError::Config(error)) => ensure_says_what_to_do(&error)?,
            other => anyhow::bail!("{term:?}: {other:?}"),
        }
    }
    Ok(())
}

fn ensure_says_what_to_do(error: &ConfigError) -> Result<()> {
    ensure!(error.to_string().len() > 20, "{error}");
    Ok(())
}
