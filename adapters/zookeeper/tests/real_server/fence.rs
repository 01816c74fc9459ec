//! The check at the resource.

use std::time::Duration;

use tenure_core::{Failure, Token};
use tenure_servers::Proxy;
use tenure_store::{FenceError, Store as _};
use tenure_zookeeper::{Write, ZooKeeperStore};
use zookeeper_client::{Acls, CreateMode};

use crate::asking::*;

fn at(number: u64) -> Token {
    Token::new(number).unwrap()
}

/// The highest token that the fence has seen.
fn highest(result: Result<(), FenceError>) -> u64 {
    match result {
        Err(FenceError::Stale(stale)) => stale.highest.get(),
        other => panic!("not stale: {other:?}"),
    }
}

async fn orders(store: &ZooKeeperStore, token: u64, total: &[u8]) -> Result<(), FenceError> {
    store.write(b"orders", at(token), &[Write::set("/total", total)]).await
}

#[tokio::test]
async fn no_older_write_comes_after_a_newer_holder() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;
    create(&client, "/total", CreateMode::Persistent).await;
    let total = async || client.get_data("/total").await.unwrap().0;

    orders(&store, 33, b"1").await.unwrap();
    orders(&store, 33, b"2").await.unwrap();
    assert_eq!(total().await, b"2");
    // S18: installed, and not yet written.
    store.fences().unwrap().install(b"orders", at(34)).await.unwrap();
    assert_eq!(highest(orders(&store, 33, b"3").await), 34);
    assert_eq!(total().await, b"2");
    orders(&store, 34, b"4").await.unwrap();
    assert_eq!(total().await, b"4");

    // What `/orders/fence%` says counts, whoever reads it.
    assert_eq!(client.get_data("/orders/fence%").await.unwrap().0, b"34");
}

#[tokio::test]
async fn a_check_alone_raises_the_fence() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let fences = store.fences().unwrap();
    for name in [&b"orders"[..], b"orders/2026", b"\0", b"/"] {
        fences.admit(name, at(7)).await.unwrap();
        fences.admit(name, at(7)).await.unwrap();
        assert_eq!(highest(fences.admit(name, at(6)).await), 7);
        assert_eq!(highest(fences.install(name, at(6)).await), 7);
        fences.install(name, Token::MAX).await.unwrap();
        assert_eq!(highest(fences.admit(name, at(8)).await), Token::MAX.get());
    }
}

/// A follower can answer a read with an old token, and a period's record is learnt from a rejection.
#[tokio::test]
async fn the_rejection_of_the_lowest_token_names_the_current_one() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (slow, fast) = (store(proxy.port()).await, store(server.port()).await);
    let raise = async |token| fast.fences().unwrap().install(b"orders", at(token)).await.unwrap();
    raise(33).await;

    proxy.hold(true);
    let late = tokio::spawn(async move { slow.fences().unwrap().admit(b"orders", at(1)).await });
    proxy.heard().await;
    // The reply to the read is on its way.
    tokio::time::sleep(Duration::from_millis(200)).await;
    raise(35).await;
    proxy.hold(false);
    assert_eq!(highest(late.await.unwrap()), 35);
}

#[tokio::test]
async fn all_of_a_write_is_done_or_nothing() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;
    let writes = [Write::create("/a", b"1"), Write::delete("/missing")];
    let Err(FenceError::Store(error)) = store.write(b"orders", at(7), &writes).await else {
        panic!("it was written")
    };
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    assert_eq!(client.check_stat("/a").await.unwrap(), None);
    let writes = [Write::create("/a", b"1"), Write::set("/a", b"2"), Write::create("/b", b"")];
    store.write(b"orders", at(7), &writes).await.unwrap();
    assert_eq!(client.get_data("/a").await.unwrap().0, b"2");
    store.write(b"orders", at(7), &[Write::delete("/a"), Write::delete("/b")]).await.unwrap();
    assert_eq!(client.check_stat("/a").await.unwrap(), None);
}

/// Between the look at a fence and the write, another holder comes.
#[tokio::test]
async fn a_fence_that_was_raised_in_between_is_looked_at_again() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (old, new) = (store(proxy.port()).await, store(server.port()).await);
    let client = client(server.port()).await;
    create(&client, "/total", CreateMode::Persistent).await;
    orders(&new, 33, b"33").await.unwrap();

    proxy.hold(true);
    let late = tokio::spawn(async move { orders(&old, 34, b"34").await });
    proxy.heard().await;
    // The answer to its look is on the way.
    tokio::time::sleep(Duration::from_millis(200)).await;
    orders(&new, 35, b"35").await.unwrap();
    proxy.hold(false);
    assert_eq!(highest(late.await.unwrap()), 35);
    assert_eq!(client.get_data("/total").await.unwrap().0, b"35");
}

#[tokio::test]
async fn those_who_race_pass_one_after_the_other() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;
    create(&client, "/total", CreateMode::Persistent).await;
    let racers: Vec<_> = (1..=8)
        .map(|number| {
            let store = store.clone();
            tokio::spawn(async move { orders(&store, number, number.to_string().as_bytes()).await })
        })
        .collect();
    let mut written = 0;
    for (number, racer) in (1..).zip(racers) {
        match racer.await.unwrap() {
            Ok(()) => written = number,
            Err(FenceError::Stale(_)) => {}
            Err(error) => panic!("{number}: {error}"),
        }
    }
    assert_eq!(written, 8, "nobody is newer than the last");
    assert_eq!(client.get_data("/total").await.unwrap().0, b"8");
    assert_eq!(highest(orders(&store, 7, b"7").await), 8);
}

#[tokio::test]
async fn another_node_is_not_taken_for_a_fence() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;
    create(&client, "/orders", CreateMode::Persistent).await;
    let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
    client.create("/orders/fence%", b"hello", &options).await.unwrap();
    let Err(FenceError::Store(error)) = orders(&store, 7, b"7").await else {
        panic!("it was written")
    };
    assert_eq!(error.failure(), REFUSED);
    assert!(error.to_string().contains("not a fence"), "{error}");
}

/// The fence's node stands below the lock's, and is no place in its queue.
#[tokio::test]
async fn a_lock_and_a_resource_may_share_a_name() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("orders"));
    let token = token(ask(&store, &lock, enqueue(1)).await.unwrap());
    store.write(b"orders", token, &[]).await.unwrap();
    assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), RENEWED);
    ask(&store, &lock, release(1)).await.unwrap();
    let next = crate::asking::token(ask(&store, &lock, enqueue(2)).await.unwrap());
    store.write(b"orders", next, &[]).await.unwrap();
    assert_eq!(highest(store.write(b"orders", token, &[]).await), next.get());
}
