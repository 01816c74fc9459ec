//! A client that no longer waits ends its subscription, and later closes that connection.

use std::{sync::mpsc, time::Duration};

use tenure_core::{Reply, RequestKind};
use tenure_redis::RedisStore;
use tenure_store::LockName;
use tokio::{
    task::{spawn_blocking, yield_now},
    time::{Instant, advance, pause},
};

use crate::{asking::*, sharing::send_shared_with, support::Server};

const RELEASES: &str = "__tenure:1:free:*";
const HAND_OFFS: &str = "__tenure:1:turn:*";

/// The longest that a subscription may outlive its last waiter.
const LINGER: Duration = Duration::from_secs(2);

/// Stops the runtime's clock, so that only [`advance`] moves it, until this is dropped. After two
/// minutes of real time the clock jumps to each timer, so that a test that hangs fails.
struct StoppedClock {
    _stop: mpsc::Sender<()>,
}

impl StoppedClock {
    #[expect(clippy::disallowed_methods, reason = "only tokio's own pool holds its clock")]
    fn new() -> Self {
        pause();
        // A paused clock does not jump while a blocking task runs.
        let (stop, stopped) = mpsc::channel();
        spawn_blocking(move || stopped.recv_timeout(Duration::from_secs(120)));
        Self { _stop: stop }
    }
}

/// Repeats `check`, which must use the network, until it is true. It needs no timer.
#[expect(clippy::disallowed_methods, reason = "the runtime's clock is stopped")]
async fn until(what: &str, mut check: impl AsyncFnMut() -> bool) {
    let started = std::time::Instant::now();
    while !check().await {
        assert!(started.elapsed() < Duration::from_secs(60), "timed out waiting for: {what}");
    }
}

/// Gives the client time to do what it should not.
async fn settle(server: &Server) {
    for _ in 0..20 {
        run(server, "PING").await;
    }
}

async fn is_subscribed(server: &Server, pattern: &str) -> bool {
    !server.raw::<Vec<String>>(&["PUBSUB", "CHANNELS", pattern]).await.is_empty()
}

/// Returns how many clients' latest command was `UNSUBSCRIBE`.
async fn unsubscribed(server: &Server) -> usize {
    server.raw::<String>(&["CLIENT", "LIST"]).await.matches(" cmd=unsubscribe ").count()
}

async fn ask(store: &RedisStore, lock: &LockName, request: RequestKind) -> Reply {
    send_with_notices(store, lock, request, &ignore_notices()).await
}

/// Makes attempt 2 wait while attempt 1 holds the lock, and checks that the release reaches it.
/// Afterwards the lock is free, and nobody waits.
async fn wait_once(holder: &RedisStore, waiter: &RedisStore, is_fair: bool) {
    let lock = name("nightly");
    let (notices, mut hints) = hints();
    if !is_fair {
        send_with_notices(waiter, &lock, watch(2), &notices).await;
        ask(holder, &lock, acquire(1)).await;
        ask(holder, &lock, release(1)).await;
        next_hint(&mut hints).await;
        ask(waiter, &lock, unwatch(2)).await;
        return;
    }

    ask(holder, &lock, enqueue(1)).await;
    send_with_notices(waiter, &lock, enqueue(2), &notices).await;
    ask(holder, &lock, release(1)).await;
    next_hint(&mut hints).await;
    let claimed = ask(waiter, &lock, RequestKind::Claim { nonce: nonce(2), term: TTL }).await;
    assert!(matches!(claimed, Reply::Granted { .. }), "{claimed:?}");
    ask(waiter, &lock, release(2)).await;
}

fn options(is_fair: bool) -> &'static str {
    if is_fair { "?queue=fair" } else { "" }
}

#[tokio::test]
async fn the_subscription_ends_within_two_seconds_and_its_connection_after_a_minute() {
    let _clock = StoppedClock::new();
    for is_fair in [false, true] {
        let server = Server::start(&[]);
        let proxy = server.proxy().await;
        let holder = connect(server.url() + options(is_fair)).await;
        let waiter = connect(proxy.url() + options(is_fair)).await;

        // The second wait finds the connection still open.
        for _ in 0..2 {
            wait_once(&holder, &waiter, is_fair).await;
            advance(Duration::from_millis(1_200)).await;
            settle(&server).await;
            assert!(is_subscribed(&server, "*").await);

            advance(Duration::from_millis(790)).await;
            until("it unsubscribes", async || !is_subscribed(&server, "*").await).await;
            settle(&server).await;
            advance(Duration::from_secs(59)).await;
            settle(&server).await;
            assert_eq!(unsubscribed(&server).await, 1);
            assert_eq!(proxy.connections(), 2);
        }

        let closes = async || {
            advance(Duration::from_secs(2)).await;
            settle(&server).await;
            unsubscribed(&server).await == 0
        };
        let before = Instant::now();
        until("it disconnects", closes).await;
        assert!(before.elapsed() < Duration::from_secs(60));

        wait_once(&holder, &waiter, is_fair).await;
        assert_eq!(proxy.connections(), 3);
    }
}

#[tokio::test]
async fn each_channel_stays_only_for_its_own_waiters() {
    let _clock = StoppedClock::new();
    for may_unsubscribe in [true, false] {
        let server = Server::start(&[]);
        if !may_unsubscribe {
            run(&server, "ACL SETUSER default -unsubscribe").await;
        }
        let proxy = server.proxy().await;
        let store = connect(proxy.url() + "?queue=fair").await;
        let lock = name("nightly");

        // A writer stays in the queue, while a reader gives up.
        ask(&store, &lock, enqueue(1)).await;
        ask(&store, &lock, enqueue(2)).await;
        until("it subscribes", async || is_subscribed(&server, HAND_OFFS).await).await;
        for request in [watch(3), unwatch(3)] {
            send_shared_with(&store, &lock, request, &ignore_notices()).await;
        }
        advance(LINGER).await;
        settle(&server).await;

        // Closing the connection would cost the writer its place.
        let is_settled = async || is_subscribed(&server, RELEASES).await != may_unsubscribe;
        until("it leaves the readers' channel if it may", is_settled).await;
        assert!(is_subscribed(&server, HAND_OFFS).await);
        assert_eq!(proxy.connections(), 2);

        ask(&store, &lock, release(2)).await;
        advance(LINGER).await;
        until("it leaves both", async || !is_subscribed(&server, "*").await).await;
    }
}

/// Lets `time` pass in small steps, as it would.
async fn pass(server: &Server, time: Duration) {
    let end = Instant::now() + time;
    while Instant::now() < end {
        advance(Duration::from_millis(50)).await;
        run(server, "PING").await;
    }
}

#[tokio::test]
async fn a_locks_subscription_ends_while_the_client_waits_for_another() {
    let _clock = StoppedClock::new();
    let server = Server::start(&[]);
    let store = server.store().await;
    let [stays, leaves] = ["stays", "leaves"].map(name);
    ask(&store, &stays, watch(1)).await;
    ask(&store, &leaves, watch(2)).await;

    pass(&server, 2 * LINGER).await;
    assert!(is_subscribed(&server, "__tenure:1:free:leaves").await);
    ask(&store, &leaves, unwatch(2)).await;
    pass(&server, LINGER).await;

    until("it unsubscribes", async || !is_subscribed(&server, "*:leaves").await).await;
    assert!(is_subscribed(&server, "__tenure:1:free:stays").await);
}

#[tokio::test]
async fn a_user_who_may_not_unsubscribe_does_not_gather_subscriptions() {
    let _clock = StoppedClock::new();
    let server = Server::start(&[]);
    run(&server, "ACL SETUSER default -unsubscribe").await;
    let store = server.store().await;
    ask(&store, &name("stays"), watch(1)).await;

    for number in 0..1_100 {
        let lock = name(format!("order:{number}"));
        ask(&store, &lock, watch(2)).await;
        ask(&store, &lock, unwatch(2)).await;
    }
    advance(LINGER).await;

    let has_only_the_last = async || {
        server.raw::<Vec<String>>(&["PUBSUB", "CHANNELS"]).await == ["__tenure:1:free:stays"]
    };
    until("it connects again", has_only_the_last).await;
}

#[tokio::test]
async fn a_user_who_may_not_unsubscribe_disconnects_and_is_woken_again() {
    let _clock = StoppedClock::new();
    let server = Server::start(&[]);
    run(&server, "ACL SETUSER default -unsubscribe").await;
    let holder = server.store().await;
    let waiter = server.store().await;

    for _ in 0..2 {
        wait_once(&holder, &waiter, false).await;
        advance(LINGER).await;
        until("it disconnects", async || !is_subscribed(&server, "*").await).await;
    }
}

/// The script marks a waiter whose client is subscribed. A release skips a marked waiter whose
/// client no longer is.
#[tokio::test]
async fn an_enqueue_does_not_overtake_the_end_of_the_subscription() {
    let _clock = StoppedClock::new();
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let holder = connect_counting(server.url() + "?queue=fair").await;
    let waiter = connect_counting(proxy.url() + "?queue=fair").await;
    let lock = name("nightly");
    wait_once(&holder, &waiter, true).await;
    ask(&holder, &lock, enqueue(1)).await;

    // Delay `UNSUBSCRIBE` on its way, and keep the next `SUBSCRIBE` from succeeding.
    proxy.detain(Some(0));
    advance(LINGER).await;
    settle(&server).await;
    run(&server, "ACL SETUSER default -subscribe").await;
    let deliver = async {
        settle(&server).await;
        proxy.detain(None);
    };
    tokio::join!(ask(&waiter, &lock, enqueue(3)), deliver);
    until("it unsubscribes", async || !is_subscribed(&server, "*").await).await;

    ask(&holder, &lock, release(1)).await;
    let value: Option<String> = server.raw(&["GET", "nightly"]).await;
    assert_eq!(value, Some(format!("{}:4", nonce(3))));
}

#[tokio::test]
async fn a_waiter_that_arrives_while_the_subscription_ends_misses_nothing() {
    const RACES: u32 = 800;

    let _clock = StoppedClock::new();
    for is_fair in [false, true] {
        let server = Server::start(&[]);
        let holder = connect(server.url() + options(is_fair)).await;
        let waiter = connect(server.url() + options(is_fair)).await;

        for race in 0..RACES {
            wait_once(&holder, &waiter, is_fair).await;
            // The next waiter arrives just before the end, during it, or just after it.
            advance(LINGER).await;
            for _ in 0..race % 16 {
                yield_now().await;
            }
        }

        let stats: String = server.raw(&["INFO", "commandstats"]).await;
        let (_, calls) = stats.split_once("cmdstat_unsubscribe:calls=").unwrap();
        let ends: u32 = calls.split(',').next().unwrap().parse().unwrap();
        assert!(ends > RACES / 2, "only {ends} subscriptions ended");
    }
}
