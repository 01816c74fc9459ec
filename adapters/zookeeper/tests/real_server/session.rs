//! What happens to a session, and to the connection that carries it.

use std::time::Duration;

use tenure_core::{Failure, Input, Reply, RequestKind};
use tenure_servers::Proxy;
use tenure_store::{Call, LockName, Store as _, StoreError};
use tenure_zookeeper::ZooKeeperStore;
use tokio::{runtime::Runtime, time::timeout};
use zookeeper_client::Client;

use crate::asking::*;

/// For a lease whose expiry a test waits for.
const SHORT: Duration = Duration::from_secs(12);

fn enqueue_shortly(byte: u8) -> RequestKind {
    RequestKind::Enqueue { nonce: nonce(byte), term: SHORT }
}

/// One request with this much time, dropped when it is up, as a driver does.
async fn within(
    store: &ZooKeeperStore,
    lock: &LockName,
    request: RequestKind,
    time: Duration,
) -> Option<Result<Reply, StoreError>> {
    let notices = deaf();
    let call = Call { lock, request, time_left: Some(time), notices: &notices };
    timeout(time, async { store.execute(call).await.map(|answer| answer.reply) }).await.ok()
}

#[tokio::test]
async fn round_trips_are_the_fewest_possible() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (store(proxy.port()).await, name("nightly"));
    // The session of this term, and the lock's node.
    ask(&store, &lock, enqueue(9)).await.unwrap();
    ask(&store, &lock, release(9)).await.unwrap();
    let connections = proxy.connections();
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
    // A ping of the session's may come in between; not each time.
    let mut fewest = [usize::MAX; 9];
    for _ in 0..5 {
        for ((request, _), fewest) in expected.iter().zip(&mut fewest) {
            let before = proxy.round_trips();
            ask(&store, &lock, *request).await.unwrap();
            *fewest = (*fewest).min(proxy.round_trips() - before);
        }
    }
    assert_eq!(fewest, expected.map(|(_, trips)| trips));
    assert_eq!(proxy.connections(), connections);
}

#[tokio::test]
async fn a_thousand_locks_share_a_session_and_its_renewals() {
    const VANISHED: usize = 200;
    let server = server(&["maxSessionTimeout=600000"]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let locks: Vec<_> = (0..1_000).map(|number| name(format!("lock/{number}"))).collect();
    for lock in &locks {
        token(ask(&store, lock, enqueue_of(lock)).await.unwrap());
    }
    let connections = proxy.connections();
    let renew_all = async || {
        let before = proxy.round_trips();
        let renewals: Vec<_> = locks
            .iter()
            .map(|lock| {
                let (store, lock) = (store.clone(), lock.clone());
                let nonce = enqueue_of(&lock).nonce();
                let renew = RequestKind::Renew { nonce, term: LONG_TTL };
                tokio::spawn(async move { ask(&store, &lock, renew).await.unwrap() })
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

    // However many nodes have vanished, those that are there hear of it as soon.
    let client = client(server.port()).await;
    for number in 0..VANISHED {
        let lock = format!("/lock/{number}");
        for place in client.list_children(&lock).await.unwrap() {
            client.delete(&format!("{lock}/{place}"), None).await.unwrap();
        }
    }
    let (replies, trips) = renew_all().await;
    let (gone, kept) = replies.split_at(VANISHED);
    assert_eq!(gone, [Reply::Gone; VANISHED]);
    assert_eq!(kept, vec![renewed; locks.len() - VANISHED]);
    assert!(trips <= VANISHED / 2, "{trips} round trips");
    assert_eq!(proxy.connections(), connections);
}

/// Nothing renews the first of a thousand locks before the last is acquired.
const LONG_TTL: Duration = Duration::from_secs(600);

fn enqueue_of(lock: &LockName) -> RequestKind {
    let mut bytes = [0; 16];
    bytes.iter_mut().zip(lock.as_bytes()).for_each(|(place, byte)| *place = *byte);
    RequestKind::Enqueue { nonce: tenure_core::Nonce::from_bytes(bytes), term: LONG_TTL }
}

#[tokio::test]
async fn another_connection_within_the_session_keeps_the_lease() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (store(proxy.port()).await, name("nightly"));
    let token = token(ask(&store, &lock, enqueue(1)).await.unwrap());
    for _ in 0..3 {
        proxy.cut();
        // What was under way may be lost; what comes after is not.
        let renewed = async { while ask(&store, &lock, renew(1)).await.is_err() {} };
        timeout(GENEROUS, renewed).await.unwrap();
    }
    let Reply::Granted { token: same, .. } = ask(&store, &lock, enqueue(1)).await.unwrap() else {
        panic!("not granted");
    };
    assert_eq!(same, token);
}

#[tokio::test]
async fn a_restart_of_the_server_keeps_lease_and_token() {
    let mut server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let first = token(ask(&store, &lock, enqueue(1)).await.unwrap());
    server.restart().unwrap();
    let renewed = async { while ask(&store, &lock, renew(1)).await.is_err() {} };
    timeout(GENEROUS, renewed).await.unwrap();
    ask(&store, &lock, release(1)).await.unwrap();
    assert!(token(ask(&store, &lock, enqueue(2)).await.unwrap()) > first);
}

#[tokio::test]
async fn without_a_connection_nothing_is_sent() {
    let mut server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    token(ask(&store, &lock, enqueue(1)).await.unwrap());
    server.kill();
    let refused = async {
        loop {
            let error = within(&store, &lock, renew(1), Duration::from_millis(500)).await;
            if let Some(Err(error)) = error
                && error.failure() == Failure::NotSent
            {
                break error;
            }
        }
    };
    let error = timeout(GENEROUS, refused).await.unwrap();
    assert!(error.to_string().contains("no connection within"), "{error}");
}

/// S7, S10: whatever a `create` without an answer left is found by its nonce.
#[tokio::test]
async fn a_place_whose_answer_was_lost_is_found_or_removed() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (store(proxy.port()).await, name("nightly"));
    let client = client(server.port()).await;
    // The session, and the lock's node.
    ask(&store, &lock, enqueue(9)).await.unwrap();
    for byte in [1, 2] {
        proxy.hold(true);
        let dropped = within(&store, &lock, enqueue(byte), Duration::from_millis(200)).await;
        assert!(dropped.is_none());
        let arrived = async {
            while client.list_children("/nightly").await.unwrap().len() < 2 {
                tokio::task::yield_now().await;
            }
        };
        timeout(GENEROUS, arrived).await.unwrap();
        proxy.cut();
        proxy.hold(false);
        if byte == 1 {
            let again = async { while ask(&store, &lock, enqueue(1)).await.is_err() {} };
            timeout(GENEROUS, again).await.unwrap();
            assert_eq!(ask(&store, &lock, enqueue(1)).await.unwrap(), enqueued(1));
            assert_eq!(client.list_children("/nightly").await.unwrap().len(), 2);
        }
        let freed = async {
            loop {
                if let Ok(reply) = ask(&store, &lock, release(byte)).await {
                    break reply;
                }
            }
        };
        assert_eq!(timeout(GENEROUS, freed).await.unwrap(), Reply::Released);
        assert_eq!(client.list_children("/nightly").await.unwrap().len(), 1);
    }
}

#[tokio::test]
async fn a_release_follows_what_it_undoes() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let client = client(server.port()).await;
    ask(&store, &lock, enqueue(9)).await.unwrap();
    for byte in 101..=200 {
        let notices = deaf();
        let call = |request| Call { lock: &lock, request, time_left: None, notices: &notices };
        let mut enqueued = store.execute(call(enqueue(byte)));
        // Sent, and then forgotten.
        assert!(polled_once(&mut enqueued).await, "answered at once");
        drop(enqueued);
        ask(&store, &lock, release(byte)).await.unwrap();
        assert_eq!(client.list_children("/nightly").await.unwrap().len(), 1);
        ask(&store, &lock, renew(9)).await.unwrap();
    }
}

/// Polls once. Whether it is still pending.
async fn polled_once<F: Future + Unpin>(future: &mut F) -> bool {
    std::future::poll_fn(|cx| {
        let pending = std::pin::Pin::new(&mut *future).poll(cx).is_pending();
        std::task::Poll::Ready(pending)
    })
    .await
}

#[tokio::test]
async fn the_end_of_a_session_is_told_and_frees_what_lived_in_it() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (store(proxy.port()).await, name("nightly"));
    let other = self::store(server.port()).await;
    let (notices, mut heard) = notices();
    let answer = tell(&store, &lock, enqueue_shortly(1), &notices).await.unwrap();
    token(answer.reply);
    proxy.refuse(true);
    proxy.cut();

    token_in_time(&other, &lock, 2).await;
    assert_eq!(noticed(&mut heard).await, Input::SessionLost { nonce: nonce(1) });
    assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Gone);

    // And then another session does.
    proxy.refuse(false);
    let answer = tell(&store, &lock, enqueue_shortly(3), &notices).await.unwrap();
    assert_eq!(answer.reply, Reply::Enqueued { nonce: nonce(3), term: SHORT, retry_after: None });
}

async fn token_in_time(store: &ZooKeeperStore, lock: &LockName, byte: u8) {
    let granted = async {
        let mut reply = ask(store, lock, enqueue(byte)).await.unwrap();
        while !matches!(reply, Reply::Granted { .. }) {
            reply = ask(store, lock, claim(byte)).await.unwrap();
        }
    };
    timeout(GENEROUS, granted).await.unwrap();
}

#[tokio::test]
async fn locks_of_another_term_live_in_another_session() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let client = client(server.port()).await;
    ask(&store, &lock, enqueue(1)).await.unwrap();
    let term = TERM / 2;
    let reply = ask(&store, &lock, RequestKind::Enqueue { nonce: nonce(2), term }).await.unwrap();
    assert_eq!(reply, Reply::Enqueued { nonce: nonce(2), term, retry_after: None });
    let mut owners = Vec::new();
    for place in client.list_children("/nightly").await.unwrap() {
        let stat = client.check_stat(&format!("/nightly/{place}")).await.unwrap().unwrap();
        owners.push(stat.ephemeral_owner);
    }
    assert_ne!(owners[0], owners[1]);
}

/// Until nobody has a place any more.
async fn gone(client: &Client) {
    while !client.list_children("/nightly").await.unwrap().is_empty() {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn what_a_dropped_store_held_expires() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let client = client(server.port()).await;
    ask(&store, &lock, enqueue_shortly(1)).await.unwrap();
    drop(store);
    timeout(GENEROUS, gone(&client)).await.expect("the session is still kept alive");
}

/// Here no term ends what a machine has forgotten: the session would keep it.
#[tokio::test]
async fn what_a_machine_gave_up_is_removed_though_it_asks_no_more() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (store(proxy.port()).await, name("nightly"));
    let client = client(server.port()).await;
    ask(&store, &lock, enqueue_shortly(1)).await.unwrap();
    proxy.cut();
    // Too little time to find a connection again.
    let error = within(&store, &lock, release(1), Duration::from_micros(1)).await;
    assert!(error.is_none_or(|reply| reply.is_err()));
    timeout(GENEROUS, gone(&client)).await.unwrap();
}

/// Its runtime has ended, for instance, before it could release anything.
#[tokio::test]
async fn what_a_machine_left_behind_is_removed_though_the_session_lives() {
    let server = server(&[]);
    let (store, lock) = (store(server.port()).await, name("nightly"));
    let client = client(server.port()).await;
    ask(&store, &lock, enqueue_shortly(1)).await.unwrap();
    timeout(GENEROUS, gone(&client)).await.unwrap();
}

#[test]
fn a_session_outlives_a_runtime_that_it_was_only_asked_for_in() {
    let server = server(&[]);
    let [own, other] = [(); 2].map(|()| Runtime::new().unwrap());
    let (store, lock) = (own.block_on(store(server.port())), name("nightly"));
    token(other.block_on(ask(&store, &lock, enqueue(1))).unwrap());
    drop(other);
    assert_eq!(own.block_on(ask(&store, &lock, renew(1))).unwrap(), RENEWED);
}

#[tokio::test]
async fn a_session_that_nobody_waited_for_serves_the_next() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (store(proxy.port()).await, name("nightly"));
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
        answer = ask(&store, &lock, enqueue(1)) => panic!("{answer:?}"),
        () = opened => {}
    }
    proxy.hold(false);
    token(ask(&store, &lock, enqueue(2)).await.unwrap());
    assert_eq!(proxy.connections(), before + 1);
}
