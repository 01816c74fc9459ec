//! Waiting for a lock that is held.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use anyhow::{Result, ensure};
use tenure::AcquireError;
use tokio::task::JoinSet;

use crate::{
    case::cases,
    fixture::{Fixture, acquire, acquire_freed, ensure_excludes, heavy_load, release, within},
};

cases![
    a_waiter_gets_the_lock_when_it_is_given_back,
    a_waiter_stops_waiting_in_time,
    #[needs(Crowd)]
    two_hundred_waiters_get_the_lock_one_by_one,
    locks_of_other_names_are_not_waited_for,
];

async fn a_waiter_gets_the_lock_when_it_is_given_back(fixture: &Fixture) -> Result<()> {
    let (one, other) = (fixture.lock().await?, fixture.lock().await?);
    let guard = acquire(&one).await?;
    let first = guard.token();
    let waiter = tokio::spawn(async move { acquire(&other).await });
    ensure_excludes(&guard, &one).await?;
    release(guard).await?;
    let second = within("the waiter", waiter).await???;
    ensure!(second.token() > first, "{} after {first}", second.token());
    ensure_excludes(&second, &one).await?;
    release(second).await
}

async fn a_waiter_stops_waiting_in_time(fixture: &Fixture) -> Result<()> {
    let (one, other) = (fixture.lock().await?, fixture.lock().await?);
    let guard = acquire(&one).await?;

    let timeout = fixture.traits().term;
    let waited = within("the acquire to time out", other.acquire_timeout(timeout));
    match waited.await? {
        // It fails instead of being busy if the last reply is still in flight.
        Err(AcquireError::Busy(_) | AcquireError::Failed(_)) => {}
        other => anyhow::bail!("{other:?}"),
    }

    release(guard).await?;
    // The waiter must have left nothing in the store.
    release(acquire_freed(&one).await?).await
}

async fn two_hundred_waiters_get_the_lock_one_by_one(fixture: &Fixture) -> Result<()> {
    const CLIENTS: usize = 4;
    const WAITERS: usize = 50;
    let _permit = heavy_load().await?;
    let inside = Arc::new(AtomicUsize::new(0));
    let mut waiters = JoinSet::new();
    for _ in 0..CLIENTS {
        let lock = fixture.lock().await?;
        for _ in 0..WAITERS {
            let lock = lock.clone();
            let inside = Arc::clone(&inside);
            waiters.spawn(async move {
                // The case's own time limit bounds this wait.
                let guard = lock.acquire().await?;
                ensure!(inside.fetch_add(1, Ordering::SeqCst) == 0, "two holders");
                tokio::task::yield_now().await;
                inside.fetch_sub(1, Ordering::SeqCst);
                let token = guard.token();
                release(guard).await?;
                Ok(token)
            });
        }
    }

    let mut tokens = Vec::new();
    while let Some(token) = waiters.join_next().await {
        tokens.push(token??);
    }
    ensure!(tokens.len() == CLIENTS * WAITERS);
    tokens.sort_unstable();
    tokens.dedup();
    ensure!(tokens.len() == CLIENTS * WAITERS, "a token was given twice");
    Ok(())
}

async fn locks_of_other_names_are_not_waited_for(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let name = fixture.name();
    let mut guards = Vec::new();
    for number in 0..20 {
        let lock = fixture.builder(client.clone(), format!("{name}-{number}")).build()?;
        guards.push(acquire(&lock).await?);
    }
    for guard in guards {
        release(guard).await?;
    }
    Ok(())
}
