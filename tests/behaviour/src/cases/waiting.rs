use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use anyhow::{Result, ensure};
use tenure::AcquireError;
use tokio::task::JoinSet;

use crate::{
    case::cases,
    ground::{Ground, excludes, give_back, heavy_load, take, take_freed, within},
};

cases![
    a_waiter_gets_the_lock_when_it_is_given_back,
    a_waiter_stops_waiting_in_time,
    #[needs(Crowd)]
    two_hundred_waiters_get_the_lock_one_by_one,
    locks_of_other_names_are_not_waited_for,
];

async fn a_waiter_gets_the_lock_when_it_is_given_back(ground: &Ground) -> Result<()> {
    let (one, other) = (ground.lock().await?, ground.lock().await?);
    let guard = take(&one).await?;
    let first = guard.token();
    let waiter = tokio::spawn(async move { take(&other).await });
    excludes(&guard, &one).await?;
    give_back(guard).await?;
    let second = within("the waiter", waiter).await???;
    ensure!(second.token() > first, "{} after {first}", second.token());
    excludes(&second, &one).await?;
    give_back(second).await
}

async fn a_waiter_stops_waiting_in_time(ground: &Ground) -> Result<()> {
    let (one, other) = (ground.lock().await?, ground.lock().await?);
    let guard = take(&one).await?;
    let patience = ground.traits().term;
    let waited = within("the end of patience", other.acquire_timeout(patience));
    match waited.await? {
        // The last answer may still have been on the way.
        Err(AcquireError::Busy(_) | AcquireError::Failed(_)) => {}
        other => anyhow::bail!("{other:?}"),
    }
    give_back(guard).await?;
    // Whoever stopped waiting left nothing behind.
    give_back(take_freed(&one).await?).await
}

async fn two_hundred_waiters_get_the_lock_one_by_one(ground: &Ground) -> Result<()> {
    const CLIENTS: usize = 4;
    const WAITERS: usize = 50;
    let _turn = heavy_load().await?;
    let inside = Arc::new(AtomicUsize::new(0));
    let mut waiters = JoinSet::new();
    for _ in 0..CLIENTS {
        let lock = ground.lock().await?;
        for _ in 0..WAITERS {
            let (lock, inside) = (lock.clone(), Arc::clone(&inside));
            waiters.spawn(async move {
                // All of them are served within the case's own limit, or it fails.
                let guard = lock.acquire().await?;
                ensure!(inside.fetch_add(1, Ordering::SeqCst) == 0, "two holders");
                tokio::task::yield_now().await;
                inside.fetch_sub(1, Ordering::SeqCst);
                let token = guard.token();
                give_back(guard).await?;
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

async fn locks_of_other_names_are_not_waited_for(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let name = ground.name();
    let mut guards = Vec::new();
    for number in 0..20 {
        let lock = ground.builder(client.clone(), format!("{name}-{number}")).build()?;
        guards.push(take(&lock).await?);
    }
    for guard in guards {
        give_back(guard).await?;
    }
    Ok(())
}
