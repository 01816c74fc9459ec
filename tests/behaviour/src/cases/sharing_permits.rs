//! Semaphores and their permits.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use tenure::{FenceError, Lock, Semaphore, Store as _};
use tokio::{sync::Notify, task::JoinSet, time::sleep};

use crate::{
    case::cases,
    fixture::{
        Fixture, SOON, TIMEOUT, acquire, acquire_freed, ensure_busy, ensure_refused, release,
        within,
    },
    other_process::Role,
};

cases![
    a_full_semaphore_refuses_and_a_waiter_gets_the_freed_slot,
    clients_with_different_limits_share_the_lower_slots,
    holders_never_outnumber_the_limit,
    waiters_of_one_client_are_granted_in_order,
    the_limit_can_be_128,
    #[needs(Readers)]
    permits_and_a_plain_lock_exclude_each_other,
    #[needs(Process)]
    the_permit_of_a_dead_holder_returns,
    #[needs(Fence)]
    each_slot_has_its_own_fence,
];

async fn a_full_semaphore_refuses_and_a_waiter_gets_the_freed_slot(
    fixture: &Fixture,
) -> Result<()> {
    let holders = semaphore(fixture, fixture.lock().await?, 2)?;
    let kept = holders.acquire_timeout(SOON).await?;
    let freed = holders.acquire_timeout(SOON).await?;
    ensure!(kept.slot() + freed.slot() == 1, "{kept:?} and {freed:?}");
    ensure_refused(|| holders.try_acquire()).await?;
    ensure_refused(|| holders.acquire_timeout(Duration::from_millis(100))).await?;

    let (waiting, full) = waiter(fixture, 2).await?;
    let waiting = tokio::spawn(async move { waiting.acquire_timeout(TIMEOUT).await });
    within("the waiter", full.notified()).await?;

    let slot = freed.slot();
    let token = freed.token();
    release(freed).await?;
    let next = waiting.await??;
    ensure!(next.slot() == slot && next.token() > token, "{next:?} after token {token}");
    release(next).await?;
    release(kept).await
}

async fn clients_with_different_limits_share_the_lower_slots(fixture: &Fixture) -> Result<()> {
    let (low, full) = waiter(fixture, 1).await?;
    let high = semaphore(fixture, fixture.lock().await?, 2)?;
    let first = low.acquire_timeout(SOON).await?;
    let waiting = tokio::spawn(async move { low.acquire_timeout(TIMEOUT).await });
    within("the waiter", full.notified()).await?;

    // That waiter cannot use the higher slot, and must not keep others from it.
    let second = high.acquire_timeout(SOON).await?;
    ensure!((first.slot(), second.slot()) == (0, 1), "{first:?} and {second:?}");
    ensure_refused(|| high.try_acquire()).await?;

    release(second).await?;
    release(first).await?;
    let next = waiting.await??;
    ensure!(next.slot() == 0, "{next:?}");
    release(next).await
}

async fn holders_never_outnumber_the_limit(fixture: &Fixture) -> Result<()> {
    const LIMIT: u32 = 2;
    // One bit for each slot.
    let slots_in_use = Arc::new(AtomicU32::new(0));
    let mut tasks = JoinSet::new();
    for _ in 0..2 {
        let permits = semaphore(fixture, fixture.lock().await?, LIMIT)?;
        for _ in 0..2 {
            let permits = permits.clone();
            let slots_in_use = Arc::clone(&slots_in_use);
            tasks.spawn(async move {
                for _ in 0..3 {
                    let permit = permits.acquire_timeout(TIMEOUT).await?;
                    let bit = 1 << permit.slot();
                    let before = slots_in_use.fetch_or(bit, Ordering::SeqCst);
                    ensure!(permit.slot() < LIMIT && before & bit == 0, "{permit:?}: {before:#b}");
                    sleep(Duration::from_millis(5)).await;
                    slots_in_use.fetch_and(!bit, Ordering::SeqCst);
                    release(permit).await?;
                }
                Ok(())
            });
        }
    }
    tasks.join_all().await.into_iter().collect()
}

async fn waiters_of_one_client_are_granted_in_order(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let first =
        semaphore(fixture, fixture.lock_of(client.clone())?, 1)?.acquire_timeout(SOON).await?;
    let mut waiters = Vec::new();
    for _ in 0..4 {
        let full = Arc::new(Notify::new());
        let notify = Arc::clone(&full);
        let builder = fixture.builder(client.clone(), fixture.name());
        let permits =
            semaphore(fixture, builder.on_contended(move |_| notify.notify_one()).build()?, 1)?;
        waiters.push(tokio::spawn(async move {
            let permit = permits.acquire_timeout(TIMEOUT).await?;
            let token = permit.token();
            release(permit).await.map(|()| token)
        }));
        within("the waiter", full.notified()).await?;
    }

    let mut tokens = vec![first.token()];
    release(first).await?;
    for waiter in waiters {
        tokens.push(waiter.await??);
    }
    ensure!(tokens.is_sorted_by(|earlier, later| earlier < later), "{tokens:?}");
    Ok(())
}

async fn the_limit_can_be_128(fixture: &Fixture) -> Result<()> {
    let permits = semaphore(fixture, fixture.lock().await?, 128)?;
    let first = permits.acquire_timeout(SOON).await?;
    let second = permits.acquire_timeout(SOON).await?;
    ensure!(first.slot() != second.slot(), "{first:?} and {second:?}");
    release(first).await?;
    release(second).await
}

async fn permits_and_a_plain_lock_exclude_each_other(fixture: &Fixture) -> Result<()> {
    let permits = semaphore(fixture, fixture.lock().await?, 1)?;
    let plain = fixture.lock().await?;
    let guard = acquire(&plain).await?;
    ensure_refused(|| permits.try_acquire()).await?;
    let excluded = guard.token();
    release(guard).await?;

    // The refused attempt must have released the only slot.
    let permit = permits.acquire_timeout(SOON).await?;
    ensure!(permit.read_token().is_some_and(|token| token.to_grant() > excluded), "{permit:?}");
    ensure_busy(&plain).await?;
    release(permit).await?;
    release(acquire_freed(&plain).await?).await
}

async fn the_permit_of_a_dead_holder_returns(fixture: &Fixture) -> Result<()> {
    let permits = semaphore(fixture, fixture.lock().await?, 1)?;
    let other = within("the other process", fixture.other(Role::Permit)).await??;
    let token = other.token();
    ensure_refused(|| permits.try_acquire()).await?;
    other.kill().await?;
    let permit = permits.acquire_timeout(TIMEOUT).await?;
    ensure!(permit.token() > token, "{permit:?} after token {token}");
    release(permit).await
}

async fn each_slot_has_its_own_fence(fixture: &Fixture) -> Result<()> {
    let permits = semaphore(fixture, fixture.lock().await?, 2)?;
    let kept = permits.acquire_timeout(SOON).await?;
    let old = permits.acquire_timeout(SOON).await?;
    kept.install_fence().await?;
    old.install_fence().await?;

    let fence = format!("{}~slot~{}", fixture.name(), old.slot());
    let token = old.token();
    release(old).await?;
    let next = permits.acquire_timeout(SOON).await?;
    next.install_fence().await?;
    kept.check_fence().await?;

    let fences = permits.lock().store().fences().context("there is no fence")?;
    let stale = fences.admit(fence.as_bytes(), token).await;
    ensure!(matches!(stale, Err(FenceError::Stale(_))), "{stale:?}");
    release(next).await?;
    release(kept).await
}

fn semaphore(fixture: &Fixture, lock: Lock, limit: u32) -> Result<Semaphore> {
    let create =
        if fixture.traits().readers { Semaphore::from_lock } else { Semaphore::slots_only };
    Ok(create(lock, limit)?)
}

/// Returns a semaphore on a new client, and a `Notify` that fires when it finds no free slot.
async fn waiter(fixture: &Fixture, limit: u32) -> Result<(Semaphore, Arc<Notify>)> {
    let full = Arc::new(Notify::new());
    let notify = Arc::clone(&full);
    let builder = fixture.builder(fixture.client().await?, fixture.name());
    let lock = builder.on_contended(move |_| notify.notify_one()).build()?;
    Ok((semaphore(fixture, lock, limit)?, full))
}
