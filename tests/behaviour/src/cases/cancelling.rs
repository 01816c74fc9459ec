//! Cancellation: a future or a guard that is dropped must not leave the lock held.

use anyhow::Result;

use crate::{
    case::cases,
    fixture::{Fixture, acquire, acquire_freed, dropped_after, ensure_excludes, release},
};

cases![
    an_acquire_dropped_at_any_await_leaves_nothing_behind,
    a_waiter_dropped_at_any_await_leaves_nothing_behind,
    a_release_dropped_at_any_await_goes_on,
    a_guard_dropped_is_released,
];

/// More polls than an acquire needs to finish.
const POLLS: usize = 12;

async fn an_acquire_dropped_at_any_await_leaves_nothing_behind(fixture: &Fixture) -> Result<()> {
    let (one, other) = (fixture.lock().await?, fixture.lock().await?);
    for polls in 1..POLLS {
        if let Some(done) = dropped_after(polls, one.try_acquire()).await {
            release(done?).await?;
        }
        release(acquire_freed(&other).await?).await?;
    }
    Ok(())
}

async fn a_waiter_dropped_at_any_await_leaves_nothing_behind(fixture: &Fixture) -> Result<()> {
    let (one, other) = (fixture.lock().await?, fixture.lock().await?);
    for polls in 1..POLLS {
        let guard = acquire(&other).await?;
        let waited = dropped_after(polls, one.acquire()).await;
        anyhow::ensure!(waited.is_none(), "two holders");
        release(guard).await?;
        release(acquire_freed(&other).await?).await?;
    }
    Ok(())
}

async fn a_release_dropped_at_any_await_goes_on(fixture: &Fixture) -> Result<()> {
    let (one, other) = (fixture.lock().await?, fixture.lock().await?);
    for polls in 1..POLLS {
        let guard = acquire(&one).await?;
        dropped_after(polls, guard.release()).await;
        release(acquire_freed(&other).await?).await?;
    }
    Ok(())
}

async fn a_guard_dropped_is_released(fixture: &Fixture) -> Result<()> {
    let (one, other) = (fixture.lock().await?, fixture.lock().await?);
    let guard = acquire(&one).await?;
    ensure_excludes(&guard, &other).await?;
    drop(guard);
    release(acquire_freed(&other).await?).await
}
