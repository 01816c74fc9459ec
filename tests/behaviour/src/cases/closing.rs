//! `Client::close`, while the application still has its locks and guards.

use std::{sync::Arc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use tenure::{Client, ErrorKind, Lock, LossReason, MultiLock, RwLock, Store as _, Tenancy};
use tokio::{spawn, sync::Notify, time::sleep};

use crate::{
    case::cases,
    fixture::{Fixture, SOON, acquire, acquire_freed, ensure_busy, release, within},
};

cases![
    #[needs(Registered)]
    a_held_lease_is_lost_and_is_not_released,
    #[needs(Registered)]
    a_release_that_has_begun_is_completed,
    #[needs(Registered)]
    a_wait_ends_and_leaves_nothing_behind,
    #[needs(Registered)]
    a_waiting_multi_lock_releases_what_it_has,
    #[needs(Registered, Readers)]
    a_waiting_writer_no_longer_holds_off_readers,
    #[needs(Registered, Proxy)]
    no_connection_stays_open,
];

async fn a_held_lease_is_lost_and_is_not_released(fixture: &Fixture) -> Result<()> {
    let (client, lock) = connect(fixture, fixture.address()).await?;
    let other = fixture.lock().await?;
    let guard = acquire(&lock).await?;
    let stop = guard.cancellation_token();

    within("the close", client.close()).await?;
    ensure!(guard.held().is_none() && stop.is_cancelled(), "the work was not told");
    ensure!(within("the loss", guard.lost()).await? == LossReason::Closed);
    ensure!(!within("the release", guard.release()).await?.confirmed);
    ensure!(lock.try_acquire().await.is_err_and(|error| error.kind() == ErrorKind::Closed));
    let inspected = client.inspect(lock.name()).await;
    ensure!(inspected.is_err_and(|error| error.kind() == ErrorKind::Closed));
    within("a second close", client.close()).await?;

    if fixture.traits().tenancy == Tenancy::Session {
        return release(acquire_freed(&other).await?).await;
    }
    // A store may end its leases in the background when it is dropped.
    sleep(Duration::from_millis(300)).await;
    ensure_busy(&other).await
}

async fn a_release_that_has_begun_is_completed(fixture: &Fixture) -> Result<()> {
    let (client, lock) = connect(fixture, fixture.address()).await?;
    drop(acquire(&lock).await?);
    within("the close", client.close()).await?;
    release(acquire_freed(&fixture.lock().await?).await?).await
}

async fn a_wait_ends_and_leaves_nothing_behind(fixture: &Fixture) -> Result<()> {
    let (client, lock) = connect(fixture, fixture.address()).await?;
    let other = fixture.lock().await?;
    let guard = acquire(&other).await?;
    let waiting = spawn(async move { lock.acquire().await.map(drop) });
    // A waiter that blocks in the store reports nothing that could be awaited.
    sleep(Duration::from_millis(300)).await;

    within("the close", client.close()).await?;
    let waited = within("the end of the wait", waiting).await??;
    ensure!(waited.is_err_and(|error| error.kind() == ErrorKind::Closed));

    release(guard).await?;
    release(acquire_freed(&other).await?).await
}

async fn a_waiting_multi_lock_releases_what_it_has(fixture: &Fixture) -> Result<()> {
    let (client, first) = connect(fixture, fixture.address()).await?;
    let name = format!("{}-second", fixture.name());
    let guard = acquire(&fixture.builder(fixture.client().await?, &name).build()?).await?;
    let second = fixture.builder(Arc::new(client.clone()), &name).build()?;

    let both = MultiLock::new([first.clone(), second])?;
    let waiting = spawn(async move { both.acquire().await.map(drop) });
    let acquired = async {
        while first.highest_token().is_none() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    within("the first member", acquired).await?;

    within("the close", client.close()).await?;
    let waited = within("the end of the wait", waiting).await??;
    ensure!(waited.is_err_and(|error| error.kind() == ErrorKind::Closed));
    release(acquire_freed(&fixture.lock().await?).await?).await?;
    release(guard).await
}

async fn a_waiting_writer_no_longer_holds_off_readers(fixture: &Fixture) -> Result<()> {
    let (client, lock) = connect(fixture, fixture.address()).await?;
    let writer = RwLock::from_lock(lock)?;
    let readers = RwLock::from_lock(fixture.lock().await?)?;
    let first = readers.read_timeout(SOON).await?;

    let waiting = spawn(async move { writer.write().await.map(drop) });
    let held_off = async {
        while let Ok(reader) = readers.try_read().await {
            reader.release().await;
            sleep(Duration::from_millis(10)).await;
        }
    };
    within("the writer to hold off readers", held_off).await?;
    // The turnstile can be seen before its holder has the reply.
    sleep(Duration::from_millis(100)).await;

    within("the close", client.close()).await?;
    let waited = within("the end of the wait", waiting).await??;
    ensure!(waited.is_err_and(|error| error.kind() == ErrorKind::Closed));
    readers.read_timeout(SOON).await.context("readers are still held off")?.release().await;
    first.release().await;
    Ok(())
}

async fn no_connection_stays_open(fixture: &Fixture) -> Result<()> {
    let (address, proxies) = fixture.proxied_address().await?;
    let (client, _) = connect(fixture, address).await?;
    let contended = Arc::new(Notify::new());
    let builder = |suffix| {
        let name = format!("{}-{suffix}", fixture.name());
        let contended = Arc::clone(&contended);
        let builder = fixture.builder(Arc::new(client.clone()), name).identify(None);
        builder.on_contended(move |_| contended.notify_one())
    };

    let lock = builder("held").build()?;
    let _guard = acquire(&lock).await?;
    let _reader = match RwLock::from_lock(builder("read").build()?) {
        Ok(shared) => Some((shared.read_timeout(SOON).await?, shared)),
        Err(_) => None,
    };
    // A waiter may open a connection for its wake-ups.
    let _waiting = spawn(async move { lock.acquire().await.map(drop) });
    let _ = tokio::time::timeout(Duration::from_secs(1), contended.notified()).await;
    sleep(Duration::from_millis(100)).await;

    within("the close", client.close()).await?;
    let closed = async {
        while proxies.connections() > 0 {
            sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(SOON, closed).await.context("a connection is still open")
}

async fn connect(fixture: &Fixture, address: String) -> Result<(Client, Lock)> {
    // A busy server may need longer than a store waits.
    let client = match tenure::connect(&address).await {
        Err(_) => tenure::connect(&address).await,
        connected => connected,
    }?;
    Ok((client.clone(), fixture.lock_of(Arc::new(client))?))
}
