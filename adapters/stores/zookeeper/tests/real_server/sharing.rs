//! Shared locks, read fences and the admin requests.

use std::time::UNIX_EPOCH;

use futures_util::future::join_all;
use tenure_core::{Input, ReadToken, Reply, RequestKind, Token};
use tenure_store::{Call, FenceError, Fences as _, HolderInfo, LockName, Notices, Store as _};
use tenure_zookeeper::ZooKeeperStore;
use zookeeper_client::{Acls, CreateMode};

use crate::asking::*;

/// Sends a request as a reader.
async fn read(
    store: &ZooKeeperStore,
    lock: &LockName,
    request: RequestKind,
    notices: &Notices,
) -> Reply {
    let call = Call { lock, request, time_left: Some(LONG_TIMEOUT), notices };
    store.shared().unwrap().execute(call).await.unwrap().reply
}

#[tokio::test]
async fn the_read_write_locks_of_other_clients_are_respected() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;

    // Each case is an attempt's number, the mark in the name of another client's entry, and whether
    // that entry is a reader's.
    for (byte, mark, shared) in
        [(1, "__rlock__", true), (3, "__READ__", true), (5, "__WRIT__", false)]
    {
        let lock = name(format!("a{byte}"));
        create(&client, &format!("/{lock}"), CreateMode::Persistent).await;
        create(&client, &format!("/{lock}/x{mark}"), CreateMode::EphemeralSequential).await;

        // A reader of Tenure shares the lock only with another reader.
        let reader = read(&store, &lock, enqueue(byte), &ignore_notices()).await;
        assert_eq!(matches!(reader, Reply::Granted { .. }), shared, "{mark}");
        assert_eq!(read(&store, &lock, release(byte), &ignore_notices()).await, Reply::Released);

        // A writer of Tenure waits until the entry is deleted.
        let (notices, mut hints) = notices();
        let writer = send_with_notices(&store, &lock, enqueue(byte + 1), &notices).await.unwrap();
        assert_eq!(writer.reply, enqueued(byte + 1), "{mark}");
        send(&store, &lock, watch(byte + 1)).await.unwrap();
        client.delete(&format!("/{lock}/x{mark}0000000000"), None).await.unwrap();
        assert_eq!(next_notice(&mut hints).await, Input::Hint);
        token(send(&store, &lock, claim(byte + 1)).await.unwrap());
    }
}

#[tokio::test]
async fn concurrent_readers_pass_the_fence_until_a_later_writer() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let writer = |n| Token::new(n).unwrap();
    let reader = |n| ReadToken::new(n).unwrap();

    // After the readers 1 to 7, writer 6 is stale, but the earliest reader may still read.
    let installs = (1..8).map(|number| store.install_read(b"orders", reader(number)));
    join_all(installs).await.into_iter().for_each(Result::unwrap);
    assert!(matches!(store.install(b"orders", writer(6)).await, Err(FenceError::Stale(_))));
    store.admit_read(b"orders", reader(1)).await.unwrap();

    // Writer 8 makes the readers before it stale, but not those after it.
    store.install(b"orders", writer(8)).await.unwrap();
    store.install_read(b"orders", reader(10)).await.unwrap();
    store.admit_read(b"orders", reader(9)).await.unwrap();
    assert!(matches!(store.admit_read(b"orders", reader(7)).await, Err(FenceError::Stale(_))));
}

#[tokio::test]
async fn a_listing_walks_the_tree_in_pages() {
    let server = server(&["maxSessionTimeout=300000"]);
    let client = client(server.port()).await;
    create(&client, "/b", CreateMode::Persistent).await;
    let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
    // Create more data nodes than one page covers. Use small transactions, because the client
    // disconnects from a server that is slow to answer.
    for start in (0..1200).step_by(20) {
        let mut data = client.new_multi_writer();
        for number in start..start + 20 {
            data.add_create(&format!("/b/{number}"), b"", &options).unwrap();
        }
        data.commit().await.unwrap();
    }

    let store = store(server.port()).await;
    let locks = ["a", "a/100%", "b/0/x", "b/999/x", "c"];
    let admin = store.admin().unwrap();
    let info = HolderInfo::new("web".into(), 7, None, UNIX_EPOCH);
    for (byte, lock) in (1..).zip(locks.map(name)) {
        let enqueue = RequestKind::Enqueue { nonce: nonce(byte), term: LONG_TIMEOUT * 5 };
        let token = token(read(&store, &lock, enqueue, &ignore_notices()).await);
        admin.record_holder(&lock, nonce(byte), token, &info).await.unwrap();
    }

    let first = admin.list(b"", None).await.unwrap();
    let second = admin.list(b"", first.next.as_deref()).await.unwrap();
    assert_eq!((first.locks.len(), second.next), (3, None));
    let listed = [first.locks, second.locks].concat();
    assert_eq!(listed.iter().map(|lock| lock.name.to_string()).collect::<Vec<_>>(), locks);
    assert!(listed.iter().all(|lock| lock.shared && lock.grants[0].info.as_ref() == Some(&info)));
    let below = admin.list(b"a/", None).await.unwrap().locks;
    assert_eq!(below.into_iter().map(|lock| lock.name).collect::<Vec<_>>(), [name("a/100%")]);
}

#[tokio::test]
async fn a_lock_that_is_named_like_a_queue_entry_does_not_hold_its_parent() {
    let server = server(&[]);
    let store = store(server.port()).await;
    for (byte, mark) in [(1, "__rlock__"), (3, "__READ__"), (5, "__WRIT__"), (7, "-lock-")] {
        let lock = name(format!("a{byte}"));
        let nested = name(format!("a{byte}/x{mark}0000000000"));
        token(send(&store, &nested, enqueue(byte)).await.unwrap());
        assert!(!store.admin().unwrap().status(&lock).await.unwrap().is_held(), "{mark}");
        token(send(&store, &lock, enqueue(byte + 1)).await.unwrap());
    }
}

#[tokio::test]
async fn persistent_node_is_reported_and_not_deleted_by_break() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;
    let admin = store.admin().unwrap();
    let lock = name("chain");
    let path = "/chain/block-0000000000";

    // Create application data whose name looks like a queue entry. It blocks the lock.
    create(&client, "/chain", CreateMode::Persistent).await;
    let czxid = create(&client, "/chain/block-", CreateMode::PersistentSequential).await;
    client.set_data(path, b"s3cr3t", None).await.unwrap();
    assert_eq!(send(&store, &lock, enqueue(1)).await.unwrap(), enqueued(1));

    // The break is refused. The error and the status name the node, but do not reveal its data.
    let token = Token::new(czxid.try_into().unwrap()).unwrap();
    let refused = admin.break_lock(&lock, token).await.unwrap_err().to_string();
    let status = format!("{:?}", admin.status(&lock).await.unwrap());
    for text in [refused, status] {
        assert!(text.contains(path) && text.contains("is not ephemeral"), "{text}");
        assert!(!text.contains("s3cr3t"), "{text}");
    }
    assert_eq!(client.get_data(path).await.unwrap().0, b"s3cr3t");
}
