//! The fair queue, one request at a time.
//!
//! A release hands the lock off to the first waiter, and tells it so in a message. The waiter must
//! then *claim* the lock within the time `HANDED`, or it loses it. The numbers in calls such as
//! `enqueue(1)` identify attempts to acquire: see `asking.rs`.

use std::time::Duration;

use tenure_core::{Promise, Reply, RequestKind, Token};
use tenure_dialects::redis::{
    queue::{HANDED, key_prefix},
    slot,
};
use tenure_redis::RedisStore;
use tenure_servers::redis_cluster;
use tenure_store::{Call, ConnectError, LockName, Notices, Store as _};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::{asking::*, cluster::until, support::Server};

const fn claim(attempt: u8) -> RequestKind {
    RequestKind::Claim { nonce: nonce(attempt), term: TTL }
}

/// Returns the reply to a claim that the server has granted. `Promise::Place` means that the lease
/// lasts as long as the waiter's queue entry would have.
fn claimed(attempt: u8, token: u64) -> Reply {
    let token = Token::new(token).unwrap();
    Reply::Granted { nonce: nonce(attempt), token, promise: Promise::Place }
}

/// Returns the reply to a claim that is answered from the hand-off message alone. It is valid only
/// for the time that a waiter has to claim, not for a whole TTL.
fn handed_off(attempt: u8, token: u64) -> Reply {
    let token = Token::new(token).unwrap();
    Reply::Granted { nonce: nonce(attempt), token, promise: Promise::Term(HANDED) }
}

async fn fair(server: &Server) -> RedisStore {
    connect_counting(format!("{}?queue=fair", server.url())).await
}

/// Subscribes and enqueues, and checks that the lock is not granted yet.
async fn join_queue(store: &RedisStore, lock: &LockName, attempt: u8, notices: &Notices) {
    send(store, lock, watch(attempt)).await.unwrap();
    let call = Call { lock, request: enqueue(attempt), time_left: Some(TTL), notices };
    let reply = store.execute(call).await.unwrap().reply;
    let Reply::Enqueued { nonce: enqueued, term: TTL, retry_after: Some(pause) } = reply else {
        panic!("{reply:?}")
    };
    assert_eq!(enqueued, nonce(attempt));
    assert!(pause <= Duration::from_secs(5), "{pause:?}");
}

fn queue_of(lock: &str) -> String {
    format!("{}{lock}", key_prefix(lock.as_bytes()).as_bytes().escape_ascii())
}

/// Returns the number of the attempt that holds the lock "nightly", as two hex digits.
async fn holder(server: &Server) -> Option<String> {
    let value: Option<String> = server.raw(&["GET", "nightly"]).await;
    value.map(|value| value[..2].to_owned())
}

fn assert_no_hint(hints: &mut UnboundedReceiver<()>) {
    assert!(hints.try_recv().is_err(), "only the next waiter may be woken");
}

#[tokio::test]
async fn release_hands_off_to_first_waiter_and_wakes_no_other() {
    let server = Server::start(&[]);
    let store = fair(&server).await;
    let lock = name("nightly");
    let (first, mut first_hints) = hints();
    let (second, mut second_hints) = hints();

    // Attempt 1 holds the lock. Attempts 2, 9 and 3 wait in that order, 9 on another client.
    assert_eq!(send(&store, &lock, enqueue(1)).await.unwrap(), granted(1, 1));
    join_queue(&store, &lock, 2, &first).await;
    let other = fair(&server).await;
    join_queue(&other, &lock, 9, &ignore_notices()).await;
    join_queue(&store, &lock, 3, &second).await;

    // The release hands the lock to attempt 2, which has only a short time to claim it.
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(holder(&server).await.as_deref(), Some("02"), "the release hands it off");
    next_hint(&mut first_hints).await;
    let to_claim: u64 = server.raw(&["PTTL", "nightly"]).await;
    assert!(to_claim <= 5_000, "{to_claim}");

    // Attempt 3 still waits. The client answers the first claim of attempt 2 from the hand-off
    // message, without a request.
    assert!(matches!(send(&store, &lock, claim(3)).await.unwrap(), Reply::NotYet { .. }));
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), handed_off(2, 2));
    assert!(server.raw::<u64>(&["PTTL", "nightly"]).await <= to_claim, "no request was sent");

    // The second claim goes to the server, which extends the lease to the whole TTL.
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), claimed(2, 2));
    assert!(server.raw::<u64>(&["PTTL", "nightly"]).await > 20_000, "a fresh TTL");
    assert_eq!(send(&store, &lock, renew(2)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_no_hint(&mut second_hints);

    assert_eq!(send(&store, &lock, release(2)).await.unwrap(), Reply::Released);
    assert_eq!(holder(&server).await.as_deref(), Some("09"), "even to another client's waiter");
}

#[tokio::test]
async fn released_and_expired_waiters_are_skipped() {
    let server = Server::start(&[]);
    let store = fair(&server).await;
    let lock = name("nightly");
    let (notices, mut hints) = hints();
    send(&store, &lock, enqueue(1)).await.unwrap();

    for attempt in [2, 3, 4] {
        join_queue(&store, &lock, attempt, &notices).await;
    }

    // Attempt 2 leaves the queue.
    assert_eq!(send(&store, &lock, release(2)).await.unwrap(), Reply::Released);
    assert_eq!(send(&store, &lock, release(2)).await.unwrap(), Reply::Gone);

    // Expire the entry of attempt 3, whose nonce is `0303…`, as if it had not been renewed for a
    // TTL.
    let places: Vec<String> = server.raw(&["KEYS", "__tenure:1:place:*:0303*"]).await;
    server.raw::<()>(&["PEXPIRE", &places[0], "0"]).await;

    // The release skips both, and hands the lock to attempt 4.
    send(&store, &lock, release(1)).await.unwrap();
    next_hint(&mut hints).await;
    assert_no_hint(&mut hints);
    assert_eq!(send(&store, &lock, claim(4)).await.unwrap(), handed_off(4, 2));
    assert_eq!(send(&store, &lock, renew(3)).await.unwrap(), Reply::Gone);
}

#[tokio::test]
async fn a_release_skips_all_disconnected_waiters_at_once() {
    for options in ["", "&prefix=shop:&tokens=counter"] {
        let server = Server::start(&[]);
        let url = format!("{}?queue=fair{options}", url_with_documented_acl(&server).await);
        run(&server, "ACL SETUSER app +exists +lpop +lpos +lrange +lrem +rpush").await;
        if !options.is_empty() {
            run(&server, "ACL SETUSER app resetkeys resetchannels ~shop:* &shop:*").await;
        }
        let store = connect(&url).await;
        let lock = name("lock:nightly");
        send(&store, &lock, enqueue(1)).await.unwrap();

        // Each of these clients is dropped at once, so only the last waiter stays connected.
        for attempt in 2..10 {
            join_queue(&connect(&url).await, &lock, attempt, &ignore_notices()).await;
        }
        join_queue(&store, &lock, 10, &ignore_notices()).await;

        let channels = async || server.raw::<Vec<String>>(&["PUBSUB", "CHANNELS"]).await;
        until("one subscriber", async || channels().await.len() == 1).await;
        send(&store, &lock, release(1)).await.unwrap();
        let reply = send(&store, &lock, claim(10)).await.unwrap();
        assert!(matches!(reply, Reply::Granted { .. }), "{reply:?}");
        assert_eq!(server.keys().await.len(), 2, "the lock and the counter");
    }
}

#[tokio::test]
async fn a_waiter_is_not_skipped_after_its_slot_has_moved_away_from_its_subscription() {
    const SLOTS: usize = 16_384;

    let nodes = redis_cluster::start(3, &[]).unwrap();
    for (lock, options) in [("nightly", ""), ("shop", "&prefix={shop}:")] {
        let slot = slot(lock.as_bytes());
        let lock = name(lock);
        // The index of the node that owns the slot. Each of the three has a third of the slots.
        let home = usize::from(slot) * 3 / SLOTS;
        let url = format!("redis://127.0.0.1:{}?queue=fair{options}", nodes[home].port());
        let owner = connect_counting(&url).await;
        let waiter = connect_counting(&url).await;
        let (notices, mut hints) = hints();
        send(&owner, &lock, enqueue(1)).await.unwrap();
        join_queue(&waiter, &lock, 2, &notices).await;

        redis_cluster::move_slot(&nodes, &nodes[home], &nodes[(home + 1) % 3], slot).unwrap();
        send(&owner, &lock, release(1)).await.unwrap();
        next_hint(&mut hints).await;
        assert_eq!(send(&waiter, &lock, claim(2)).await.unwrap(), handed_off(2, 2));
    }
}

#[tokio::test]
async fn unclaimed_hand_off_passes_to_next_waiter() {
    let server = Server::start(&[]);
    let store = fair(&server).await;
    let lock = name("nightly");
    let (notices, mut hints) = hints();
    send(&store, &lock, enqueue(1)).await.unwrap();
    for (attempt, notices) in [(2, &ignore_notices()), (3, &ignore_notices()), (4, &notices)] {
        join_queue(&store, &lock, attempt, notices).await;
    }
    send(&store, &lock, release(1)).await.unwrap();

    // The first waiter's time to claim runs out.
    server.raw::<()>(&["PEXPIRE", "nightly", "0"]).await;
    assert_eq!(send(&store, &lock, claim(3)).await.unwrap(), claimed(3, 3));
    assert_eq!(
        send(&store, &lock, claim(2)).await.unwrap(),
        handed_off(2, 2),
        "an expired hand-off"
    );
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), Reply::Gone);

    // If the first waiter does not poll, any other waiter's request hands the lock off to it.
    server.raw::<()>(&["DEL", "nightly"]).await;
    join_queue(&store, &lock, 5, &ignore_notices()).await;
    assert_eq!(holder(&server).await.as_deref(), Some("04"));
    next_hint(&mut hints).await;
    assert_eq!(send(&store, &lock, claim(4)).await.unwrap(), handed_off(4, 4));
}

#[tokio::test]
async fn repeated_requests_are_idempotent() {
    let server = Server::start(&[]);
    let store = fair(&server).await;
    let lock = name("nightly");
    for _ in 0..2 {
        assert_eq!(send(&store, &lock, enqueue(1)).await.unwrap(), granted(1, 1));
    }
    for _ in 0..2 {
        join_queue(&store, &lock, 2, &ignore_notices()).await;
        join_queue(&store, &lock, 3, &ignore_notices()).await;
    }
    assert_eq!(server.raw::<u64>(&["LLEN", &queue_of("nightly")]).await, 2);
    send(&store, &lock, release(1)).await.unwrap();
    for reply in [handed_off(2, 2), claimed(2, 2), claimed(2, 2)] {
        assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), reply);
    }

    // A renewal or an enqueue also completes a hand-off, which covers a lost response.
    send(&store, &lock, release(2)).await.unwrap();
    assert_eq!(send(&store, &lock, renew(3)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(send(&store, &lock, enqueue(3)).await.unwrap(), granted(3, 3));
    assert!(server.raw::<u64>(&["PTTL", "nightly"]).await > 20_000);
}

#[tokio::test]
async fn clients_without_a_queue_exclude_and_are_excluded() {
    let server = Server::start(&[]);
    let store = fair(&server).await;
    let lock = name("nightly");
    let set = ["SET", "nightly", "somebody", "PX", "30000", "NX"];
    assert_eq!(server.raw::<Option<String>>(&set).await.as_deref(), Some("OK"), "it was free");
    join_queue(&store, &lock, 1, &ignore_notices()).await;
    join_queue(&store, &lock, 2, &ignore_notices()).await;
    assert_eq!(send(&server.store().await, &lock, renew(1)).await.unwrap(), Reply::Gone);

    server.raw::<()>(&["DEL", "nightly"]).await;
    assert_eq!(send(&store, &lock, claim(1)).await.unwrap(), claimed(1, 1));
    send(&store, &lock, release(1)).await.unwrap();
    assert_eq!(server.raw::<Option<String>>(&set).await, None, "it is never free in between");
    let plain = send(&server.store().await, &lock, acquire(3)).await.unwrap();
    assert!(matches!(plain, Reply::Busy { .. }), "{plain:?}");

    // Tenure's own clients without a queue are woken when nobody is left in it.
    let (notices, mut hints) = hints();
    let plain = server.store().await;
    let call = Call { lock: &lock, request: watch(3), time_left: Some(TTL), notices: &notices };
    plain.execute(call).await.unwrap();
    send(&store, &lock, release(2)).await.unwrap();
    next_hint(&mut hints).await;
    assert_eq!(send(&plain, &lock, acquire(3)).await.unwrap(), granted(3, 3));
}

#[tokio::test]
async fn waiters_enqueue_again_after_flush() {
    let server = Server::start(&[]);
    let store = fair(&server).await;
    let lock = name("nightly");
    send(&store, &lock, enqueue(1)).await.unwrap();
    join_queue(&store, &lock, 2, &ignore_notices()).await;
    server.raw::<()>(&["FLUSHALL"]).await;
    for request in [renew(1), claim(2), renew(2), release(2)] {
        assert_eq!(send(&store, &lock, request).await.unwrap(), Reply::Gone, "{request:?}");
    }
    assert_eq!(send(&store, &lock, enqueue(2)).await.unwrap(), granted(2, 1));
}

#[tokio::test]
async fn exhausted_counter_does_not_block_release() {
    let server = Server::start(&[]);
    let store = fair(&server).await;
    let lock = name("nightly");
    send(&store, &lock, enqueue(1)).await.unwrap();
    join_queue(&store, &lock, 2, &ignore_notices()).await;
    server.raw::<()>(&["SET", "__tenure:1:token", "9223372036854775807"]).await;
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(holder(&server).await, None);
    let error = send(&store, &lock, enqueue(2)).await.unwrap_err();
    assert!(error.to_string().contains("TENURECOUNTER"), "{error}");
}

#[tokio::test]
async fn nothing_is_left_behind() {
    let server = Server::start(&[]);
    let store = fair(&server).await;
    let lock = name("nightly");
    send(&store, &lock, enqueue(1)).await.unwrap();
    join_queue(&store, &lock, 2, &ignore_notices()).await;
    join_queue(&store, &lock, 3, &ignore_notices()).await;
    // If all waiters die, the queue expires a second after its last entry.
    let ends: i64 = server.raw(&["PTTL", &queue_of("nightly")]).await;
    assert!((21_000..=31_000).contains(&ends), "{ends}");
    for attempt in [3, 1, 2] {
        assert_eq!(send(&store, &lock, release(attempt)).await.unwrap(), Reply::Released);
    }
    assert_eq!(server.keys().await, ["__tenure:1:token"]);
    assert_eq!(server.raw::<Vec<String>>(&["PUBSUB", "CHANNELS"]).await.len(), 1);
    drop(store);
    while !server.raw::<Vec<String>>(&["PUBSUB", "CHANNELS"]).await.is_empty() {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_waiter_that_may_not_subscribe_gets_the_lock_by_polling() {
    let server = Server::start(&[]);
    let rules = ["ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all", "resetchannels"];
    server.raw::<()>(&rules).await;
    let url = format!("redis://app:pw@127.0.0.1:{}?queue=fair", server.port());
    let store = connect_counting(&url).await;
    let lock = name("nightly");
    assert_eq!(send(&store, &lock, enqueue(1)).await.unwrap(), granted(1, 1));
    join_queue(&store, &lock, 2, &ignore_notices()).await;
    send(&store, &lock, release(1)).await.unwrap();
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), claimed(2, 2));
}

#[tokio::test]
async fn documented_acl_is_sufficient() {
    let server = Server::start(&[]);
    let page = include_str!("../../../../../docs/stores/redis.md");
    let named = page.split(['`', ' ', '\n']).filter(|word| word.starts_with('+'));
    // The remaining rules are for the Sentinels' own user.
    let named = named.take_while(|rule| !rule.starts_with("+sentinel"));
    let user = ["ACL", "SETUSER", "app", "on", ">pw", "resetchannels", "&__tenure:*", "resetkeys"];
    let rules: Vec<_> = user.into_iter().chain(["~lock:*", "~__tenure:*"]).chain(named).collect();
    server.raw::<()>(&rules).await;
    let url = format!("redis://app:pw@127.0.0.1:{}?queue=fair", server.port());
    let store = connect_counting(&url).await;
    let lock = name("lock:nightly");

    let (notices, mut hints) = hints();
    send(&store, &lock, enqueue(1)).await.unwrap();
    join_queue(&store, &lock, 2, &notices).await;
    send(&store, &lock, renew(2)).await.unwrap();
    send(&store, &lock, release(1)).await.unwrap();
    next_hint(&mut hints).await;
    for reply in [handed_off(2, 2), claimed(2, 2)] {
        assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), reply);
    }
}

#[tokio::test]
async fn queue_is_in_same_cluster_slot_as_its_lock() {
    let nodes: Vec<_> = redis_cluster::start(3, &[]).unwrap().into_iter().map(Server).collect();
    let waiter = fair(&nodes[0]).await;
    let owner = fair(&nodes[1]).await;
    for lock in ["a", "b", "c", "{x}y"] {
        assert_eq!(slot(queue_of(lock).as_bytes()), slot(lock.as_bytes()));
        let lock = name(lock);
        let (notices, mut hints) = hints();
        assert!(matches!(send(&owner, &lock, enqueue(1)).await, Ok(Reply::Granted { .. })));
        join_queue(&waiter, &lock, 2, &notices).await;
        send(&owner, &lock, release(1)).await.unwrap();
        next_hint(&mut hints).await;
        assert!(matches!(send(&waiter, &lock, claim(2)).await, Ok(Reply::Granted { .. })));
    }
}

#[tokio::test]
async fn queue_entries_survive_slot_migration() {
    let nodes: Vec<_> = redis_cluster::start(3, &[]).unwrap().into_iter().map(Server).collect();
    let store = fair(&nodes[0]).await;
    let lock = name("nightly");
    let slot = slot(b"nightly");
    let home = usize::from(slot) * 3 / 16_384;
    let next = (home + 1) % 3;
    send(&store, &lock, enqueue(1)).await.unwrap();
    let (notices, mut hints) = hints();
    join_queue(&store, &lock, 2, &notices).await;
    let uncontended = name("{nightly}");
    send(&store, &uncontended, enqueue(1)).await.unwrap();

    // Halfway through the migration: only the waiter's entry has moved.
    redis_cluster::begin_move(&nodes[home], &nodes[next], slot).unwrap();
    assert_eq!(send(&store, &uncontended, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(send(&store, &uncontended, release(1)).await.unwrap(), Reply::Released);
    let place: Vec<String> = nodes[home].raw(&["KEYS", "__tenure:1:place:*"]).await;
    let port = nodes[next].port().to_string();
    nodes[home].raw::<()>(&["MIGRATE", "127.0.0.1", &port, &place[0], "0", "5000"]).await;
    for request in [claim(2), renew(2), enqueue(3)] {
        assert_eq!(failure(&store, &lock, request).await, REFUSED_FOR_NOW, "{request:?}");
    }
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    next_hint(&mut hints).await;
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), handed_off(2, 3));

    let servers: Vec<_> = nodes.into_iter().map(|Server(server)| server).collect();
    redis_cluster::move_slot(&servers, &servers[home], &servers[next], slot).unwrap();
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), claimed(2, 3));
    assert_eq!(send(&store, &lock, release(2)).await.unwrap(), Reply::Released);
    // The key that moved first no longer counts as a queue entry.
    for request in [claim(2), renew(2), release(2)] {
        assert_eq!(send(&store, &lock, request).await.unwrap(), Reply::Gone, "{request:?}");
    }
}

#[tokio::test]
async fn redlock_rejects_fair_queue() {
    let error =
        tenure_redis::Redlock::connect(["redis://127.0.0.1:1?queue=fair"]).await.unwrap_err();
    assert!(matches!(&error, ConnectError::Invalid(text) if text.contains("queue")), "{error}");
}
