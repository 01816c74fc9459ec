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
    ground::{Ground, SOON, TIMEOUT, give_back, is_refused, is_taken, take, take_freed, within},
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

async fn a_full_semaphore_refuses_and_a_waiter_gets_the_freed_slot(ground: &Ground) -> Result<()> {
    let holders = semaphore(ground, ground.lock().await?, 2)?;
    let (kept, freed) =
        (holders.acquire_timeout(SOON).await?, holders.acquire_timeout(SOON).await?);
    ensure!(kept.slot() + freed.slot() == 1, "{kept:?} and {freed:?}");
    is_refused(|| holders.try_acquire()).await?;
    is_refused(|| holders.acquire_timeout(Duration::from_millis(100))).await?;

    let (waiting, full) = waiter(ground, 2).await?;
    let waiting = tokio::spawn(async move { waiting.acquire_timeout(TIMEOUT).await });
    within("the waiter", full.notified()).await?;
    let (slot, token) = (freed.slot(), freed.token());
    give_back(freed).await?;
    let next = waiting.await??;
    ensure!(next.slot() == slot && next.token() > token, "{next:?} after token {token}");
    give_back(next).await?;
    give_back(kept).await
}

async fn clients_with_different_limits_share_the_lower_slots(ground: &Ground) -> Result<()> {
    let (low, full) = waiter(ground, 1).await?;
    let high = semaphore(ground, ground.lock().await?, 2)?;
    let first = low.acquire_timeout(SOON).await?;
    let waiting = tokio::spawn(async move { low.acquire_timeout(TIMEOUT).await });
    within("the waiter", full.notified()).await?;
    // That waiter cannot use the higher slot, and must not keep others from it.
    let second = high.acquire_timeout(SOON).await?;
    ensure!((first.slot(), second.slot()) == (0, 1), "{first:?} and {second:?}");
    is_refused(|| high.try_acquire()).await?;
    give_back(second).await?;
    give_back(first).await?;
    let next = waiting.await??;
    ensure!(next.slot() == 0, "{next:?}");
    give_back(next).await
}

async fn holders_never_outnumber_the_limit(ground: &Ground) -> Result<()> {
    const LIMIT: u32 = 2;
    let (slots_in_use, mut tasks) = (Arc::new(AtomicU32::new(0)), JoinSet::new());
    for _ in 0..2 {
        let permits = semaphore(ground, ground.lock().await?, LIMIT)?;
        for _ in 0..2 {
            let (permits, slots_in_use) = (permits.clone(), Arc::clone(&slots_in_use));
            tasks.spawn(async move {
                for _ in 0..3 {
                    let permit = permits.acquire_timeout(TIMEOUT).await?;
                    let bit = 1 << permit.slot();
                    let before = slots_in_use.fetch_or(bit, Ordering::SeqCst);
                    ensure!(permit.slot() < LIMIT && before & bit == 0, "{permit:?}: {before:#b}");
                    sleep(Duration::from_millis(5)).await;
                    slots_in_use.fetch_and(!bit, Ordering::SeqCst);
                    give_back(permit).await?;
                }
                Ok(())
            });
        }
    }
    tasks.join_all().await.into_iter().collect()
}

async fn waiters_of_one_client_are_granted_in_order(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let first =
        semaphore(ground, ground.lock_of(client.clone())?, 1)?.acquire_timeout(SOON).await?;
    let mut waiters = Vec::new();
    for _ in 0..4 {
        let full = Arc::new(Notify::new());
        let (notify, builder) = (Arc::clone(&full), ground.builder(client.clone(), ground.name()));
        let permits =
            semaphore(ground, builder.on_contended(move |_| notify.notify_one()).build()?, 1)?;
        waiters.push(tokio::spawn(async move {
            let permit = permits.acquire_timeout(TIMEOUT).await?;
            let token = permit.token();
            give_back(permit).await.map(|()| token)
        }));
        within("the waiter", full.notified()).await?;
    }
    let mut tokens = vec![first.token()];
    give_back(first).await?;
    for waiter in waiters {
        tokens.push(waiter.await??);
    }
    ensure!(tokens.is_sorted_by(|earlier, later| earlier < later), "{tokens:?}");
    Ok(())
}

async fn the_limit_can_be_128(ground: &Ground) -> Result<()> {
    let permits = semaphore(ground, ground.lock().await?, 128)?;
    let (first, second) =
        (permits.acquire_timeout(SOON).await?, permits.acquire_timeout(SOON).await?);
    ensure!(first.slot() != second.slot(), "{first:?} and {second:?}");
    give_back(first).await?;
    give_back(second).await
}

async fn permits_and_a_plain_lock_exclude_each_other(ground: &Ground) -> Result<()> {
    let (permits, plain) = (semaphore(ground, ground.lock().await?, 1)?, ground.lock().await?);
    let guard = take(&plain).await?;
    is_refused(|| permits.try_acquire()).await?;
    let excluded = guard.token();
    give_back(guard).await?;
    // The refused attempt has given back the only slot.
    let permit = permits.acquire_timeout(SOON).await?;
    ensure!(permit.read_token().is_some_and(|token| token.to_grant() > excluded), "{permit:?}");
    is_taken(&plain).await?;
    give_back(permit).await?;
    give_back(take_freed(&plain).await?).await
}

async fn the_permit_of_a_dead_holder_returns(ground: &Ground) -> Result<()> {
    let permits = semaphore(ground, ground.lock().await?, 1)?;
    let other = within("the other process", ground.other(Role::Permit)).await??;
    let token = other.token();
    is_refused(|| permits.try_acquire()).await?;
    other.kill().await?;
    let permit = permits.acquire_timeout(TIMEOUT).await?;
    ensure!(permit.token() > token, "{permit:?} after token {token}");
    give_back(permit).await
}

async fn each_slot_has_its_own_fence(ground: &Ground) -> Result<()> {
    let permits = semaphore(ground, ground.lock().await?, 2)?;
    let (kept, old) = (permits.acquire_timeout(SOON).await?, permits.acquire_timeout(SOON).await?);
    kept.install_fence().await?;
    old.install_fence().await?;
    let (fence, token) = (format!("{}~slot~{}", ground.name(), old.slot()), old.token());
    give_back(old).await?;
    let next = permits.acquire_timeout(SOON).await?;
    next.install_fence().await?;
    kept.check_fence().await?;
    let fences = permits.lock().store().fences().context("there is no fence")?;
    let stale = fences.admit(fence.as_bytes(), token).await;
    ensure!(matches!(stale, Err(FenceError::Stale(_))), "{stale:?}");
    give_back(next).await?;
    give_back(kept).await
}

fn semaphore(ground: &Ground, lock: Lock, limit: u32) -> Result<Semaphore> {
    let create = if ground.traits().readers { Semaphore::from_lock } else { Semaphore::slots_only };
    Ok(create(lock, limit)?)
}

/// Returns a semaphore for a client of its own, and what is notified when it finds no free slot.
async fn waiter(ground: &Ground, limit: u32) -> Result<(Semaphore, Arc<Notify>)> {
    let full = Arc::new(Notify::new());
    let notify = Arc::clone(&full);
    let builder = ground.builder(ground.client().await?, ground.name());
    let lock = builder.on_contended(move |_| notify.notify_one()).build()?;
    Ok((semaphore(ground, lock, limit)?, full))
}
