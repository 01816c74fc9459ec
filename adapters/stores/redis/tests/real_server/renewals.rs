//! Renewals of many locks at once.

use std::{
    sync::{Arc, Barrier},
    time::Duration,
};

use futures_util::future::join_all;
use tenure_core::Reply;
use tenure_dialects::redis::renewals::MOST;
use tenure_redis::RedisStore;
use tenure_store::{LockName, Renewal, Store as _, StoreError};
use tokio::{runtime::Builder, time::timeout};

use crate::{asking::*, support::Server};

pub(crate) const RENEWED: Reply = Reply::Renewed { term: TTL };

pub(crate) fn locks(count: usize) -> Vec<LockName> {
    (0..count).map(|number| name(format!("lock-{number}"))).collect()
}

async fn acquire_all(store: &RedisStore, locks: &[LockName]) {
    for answer in join_all(locks.iter().map(|lock| send(store, lock, acquire(1)))).await {
        assert!(matches!(answer, Ok(Reply::Granted { .. })), "{answer:?}");
    }
}

/// Renews the locks in one batch, which is dropped after `time_left` as a driver does.
async fn renew_within(
    store: &RedisStore,
    locks: &[LockName],
    time_left: Duration,
) -> Option<Vec<Result<Reply, StoreError>>> {
    let renewal = |lock| Renewal { lock, nonce: nonce(1), term: TTL };
    let renewals = store.renewals().unwrap();
    let batch: Vec<_> = locks.iter().map(renewal).collect();
    timeout(time_left, renewals.renew(&batch, time_left)).await.ok()
}

async fn renew_each(store: &RedisStore, locks: &[LockName]) -> Vec<Result<Reply, StoreError>> {
    renew_within(store, locks, Duration::from_secs(20)).await.unwrap()
}

pub(crate) async fn renew_all(store: &RedisStore, locks: &[LockName]) -> Vec<Reply> {
    renew_each(store, locks).await.into_iter().map(Result::unwrap).collect()
}

/// Returns the number of scripts that the server has run.
pub(crate) async fn script_count(server: &Server) -> u64 {
    let info: String = server.raw(&["INFO", "commandstats"]).await;
    let calls = |command: &str| {
        let line = info.lines().find_map(|line| line.strip_prefix(command));
        line.and_then(|line| line.split(',').next()?.parse::<u64>().ok()).unwrap_or_default()
    };
    calls("cmdstat_evalsha:calls=") + calls("cmdstat_eval:calls=")
}

#[tokio::test]
async fn renewals_are_batched_on_one_connection() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    let locks = locks(1_000);
    acquire_all(&store, &locks).await;

    // Shorten the last lease, so that its renewal can be seen.
    let key = std::str::from_utf8(locks[999].as_bytes()).unwrap();
    server.raw::<()>(&["PEXPIRE", key, "20000"]).await;

    // A batch holds at most `MOST` renewals.
    let before = script_count(&server).await;
    assert_eq!(renew_all(&store, &locks).await, vec![RENEWED; 1_000]);
    assert_eq!(script_count(&server).await - before, 1_000_u64.div_ceil(MOST as u64));
    assert!(server.raw::<u64>(&["PTTL", key]).await > 20_000);
    assert_eq!(proxy.connections(), 1);
}

#[tokio::test]
async fn each_renewal_in_batch_gets_its_own_reply() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let locks = locks(5);
    acquire_all(&store, &locks).await;

    // Of the five locks, one is deleted, one is taken by another client, and one becomes a list.
    server.raw::<()>(&["DEL", "lock-1"]).await;
    server.raw::<()>(&["SET", "lock-2", "somebody else"]).await;
    server.raw::<()>(&["DEL", "lock-3"]).await;
    server.raw::<()>(&["RPUSH", "lock-3", "of another kind"]).await;

    let answers = renew_each(&store, &locks).await;
    let [kept, deleted, taken, wrong_type, kept_too] = answers.try_into().unwrap();
    assert_eq!((kept.unwrap(), kept_too.unwrap()), (RENEWED, RENEWED));
    assert_eq!((deleted.unwrap(), taken.unwrap()), (Reply::Gone, Reply::Gone));
    let wrong_type = wrong_type.unwrap_err();
    assert_eq!(wrong_type.failure(), REFUSED);
    assert!(wrong_type.to_string().contains("WRONGTYPE"), "{wrong_type}");

    // A reserved name fails only its own renewal.
    let answers = renew_each(&store, &[name("__tenure:1:token"), name("lock-0")]).await;
    let [reserved, kept] = answers.try_into().unwrap();
    assert_eq!((reserved.unwrap_err().failure(), kept.unwrap()), (REFUSED, RENEWED));
    assert_eq!(server.raw::<String>(&["GET", "lock-2"]).await, "somebody else");
    assert!(!server.raw::<bool>(&["EXISTS", "lock-1"]).await, "a renewal never creates");
}

#[tokio::test]
async fn forbidden_key_does_not_fail_other_renewals() {
    let server = Server::start(&[]);
    let owner = server.store().await;
    let locks = locks(4);
    acquire_all(&owner, &locks).await;

    // This user may access every lock but `lock-2`.
    let user = "ACL SETUSER app on nopass ~lock-0 ~lock-1 ~lock-3 +evalsha +eval +get +pexpire";
    server.raw::<()>(&user.split_whitespace().collect::<Vec<_>>()).await;
    let url = format!("redis://app:any@127.0.0.1:{}", server.port());
    let store = RedisStore::connect(&url).await.unwrap();

    for (lock, answer) in locks.iter().zip(renew_each(&store, &locks).await) {
        match answer {
            Ok(reply) => assert_eq!(reply, RENEWED),
            Err(error) => {
                assert_eq!(*lock, locks[2]);
                assert!(error.to_string().contains("NOPERM"), "{error}");
            }
        }
    }
}

#[tokio::test]
async fn flushed_scripts_are_loaded_again() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let locks = locks(3);
    acquire_all(&store, &locks).await;
    server.raw::<()>(&["SCRIPT", "FLUSH"]).await;
    assert_eq!(renew_all(&store, &locks).await, vec![RENEWED; 3]);
}

#[tokio::test]
async fn lost_reply_is_unknown_for_whole_batch() {
    let mut server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    let locks = locks(3);
    acquire_all(&store, &locks).await;

    // Kill the server after the batch was sent, but before it is answered.
    server.freeze();
    let renewing = renew_each(&store, &locks);
    let killed = async {
        proxy.heard().await;
        server.kill();
    };
    for answer in tokio::join!(renewing, killed).0 {
        assert_eq!(answer.unwrap_err().failure(), UNKNOWN);
    }

    // The server is down now, so every renewal fails as not sent.
    for answer in renew_each(&store, &locks).await {
        assert_eq!(answer.unwrap_err().failure(), NOT_SENT);
    }
}

#[tokio::test]
async fn unanswered_renewal_batch_replaces_connection() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    let locks = locks(3);
    acquire_all(&store, &locks).await;
    proxy.swallow(true);
    assert!(renew_within(&store, &locks, Duration::from_millis(100)).await.is_none());
    proxy.swallow(false);
    assert_eq!(renew_all(&store, &locks).await, vec![RENEWED; 3]);
    assert_eq!(proxy.connections(), 2);
}

#[test]
fn threads_that_renew_at_once_each_get_their_answer() {
    const THREADS: usize = 4;
    let server = Server::start(&[]);
    let runtime = Builder::new_multi_thread().worker_threads(THREADS).enable_all().build().unwrap();
    let store = runtime.block_on(server.store());
    let locks = Arc::new(locks(THREADS * 50));
    runtime.block_on(acquire_all(&store, &locks));
    let barrier = Arc::new(Barrier::new(THREADS));
    let threads = (0..THREADS).map(|thread| {
        let store = store.clone();
        let locks = Arc::clone(&locks);
        let barrier = Arc::clone(&barrier);
        let handle = runtime.handle().clone();
        std::thread::spawn(move || {
            let own = &locks[thread * 50..][..50];
            for _ in 0..20 {
                barrier.wait();
                assert_eq!(handle.block_on(renew_all(&store, own)), vec![RENEWED; 50]);
            }
        })
    });
    for thread in threads.collect::<Vec<_>>() {
        thread.join().unwrap();
    }
}
