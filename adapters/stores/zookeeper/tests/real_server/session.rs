//! Session sharing, reconnects and expiry.

use std::time::Duration;

use tenure_core::{Failure, Input, Reply, RequestKind};
use tenure_servers::Proxy;
use tenure_store::{Call, LockName, Store as _, StoreError};
use tenure_zookeeper::ZooKeeperStore;
use tokio::{runtime::Runtime, time::timeout};
use zookeeper_client::Client;

use crate::asking::*;

/// The TTL of a lease whose expiry a test waits for.
const SHORT_TTL: Duration = Duration::from_secs(12);

fn enqueue_with_short_ttl(byte: u8) -> RequestKind {
    RequestKind::Enqueue { nonce: nonce(byte), term: SHORT_TTL }
}

/// Sends a request, and drops it after `time` as a driver does. Returns `None` if it timed out.
async fn send_with_timeout(
    store: &ZooKeeperStore,
    lock: &LockName,
    request: RequestKind,
    time: Duration,
) -> Option<Result<Reply, StoreError>> {
    let notices = ignore_notices();
    let call = Call { lock, request, time_left: Some(time), notices: &notices };
    timeout(time, async { store.execute(call).await.map(|answer| answer.reply) }).await.ok()
}

#[tokio::test]
async fn requests_use_minimal_round_trips() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let lock = name("nightly");
    // Open the session for this TTL, and create the lock's node.
    send(&store, &lock, enqueue(9)).await.unwrap();
    send(&store, &lock, release(9)).await.unwrap();

    let connections = proxy.connections();
    // Each case is a request, and the number of round trips that it takes.
    let expected = [
        (enqueue(1), 2),
        (renew(1), 1),
        (enqueue(2), 2),
        (claim(2), 1),
        (watch(2), 2),
        (release(1), 1),
        (claim(2), 1),
        (renew(2), 1),
        (release(2), 1),
    ];
    // A session ping can add a round trip, so take the minimum of several runs.
    let mut fewest = [usize::MAX; 9];
    for _ in 0..5 {
        for ((request, _), fewest) in expected.iter().zip(&mut fewest) {
            let before = proxy.round_trips();
            send(&store, &lock, *request).await.unwrap();
            *fewest = (*fewest).min(proxy.round_trips() - before);
        }
    }
    assert_eq!(fewest, expected.map(|(_, trips)| trips));
    assert_eq!(proxy.connections(), connections);
}

#[tokio::test]
async fn a_thousand_locks_share_a_session_and_its_renewals() {
    const DELETED: usize = 200;
    let server = server(&["maxSessionTimeout=600000"]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let locks: Vec<_> = (0..1_000).map(|number| name(format!("lock/{number}"))).collect();
    for lock in &locks {
        token(send(&store, lock, enqueue_of(lock)).await.unwrap());
    }

    let connections = proxy.connections();
    // Returns the replies, and the number of round trips that they took.
    let renew_all = async || {
        let before = proxy.round_trips();
        let renewals: Vec<_> = locks
            .iter()
            .map(|lock| {
                let store = store.clone();
                let lock = lock.clone();
                let nonce = enqueue_of(&lock).nonce();
                let renew = RequestKind::Renew { nonce, term: LONG_TTL };
                tokio::spawn(async move { send(&store, &lock, renew).await.unwrap() })
            })
            .collect();
        let mut replies = Vec::new();
        for renewal in renewals {
            replies.push(renewal.await.unwrap());
        }
        (replies, proxy.round_trips() - before)
    };

    let renewed = Reply::Renewed { term: LONG_TTL };
    let (replies, trips) = renew_all().await;
    assert_eq!(replies, vec![renewed; locks.len()]);
    assert!(trips <= 20, "{trips} round trips");

    // Many deleted nodes do not delay the renewals of the remaining ones.
    let client = client(server.port()).await;
    for number in 0..DELETED {
        let lock = format!("/lock/{number}");
        for place in client.list_children(&lock).await.unwrap() {
            client.delete(&format!("{lock}/{place}"), None).await.unwrap();
        }
    }
    let (replies, trips) = renew_all().await;
    let (gone, kept) = replies.split_at(DELETED);
    assert_eq!(gone, [Reply::Gone; DELETED]);
    assert_eq!(kept, vec![renewed; locks.len() - DELETED]);
    assert!(trips <= DELETED / 2, "{trips} round trips");
    assert_eq!(proxy.connections(), connections);
}

/// A TTL that lasts until all thousand locks are acquired, because nothing renews them meanwhile.
const LONG_TTL: Duration = Duration::from_secs(600);

/// Returns an enqueue request whose nonce is derived from the lock's name.
fn enqueue_of(lock: &LockName) -> RequestKind {
    let mut bytes = [0; 16];
    for (slot, byte) in bytes.iter_mut().zip(lock.as_bytes()) {
        *slot = *byte;
    }
    RequestKind::Enqueue { nonce: tenure_core::Nonce::from_bytes(bytes), term: LONG_TTL }
}

#[tokio::test]
async fn reconnect_within_session_keeps_lease() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let lock = name("nightly");
    let token = token(send(&store, &lock, enqueue(1)).await.unwrap());

    for _ in 0..3 {
        proxy.cut();
        // A request in flight may be lost, but a later one must succeed.
        let renewed = async { while send(&store, &lock, renew(1)).await.is_err() {} };
        timeout(LONG_TIMEOUT, renewed).await.unwrap();
    }
    let Reply::Granted { token: same, .. } = send(&store, &lock, enqueue(1)).await.unwrap() else {
        panic!("not granted");
    };
    assert_eq!(same, token);
}

#[tokio::test]
async fn server_restart_keeps_lease_and_token_order() {
    let mut server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let first = token(send(&store, &lock, enqueue(1)).await.unwrap());

    server.restart().unwrap();
    let renewed = async { while send(&store, &lock, renew(1)).await.is_err() {} };
    timeout(LONG_TIMEOUT, renewed).await.unwrap();
    send(&store, &lock, release(1)).await.unwrap();
    assert!(token(send(&store, &lock, enqueue(2)).await.unwrap()) > first);
}

#[tokio::test]
async fn request_without_connection_fails_as_not_sent() {
    let mut server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    token(send(&store, &lock, enqueue(1)).await.unwrap());
    server.kill();

    let refused = async {
        loop {
            let error =
                send_with_timeout(&store, &lock, renew(1), Duration::from_millis(500)).await;
            if let Some(Err(error)) = error
                && error.failure() == Failure::NotSent
            {
                break error;
            }
        }
    };
    let error = timeout(LONG_TIMEOUT, refused).await.unwrap();
    assert!(error.to_string().contains("no connection within"), "{error}");
}

/// The node of a `create` whose response was lost is found by its nonce. So an unanswered request
/// is not taken for a failure (S10), and a late grant is released (S7).
#[tokio::test]
async fn entry_with_lost_response_is_found_or_removed() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    // Open the session, and create the lock's node.
    send(&store, &lock, enqueue(9)).await.unwrap();

    for byte in [1, 2] {
        proxy.hold(true);
        let dropped =
            send_with_timeout(&store, &lock, enqueue(byte), Duration::from_millis(200)).await;
        assert!(dropped.is_none());
        let arrived = async {
            while client.list_children("/nightly").await.unwrap().len() < 2 {
                tokio::task::yield_now().await;
            }
        };
        timeout(LONG_TIMEOUT, arrived).await.unwrap();
        proxy.cut();
        proxy.hold(false);

        if byte == 1 {
            let again = async { while send(&store, &lock, enqueue(1)).await.is_err() {} };
            timeout(LONG_TIMEOUT, again).await.unwrap();
            assert_eq!(send(&store, &lock, enqueue(1)).await.unwrap(), enqueued(1));
            assert_eq!(client.list_children("/nightly").await.unwrap().len(), 2);
        }

        let freed = async {
            loop {
                if let Ok(reply) = send(&store, &lock, release(byte)).await {
                    break reply;
                }
            }
        };
        assert_eq!(timeout(LONG_TIMEOUT, freed).await.unwrap(), Reply::Released);
        assert_eq!(client.list_children("/nightly").await.unwrap().len(), 1);
    }
}

#[tokio::test]
async fn release_is_ordered_after_cancelled_enqueue() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    send(&store, &lock, enqueue(9)).await.unwrap();

    for byte in 101..=200 {
        let notices = ignore_notices();
        let call = |request| Call { lock: &lock, request, time_left: None, notices: &notices };
        let mut enqueued = store.execute(call(enqueue(byte)));
        // Send the request, and drop it before its response.
        assert!(is_pending_after_one_poll(&mut enqueued).await, "answered at once");
        drop(enqueued);
        send(&store, &lock, release(byte)).await.unwrap();
        assert_eq!(client.list_children("/nightly").await.unwrap().len(), 1);
        send(&store, &lock, renew(9)).await.unwrap();
    }
}

/// Polls `future` once, and returns whether it is still pending.
async fn is_pending_after_one_poll<F: Future + Unpin>(future: &mut F) -> bool {
    std::future::poll_fn(|cx| {
        let pending = std::pin::Pin::new(&mut *future).poll(cx).is_pending();
        std::task::Poll::Ready(pending)
    })
    .await
}

#[tokio::test]
async fn session_expiry_notifies_holder_and_frees_its_locks() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let lock = name("nightly");
    let other = self::store(server.port()).await;
    let (notices, mut received) = notices();
    let answer =
        send_with_notices(&store, &lock, enqueue_with_short_ttl(1), &notices).await.unwrap();
    token(answer.reply);
    proxy.refuse(true);
    proxy.cut();

    wait_for_grant(&other, &lock, 2).await;
    assert_eq!(next_notice(&mut received).await, Input::SessionLost { nonce: nonce(1) });
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Gone);

    // The next request opens a new session.
    proxy.refuse(false);
    let answer =
        send_with_notices(&store, &lock, enqueue_with_short_ttl(3), &notices).await.unwrap();
    assert_eq!(
        answer.reply,
        Reply::Enqueued { nonce: nonce(3), term: SHORT_TTL, retry_after: None }
    );
}

async fn wait_for_grant(store: &ZooKeeperStore, lock: &LockName, byte: u8) {
    let granted = async {
        let mut reply = send(store, lock, enqueue(byte)).await.unwrap();
        while !matches!(reply, Reply::Granted { .. }) {
            reply = send(store, lock, claim(byte)).await.unwrap();
        }
    };
    timeout(LONG_TIMEOUT, granted).await.unwrap();
}

#[tokio::test]
async fn locks_with_different_ttls_use_different_sessions() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    send(&store, &lock, enqueue(1)).await.unwrap();
    let term = TTL / 2;
    let reply = send(&store, &lock, RequestKind::Enqueue { nonce: nonce(2), term }).await.unwrap();
    assert_eq!(reply, Reply::Enqueued { nonce: nonce(2), term, retry_after: None });

    let mut owners = Vec::new();
    for place in client.list_children("/nightly").await.unwrap() {
        let stat = client.check_stat(&format!("/nightly/{place}")).await.unwrap().unwrap();
        owners.push(stat.ephemeral_owner);
    }
    assert_ne!(owners[0], owners[1]);
}

/// Waits until the queue of `/nightly` is empty.
async fn until_queue_is_empty(client: &Client) {
    while !client.list_children("/nightly").await.unwrap().is_empty() {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn lease_of_dropped_store_expires() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    send(&store, &lock, enqueue_with_short_ttl(1)).await.unwrap();
    drop(store);
    timeout(LONG_TIMEOUT, until_queue_is_empty(&client))
        .await
        .expect("the session is still kept alive");
}

/// The entry has no TTL of its own, so the live session would keep it forever.
#[tokio::test]
async fn failed_release_is_completed_in_the_background() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    send(&store, &lock, enqueue_with_short_ttl(1)).await.unwrap();
    proxy.cut();
    // This timeout is too short for a reconnect.
    let error = send_with_timeout(&store, &lock, release(1), Duration::from_micros(1)).await;
    assert!(error.is_none_or(|reply| reply.is_err()));
    timeout(LONG_TIMEOUT, until_queue_is_empty(&client)).await.unwrap();
}

/// A machine can stop without releasing, for example because its runtime has shut down.
#[tokio::test]
async fn abandoned_entry_is_removed_from_live_session() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    send(&store, &lock, enqueue_with_short_ttl(1)).await.unwrap();
    timeout(LONG_TIMEOUT, until_queue_is_empty(&client)).await.unwrap();
}

#[test]
fn session_outlives_the_runtime_of_its_first_request() {
    let server = server(&[]);
    let [own, other] = [(); 2].map(|()| Runtime::new().unwrap());
    let store = own.block_on(store(server.port()));
    let lock = name("nightly");
    token(other.block_on(send(&store, &lock, enqueue(1))).unwrap());
    drop(other);
    assert_eq!(own.block_on(send(&store, &lock, renew(1))).unwrap(), RENEWED);
}

#[tokio::test]
async fn session_opened_for_cancelled_request_is_reused() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let lock = name("nightly");
    let term = Duration::from_secs(77);
    let enqueue = |byte| RequestKind::Enqueue { nonce: nonce(byte), term };

    let before = proxy.connections();
    proxy.hold(true);
    let opened = async {
        while proxy.connections() == before {
            proxy.answered().await;
        }
    };
    tokio::select! {
        answer = send(&store, &lock, enqueue(1)) => panic!("{answer:?}"),
        () = opened => {}
    }

    proxy.hold(false);
    token(send(&store, &lock, enqueue(2)).await.unwrap());
    assert_eq!(proxy.connections(), before + 1);
}
