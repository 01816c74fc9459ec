//! Multi-locks, which acquire several locks together.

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
    fixture::{
        Fixture, SOON, TIMEOUT, acquire, acquire_freed, ensure_busy, ensure_refused, release,
        within,
    },
    subject::Client,
};

cases![
    opposite_transfers_do_not_deadlock,
    a_refused_or_cancelled_multi_lock_keeps_nothing,
    the_first_loss_ends_the_guard_and_the_rest_is_kept_until_its_release,
    #[needs(Readers)]
    members_can_have_different_modes,
];

async fn opposite_transfers_do_not_deadlock(fixture: &Fixture) -> Result<()> {
    let inside = Arc::new(AtomicBool::new(false));
    let mut transfers = JoinSet::new();
    for order in [["a", "b"], ["b", "a"]] {
        let [from, to] = locks(fixture, &fixture.client().await?, order)?;
        let both = MultiLock::new([from.clone(), to.clone()])?;
        let inside = Arc::clone(&inside);
        transfers.spawn(async move {
            let mut last = None;
            for _ in 0..5 {
                let guard = both.acquire_timeout(TIMEOUT).await?;
                ensure!(!inside.swap(true, Ordering::SeqCst), "two transfers at once");

                let from_token = guard.token(&from);
                let to_token = guard.token(&to);
                if let Some((last_from, last_to)) = last {
                    ensure!(last_from < from_token && last_to < to_token);
                }
                last = Some((from_token, to_token));

                sleep(Duration::from_millis(2)).await;
                inside.store(false, Ordering::SeqCst);
                release(guard).await?;
            }
            Ok(())
        });
    }
    transfers.join_all().await.into_iter().collect()
}

async fn a_refused_or_cancelled_multi_lock_keeps_nothing(fixture: &Fixture) -> Result<()> {
    let both = MultiLock::new(locks(fixture, &fixture.client().await?, ["b", "a"])?)?;
    let [a, b] = locks(fixture, &fixture.client().await?, ["a", "b"])?;
    let blocker = acquire(&b).await?;
    for timeout in [Duration::ZERO, Duration::from_millis(200)] {
        ensure_refused(|| both.acquire_timeout(timeout)).await?;
        release(acquire_freed(&a).await?).await?;
    }

    let waiting = tokio::spawn(async move { both.acquire().await });
    let has_the_first = async {
        while !a.store().inspect(a.name()).await.is_ok_and(|seen| seen != Inspection::Free) {
            sleep(Duration::from_millis(10)).await;
        }
    };
    within("the first member", has_the_first).await?;
    waiting.abort();
    release(acquire_freed(&a).await?).await?;
    release(blocker).await?;
    release(acquire_freed(&b).await?).await
}

/// Uses a time limit, because that is the only kind of loss that every store can be made to have.
async fn the_first_loss_ends_the_guard_and_the_rest_is_kept_until_its_release(
    fixture: &Fixture,
) -> Result<()> {
    let client = fixture.client().await?;
    let [kept] = locks(fixture, &client, ["a"])?;
    let limited = fixture.builder(client, format!("{}-b", fixture.name()));
    let limited = limited.at_most(Duration::from_millis(500)).build()?;
    let [a, b] = locks(fixture, &fixture.client().await?, ["a", "b"])?;
    let guard = MultiLock::new([kept, limited])?.acquire_timeout(TIMEOUT).await?;

    within("the warning", guard.cancellation_token().cancelled()).await?;
    ensure!(within("the loss", guard.lost()).await? == LossReason::TimeLimit);
    ensure!(guard.held().is_none() && guard.check().is_err());
    release(acquire_freed(&b).await?).await?;
    ensure_busy(&a).await?;
    within("the release", guard.release()).await?;
    release(acquire_freed(&a).await?).await
}

async fn members_can_have_different_modes(fixture: &Fixture) -> Result<()> {
    let [a, b, c] = locks(fixture, &fixture.client().await?, ["a", "b", "c"])?;
    let members = [Semaphore::from_lock(c, 2)?.into(), Member::reader(a)?, Member::writer(b)];
    let guard = MultiLock::new(members)?.acquire_timeout(TIMEOUT).await?;
    // Whether the permit, the reader and the writer each have a slot, a token and a read token.
    let has = guard.holdings().iter().map(|holding| {
        [holding.slot().is_some(), holding.token().is_some(), holding.read_token().is_some()]
    });
    ensure!(has.eq([[true, true, true], [false, false, true], [false, true, false]]), "{guard:?}");

    let others = locks(fixture, &fixture.client().await?, ["a", "b", "c"])?;
    for lock in &others {
        ensure_busy(lock).await?;
    }
    let [a, _, c] = others.clone();
    let compatible = MultiLock::new([Member::reader(a)?, Semaphore::from_lock(c, 2)?.into()])?;
    release(compatible.acquire_timeout(SOON).await?).await?;
    release(guard).await?;
    release(MultiLock::new(others)?.acquire_timeout(SOON).await?).await
}

fn locks<const N: usize>(
    fixture: &Fixture,
    client: &Client,
    names: [&str; N],
) -> Result<[Lock; N]> {
    let lock = |name| fixture.builder(client.clone(), format!("{}-{name}", fixture.name())).build();
    let locks = names.into_iter().map(lock).collect::<Result<Vec<_>, _>>()?;
    locks.try_into().map_err(|_| anyhow::anyhow!("there is one lock for each name"))
}
