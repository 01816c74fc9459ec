//! A client that is asked for more locks than its store can grant in time.

use std::{env, time::Duration};

use anyhow::{Context as _, Result, ensure};
use tenure::{ErrorKind, Guard, Tenancy};
use tokio::{sync::mpsc, task::JoinSet, time::sleep};

use crate::{
    case::cases,
    fixture::{Fixture, acquire, ensure_kept, heavy_load, release, within},
};

cases![a_burst_of_acquires_delays_no_renewal_and_no_release];

/// The variable with which the long suite asks for [`Burst::FULL`].
const FULL_SIZE: &str = "TENURE_BEHAVIOUR_FULL_BURST";

/// Concurrent acquires of distinct free locks.
struct Burst {
    acquires: usize,
    /// How long a proxy delays each reply. That, and not the machine, makes the store slow.
    delay: Duration,
}

impl Burst {
    const FULL: Self = Self { acquires: 2_000, delay: Duration::from_millis(40) };

    /// Four connections need 8 s for each round trip of these acquires.
    const DISTANT: Self = Self { acquires: 400, delay: Duration::from_millis(80) };

    /// For a store without a proxy, where each lock may take an open file.
    const NEARBY: Self = Self { acquires: 40, delay: Duration::ZERO };
}

/// The acquires may fail. The leases from before the burst must not notice it.
async fn a_burst_of_acquires_delays_no_renewal_and_no_release(fixture: &Fixture) -> Result<()> {
    let is_full_size = env::var_os(FULL_SIZE).is_some();
    let _permit = if is_full_size { Some(heavy_load().await?) } else { None };
    let (client, proxies) = fixture.proxied_if_possible().await?;
    let burst = match (is_full_size, &proxies) {
        (true, _) => Burst::FULL,
        (false, Some(_)) => Burst::DISTANT,
        (false, None) => Burst::NEARBY,
    };

    let name = fixture.name();
    let rival = fixture.lock().await?;
    let ttl = fixture.traits().term;
    let (failures, mut failed) = mpsc::unbounded_channel();
    let ending = fixture.builder(client.clone(), format!("{name}-ending")).attempt_timeout(ttl);
    let ending = ending.on_release_failure(move |error| drop(failures.send(error.clone())));
    let ending = acquire(&ending.build()?).await?;
    let mut kept = fixture.builder(client.clone(), name).ttl(ttl);
    if fixture.traits().tenancy == Tenancy::Session {
        // One late probe ends a session lock, so it gets more time than a renewal.
        kept = kept.ttl(ttl * 7 / 4).attempt_timeout(ttl * 2 / 5);
    }
    let kept = acquire(&kept.build()?).await?;

    if let Some(proxies) = &proxies {
        proxies.delay_replies(burst.delay);
    }
    let (outcomes, mut ended) = mpsc::unbounded_channel();
    let mut acquiring = JoinSet::new();
    for number in 0..burst.acquires {
        // A request that timed out sooner would make room for the renewals.
        let lock = fixture.builder(client.clone(), format!("{name}-{number}"));
        let lock = lock.attempt_timeout(ttl).build()?;
        let outcomes = outcomes.clone();
        acquiring.spawn(async move { outcomes.send(lock.try_acquire().await).is_ok() });
    }
    drop(outcomes);

    // Once one acquire has ended, the others are waiting.
    let mut guards = Vec::new();
    guards.extend(within("an acquire", ended.recv()).await?.and_then(Result::ok));
    let ttl_passed = sleep(ttl);
    release(ending).await.context("during the burst")?;
    while let Ok(error) = failed.try_recv() {
        ensure!(error.kind() != ErrorKind::Unreachable, "the release had no answer: {error}");
    }

    // Only a lease that is renewed, or whose probe is answered, outlasts this.
    ttl_passed.await;
    ensure_kept(&kept, &rival).await?;

    if let Some(proxies) = &proxies {
        proxies.delay_replies(Duration::ZERO);
    }
    while let Some(outcome) = within("an acquire", ended.recv()).await? {
        guards.extend(outcome.ok());
    }
    ensure!(!guards.is_empty(), "none of {} free locks was granted", burst.acquires);
    drop(kept);
    release_all(guards).await
}

/// Releases a few at a time, to spare the cases that share the servers.
async fn release_all(guards: Vec<Guard>) -> Result<()> {
    const AT_ONCE: usize = 8;
    let mut releasing = JoinSet::new();
    for guard in guards {
        if releasing.len() == AT_ONCE {
            within("a release", releasing.join_next()).await?;
        }
        releasing.spawn(async move { guard.release().await });
    }
    within("the releases", releasing.join_all()).await.map(drop)
}
