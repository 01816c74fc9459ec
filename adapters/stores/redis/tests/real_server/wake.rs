//! Wake-ups, which arrive on a channel for each lock. The API calls them *hints*.

use std::time::Duration;

use futures_util::{StreamExt as _, future::join_all};
use tenure_core::Reply;
use tenure_redis::RedisStore;
use tenure_store::{Call, LockName, Notices, Store as _};

use crate::{asking::*, support::Server};

async fn start_watch(store: &RedisStore, lock: &LockName, attempt: u8, notices: &Notices) {
    let call = Call { lock, request: watch(attempt), time_left: Some(TTL), notices };
    assert_eq!(store.execute(call).await.unwrap().reply, Reply::Watching);
}

async fn channels(server: &Server) -> Vec<String> {
    server.raw(&["PUBSUB", "CHANNELS"]).await
}

#[tokio::test]
async fn a_waiter_does_not_listen_where_other_locks_are_released() {
    let server = Server::start(&[]);
    let holder = server.store().await;
    let waiter = server.store().await;
    start_watch(&waiter, &name("nightly"), 2, &ignore_notices()).await;

    let watcher = redis::Client::open(server.url()).unwrap();
    let mut watcher = watcher.get_async_pubsub().await.unwrap();
    watcher.psubscribe("*").await.unwrap();
    send(&holder, &name("other"), acquire(1)).await.unwrap();
    send(&holder, &name("other"), release(1)).await.unwrap();

    let message = watcher.on_message().next().await.unwrap();
    assert_eq!(message.get_channel_name(), "__tenure:1:free:other");
    assert_eq!(channels(&server).await, ["__tenure:1:free:nightly"]);
}

#[tokio::test]
async fn the_scripts_and_the_client_agree_on_the_channel_of_any_name() {
    const NAMES: [&[u8]; 14] = [
        b"a",
        b"a~slot~3",
        b"a~slot~007",
        b"a~slot~99999999999",
        b"a~slot~1~turnstile",
        b"a~queue~2",
        b"a~turnstile",
        b"~turnstile",
        b"~slot~1",
        b"a~slot~",
        b"a~other~1",
        b"{tag}:%1*[\n",
        b"lock:{abcd}:a",
        b"\xff\0~slot~1",
    ];

    let server = Server::start(&[]);
    for options in ["", "?prefix=shop:", "?prefix=%7Bshop%7D:"] {
        let holder = connect(server.url() + options).await;
        for lock in NAMES.map(name) {
            // A new client has no subscription that another name could share.
            let waiter = connect(server.url() + options).await;
            let (notices, mut hints) = hints();
            start_watch(&waiter, &lock, 2, &notices).await;
            send(&holder, &lock, acquire(1)).await.unwrap();
            send(&holder, &lock, release(1)).await.unwrap();
            next_hint(&mut hints).await;
        }
    }
}

/// A waiter asks again once it watches. So it either finds the lock free, or is woken.
#[tokio::test]
async fn no_release_is_missed_by_a_new_waiter_under_the_documented_acl() {
    const RACES: u32 = 1_000;

    let server = Server::start(&[]);
    let url = url_with_documented_acl(&server).await;
    let holder = connect(&url).await;
    let waiter = connect(&url).await;

    for race in 0..RACES {
        let lock = name(format!("lock:{race}"));
        send(&holder, &lock, acquire(1)).await.unwrap();

        let releasing = async {
            for _ in 0..race % 4 {
                run(&server, "PING").await;
            }
            assert_eq!(send(&holder, &lock, release(1)).await.unwrap(), Reply::Released);
        };
        let waiting = async {
            let (notices, mut hints) = hints();
            start_watch(&waiter, &lock, 2, &notices).await;
            while let Reply::Busy { .. } = send(&waiter, &lock, acquire(2)).await.unwrap() {
                next_hint(&mut hints).await;
            }
            send(&waiter, &lock, unwatch(2)).await.unwrap();
        };
        tokio::join!(releasing, waiting);
    }
}

#[tokio::test]
async fn many_waiters_that_begin_together_are_each_woken() {
    let server = Server::start(&[]);
    let holder = server.store().await;
    let waiter = server.store().await;

    let wait = async |number| {
        let lock = name(format!("order:{number}"));
        let (notices, mut hints) = hints();
        send(&holder, &lock, acquire(1)).await.unwrap();
        start_watch(&waiter, &lock, 2, &notices).await;
        send(&holder, &lock, release(1)).await.unwrap();
        next_hint(&mut hints).await;
    };
    join_all((0..500).map(wait)).await;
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

    send(&holder, &lock, acquire(1)).await.unwrap();
    send(&holder, &lock, release(1)).await.unwrap();
    next_hint(&mut hints_of_lock).await;
    assert!(hints_of_other.try_recv().is_err());

    // A message that names no watched lock is ignored.
    for junk in ["", "junk", "other"] {
        server.raw::<()>(&["PUBLISH", "__tenure:1:free:other", junk]).await;
    }
    next_hint(&mut hints_of_other).await;
    assert!(hints_of_lock.try_recv().is_err());

    // After an unwatch, a release wakes nobody. The wake-up for the other lock shows that the
    // earlier message has been handled.
    send(&waiter, &lock, unwatch(2)).await.unwrap();
    send(&holder, &lock, acquire(1)).await.unwrap();
    send(&holder, &lock, release(1)).await.unwrap();
    server.raw::<()>(&["PUBLISH", "__tenure:1:free:other", "other"]).await;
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
    server.raw::<()>(&["PUBLISH", "__tenure:1:free:other", "other"]).await;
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
    assert_eq!(channels(&server).await, ["__tenure:1:free:nightly"]);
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
