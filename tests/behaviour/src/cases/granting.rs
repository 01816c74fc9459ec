//! Acquiring a lock without waiting, and the guarantees that a store declares.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use tenure::{Basis, ConfigError, LeaseConfig, LockError, Store as _, Tenancy};

use crate::{
    case::cases,
    fixture::{Fixture, TTL, acquire, ensure_excludes, release},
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

async fn the_guarantees_are_as_declared(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let found = client.guarantees();
    let expected = fixture.traits();
    ensure!(found.fencing == expected.fencing, "fencing: {found}");
    ensure!(found.tenancy == expected.tenancy, "tenancy: {found}");
    ensure!(found.failover == expected.failover, "failover: {found}");
    ensure!(found.fairness == expected.fairness, "fairness: {found}");
    Ok(())
}

async fn a_free_lock_is_granted_and_given_back(fixture: &Fixture) -> Result<()> {
    let guard = acquire(&fixture.lock().await?).await?;
    let held = guard.held().context("it is not held")?;
    match fixture.traits().tenancy {
        Tenancy::Term => {
            let remaining = guard.remaining().context("a lease with a TTL has no deadline")?;
            ensure!(remaining <= TTL, "{remaining:?} of {TTL:?}");
            ensure!(matches!(held.basis, Basis::Term { .. }));
        }
        Tenancy::Session | _ => {
            ensure!(guard.remaining().is_none(), "a session lock has a deadline");
            ensure!(matches!(held.basis, Basis::Session { .. }));
        }
    }
    release(guard).await
}

async fn a_held_lock_is_busy_for_everybody_else(fixture: &Fixture) -> Result<()> {
    let (one, other) = (fixture.lock().await?, fixture.lock().await?);
    let guard = acquire(&one).await?;
    ensure_excludes(&guard, &other).await?;
    ensure_excludes(&guard, &one).await?;
    release(guard).await?;
    release(acquire(&other).await?).await
}

async fn two_holders_in_one_process_exclude_each_other(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let (one, other) = (fixture.lock_of(client.clone())?, fixture.lock_of(client)?);
    let first = acquire(&one).await?;
    ensure_excludes(&first, &other).await?;
    ensure_excludes(&first, &one).await?;
    release(first).await?;
    let second = acquire(&other).await?;
    ensure_excludes(&second, &one).await?;
    release(second).await
}

async fn an_acquire_can_be_repeated_after_the_release(fixture: &Fixture) -> Result<()> {
    let lock = fixture.lock().await?;
    for _ in 0..20 {
        release(acquire(&lock).await?).await?;
    }
    Ok(())
}

async fn a_free_lock_costs_the_fewest_round_trips(fixture: &Fixture) -> Result<()> {
    let (client, proxies) = fixture.proxied().await?;
    let lock = fixture.lock_of(client)?;
    let mut fewest_to_acquire = usize::MAX;
    let mut fewest_to_release = usize::MAX;
    // Take the minimum: a store may do more the first time, and a keep-alive may add a round trip.
    for _ in 0..10 {
        let before = proxies.round_trips();
        let guard = acquire(&lock).await?;
        let held = proxies.round_trips();
        release(guard).await?;
        fewest_to_acquire = fewest_to_acquire.min(held - before);
        fewest_to_release = fewest_to_release.min(proxies.round_trips() - held);
    }

    let fewest = [fewest_to_acquire, fewest_to_release];
    ensure!(Some(fewest) == fixture.traits().round_trips, "{fewest:?}");
    Ok(())
}

async fn the_longest_term_is_granted_and_given_back(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let lock = fixture.builder(client, fixture.name()).ttl(LeaseConfig::MAX_TTL).build()?;
    let guard = acquire(&lock).await?;
    // A store may grant a shorter TTL than was requested.
    ensure!(guard.remaining().is_some_and(|left| left > fixture.traits().term), "{guard:?}");
    ensure_excludes(&guard, &lock).await?;
    release(guard).await
}

async fn a_term_without_room_to_renew_is_refused(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let build = |ttl| fixture.builder(client.clone(), fixture.name()).ttl(ttl).build();
    for ttl in [Duration::ZERO, Duration::from_nanos(1), Duration::MAX] {
        match build(ttl) {
            Err(LockError::Config(error)) => ensure_is_descriptive(&error)?,
            other => anyhow::bail!("{ttl:?}: {other:?}"),
        }
    }
    Ok(())
}

fn ensure_is_descriptive(error: &ConfigError) -> Result<()> {
    ensure!(error.to_string().len() > 20, "{error}");
    Ok(())
}
