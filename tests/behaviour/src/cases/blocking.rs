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
    ground::{Ground, TERM, TIMEOUT},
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
    ground: &Ground,
) -> Result<()> {
    on_two_clients(ground, TERM, |one, other| {
        let guard = one.acquire_timeout(TIMEOUT)?;
        is_busy(&other)?;
        is_busy(&one)?;
        let timed_out = other.acquire_timeout(Duration::from_millis(100));
        ensure!(timed_out.is_err(), "two holders");
        guard.release();
        drop(take_freed(&other)?);
        let failed =
            one.with_timeout(SOON, |_| is_busy(&other).and(Err::<(), _>(anyhow!("work"))))?;
        ensure!(failed.is_err_and(|error| error.to_string() == "work"), "the result was lost");
        take_freed(&other).map(drop)
    })
    .await
}

async fn threads_take_turns_with_rising_tokens(ground: &Ground) -> Result<()> {
    on_two_clients(ground, TERM, |one, other| {
        let (inside, (sender, tokens)) = (AtomicUsize::new(0), mpsc::channel());
        let turn = |guard: &Guard| {
            ensure!(inside.fetch_add(1, Ordering::SeqCst) == 0, "two holders");
            sender.send(guard.token())?;
            thread::sleep(Duration::from_millis(5));
            inside.fetch_sub(1, Ordering::SeqCst);
            Ok(())
        };
        thread::scope(|scope| {
            let turns = |lock: &Lock| (0..3).try_for_each(|_| lock.with_timeout(TIMEOUT, turn)?);
            let threads = [&one, &one, &other].map(|lock| scope.spawn(move || turns(lock)));
            threads.into_iter().try_for_each(|thread| thread.join().ok().context("a panic")?)
        })?;
        let tokens: Vec<_> = tokens.try_iter().collect();
        ensure!(tokens.len() == 9 && tokens.is_sorted_by(|a, b| a < b), "{tokens:?}");
        Ok(())
    })
    .await
}

async fn a_lease_is_renewed_while_its_thread_blocks(ground: &Ground) -> Result<()> {
    let term = ground.traits().term;
    on_two_clients(ground, term, move |one, other| {
        one.with_timeout(TIMEOUT, |_| {
            thread::sleep(term + term / 4);
            is_busy(&other)
        })?
    })
    .await
}

async fn a_holder_that_is_cut_off_is_told_and_followed(ground: &Ground) -> Result<()> {
    let (address, proxies) = ground.proxied_address().await?;
    let (direct, name, traits) = (ground.address(), ground.name().to_owned(), *ground.traits());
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
        let successor = lock(&direct, &name, TERM)?.acquire_timeout(TIMEOUT)?;
        ensure!(successor.token() > first, "{} after {first}", successor.token());
        Ok(())
    })
    .await
}

async fn a_newer_holder_fences_out_an_older_token(ground: &Ground) -> Result<()> {
    on_two_clients(ground, TERM, |one, other| {
        let older =
            one.with_timeout(TIMEOUT, |guard| guard.check_fence().map(|()| guard.token()))??;
        let newer = take_freed(&other)?;
        newer.install_fence()?;
        let (store, resource) = (one.store().clone(), one.name().clone());
        let admitted = blocking::Pending::new(async move {
            Some(store.fences()?.admit(resource.as_bytes(), older).await)
        });
        let admitted = admitted.wait();
        ensure!(matches!(admitted, Some(Err(FenceError::Stale(_)))), "{admitted:?}");
        Ok(newer.check_fence()?)
    })
    .await
}

async fn an_observer_sees_the_leader_and_its_resignation(ground: &Ground) -> Result<()> {
    on_two_clients(ground, TERM, |one, other| {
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

/// Shorter than [`TERM`], so that a lease that was left behind is still there.
const SOON: Duration = Duration::from_secs(20);

fn take_freed(lock: &Lock) -> Result<Guard> {
    lock.acquire_timeout(SOON).context("the lock was not released")
}

fn is_busy(lock: &Lock) -> Result<()> {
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

fn lock(address: &str, name: &str, term: Duration) -> Result<Lock> {
    // A server that has just started on a busy machine may miss the connect timeout.
    let store = blocking::connect(address).or_else(|_| blocking::connect(address))?;
    let pause = (Duration::from_millis(10), Duration::from_millis(100));
    Ok(Lock::builder(store, name).ttl(term).poll_pause(pause.0, pause.1).build()?)
}

async fn on_two_clients(
    ground: &Ground,
    term: Duration,
    case: impl FnOnce(Lock, Lock) -> Result<()> + Send + 'static,
) -> Result<()> {
    let (address, name) = (ground.address(), ground.name().to_owned());
    on_thread(move || case(lock(&address, &name, term)?, lock(&address, &name, term)?)).await
}

async fn on_thread(case: impl FnOnce() -> Result<()> + Send + 'static) -> Result<()> {
    let (sender, outcome) = oneshot::channel();
    thread::spawn(move || sender.send(case()));
    outcome.await.context("the case panicked")?
}
