use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::{Result, ensure};
use tenure::{Inspection, Lock, LossReason, Member, MultiLock, Semaphore, Store as _};
use tokio::{task::JoinSet, time::sleep};

use crate::{
    case::cases,
    ground::{Ground, SOON, TIMEOUT, give_back, is_refused, is_taken, take, take_freed, within},
    subject::Client,
};

cases![
    opposite_transfers_do_not_deadlock,
    a_refused_or_cancelled_multi_lock_keeps_nothing,
    the_first_loss_ends_the_guard_and_the_rest_is_kept_until_its_release,
    #[needs(Readers)]
    members_can_have_different_modes,
];

async fn opposite_transfers_do_not_deadlock(ground: &Ground) -> Result<()> {
    let (inside, mut transfers) = (Arc::new(AtomicBool::new(false)), JoinSet::new());
    for order in [["a", "b"], ["b", "a"]] {
        let [from, to] = locks(ground, &ground.client().await?, order)?;
        let (both, inside) = (MultiLock::new([from.clone(), to.clone()])?, Arc::clone(&inside));
        transfers.spawn(async move {
            let mut last = None;
            for _ in 0..5 {
                let guard = both.acquire_timeout(TIMEOUT).await?;
                ensure!(!inside.swap(true, Ordering::SeqCst), "two transfers at once");
                let tokens = (guard.token(&from), guard.token(&to));
                let before = last.replace(tokens);
                ensure!(before.is_none_or(|(from, to)| from < tokens.0 && to < tokens.1));
                sleep(Duration::from_millis(2)).await;
                inside.store(false, Ordering::SeqCst);
                give_back(guard).await?;
            }
            Ok(())
        });
    }
    transfers.join_all().await.into_iter().collect()
}

async fn a_refused_or_cancelled_multi_lock_keeps_nothing(ground: &Ground) -> Result<()> {
    let both = MultiLock::new(locks(ground, &ground.client().await?, ["b", "a"])?)?;
    let [a, b] = locks(ground, &ground.client().await?, ["a", "b"])?;
    let in_the_way = take(&b).await?;
    for timeout in [Duration::ZERO, Duration::from_millis(200)] {
        is_refused(|| both.acquire_timeout(timeout)).await?;
        give_back(take_freed(&a).await?).await?;
    }

    let waiting = tokio::spawn(async move { both.acquire().await });
    let has_the_first = async {
        while !a.store().inspect(a.name()).await.is_ok_and(|seen| seen != Inspection::Free) {
            sleep(Duration::from_millis(10)).await;
        }
    };
    within("the first member", has_the_first).await?;
    waiting.abort();
    give_back(take_freed(&a).await?).await?;
    give_back(in_the_way).await?;
    give_back(take_freed(&b).await?).await
}

/// A time limit is the one loss that every store can be made to have.
async fn the_first_loss_ends_the_guard_and_the_rest_is_kept_until_its_release(
    ground: &Ground,
) -> Result<()> {
    let client = ground.client().await?;
    let [kept] = locks(ground, &client, ["a"])?;
    let limited = ground.builder(client, format!("{}-b", ground.name()));
    let limited = limited.at_most(Duration::from_millis(500)).build()?;
    let [a, b] = locks(ground, &ground.client().await?, ["a", "b"])?;
    let guard = MultiLock::new([kept, limited])?.acquire_timeout(TIMEOUT).await?;

    within("the warning", guard.cancellation_token().cancelled()).await?;
    ensure!(within("the loss", guard.lost()).await? == LossReason::TimeLimit);
    ensure!(guard.held().is_none() && guard.check().is_err());
    give_back(take_freed(&b).await?).await?;
    is_taken(&a).await?;
    within("the release", guard.release()).await?;
    give_back(take_freed(&a).await?).await
}

async fn members_can_have_different_modes(ground: &Ground) -> Result<()> {
    let [a, b, c] = locks(ground, &ground.client().await?, ["a", "b", "c"])?;
    let members = [Semaphore::from_lock(c, 2)?.into(), Member::reader(a)?, Member::writer(b)];
    let guard = MultiLock::new(members)?.acquire_timeout(TIMEOUT).await?;
    let has = guard.holdings().iter().map(|holding| {
        [holding.slot().is_some(), holding.token().is_some(), holding.read_token().is_some()]
    });
    ensure!(has.eq([[true, true, true], [false, false, true], [false, true, false]]), "{guard:?}");

    let others = locks(ground, &ground.client().await?, ["a", "b", "c"])?;
    for lock in &others {
        is_taken(lock).await?;
    }
    let [a, _, c] = others.clone();
    let fellows = MultiLock::new([Member::reader(a)?, Semaphore::from_lock(c, 2)?.into()])?;
    give_back(fellows.acquire_timeout(SOON).await?).await?;
    give_back(guard).await?;
    give_back(MultiLock::new(others)?.acquire_timeout(SOON).await?).await
}

fn locks<const N: usize>(ground: &Ground, client: &Client, names: [&str; N]) -> Result<[Lock; N]> {
    let lock = |name| ground.builder(client.clone(), format!("{}-{name}", ground.name())).build();
    let locks = names.into_iter().map(lock).collect::<Result<Vec<_>, _>>()?;
    locks.try_into().map_err(|_| anyhow::anyhow!("there is one lock for each name"))
}
