use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use tenure::{
    ErrorKind, FenceError, Inspection, LockError, RwLock, Semaphore, Sharing, Store as _,
};
use tokio::{
    sync::{Barrier, Notify},
    task::JoinSet,
    time::sleep,
};

use crate::{
    case::cases,
    ground::{
        Ground, SOON, TIMEOUT, answer_to, give_back, is_refused, is_taken, take, take_freed, within,
    },
    other_process::Role,
};

cases![
    #[needs(NoReaders)]
    a_store_without_a_shared_mode_says_so,
    #[needs(Readers)]
    readers_share_the_lock_and_each_has_its_own_token,
    #[needs(Readers)]
    readers_and_a_plain_lock_exclude_each_other,
    #[needs(Readers)]
    overlapping_readers_do_not_starve_a_writer,
    #[needs(Readers)]
    a_writer_that_gives_up_lets_readers_in,
    #[needs(Readers)]
    waiting_readers_all_follow_a_writer,
    #[needs(Readers)]
    no_reader_ever_meets_a_writer,
    #[needs(Readers, Term)]
    a_reader_is_renewed,
    #[needs(Readers, Process)]
    a_dead_reader_costs_only_its_own_ttl,
    #[needs(Readers, ReadFence)]
    the_fence_rejects_earlier_writers_and_readers_but_no_fellow_reader,
];

async fn a_store_without_a_shared_mode_says_so(ground: &Ground) -> Result<()> {
    let lock = ground.lock().await?;
    ensure!(lock.store().guarantees().sharing == Sharing::None && lock.store().shared().is_none());
    let refused = RwLock::from_lock(lock.clone());
    ensure!(matches!(refused, Err(LockError::NoSharedMode)), "{refused:?}");
    let refused = Semaphore::from_lock(lock, 2);
    ensure!(matches!(refused, Err(LockError::NeedsSlotsOnly)), "{refused:?}");
    ensure!(refused.is_err_and(|error| error.kind() == ErrorKind::Unsupported));
    Ok(())
}

async fn readers_share_the_lock_and_each_has_its_own_token(ground: &Ground) -> Result<()> {
    let (one, other) = (rw_lock(ground).await?, rw_lock(ground).await?);
    let writer = one.write_timeout(TIMEOUT).await?;
    let mut last = writer.token();
    give_back(writer).await?;
    let mut readers = Vec::new();
    for lock in [&one, &other, &one] {
        let reader = lock.read_timeout(SOON).await?;
        ensure!(reader.token().to_grant() > last, "{reader:?} came after token {last}");
        ensure!(reader.holdings()[0].token_went_back().is_none());
        last = reader.token().to_grant();
        readers.push(reader);
    }
    let seen = other.lock().store().inspect(other.name()).await?;
    ensure!(matches!(seen, Inspection::Shared { .. }), "{seen:?}");
    for reader in readers {
        is_refused(|| other.try_write()).await?;
        reader.check()?;
        give_back(reader).await?;
    }
    let writer = other.write_timeout(SOON).await?;
    ensure!(writer.token() > last, "{writer:?} came after token {last}");
    give_back(writer).await
}

async fn readers_and_a_plain_lock_exclude_each_other(ground: &Ground) -> Result<()> {
    let (shared, plain) = (rw_lock(ground).await?, ground.lock().await?);
    let guard = take(&plain).await?;
    is_refused(|| shared.try_read()).await?;
    give_back(guard).await?;
    let reader = shared.read_timeout(SOON).await?;
    is_taken(&plain).await?;
    is_taken(shared.lock()).await?;
    drop(reader);
    give_back(take_freed(&plain).await?).await
}

/// Each reader leaves only when the next has come, so the lock is never free unless one is refused.
async fn overlapping_readers_do_not_starve_a_writer(ground: &Ground) -> Result<()> {
    let (readers, writers) = (rw_lock(ground).await?, rw_lock(ground).await?);
    let mut reader = readers.read_timeout(TIMEOUT).await?;
    let writing = tokio::spawn(async move { writers.write().await });
    let relay = async {
        while let Some(next) = answer_to(|| readers.try_read()).await? {
            give_back(std::mem::replace(&mut reader, next)).await?;
            sleep(Duration::from_millis(10)).await;
        }
        anyhow::Ok(())
    };
    within("the writer to hold off new readers", relay).await??;
    ensure!(!writing.is_finished(), "the writer did not wait for the reader");
    give_back(reader).await?;
    give_back(within("the writer", writing).await???).await?;
    give_back(readers.read_timeout(SOON).await?).await
}

async fn a_writer_that_gives_up_lets_readers_in(ground: &Ground) -> Result<()> {
    let (readers, writers) = (rw_lock(ground).await?, rw_lock(ground).await?);
    let first = readers.read_timeout(TIMEOUT).await?;
    is_refused(|| writers.write_timeout(Duration::from_millis(200))).await?;
    give_back(readers.read_timeout(SOON).await?).await?;

    let writing = tokio::spawn(async move { writers.write().await });
    let held_off = async {
        while let Some(reader) = answer_to(|| readers.try_read()).await? {
            give_back(reader).await?;
            sleep(Duration::from_millis(10)).await;
        }
        anyhow::Ok(())
    };
    within("the writer to hold off new readers", held_off).await??;
    writing.abort();
    give_back(readers.read_timeout(SOON).await?).await?;
    give_back(first).await
}

async fn waiting_readers_all_follow_a_writer(ground: &Ground) -> Result<()> {
    const READERS: usize = 4;
    let writer = take(&ground.lock().await?).await?;
    let (client, together) = (ground.client().await?, Arc::new(Barrier::new(READERS)));
    let (refused, mut readers) = (Arc::new(Notify::new()), JoinSet::new());
    for _ in 0..READERS {
        let (refused, together) = (Arc::clone(&refused), Arc::clone(&together));
        let builder = ground.builder(client.clone(), ground.name());
        let lock = RwLock::from_lock(builder.on_contended(move |_| refused.notify_one()).build()?)?;
        readers.spawn(async move {
            let reader = lock.read_timeout(TIMEOUT).await?;
            within("the other readers", together.wait()).await?;
            give_back(reader).await
        });
    }
    // A request that blocks in the store is never refused.
    let _ = tokio::time::timeout(Duration::from_millis(500), refused.notified()).await;
    ensure!(readers.try_join_next().is_none(), "a reader did not wait for the writer");
    give_back(writer).await?;
    readers.join_all().await.into_iter().collect()
}

async fn no_reader_ever_meets_a_writer(ground: &Ground) -> Result<()> {
    const WRITER: u32 = 1 << 16;
    let (inside, mut clients) = (Arc::new(AtomicU32::new(0)), JoinSet::new());
    for client in 0..3 {
        let (lock, inside) = (rw_lock(ground).await?, Arc::clone(&inside));
        clients.spawn(async move {
            for round in 0..6 {
                let writes = (client + round) % 3 == 0;
                let (member, weight) =
                    if writes { (lock.writer(), WRITER) } else { (lock.reader(), 1) };
                let guard = tenure::MultiLock::from(member).acquire_timeout(TIMEOUT).await?;
                let others = inside.fetch_add(weight, Ordering::SeqCst);
                ensure!(others < if writes { 1 } else { WRITER }, "{guard:?} met {others:#x}");
                sleep(Duration::from_millis(3)).await;
                inside.fetch_sub(weight, Ordering::SeqCst);
                give_back(guard).await?;
            }
            Ok(())
        });
    }
    clients.join_all().await.into_iter().collect()
}

async fn a_reader_is_renewed(ground: &Ground) -> Result<()> {
    let plain = ground.lock().await?;
    let reader = RwLock::from_lock(ground.brief_lock().await?)?.read_timeout(TIMEOUT).await?;
    sleep(ground.traits().term * 5 / 4).await;
    is_taken(&plain).await?;
    reader.check()?;
    give_back(reader).await
}

/// The reader that lives has a far longer TTL, which must not be passed on to the dead one.
async fn a_dead_reader_costs_only_its_own_ttl(ground: &Ground) -> Result<()> {
    let (shared, plain) = (rw_lock(ground).await?, ground.lock().await?);
    let other = within("the other process", ground.other(Role::Reader)).await??;
    let reader = shared.read_timeout(SOON).await?;
    other.kill().await?;
    is_taken(&plain).await?;
    give_back(reader).await?;
    give_back(take_freed(&plain).await?).await
}

/// Nothing here is a holder any more when it is rejected, so the fence is asked directly.
async fn the_fence_rejects_earlier_writers_and_readers_but_no_fellow_reader(
    ground: &Ground,
) -> Result<()> {
    let lock = rw_lock(ground).await?;
    let fences = lock.lock().store().fences().context("there is no fence")?;
    let resource = ground.name().as_bytes();
    let is_stale = |result: Result<(), FenceError>| matches!(result, Err(FenceError::Stale(_)));

    let writer = lock.write_timeout(TIMEOUT).await?;
    writer.install_fence().await?;
    let written = writer.token();
    give_back(writer).await?;
    let (early, late) = (lock.read_timeout(SOON).await?, lock.read_timeout(SOON).await?);
    late.install_fence().await?;
    early.install_fence().await?;
    late.check_fence().await?;
    early.check_fence().await?;
    ensure!(is_stale(fences.admit(resource, written).await), "the earlier writer was admitted");

    let read = [early.token(), late.token()];
    give_back(early).await?;
    give_back(late).await?;
    let writer = lock.write_timeout(SOON).await?;
    writer.install_fence().await?;
    for token in read {
        ensure!(is_stale(fences.admit_read(resource, token).await), "reader {token} was admitted");
        ensure!(is_stale(fences.install_read(resource, token).await), "reader {token} installed");
    }
    writer.check_fence().await?;
    give_back(writer).await
}

async fn rw_lock(ground: &Ground) -> Result<RwLock> {
    Ok(RwLock::from_lock(ground.lock().await?)?)
}
