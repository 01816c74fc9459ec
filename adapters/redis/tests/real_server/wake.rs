//! Wake-ups, which arrive through one subscription per client. The API calls them *hints*.

use std::time::Duration;

use tenure_core::Reply;
use tenure_redis::RedisStore;
use tenure_store::{Call, LockName, Notices, Store as _};

use crate::{asking::*, support::Server};

async fn start_watch(store: &RedisStore, lock: &LockName, attempt: u8, notices: &Notices) {
    let call = Call { lock, request: watch(attempt), time_left: Some(TTL), notices };
    assert_eq!(store.execute(call).await.unwrap().reply, Reply::Watching);
}

#[tokio::test]
async fn release_wakes_only_watchers_of_that_lock() {
    let server = Server::start(&[]);
    let holder = server.store().await;
    let waiter = server.store().await;
    let lock = name(b"night\xff\0ly");
    let other = name("other");
    let (notices, mut hints_of_lock) = hints();
    let (notices_of_other, mut hints_of_other) = hints();
    start_watch(&waiter, &lock, 2, &notices).await;
    start_watch(&waiter, &other, 3, &notices_of_other).await;
    // Both watches share one subscription.
    assert_eq!(server.raw::<(String, u64)>(&["PUBSUB", "NUMSUB", "__tenure:1:free"]).await.1, 1);

    send(&holder, &lock, acquire(1)).await.unwrap();
    send(&holder, &lock, release(1)).await.unwrap();
    next_hint(&mut hints_of_lock).await;
    assert!(hints_of_other.try_recv().is_err());

    // A message that names no watched lock is ignored.
    for junk in ["", "junk", "other"] {
        server.raw::<()>(&["PUBLISH", "__tenure:1:free", junk]).await;
    }
    next_hint(&mut hints_of_other).await;
    assert!(hints_of_lock.try_recv().is_err());

    // After an unwatch, a release wakes nobody. The wake-up for the other lock shows that the
    // earlier message has been handled.
    send(&waiter, &lock, unwatch(2)).await.unwrap();
    send(&holder, &lock, acquire(1)).await.unwrap();
    send(&holder, &lock, release(1)).await.unwrap();
    server.raw::<()>(&["PUBLISH", "__tenure:1:free", "other"]).await;
    next_hint(&mut hints_of_other).await;
    assert!(hints_of_lock.try_recv().is_err());
}

#[tokio::test]
async fn a_release_that_freed_nothing_wakes_nobody() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    let other = name("other");
    let (notices, mut hints) = hints();
    start_watch(&store, &lock, 2, &notices).await;
    start_watch(&store, &other, 3, &notices).await;
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Gone);

    // Messages arrive in order, so a wake-up from the release would come before this one.
    server.raw::<()>(&["PUBLISH", "__tenure:1:free", "other"]).await;
    next_hint(&mut hints).await;
    assert!(hints.try_recv().is_err());
}

#[tokio::test]
async fn subscription_is_restored_after_restart_with_a_hint() {
    let mut server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    let lock = name("nightly");
    let (notices, mut hints) = hints();
    start_watch(&store, &lock, 2, &notices).await;

    server.kill();
    server.restart();
    // The waiter's next poll, or the one after it, notices the restart.
    while send(&store, &lock, acquire(1)).await.is_err() {}
    next_hint(&mut hints).await;
    send(&store, &lock, release(1)).await.unwrap();
    next_hint(&mut hints).await;
    assert_eq!(server.raw::<(String, u64)>(&["PUBSUB", "NUMSUB", "__tenure:1:free"]).await.1, 1);
}

#[tokio::test]
async fn a_watch_that_failed_or_was_dropped_is_forgotten() {
    let mut server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    let (notices, mut hints) = hints();
    let call = Call { lock: &lock, request: watch(2), time_left: None, notices: &notices };

    // Drop one watch after its first poll.
    tokio::select! {
        biased;
        _ = store.execute(call) => panic!("answered at the first poll"),
        () = std::future::ready(()) => {}
    }

    // Make another watch fail. The channel closes only when every clone of `notices` is dropped.
    server.kill();
    while store.execute(call).await.is_ok() {
        tokio::task::yield_now().await;
    }
    drop(notices);
    let end = tokio::time::timeout(Duration::from_secs(20), hints.recv()).await;
    assert_eq!(end, Ok(None), "the store must have dropped the notices");
}
