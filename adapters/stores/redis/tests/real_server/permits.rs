//! Semaphores whose permit is acquired by one script, and many waiters in one process.
//!
//! A permit of the semaphore "a" has two parts: the lock `a~slot~N`, and a shared hold on `a`
//! itself. A waiter may also hold the lock `a~queue~LIMIT`, called the queue, to go first.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use tenure::{AcquireError, Lock, LockBuilder, LossReason, Permit, RwLock, Semaphore};
use tenure_core::{PermitLease, Reply};
use tenure_redis::RedisStore;
use tenure_store::{Call, Store as _};
use tokio::{task::yield_now, time::timeout};

use crate::{
    asking::*, cluster::until, renewals::script_count, sharing::send_shared, support::Server,
};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Uses a TTL so long that no renewal happens during a test, so that requests can be counted.
fn builder(store: &RedisStore) -> LockBuilder {
    Lock::builder(store.clone(), "a").ttl(Duration::from_secs(3_600))
}

fn semaphore(store: &RedisStore, limit: u32) -> Semaphore {
    Semaphore::from_lock(builder(store).build().unwrap(), limit).unwrap()
}

async fn take(semaphore: &Semaphore) -> Permit {
    semaphore.acquire_timeout(TIMEOUT).await.unwrap()
}

#[tokio::test]
async fn a_crowd_needs_two_requests_for_each_grant() {
    let server = Server::start(&[]);
    let store = server.store().await;
    // Acquire once beforehand, so that only the steady state is counted.
    take(&semaphore(&store, 1)).await.release().await;
    for (tasks, limit) in [(100, 4), (1_000, 128)] {
        let before = script_count(&server).await;
        let task = async |_| {
            let permit = take(&semaphore(&store, limit)).await;
            let token = permit.token();
            assert!(permit.release().await.confirmed);
            token
        };
        let tokens: BTreeSet<_> = join_all((0..tasks).map(task)).await.into_iter().collect();
        assert_eq!(tokens.len() as u64, tasks);
        assert_eq!(script_count(&server).await - before, 2 * tasks);
    }
}

#[tokio::test]
async fn a_permit_has_the_keys_of_a_slot_and_a_reader() {
    let server = Server::start(&[]);
    for options in ["", "?prefix=shop:", "?prefix=%7Bshop%7D:&tokens=counter"] {
        let store = connect(server.url() + options).await;
        // A fair queue acquires the slot and the shared hold one after the other.
        let separator = if options.is_empty() { '?' } else { '&' };
        let fair = connect(format!("{}{options}{separator}queue=fair", server.url())).await;
        let ours = semaphore(&store, 2);
        let theirs = semaphore(&fair, 2);

        // The two kinds of client share the slots 0 and 1.
        let first = take(&theirs).await;
        let second = take(&ours).await;
        assert_eq!(first.slot() + second.slot(), 1);
        assert!(second.read_token().unwrap().to_grant() > first.read_token().unwrap().to_grant());
        let slot = second.holdings()[0].exclusive().unwrap();
        assert_eq!(slot.name(), &name(format!("a~slot~{}", second.slot())));
        assert_eq!(slot.held().unwrap().token, second.token());

        // With both slots taken, neither a third permit nor an exclusive lock is granted.
        first.release().await;
        let third = take(&ours).await;
        assert!(matches!(theirs.try_acquire().await, Err(AcquireError::Busy(_))));
        assert!(matches!(send(&store, &name("a"), acquire(1)).await, Ok(Reply::Busy { .. })));
        third.release().await;

        // A writer that holds the turnstile keeps out new permits.
        send(&store, &name("a~turnstile"), acquire(1)).await.unwrap();
        assert!(matches!(ours.try_acquire().await, Err(AcquireError::Busy(_))));
        send(&store, &name("a~turnstile"), release(1)).await.unwrap();

        // The holder of the queue may be dead, so it blocks only an acquire that can wait, and not
        // `try_acquire`.
        send(&store, &name("a~queue~2"), acquire(1)).await.unwrap();
        assert!(ours.acquire_timeout(Duration::from_millis(200)).await.is_err());
        ours.try_acquire().await.unwrap().release().await;
        send(&store, &name("a~queue~2"), release(1)).await.unwrap();
        second.release().await;
    }
}

#[tokio::test]
async fn the_release_of_a_slot_the_queue_or_the_name_wakes_a_waiter() {
    let server = Server::start(&[]);
    let store = connect(server.url() + "?prefix=shop:").await;
    let lock = name("a");
    let (notices, mut hints) = hints();
    let request = watch(1);
    let call = Call { lock: &lock, request, time_left: Some(TTL), notices: &notices };
    let permit = PermitLease::new(2, 0, false).request(request);
    store.permits().unwrap().execute_permit(call, permit).await.unwrap();
    for held in ["a~slot~1", "a~queue~2", "a"].map(name) {
        send(&store, &held, acquire(2)).await.unwrap();
        send(&store, &held, release(2)).await.unwrap();
        next_hint(&mut hints).await;
    }
}

#[tokio::test]
async fn a_waiter_of_another_client_is_not_overtaken_by_a_local_one() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let other = server.store().await;
    let ours = semaphore(&store, 1);
    let theirs = semaphore(&other, 1);
    let first = take(&ours).await;
    let token_of = async |semaphore| {
        let permit = take(semaphore).await;
        let token = permit.token();
        permit.release().await;
        token
    };

    // Release the first permit once the other client's waiter holds the queue.
    let release_first = async {
        until("it has the queue", async || server.raw(&["EXISTS", "a~queue~1"]).await).await;
        // The queue's TTL is 3 s, unless a request was slow.
        assert!(server.raw::<i64>(&["PTTL", "a~queue~1"]).await <= 16_000);
        first.release().await;
    };
    let (local, remote, ()) = tokio::join!(token_of(&ours), token_of(&theirs), release_first);
    assert!(remote < local);
}

#[tokio::test]
async fn a_permit_that_loses_one_part_keeps_the_other_until_its_work_ends() {
    let server = Server::start(&[]);
    let store = server.store().await;
    for (broken, other) in [("a~slot~0", "a"), ("a", "a~slot~0")] {
        let lock = builder(&store).ttl(Duration::from_secs(12)).build().unwrap();
        let permit = take(&Semaphore::from_lock(lock, 1).unwrap()).await;
        server.raw::<()>(&["DEL", broken]).await;
        assert_eq!(timeout(TIMEOUT, permit.lost()).await.unwrap(), LossReason::Gone);
        // Remove the expiry of the other part, so that only a release can delete it.
        assert!(server.raw::<bool>(&["PERSIST", other]).await);
        drop(permit);
        until("it is released", async || !server.raw::<bool>(&["EXISTS", other]).await).await;
    }
}

#[tokio::test]
async fn a_permit_identifies_itself_for_both_parts() {
    let server = Server::start(&[]);
    let store = server.store().await;
    // The name has a hash tag, so the holder records of both parts get the same tag.
    let lock = Lock::builder(store.clone(), "{a}").identify(Some("export")).build().unwrap();
    let permit = take(&Semaphore::from_lock(lock, 1).unwrap()).await;
    let read_token = permit.read_token().unwrap().to_grant();
    for (lock, token) in [("{a}~slot~0", permit.token()), ("{a}", read_token)] {
        let grant = store.admin().unwrap().status(&name(lock)).await.unwrap().grants.remove(0);
        assert_eq!(grant.token, Some(token));
        assert_eq!(grant.info.unwrap().label.as_deref(), Some("export"));
    }
    permit.release().await;
    assert_eq!(server.keys().await, ["__tenure:1:token"]);
}

#[tokio::test]
async fn a_user_who_may_not_name_every_key_still_gets_permits() {
    let server = Server::start(&[]);
    run(&server, "ACL SETUSER app on >x ~a ~a~slot~* ~a~turnstile ~__tenure:* &* +@all").await;
    let store = connect(format!("redis://app:x@127.0.0.1:{}", server.port())).await;
    let failed = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&failed);
    let lock = builder(&store).on_failure(move |_| seen.store(true, Ordering::SeqCst));
    let permits = Semaphore::from_lock(lock.build().unwrap(), 2).unwrap();
    let first = take(&permits).await;
    let second = permits.try_acquire().await.unwrap();
    assert_eq!(first.slot() + second.slot(), 1);
    assert!(!failed.load(Ordering::SeqCst));
}

#[tokio::test]
async fn readers_beyond_the_limit_send_nothing_and_a_full_list_wakes_other_clients() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let other = server.store().await;
    let lock = RwLock::from_lock(builder(&store).build().unwrap()).unwrap();
    let mut held = join_all((0..128).map(async |_| lock.read().await.unwrap())).await;
    let before = script_count(&server).await;
    let waits = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&waits);
    let last = builder(&store).on_contended(move |_| seen.store(true, Ordering::SeqCst));
    let last = RwLock::from_lock(last.build().unwrap()).unwrap();
    let last = tokio::spawn(async move { last.read().await });
    while !waits.load(Ordering::SeqCst) {
        yield_now().await;
    }
    assert_eq!(script_count(&server).await, before);

    let (notices, mut hints) = hints();
    let lock = name("a");
    assert!(matches!(send_shared(&other, &lock, acquire(1)).await, Reply::Busy { .. }));
    let call = Call { lock: &lock, request: watch(1), time_left: Some(TTL), notices: &notices };
    other.shared().unwrap().execute(call).await.unwrap();
    held.pop().unwrap().release().await;
    next_hint(&mut hints).await;
    assert!(timeout(TIMEOUT, last).await.unwrap().unwrap().is_ok());
}
