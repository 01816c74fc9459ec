//! Shared locks, read fences and the admin requests.

use std::time::UNIX_EPOCH;

use futures_util::future::join_all;
use tenure_core::{Failure, ReadToken, Reply, RequestKind, Token};
use tenure_etcd::EtcdStore;
use tenure_store::{
    BreakOutcome, Call, FenceError, Fences as _, HolderInfo, Inspection, Leaders as _, LockName,
    Notices, Store as _,
};

use crate::asking::*;

/// Sends a request as a reader.
async fn read(store: &EtcdStore, lock: &LockName, request: RequestKind) -> Result<Reply, Failure> {
    read_with(store, lock, request, &ignore_notices()).await
}

async fn read_with(
    store: &EtcdStore,
    lock: &LockName,
    request: RequestKind,
    notices: &Notices,
) -> Result<Reply, Failure> {
    let call = Call { lock, request, time_left: Some(TTL), notices };
    let answer = store.shared().unwrap().execute(call).await;
    answer.map(|answer| answer.reply).map_err(|error| error.failure())
}

#[tokio::test]
async fn a_reader_waits_for_the_last_exclusive_key_before_it() {
    let server = server();
    let store = store(&server).await;
    let lock = name("a");

    // Two readers hold the lock together.
    let first = [1, 2].map(|attempt| read(&store, &lock, enqueue(attempt)));
    let mut first: Vec<_> = join_all(first).await.into_iter().map(|it| Some(grant(it).0)).collect();
    first.sort();
    assert_eq!(store.look(&lock).await.unwrap(), None, "a reader is not a leader");

    // Another client's key joins the queue as a writer, so later readers must wait.
    etcdctl(server.port(), &["put", "a/f", ""]);
    for attempt in [3, 4] {
        assert!(matches!(read(&store, &lock, enqueue(attempt)).await, Ok(Reply::Enqueued { .. })));
    }
    assert!(matches!(read(&store, &lock, acquire(5)).await, Ok(Reply::Busy { .. })));
    let Inspection::Shared { readers } = store.inspect(&lock).await.unwrap() else { panic!() };
    assert_eq!(readers.iter().map(|reader| reader.token).collect::<Vec<_>>(), first);

    // When that key is deleted, a waiting reader is woken and gets the lock. A writer does not.
    let (notices, mut hints) = hints();
    assert_eq!(read_with(&store, &lock, watch(4), &notices).await, Ok(Reply::Watching));
    etcdctl(server.port(), &["del", "a/f"]);
    tokio::time::timeout(TTL, hints.recv()).await.unwrap();
    grant(read(&store, &lock, claim(4)).await);
    assert!(matches!(send(&store, &lock, acquire(6)).await, Ok(Reply::Busy { .. })));
}

#[tokio::test]
async fn concurrent_readers_pass_the_fence_until_a_later_writer() {
    let server = server();
    let store = store(&server).await;
    let writer = |n| Token::new(n).unwrap();
    let reader = |n| ReadToken::new(n).unwrap();

    // After the readers 2 to 19, writer 18 is stale, but the earliest reader may still read.
    store.write(b"orders", writer(1), b"total", b"42").await.unwrap();
    let installs = (2..20).map(|number| store.install_read(b"orders", reader(number)));
    join_all(installs).await.into_iter().for_each(Result::unwrap);
    assert!(matches!(store.install(b"orders", writer(18)).await, Err(FenceError::Stale(_))));
    assert_eq!(store.read(b"orders", reader(2), b"total").await.unwrap().unwrap(), b"42");

    // A later writer makes all of them stale.
    store.install(b"orders", writer(20)).await.unwrap();
    assert!(matches!(store.read(b"orders", reader(19), b"total").await, Err(FenceError::Stale(_))));
}

#[tokio::test]
async fn holder_record_is_outside_the_queue_and_is_deleted_on_release() {
    let server = server();
    let store = store(&server).await;
    let lock = name("a");
    let admin = store.admin().unwrap();
    let info = HolderInfo::new("web".into(), 7, None, UNIX_EPOCH);
    let (token, _) = grant(send(&store, &lock, enqueue(1)).await);
    admin.record_holder(&lock, nonce(1), token, &info).await.unwrap();
    assert_eq!(admin.status(&lock).await.unwrap().grants[0].info, Some(info));
    assert_eq!(keys(&server, "a").len(), 1);

    // A waiter cannot be broken. Its token would be two revisions on, after the record's.
    send(&store, &lock, enqueue(2)).await.unwrap();
    let waiter = Token::new(token.get() + 2).unwrap();
    assert_eq!(admin.break_lock(&lock, waiter).await.unwrap(), BreakOutcome::NotHeld);
    assert_eq!(keys(&server, "a").len(), 2);

    // The releases leave no key, not even the record.
    for attempt in [1, 2] {
        assert_eq!(send(&store, &lock, release(attempt)).await, Ok(Reply::Released));
    }
    assert_eq!(etcdctl(server.port(), &["get", "--prefix", ""]), "");
}

#[tokio::test]
async fn a_listing_is_paged_and_has_each_lock_once() {
    let server = server();
    let store = store(&server).await;
    // A page covers 1,000 keys. With these data keys, the first page ends within the queue of `b`.
    let data: Vec<_> = (1..=998).map(|number| format!("a/{number}")).collect();
    for keys in data.chunks(100) {
        let put = keys.iter().map(|key| store.write(b"a", Token::MIN, key.as_bytes(), b""));
        join_all(put).await.into_iter().for_each(Result::unwrap);
    }
    for (attempt, lock) in (1..).zip(["b", "b", "b", "b/c", "c"]) {
        read(&store, &name(lock), enqueue(attempt)).await.unwrap();
    }

    let admin = store.admin().unwrap();
    let first = admin.list(b"", None).await.unwrap();
    let second = admin.list(b"", first.next.as_deref()).await.unwrap();
    // Returns each lock's name and its number of holders.
    let summary = |page: &tenure_store::Page| -> Vec<_> {
        page.locks.iter().map(|lock| format!("{} {}", lock.name, lock.grants.len())).collect()
    };
    assert_eq!(summary(&first), ["b 3"]);
    assert_eq!(summary(&second), ["b/c 1", "c 1"]);
    assert_eq!(second.next, None);
    assert_eq!(summary(&admin.list(b"b/", None).await.unwrap()), ["b/c 1"]);
}
