//! The second connection, which carries the wake-ups.

use std::time::Duration;

use tenure::Lock;
use tenure_core::{Promise, Reply, RequestKind};
use tenure_store::{Call, Store as _};
use tokio::time::Instant;

use crate::{asking::*, cluster::until, support::Server};

/// The two ways to wait, by watching and in a fair queue, each as URL options and a request.
const WAITS: [(&str, RequestKind); 2] = [("", watch(2)), ("?queue=fair", enqueue(2))];

async fn subscribers(server: &Server) -> Vec<String> {
    let list: String = server.raw(&["CLIENT", "LIST", "TYPE", "PUBSUB"]).await;
    list.lines().map(str::to_owned).collect()
}

#[tokio::test]
async fn subscriber_connects_at_first_wait_and_carries_no_request() {
    for (options, wait) in WAITS {
        let server = Server::start(&[]);
        let proxy = server.proxy().await;
        let store = connect(proxy.url() + options).await;
        let lock = name("nightly");
        let guard = Lock::new(store.clone(), "nightly").unwrap().acquire().await.unwrap();
        assert_eq!(proxy.connections(), 1, "{options}");

        let (notices, mut hints) = hints();
        send_with_notices(&store, &lock, wait, &notices).await;
        until("it subscribes", async || subscribers(&server).await.len() == 1).await;
        guard.release().await;
        next_hint(&mut hints).await;

        let subscribers = subscribers(&server).await;
        assert!(subscribers[0].contains(" cmd=subscribe "), "{subscribers:?}");
        assert_eq!(proxy.connections(), 2, "{options}");
    }
}

#[tokio::test]
async fn a_lost_subscription_is_restored_without_a_request_and_wakes_the_waiters() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    let (notices, mut hints) = hints();
    send_with_notices(&store, &lock, watch(2), &notices).await;

    run(&server, "CLIENT KILL TYPE PUBSUB").await;
    next_hint(&mut hints).await;
    assert_eq!(subscribers(&server).await.len(), 1);
}

#[tokio::test]
async fn without_subscriber_waiters_poll_and_report_a_busy_lock() {
    for (options, _) in WAITS {
        for hangs in [false, true] {
            let server = Server::start(&[]);
            let proxy = server.proxy().await;
            let holder = Lock::new(connect(server.url() + options).await, "a").unwrap();
            let waiter = Lock::new(connect(proxy.url() + options).await, "a").unwrap();
            let guard = holder.acquire().await.unwrap();
            if hangs {
                proxy.stall_new_connections(Duration::from_secs(600));
            } else {
                proxy.refuse(true);
            }

            // The subscriber cannot connect, but the waiter still reports a busy lock and then gets
            // it.
            let started = Instant::now();
            let error = waiter.acquire_timeout(Duration::from_secs(3)).await.unwrap_err();
            assert!(matches!(error, tenure::AcquireError::Busy(_)), "{options}: {error}");
            let release = async {
                proxy.answered().await;
                guard.release().await
            };
            let (_, next) = tokio::join!(biased; release, waiter.acquire_timeout(TTL));
            next.unwrap().release().await;

            // The store tried to connect the subscriber at most once a second.
            assert_eq!(subscribers(&server).await, [""; 0], "{options}");
            let attempts = proxy.connections() as u64 - 1;
            assert!(attempts <= started.elapsed().as_secs() + 1, "{attempts} connects");
        }
    }
}

/// Like Kvrocks, the proxy delivers messages as arrays, although `HELLO 3` was accepted.
#[tokio::test]
async fn a_message_in_an_array_wakes_a_waiter() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let mut taps = proxy.tap();
    tokio::spawn(async move {
        while let Some(mut tap) = taps.recv().await {
            tokio::spawn(async move {
                while let Some(bytes) = tap.from_server.recv().await {
                    let text = String::from_utf8(bytes).unwrap();
                    let text = text.replace(">3\r\n$7\r\nmessage", "*3\r\n$7\r\nmessage");
                    drop(tap.to_client.send(text.into()));
                }
            });
        }
    });
    let store = connect_counting(proxy.url()).await;
    let lock = name("nightly");
    let (notices, mut hints) = hints();
    send_with_notices(&store, &lock, watch(2), &notices).await;

    assert_eq!(next_token(&store, &lock).await, 1);
    next_hint(&mut hints).await;
    assert_eq!(next_token(&store, &lock).await, 2);
}

/// A hand-off message can arrive arbitrarily late, because it does not share the requests'
/// connection. So its TTL must count from before the waiter's first enqueue, not from a repeat.
#[tokio::test]
async fn a_hand_off_counts_from_the_first_copy_of_an_enqueue() {
    let server = Server::start(&[]);
    let store = connect(server.url() + "?queue=fair").await;
    let lock = name("nightly");
    let (notices, mut hints) = hints();
    send(&store, &lock, enqueue(1)).await.unwrap();
    send(&store, &lock, watch(2)).await.unwrap();
    send_with_notices(&store, &lock, enqueue(2), &notices).await;
    let after_first_copy = tenure_store::Clock::now(&tenure_store::SystemClock::default());

    // Repeat the enqueue twice: once it is refused, and once it succeeds.
    run(&server, "ACL SETUSER default -evalsha -eval").await;
    assert_ne!(failure(&store, &lock, enqueue(2)).await, UNKNOWN);
    run(&server, "ACL SETUSER default +@all").await;
    send_with_notices(&store, &lock, enqueue(2), &notices).await;
    send(&store, &lock, release(1)).await.unwrap();
    next_hint(&mut hints).await;

    // The claim is answered from the hand-off message. `as_of` is when its TTL starts.
    let request = RequestKind::Claim { nonce: nonce(2), term: TTL };
    let call = Call { lock: &lock, request, time_left: Some(TTL), notices: &notices };
    let answer = store.execute(call).await.unwrap();
    assert!(matches!(answer.reply, Reply::Granted { promise: Promise::Term(_), .. }));
    assert!(answer.as_of.unwrap() <= after_first_copy);
}
