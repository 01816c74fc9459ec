//! Fenced writes and token checks.

use std::time::Duration;

use tenure_core::{Failure, Token};
use tenure_servers::Proxy;
use tenure_store::{FenceError, Store as _};
use tenure_zookeeper::{Write, ZooKeeperStore};
use zookeeper_client::{Acls, CreateMode};

use crate::asking::*;

fn token_of(number: u64) -> Token {
    Token::new(number).unwrap()
}

/// Returns the highest token that a stale-token error reports, and panics on any other result.
fn highest(result: Result<(), FenceError>) -> u64 {
    match result {
        Err(FenceError::Stale(stale)) => stale.highest.get(),
        other => panic!("not stale: {other:?}"),
    }
}

/// Writes `total` to `/total` under the fence of the resource `orders`.
async fn write_total(store: &ZooKeeperStore, token: u64, total: &[u8]) -> Result<(), FenceError> {
    store.write(b"orders", token_of(token), &[Write::set("/total", total)]).await
}

#[tokio::test]
async fn stale_write_is_rejected() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;
    create(&client, "/total", CreateMode::Persistent).await;
    let total = async || client.get_data("/total").await.unwrap().0;

    write_total(&store, 33, b"1").await.unwrap();
    write_total(&store, 33, b"2").await.unwrap();
    assert_eq!(total().await, b"2");

    // Installing a token is enough to reject older ones, even before its holder has written (S18).
    store.fences().unwrap().install(b"orders", token_of(34)).await.unwrap();
    assert_eq!(highest(write_total(&store, 33, b"3").await), 34);
    assert_eq!(total().await, b"2");
    write_total(&store, 34, b"4").await.unwrap();
    assert_eq!(total().await, b"4");

    // Any client can read the fence from `/orders/fence%`.
    assert_eq!(client.get_data("/orders/fence%").await.unwrap().0, b"34");
}

#[tokio::test]
async fn a_check_alone_raises_the_fence() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let fences = store.fences().unwrap();
    for name in [&b"orders"[..], b"orders/2026", b"\0", b"/"] {
        fences.admit(name, token_of(7)).await.unwrap();
        fences.admit(name, token_of(7)).await.unwrap();
        assert_eq!(highest(fences.admit(name, token_of(6)).await), 7);
        assert_eq!(highest(fences.install(name, token_of(6)).await), 7);
        fences.install(name, Token::MAX).await.unwrap();
        assert_eq!(highest(fences.admit(name, token_of(8)).await), Token::MAX.get());
    }
}

/// A follower can answer a read with an old token. But a rejection must report the current one,
/// because the record of a scheduled job's period is read from a rejection.
#[tokio::test]
async fn rejection_of_lowest_token_reports_current_token() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let slow = store(proxy.port()).await;
    let fast = store(server.port()).await;
    let raise =
        async |token| fast.fences().unwrap().install(b"orders", token_of(token)).await.unwrap();
    raise(33).await;

    // Raise the fence while the slow client's read of it is held back.
    proxy.hold(true);
    let late =
        tokio::spawn(async move { slow.fences().unwrap().admit(b"orders", token_of(1)).await });
    proxy.heard().await;
    // The reply to the read is on its way.
    tokio::time::sleep(Duration::from_millis(200)).await;
    raise(35).await;
    proxy.hold(false);
    assert_eq!(highest(late.await.unwrap()), 35);
}

#[tokio::test]
async fn fenced_writes_are_atomic() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;

    // The delete fails, so the create is not applied either.
    let writes = [Write::create("/a", b"1"), Write::delete("/missing")];
    let Err(FenceError::Store(error)) = store.write(b"orders", token_of(7), &writes).await else {
        panic!("it was written")
    };
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    assert_eq!(client.check_stat("/a").await.unwrap(), None);

    let writes = [Write::create("/a", b"1"), Write::set("/a", b"2"), Write::create("/b", b"")];
    store.write(b"orders", token_of(7), &writes).await.unwrap();
    assert_eq!(client.get_data("/a").await.unwrap().0, b"2");
    store.write(b"orders", token_of(7), &[Write::delete("/a"), Write::delete("/b")]).await.unwrap();
    assert_eq!(client.check_stat("/a").await.unwrap(), None);
}

/// A newer holder writes between the read of the fence and the write.
#[tokio::test]
async fn concurrently_raised_fence_is_read_again() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let old = store(proxy.port()).await;
    let new = store(server.port()).await;
    let client = client(server.port()).await;
    create(&client, "/total", CreateMode::Persistent).await;
    write_total(&new, 33, b"33").await.unwrap();

    proxy.hold(true);
    let late = tokio::spawn(async move { write_total(&old, 34, b"34").await });
    proxy.heard().await;
    // The reply to the read is on its way.
    tokio::time::sleep(Duration::from_millis(200)).await;
    write_total(&new, 35, b"35").await.unwrap();
    proxy.hold(false);
    assert_eq!(highest(late.await.unwrap()), 35);
    assert_eq!(client.get_data("/total").await.unwrap().0, b"35");
}

#[tokio::test]
async fn concurrent_writes_end_with_highest_token() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;
    create(&client, "/total", CreateMode::Persistent).await;
    let racers: Vec<_> = (1..=8)
        .map(|number| {
            let store = store.clone();
            tokio::spawn(
                async move { write_total(&store, number, number.to_string().as_bytes()).await },
            )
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
    assert_eq!(written, 8, "the highest token must not be rejected");
    assert_eq!(client.get_data("/total").await.unwrap().0, b"8");
    assert_eq!(highest(write_total(&store, 7, b"7").await), 8);
}

#[tokio::test]
async fn foreign_node_is_not_used_as_fence() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;
    create(&client, "/orders", CreateMode::Persistent).await;
    let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
    client.create("/orders/fence%", b"hello", &options).await.unwrap();
    let Err(FenceError::Store(error)) = write_total(&store, 7, b"7").await else {
        panic!("it was written")
    };
    assert_eq!(error.failure(), REFUSED);
    assert!(error.to_string().contains("not a fence"), "{error}");
}

/// The fence's node is a child of the lock's node, but does not count as a queue entry.
#[tokio::test]
async fn a_lock_and_a_resource_may_share_a_name() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("orders");
    let token = token(send(&store, &lock, enqueue(1)).await.unwrap());
    store.write(b"orders", token, &[]).await.unwrap();
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), RENEWED);
    send(&store, &lock, release(1)).await.unwrap();
    let next = crate::asking::token(send(&store, &lock, enqueue(2)).await.unwrap());
    store.write(b"orders", next, &[]).await.unwrap();
    assert_eq!(highest(store.write(b"orders", token, &[]).await), next.get());
}
