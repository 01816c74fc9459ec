//! Wake-ups: of who comes next, and of nobody else.

use std::time::Duration;

use tenure_core::{Input, Reply, RequestKind};

use crate::asking::*;

#[tokio::test]
async fn the_next_is_woken_and_no_other() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let ears: Vec<_> = (0..4).map(|_| notices()).collect();
    let (notices, mut heard): (Vec<_>, Vec<_>) = ears.into_iter().unzip();
    for (byte, notices) in (1..).zip(&notices) {
        tell(&store, &lock, enqueue(byte), notices).await.unwrap();
    }
    for byte in 2..=4 {
        let notices = &notices[usize::from(byte) - 1];
        let answer = tell(&store, &lock, watch(byte), notices).await.unwrap();
        assert_eq!(answer.reply, Reply::Watching);
    }

    // One in the middle leaves: who stood behind it looks anew, and is not the next yet.
    ask(&store, &lock, release(3)).await.unwrap();
    assert_eq!(noticed(&mut heard[3]).await, Input::Hint);
    assert_eq!(ask(&store, &lock, claim(4)).await.unwrap(), Reply::NotYet { retry_after: None });
    tell(&store, &lock, watch(4), &notices[3]).await.unwrap();

    ask(&store, &lock, release(1)).await.unwrap();
    assert_eq!(noticed(&mut heard[1]).await, Input::Hint);
    token(ask(&store, &lock, claim(2)).await.unwrap());
    assert!(heard.iter_mut().all(|heard| heard.try_recv().is_err()), "nobody else was to be woken");

    ask(&store, &lock, release(2)).await.unwrap();
    assert_eq!(noticed(&mut heard[3]).await, Input::Hint);
    token(ask(&store, &lock, claim(4)).await.unwrap());
}

#[tokio::test]
async fn a_renewal_wakes_nobody() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let (notices, mut heard) = notices();
    ask(&store, &lock, enqueue(1)).await.unwrap();
    tell(&store, &lock, enqueue(2), &notices).await.unwrap();
    tell(&store, &lock, watch(2), &notices).await.unwrap();
    for _ in 0..10 {
        assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), RENEWED);
    }
    assert!(heard.try_recv().is_err());
    ask(&store, &lock, release(1)).await.unwrap();
    assert_eq!(noticed(&mut heard).await, Input::Hint);
}

#[tokio::test]
async fn who_need_not_wait_is_hinted_at_once() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let (notices, mut heard) = notices();
    ask(&store, &lock, enqueue(1)).await.unwrap();
    tell(&store, &lock, enqueue(2), &notices).await.unwrap();
    ask(&store, &lock, release(1)).await.unwrap();
    tell(&store, &lock, watch(2), &notices).await.unwrap();
    assert_eq!(noticed(&mut heard).await, Input::Hint);
}

#[tokio::test]
async fn who_does_not_want_hints_gets_none() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let (notices, mut heard) = notices();
    ask(&store, &lock, enqueue(1)).await.unwrap();
    tell(&store, &lock, enqueue(2), &notices).await.unwrap();
    tell(&store, &lock, watch(2), &notices).await.unwrap();
    ask(&store, &lock, RequestKind::Unwatch { nonce: nonce(2) }).await.unwrap();
    ask(&store, &lock, release(1)).await.unwrap();
    token(ask(&store, &lock, claim(2)).await.unwrap());
    assert!(heard.try_recv().is_err());
}

#[tokio::test]
async fn a_waiter_with_a_live_watch_polls_once_per_ttl() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    for request in [enqueue(1), enqueue(2), watch(2)] {
        ask(&store, &lock, request).await.unwrap();
    }
    // Only a poll or a renewal shows that its own node is gone.
    let client = client(server.port()).await;
    let nodes = client.list_children("/nightly").await.unwrap();
    let own = nodes.iter().find(|node| node.ends_with('1')).unwrap();
    client.delete(&format!("/nightly/{own}"), None).await.unwrap();
    assert_eq!(ask(&store, &lock, claim(2)).await.unwrap(), Reply::NotYet { retry_after: None });
    let overdue = RequestKind::Claim { nonce: nonce(2), term: Duration::ZERO };
    assert_eq!(ask(&store, &lock, overdue).await.unwrap(), Reply::Gone);
}
