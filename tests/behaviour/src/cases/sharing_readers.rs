//! Reader-writer locks.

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
    fixture::{
        Fixture, SOON, TIMEOUT, acquire, acquire_freed, ensure_busy, ensure_refused, release,
        retry_until_answered, within,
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

async fn a_store_without_a_shared_mode_says_so(fixture: &Fixture) -> Result<()> {
    let lock = fixture.lock().await?;
    ensure!(lock.store().guarantees().sharing == Sharing::None && lock.store().shared().is_none());
    let refused = RwLock::from_lock(lock.clone());
    ensure!(matches!(refused, Err(LockError::NoSharedMode)), "{refused:?}");
    let refused = Semaphore::from_lock(lock, 2);
    ensure!(matches!(refused, Err(LockError::NeedsSlotsOnly)), "{refused:?}");
    ensure!(refused.is_err_and(|error| error.kind() == ErrorKind::Unsupported));
    Ok(())
}

async fn readers_share_the_lock_and_each_has_its_own_token(fixture: &Fixture) -> Result<()> {
    let (one, other) = (rw_lock(fixture).await?, rw_lock(fixture).await?);
    let writer = one.write_timeout(TIMEOUT).await?;
    let mut last = writer.token();
    release(writer).await?;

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
        ensure_refused(|| other.try_write()).await?;
        reader.check()?;
        release(reader).await?;
    }
    let writer = other.write_timeout(SOON).await?;
    ensure!(writer.token() > last, "{writer:?} came after token {last}");
    release(writer).await
}

async fn readers_and_a_plain_lock_exclude_each_other(fixture: &Fixture) -> Result<()> {
    let shared = rw_lock(fixture).await?;
    let plain = fixture.lock().await?;
    let guard = acquire(&plain).await?;
    ensure_refused(|| shared.try_read()).await?;
    release(guard).await?;

    let reader = shared.read_timeout(SOON).await?;
    ensure_busy(&plain).await?;
    ensure_busy(shared.lock()).await?;
    drop(reader);
    release(acquire_freed(&plain).await?).await
}

/// Each reader releases only after the next has acquired, so the lock is never free unless a reader
/// is refused.
async fn overlapping_readers_do_not_starve_a_writer(fixture: &Fixture) -> Result<()> {
    let (readers, writers) = (rw_lock(fixture).await?, rw_lock(fixture).await?);
    let mut reader = readers.read_timeout(TIMEOUT).await?;
    let writing = tokio::spawn(async move { writers.write().await });
    let relay = async {
        while let Some(next) = retry_until_answered(|| readers.try_read()).await? {
            release(std::mem::replace(&mut reader, next)).await?;
            sleep(Duration::from_millis(10)).await;
        }
        anyhow::Ok(())
    };
    within("the writer to hold off new readers", relay).await??;
    ensure!(!writing.is_finished(), "the writer did not wait for the reader");

    release(reader).await?;
    release(within("the writer", writing).await???).await?;
    release(readers.read_timeout(SOON).await?).await
}

async fn a_writer_that_gives_up_lets_readers_in(fixture: &Fixture) -> Result<()> {
    let (readers, writers) = (rw_lock(fixture).await?, rw_lock(fixture).await?);
    let first = readers.read_timeout(TIMEOUT).await?;
    ensure_refused(|| writers.write_timeout(Duration::from_millis(200))).await?;
    release(readers.read_timeout(SOON).await?).await?;

    let writing = tokio::spawn(async move { writers.write().await });
    let held_off = async {
        while let Some(reader) = retry_until_answered(|| readers.try_read()).await? {
            release(reader).await?;
            sleep(Duration::from_millis(10)).await;
        }
        anyhow::Ok(())
    };
    within("the writer to hold off new readers", held_off).await??;
    writing.abort();
    release(readers.read_timeout(SOON).await?).await?;
    release(first).await
}

async fn waiting_readers_all_follow_a_writer(fixture: &Fixture) -> Result<()> {
    const READERS: usize = 4;
    let writer = acquire(&fixture.lock().await?).await?;
    let client = fixture.client().await?;
    let together = Arc::new(Barrier::new(READERS));
    let refused = Arc::new(Notify::new());
    let mut readers = JoinSet::new();
    for _ in 0..READERS {
        let refused = Arc::clone(&refused);
        let together = Arc::clone(&together);
        let builder = fixture.builder(client.clone(), fixture.name());
        let lock = RwLock::from_lock(builder.on_contended(move |_| refused.notify_one()).build()?)?;
        readers.spawn(async move {
            let reader = lock.read_timeout(TIMEOUT).await?;
            within("the other readers", together.wait()).await?;
            release(reader).await
        });
    }

    // A request that blocks in the store is never refused.
    let _ = tokio::time::timeout(Duration::from_millis(500), refused.notified()).await;
    ensure!(readers.try_join_next().is_none(), "a reader did not wait for the writer");
    release(writer).await?;
    readers.join_all().await.into_iter().collect()
}

async fn no_reader_ever_meets_a_writer(fixture: &Fixture) -> Result<()> {
    // `inside` is the sum of the holders' weights: 1 for a reader, and this for a writer.
    const WRITER: u32 = 1 << 16;
    let inside = Arc::new(AtomicU32::new(0));
    let mut clients = JoinSet::new();
    for client in 0..3 {
        let lock = rw_lock(fixture).await?;
        let inside = Arc::clone(&inside);
        clients.spawn(async move {
            for round in 0..6 {
                let writes = (client + round) % 3 == 0;
                let (member, weight) =
                    if writes { (lock.writer(), WRITER) } else { (lock.reader(), 1) };
                let guard = tenure::MultiLock::from(member).acquire_timeout(TIMEOUT).await?;
                let others = inside.fetch_add(weight, Ordering::SeqCst);
                let is_allowed = if writes { others == 0 } else { others < WRITER };
                ensure!(is_allowed, "{guard:?} met {others:#x}");
                sleep(Duration::from_millis(3)).await;
                inside.fetch_sub(weight, Ordering::SeqCst);
                release(guard).await?;
            }
            Ok(())
        });
    }
    clients.join_all().await.into_iter().collect()
}

async fn a_reader_is_renewed(fixture: &Fixture) -> Result<()> {
    let plain = fixture.lock().await?;
    let reader = RwLock::from_lock(fixture.short_lock().await?)?.read_timeout(TIMEOUT).await?;
    sleep(fixture.traits().term * 5 / 4).await;
    ensure_busy(&plain).await?;
    reader.check()?;
    release(reader).await
}

/// The surviving reader has a far longer TTL, which must not extend the dead reader's lease.
async fn a_dead_reader_costs_only_its_own_ttl(fixture: &Fixture) -> Result<()> {
    let shared = rw_lock(fixture).await?;
    let plain = fixture.lock().await?;
    let other = within("the other process", fixture.other(Role::Reader)).await??;
    let reader = shared.read_timeout(SOON).await?;
    other.kill().await?;
    ensure_busy(&plain).await?;
    release(reader).await?;
    release(acquire_freed(&plain).await?).await
}

/// The rejected tokens no longer have guards, so this calls the fence directly.
async fn the_fence_rejects_earlier_writers_and_readers_but_no_fellow_reader(
    fixture: &Fixture,
) -> Result<()> {
    let lock = rw_lock(fixture).await?;
    let fences = lock.lock().store().fences().context("there is no fence")?;
    let resource = fixture.name().as_bytes();
    let is_stale = |result: Result<(), FenceError>| matches!(result, Err(FenceError::Stale(_)));

    let writer = lock.write_timeout(TIMEOUT).await?;
    writer.install_fence().await?;
    let written = writer.token();
    release(writer).await?;

    let early = lock.read_timeout(SOON).await?;
    let late = lock.read_timeout(SOON).await?;
    late.install_fence().await?;
    early.install_fence().await?;
    late.check_fence().await?;
    early.check_fence().await?;
    ensure!(is_stale(fences.admit(resource, written).await), "the earlier writer was admitted");

    let read = [early.token(), late.token()];
    release(early).await?;
    release(late).await?;
    let writer = lock.write_timeout(SOON).await?;
    writer.install_fence().await?;
    for token in read {
        ensure!(is_stale(fences.admit_read(resource, token).await), "reader {token} was admitted");
        ensure!(is_stale(fences.install_read(resource, token).await), "reader {token} installed");
    }
    writer.check_fence().await?;
    release(writer).await
}

async fn rw_lock(fixture: &Fixture) -> Result<RwLock> {
    Ok(RwLock::from_lock(fixture.lock().await?)?)
}
