//! Wake-ups, which go only to the next waiter. The API calls them *hints*.

use std::time::Duration;

use tenure_core::{Input, Reply, RequestKind};

use crate::asking::*;

#[tokio::test]
async fn only_next_waiter_is_woken() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");

    // Attempt 1 holds the lock, and attempts 2 to 4 watch. Attempt N uses the channel at
    // index N - 1.
    let channels: Vec<_> = (0..4).map(|_| notices()).collect();
    let (notices, mut received): (Vec<_>, Vec<_>) = channels.into_iter().unzip();
    for (attempt, notices) in (1..).zip(&notices) {
        send_with_notices(&store, &lock, enqueue(attempt), notices).await.unwrap();
    }
    for attempt in 2..=4 {
        let notices = &notices[usize::from(attempt) - 1];
        let answer = send_with_notices(&store, &lock, watch(attempt), notices).await.unwrap();
        assert_eq!(answer.reply, Reply::Watching);
    }

    // A waiter in the middle leaves. The one behind it is woken, but is not first yet.
    send(&store, &lock, release(3)).await.unwrap();
    assert_eq!(next_notice(&mut received[3]).await, Input::Hint);
    assert_eq!(send(&store, &lock, claim(4)).await.unwrap(), Reply::NotYet { retry_after: None });
    send_with_notices(&store, &lock, watch(4), &notices[3]).await.unwrap();

    // The holder's release wakes only attempt 2.
    send(&store, &lock, release(1)).await.unwrap();
    assert_eq!(next_notice(&mut received[1]).await, Input::Hint);
    token(send(&store, &lock, claim(2)).await.unwrap());
    assert!(
        received.iter_mut().all(|received| received.try_recv().is_err()),
        "another waiter was woken"
    );

    // Its release wakes attempt 4.
    send(&store, &lock, release(2)).await.unwrap();
    assert_eq!(next_notice(&mut received[3]).await, Input::Hint);
    token(send(&store, &lock, claim(4)).await.unwrap());
}

#[tokio::test]
async fn a_renewal_wakes_nobody() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let (notices, mut received) = notices();
    send(&store, &lock, enqueue(1)).await.unwrap();
    send_with_notices(&store, &lock, enqueue(2), &notices).await.unwrap();
    send_with_notices(&store, &lock, watch(2), &notices).await.unwrap();
    for _ in 0..10 {
        assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), RENEWED);
    }
    assert!(received.try_recv().is_err());
    send(&store, &lock, release(1)).await.unwrap();
    assert_eq!(next_notice(&mut received).await, Input::Hint);
}

#[tokio::test]
async fn watch_on_free_lock_hints_at_once() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let (notices, mut received) = notices();
    send(&store, &lock, enqueue(1)).await.unwrap();
    send_with_notices(&store, &lock, enqueue(2), &notices).await.unwrap();
    send(&store, &lock, release(1)).await.unwrap();
    send_with_notices(&store, &lock, watch(2), &notices).await.unwrap();
    assert_eq!(next_notice(&mut received).await, Input::Hint);
}

#[tokio::test]
async fn unwatch_stops_hints() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let (notices, mut received) = notices();
    send(&store, &lock, enqueue(1)).await.unwrap();
    send_with_notices(&store, &lock, enqueue(2), &notices).await.unwrap();
    send_with_notices(&store, &lock, watch(2), &notices).await.unwrap();
    send(&store, &lock, RequestKind::Unwatch { nonce: nonce(2) }).await.unwrap();
    send(&store, &lock, release(1)).await.unwrap();
    token(send(&store, &lock, claim(2)).await.unwrap());
    assert!(received.try_recv().is_err());
}

#[tokio::test]
async fn a_waiter_with_a_live_watch_polls_once_per_ttl() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    for request in [enqueue(1), enqueue(2), watch(2)] {
        send(&store, &lock, request).await.unwrap();
    }

    // Delete the waiter's node, whose sequence number is 1. Only a poll or a renewal can reveal
    // that.
    let client = client(server.port()).await;
    let nodes = client.list_children("/nightly").await.unwrap();
    let own = nodes.iter().find(|node| node.ends_with('1')).unwrap();
    client.delete(&format!("/nightly/{own}"), None).await.unwrap();

    // Within the TTL, the watch replaces the poll. With a TTL of zero, the poll is due.
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), Reply::NotYet { retry_after: None });
    let overdue = RequestKind::Claim { nonce: nonce(2), term: Duration::ZERO };
    assert_eq!(send(&store, &lock, overdue).await.unwrap(), Reply::Gone);
}
