//! The core cases through `tenure::blocking`, on threads that have no async runtime.

use std::{
    sync::{
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use tenure::{
    AcquireError, Failure, FenceError, Store as _, Tenancy, WithError,
    blocking::{self, Election, Guard, Lock},
};
use tokio::sync::oneshot;

use crate::{
    case::cases,
    fixture::{Fixture, SOON, TIMEOUT, TTL},
};

cases![
    #[needs(Registered)]
    a_lock_is_exclusive_and_is_released_by_release_drop_and_with,
    #[needs(Registered)]
    threads_take_turns_with_rising_tokens,
    #[needs(Registered)]
    a_lease_is_renewed_while_its_thread_blocks,
    #[needs(Registered, Proxy)]
    a_holder_that_is_cut_off_is_told_and_followed,
    #[needs(Registered, Fence)]
    a_newer_holder_fences_out_an_older_token,
    #[needs(Registered, Elections)]
    an_observer_sees_the_leader_and_its_resignation,
];

async fn a_lock_is_exclusive_and_is_released_by_release_drop_and_with(
    fixture: &Fixture,
) -> Result<()> {
    on_two_clients(fixture, TTL, |one, other| {
        let guard = one.acquire_timeout(TIMEOUT)?;
        ensure_busy(&other)?;
        ensure_busy(&one)?;
        let timed_out = other.acquire_timeout(Duration::from_millis(100));
        ensure!(timed_out.is_err(), "two holders");

        guard.release();
        drop(acquire_freed(&other)?);

        let failed =
            one.with_timeout(SOON, |_| ensure_busy(&other).and(Err::<(), _>(anyhow!("work"))))?;
        ensure!(failed.is_err_and(|error| error.to_string() == "work"), "the result was lost");
        acquire_freed(&other).map(drop)
    })
    .await
}

async fn threads_take_turns_with_rising_tokens(fixture: &Fixture) -> Result<()> {
    on_two_clients(fixture, TTL, |one, other| {
        let inside = AtomicUsize::new(0);
        let (sender, tokens) = mpsc::channel();
        let work = |guard: &Guard| {
            ensure!(inside.fetch_add(1, Ordering::SeqCst) == 0, "two holders");
            sender.send(guard.token())?;
            thread::sleep(Duration::from_millis(5));
            inside.fetch_sub(1, Ordering::SeqCst);
            Ok(())
        };

        // Three threads hold the lock three times each.
        thread::scope(|scope| {
            let run = |lock: &Lock| (0..3).try_for_each(|_| lock.with_timeout(TIMEOUT, work)?);
            let threads = [&one, &one, &other].map(|lock| scope.spawn(move || run(lock)));
            threads.into_iter().try_for_each(|thread| thread.join().ok().context("a panic")?)
        })?;

        let tokens: Vec<_> = tokens.try_iter().collect();
        ensure!(tokens.len() == 9 && tokens.is_sorted_by(|a, b| a < b), "{tokens:?}");
        Ok(())
    })
    .await
}

async fn a_lease_is_renewed_while_its_thread_blocks(fixture: &Fixture) -> Result<()> {
    let ttl = fixture.traits().term;
    on_two_clients(fixture, ttl, move |one, other| {
        one.with_timeout(TIMEOUT, |_| {
            thread::sleep(ttl + ttl / 4);
            ensure_busy(&other)
        })?
    })
    .await
}

async fn a_holder_that_is_cut_off_is_told_and_followed(fixture: &Fixture) -> Result<()> {
    let (address, proxies) = fixture.proxied_address().await?;
    let direct = fixture.address();
    let name = fixture.name().to_owned();
    let traits = *fixture.traits();
    on_thread(move || {
        let (sender, reasons) = mpsc::channel();
        let outcome = lock(&address, &name, traits.term)?.with_timeout(TIMEOUT, |guard| {
            guard.on_lost(move |reason| sender.send(reason).unwrap_or(()));
            proxies.swallow(true);
            (guard.token(), guard.wait_lost_timeout(TIMEOUT))
        });
        let Err(WithError::Lost { output: Some((first, Some(reason))), .. }) = outcome else {
            bail!("the loss was not reported: {outcome:?}");
        };
        ensure!(reasons.recv_timeout(TIMEOUT)? == reason, "the callback got another reason");

        if traits.tenancy == Tenancy::Session {
            // The session lasts until the server sees its connection close.
            proxies.cut();
        }
        let successor = lock(&direct, &name, TTL)?.acquire_timeout(TIMEOUT)?;
        ensure!(successor.token() > first, "{} after {first}", successor.token());
        Ok(())
    })
    .await
}

async fn a_newer_holder_fences_out_an_older_token(fixture: &Fixture) -> Result<()> {
    on_two_clients(fixture, TTL, |one, other| {
        let older =
            one.with_timeout(TIMEOUT, |guard| guard.check_fence().map(|()| guard.token()))??;
        let newer = acquire_freed(&other)?;
        newer.install_fence()?;

        let store = one.store().clone();
        let resource = one.name().clone();
        let admitted = blocking::Pending::new(async move {
            Some(store.fences()?.admit(resource.as_bytes(), older).await)
        });
        let admitted = admitted.wait();
        ensure!(matches!(admitted, Some(Err(FenceError::Stale(_)))), "{admitted:?}");
        Ok(newer.check_fence()?)
    })
    .await
}

async fn an_observer_sees_the_leader_and_its_resignation(fixture: &Fixture) -> Result<()> {
    on_two_clients(fixture, TTL, |one, other| {
        let mut observer = Election::new(other)?.observe();
        let mut next = || observer.changed_timeout(TIMEOUT).context("no change was observed");
        let leadership = Election::new(one)?.campaign("first")?;
        while next()?.is_none_or(|leader| leader.value != b"first") {}
        leadership.proclaim("second");
        while next()?.is_none_or(|leader| leader.value != b"second") {}
        leadership.resign();
        while next()?.is_some() {}
        Ok(())
    })
    .await
}

fn acquire_freed(lock: &Lock) -> Result<Guard> {
    lock.acquire_timeout(SOON).context("the lock was not released")
}

fn ensure_busy(lock: &Lock) -> Result<()> {
    for _ in 0..100 {
        match lock.try_acquire() {
            Err(AcquireError::Busy(_)) => return Ok(()),
            // The machine is busy.
            Err(AcquireError::Failed(error))
                if !matches!(error.failure(), Failure::Refused { permanent: true, .. }) =>
            {
                thread::sleep(Duration::from_millis(20));
            }
            other => bail!("the lock should be busy: {other:?}"),
        }
    }
    bail!("the store does not answer")
}

fn lock(address: &str, name: &str, ttl: Duration) -> Result<Lock> {
    // A server that has just started on a busy machine may miss the connect timeout.
    let store = blocking::connect(address).or_else(|_| blocking::connect(address))?;
    let shortest_pause = Duration::from_millis(10);
    let longest_pause = Duration::from_millis(100);
    Ok(Lock::builder(store, name).ttl(ttl).poll_pause(shortest_pause, longest_pause).build()?)
}

/// Runs `case` on a new thread, with the case's lock on two separate clients.
async fn on_two_clients(
    fixture: &Fixture,
    ttl: Duration,
    case: impl FnOnce(Lock, Lock) -> Result<()> + Send + 'static,
) -> Result<()> {
    let address = fixture.address();
    let name = fixture.name().to_owned();
    on_thread(move || case(lock(&address, &name, ttl)?, lock(&address, &name, ttl)?)).await
}

async fn on_thread(case: impl FnOnce() -> Result<()> + Send + 'static) -> Result<()> {
    let (sender, outcome) = oneshot::channel();
    thread::spawn(move || sender.send(case()));
    outcome.await.context("the case panicked")?
}
