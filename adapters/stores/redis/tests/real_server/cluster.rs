//! A cluster of three nodes: one counter per slot, redirections, slot migration, failover and data
//! loss.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tenure_core::{Reply, Token};
use tenure_dialects::redis::{Layout, slot};
use tenure_redis::RedisStore;
use tenure_servers::redis_cluster;
use tenure_store::{
    Call, ConnectError, Failover, Fences as _, Fencing, Leaders as _, LockName, Store as _,
};

use crate::{asking::*, support::Server};

const SLOTS: usize = 16_384;

fn three_nodes() -> Vec<Server> {
    redis_cluster::start(3, &[]).unwrap().into_iter().map(Server).collect()
}

/// Returns the index of the node that initially owns the lock's slot.
fn home(lock: &LockName) -> usize {
    usize::from(slot(lock.as_bytes())) * 3 / SLOTS
}

/// Returns the name of a lock that is on this node.
fn lock_of(node: usize) -> LockName {
    (0..).map(|number| name(format!("lock:{number}"))).find(|lock| home(lock) == node).unwrap()
}

/// Starts a replica of `nodes[primary]`, and waits until all nodes know it.
async fn known_replica(nodes: &[Server], primary: usize) -> Server {
    let replica = Server(redis_cluster::start_replica(&nodes[primary]).unwrap());
    until_all_list(nodes, replica.port()).await;
    replica
}

/// Waits until `CLUSTER SLOTS` on every node lists `port`.
async fn until_all_list(nodes: &[Server], port: u16) {
    for node in nodes {
        until("the node lists the port", async || {
            let slots: redis::Value = node.raw(&["CLUSTER", "SLOTS"]).await;
            format!("{slots:?}").contains(&port.to_string())
        })
        .await;
    }
}

/// Polls `check` until it is true, and panics after two minutes.
pub(crate) async fn until(what: &str, mut check: impl AsyncFnMut() -> bool) {
    let checked = async {
        while !check().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let limit = Duration::from_secs(120);
    let outcome = tokio::time::timeout(limit, checked).await;
    outcome.unwrap_or_else(|_| panic!("timed out waiting for: {what}"));
}

#[tokio::test]
async fn one_seed_node_reaches_locks_on_all_nodes() {
    let nodes = three_nodes();
    let store = nodes[0].store().await;
    assert_eq!(store.guarantees().failover, Failover::MayLose);
    let findings = &store.guarantees().findings;
    assert!(findings.iter().any(|finding| finding.text.contains("cluster")), "{findings:?}");

    // Use locks with and without hash tags, and note which counter each node should be left with.
    let locks = ["a", "b", "c", "{x}y", "{}", "a{b", "}{c}", "{{d}}", "e"].map(name);
    let mut keys = BTreeMap::<usize, BTreeSet<String>>::new();
    for lock in &locks {
        for request in [acquire(1), acquire(2), renew(1), release(1)] {
            send(&store, lock, request).await.unwrap();
        }
        let counter = Layout::Cluster.counter(lock.as_bytes());
        let counter = String::from_utf8(counter.as_bytes().to_vec()).unwrap();
        keys.entry(home(lock)).or_default().insert(counter);
    }

    assert_eq!(keys.len(), nodes.len(), "the names must cover all nodes");
    for (node, keys) in keys {
        assert_eq!(nodes[node].raw::<BTreeSet<String>>(&["KEYS", "*"]).await, keys);
    }
}

#[tokio::test]
async fn a_listing_covers_every_primary() {
    let nodes = three_nodes();
    let store = nodes[1].store().await;
    let mut names = Vec::new();
    for lock in (0..3).map(lock_of) {
        send(&store, &lock, acquire(1)).await.unwrap();
        names.push(lock.to_string());
    }
    names.sort();
    assert_eq!(crate::support::listed(&store, "lock:").await, names);
}

#[tokio::test]
async fn release_wakes_watcher_on_another_node() {
    let nodes = three_nodes();
    let waiter = nodes[0].store().await;
    let holder = nodes[1].store().await;
    let (notices, mut hints) = hints();
    for (attempt, lock) in [(1, lock_of(0)), (2, lock_of(1)), (3, lock_of(2))] {
        let call = Call { lock: &lock, request: watch(9), time_left: Some(TTL), notices: &notices };
        waiter.execute(call).await.unwrap();
        send(&holder, &lock, acquire(attempt)).await.unwrap();
        assert_eq!(send(&holder, &lock, release(attempt)).await.unwrap(), Reply::Released);
        next_hint(&mut hints).await;
        send(&waiter, &lock, unwatch(9)).await.unwrap();
    }
}

#[tokio::test]
async fn cluster_reports_weakest_guarantees() {
    // Only the first node syncs every write, so the findings must name the other two.
    let nodes = three_nodes();
    for setting in [["appendonly", "yes"], ["appendfsync", "always"]] {
        nodes[0].raw::<()>(&[&["CONFIG", "SET"][..], &setting].concat()).await;
    }
    let store = nodes[0].store().await;
    assert_eq!(store.guarantees().fencing, Fencing::LostWithData);
    let findings = &store.guarantees().findings;
    for node in &nodes[1..] {
        let named = |text: &str| text.contains(&node.port().to_string());
        assert!(findings.iter().any(|finding| named(&finding.text)), "{findings:?}");
    }

    // One node that evicts keys makes the whole cluster unsafe.
    nodes[2].raw::<()>(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]).await;
    let Err(ConnectError::Unsafe(text)) = RedisStore::connect(&nodes[0].url()).await else {
        panic!("eviction was accepted");
    };
    assert!(text.contains(&nodes[2].port().to_string()), "{text}");
}

/// The waiter polls one node, and subscribes on another.
#[tokio::test]
async fn waiter_resubscribes_after_subscription_is_killed() {
    let nodes = three_nodes();
    let waiter = nodes[0].store().await;
    let lock = lock_of(1);
    let notices = ignore_notices();
    send(&nodes[1].store().await, &lock, acquire(1)).await.unwrap();
    let call = Call { lock: &lock, request: watch(2), time_left: Some(TTL), notices: &notices };
    waiter.execute(call).await.unwrap();

    // Kill the subscription, and poll until the wake-up channel has a subscriber again.
    nodes[0].raw::<()>(&["CLIENT", "KILL", "TYPE", "PUBSUB"]).await;
    until("the waiter is subscribed", async || {
        send(&waiter, &lock, acquire(2)).await.unwrap();
        let numsub = ["PUBSUB", "NUMSUB", &format!("__tenure:1:free:{lock}")];
        nodes[0].raw::<(String, u64)>(&numsub).await.1 == 1
    })
    .await;
}

#[tokio::test]
async fn replica_works_as_seed_node() {
    let nodes = three_nodes();
    let replica = known_replica(&nodes, 1).await;
    let fair = connect_counting(format!("{}?queue=fair", replica.url())).await;
    let store = replica.store().await;
    let (notices, mut hints) = hints();
    for lock in [lock_of(0), lock_of(1)] {
        assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
        let call = Call { lock: &lock, request: watch(9), time_left: Some(TTL), notices: &notices };
        store.execute(call).await.unwrap();
        assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
        next_hint(&mut hints).await;

        assert_eq!(send(&fair, &lock, enqueue(2)).await.unwrap(), granted(2, 2));
        let call = Call { request: enqueue(3), ..call };
        assert!(matches!(fair.execute(call).await.unwrap().reply, Reply::Enqueued { .. }));
        assert_eq!(send(&fair, &lock, release(2)).await.unwrap(), Reply::Released);
        next_hint(&mut hints).await;

        store.install(lock.as_bytes(), Token::MIN).await.unwrap();
        assert_eq!(store.look(&lock).await.unwrap(), None);
    }
}

#[tokio::test]
async fn a_cluster_has_one_database() {
    let nodes = three_nodes();
    let error = RedisStore::connect(&format!("{}/1", nodes[0].url())).await.unwrap_err();
    assert!(error.to_string().contains("leave the number out"), "{error}");
}

#[tokio::test]
async fn a_lease_is_kept_while_its_slot_moves() {
    let nodes = three_nodes();
    let mut urls = Vec::new();
    for node in &nodes {
        urls.push(url_with_documented_acl(node).await);
    }
    let store = connect_counting(&urls[0]).await;
    let lock = lock_of(1);
    let slot = slot(lock.as_bytes());
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));

    // Halfway through the migration: the lock's key has moved, but its counter and the slot have
    // not.
    redis_cluster::begin_move(&nodes[1], &nodes[2], slot).unwrap();
    let port = nodes[2].port().to_string();
    let key = std::str::from_utf8(lock.as_bytes()).unwrap();
    nodes[1].raw::<()>(&["MIGRATE", "127.0.0.1", &port, key, "0", "5000"]).await;
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(failure(&store, &lock, acquire(2)).await, REFUSED_FOR_NOW);

    let servers: Vec<_> = nodes.into_iter().map(|Server(server)| server).collect();
    redis_cluster::move_slot(&servers, &servers[1], &servers[2], slot).unwrap();
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    let busy = send(&store, &lock, acquire(2)).await.unwrap();
    assert!(matches!(busy, Reply::Busy { holder, .. } if holder == Token::new(1)), "{busy:?}");
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(send(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
}

/// Waits until the replica of `primary` has received all writes.
async fn until_replica_caught_up(primary: &Server) {
    // `WAIT` would cover only the writes of its own connection.
    until("the replica has caught up", async || {
        let info: String = primary.raw(&["INFO", "replication"]).await;
        let offset = |name| {
            let (_, rest) = info.split_once(name)?;
            rest.split(|c: char| !c.is_ascii_digit()).next()
        };
        let written = offset("master_repl_offset:");
        written.is_some() && written == offset(",offset=")
    })
    .await;
}

#[tokio::test]
async fn lease_continues_on_replica_after_failover() {
    let mut nodes = three_nodes();
    let replica = Server(redis_cluster::start_replica(&nodes[1]).unwrap());
    let store = nodes[0].store().await;
    let lock = lock_of(1);
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    until_replica_caught_up(&nodes[1]).await;

    nodes[1].kill();
    let renewed = async || send(&store, &lock, renew(1)).await.is_ok();
    until("renewed by the replica", renewed).await;
    let key = std::str::from_utf8(lock.as_bytes()).unwrap();
    assert!(replica.raw::<bool>(&["EXISTS", key]).await);
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(send(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
}

/// The store has never been redirected, but has discovered the other nodes anyway.
#[tokio::test]
async fn store_survives_loss_of_seed_node() {
    let mut nodes = three_nodes();
    let _replica = redis_cluster::start_replica(&nodes[0]).unwrap();
    let store = nodes[0].store().await;
    let lock = lock_of(0);
    let fair = RedisStore::connect(&format!("{}?queue=fair", nodes[0].url())).await.unwrap();
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    until_replica_caught_up(&nodes[0]).await;

    nodes[0].kill();
    until("renewed by the replica", async || send(&store, &lock, renew(1)).await.is_ok()).await;

    let (notices, mut hints) = hints();
    let call = Call { lock: &lock, request: watch(9), time_left: Some(TTL), notices: &notices };
    until("subscribed on another node", async || store.execute(call).await.is_ok()).await;
    until("enqueued", async || send(&fair, &lock, enqueue(2)).await.is_ok()).await;
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    next_hint(&mut hints).await;
}

/// A removed node keeps answering until it is shut down.
#[tokio::test]
async fn store_leaves_node_removed_from_cluster() {
    let nodes = three_nodes();
    let removed = known_replica(&nodes, 0).await;
    let store = removed.store().await;
    let lock = lock_of(1);
    let (notices, mut hints) = hints();
    let call = Call { lock: &lock, request: watch(9), time_left: Some(TTL), notices: &notices };
    store.execute(call).await.unwrap();

    removed.raw::<()>(&["CLUSTER", "RESET"]).await;
    assert_eq!(failure(&store, &lock, acquire(1)).await, REFUSED_FOR_NOW);
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    until("a hint arrives through another node", async || {
        send(&store, &lock, release(1)).await.unwrap();
        send(&store, &lock, acquire(1)).await.unwrap();
        hints.try_recv().is_ok()
    })
    .await;
}

#[tokio::test]
async fn connect_to_node_continues_after_request_times_out() {
    let nodes = three_nodes();
    let proxy = nodes[1].proxy().await;
    let port = proxy.port().to_string();
    nodes[1].raw::<()>(&["CONFIG", "SET", "cluster-announce-port", &port]).await;
    until_all_list(&nodes, proxy.port()).await;
    let store = nodes[0].store().await;
    let lock = lock_of(1);
    send(&store, &lock, acquire(1)).await.unwrap();

    let before = proxy.connections();
    proxy.hold(true);
    proxy.cut();
    for _ in 0..5 {
        send_with_timeout(&store, &lock, renew(1), Duration::from_millis(50)).await.unwrap_err();
    }
    proxy.hold(false);
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(proxy.connections() - before, 1);
}

#[tokio::test]
async fn new_node_is_discovered_on_reconnect() {
    let nodes = three_nodes();
    let store = nodes[0].store().await;
    let lock = lock_of(0);
    send(&store, &lock, acquire(1)).await.unwrap();

    let replica = known_replica(&nodes, 0).await;
    let joined = replica.port().to_string();
    assert!(!format!("{store:?}").contains(&joined));
    nodes[0].raw::<()>(&["CLIENT", "KILL", "TYPE", "NORMAL"]).await;
    until("connected again", async || send(&store, &lock, renew(1)).await.is_ok()).await;
    assert!(format!("{store:?}").contains(&joined), "{store:?}");
}

#[tokio::test]
async fn a_node_that_is_flushed_loses_its_leases_and_no_others() {
    let nodes = three_nodes();
    let store = nodes[0].store().await;
    let [flushed, other] = [lock_of(2), lock_of(1)];
    for lock in [&flushed, &other] {
        assert_eq!(send(&store, lock, acquire(1)).await.unwrap(), granted(1, 1));
        send(&store, lock, release(1)).await.unwrap();
        assert_eq!(send(&store, lock, acquire(2)).await.unwrap(), granted(2, 2));
    }

    nodes[2].raw::<()>(&["FLUSHALL"]).await;
    assert_eq!(send(&store, &flushed, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &flushed, acquire(3)).await.unwrap(), granted(3, 1), "tokens restart");
    assert_eq!(send(&store, &other, renew(2)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn request_for_dead_node_falls_back_to_seed_node() {
    let mut nodes = three_nodes();
    let store = nodes[0].store().await;
    let lock = lock_of(2);
    send(&store, &lock, acquire(1)).await.unwrap();
    nodes[2].kill();
    // At first the connection fails. Then the other nodes notice, and report that the node is down.
    until("another node refuses the request", async || {
        failure(&store, &lock, renew(1)).await == REFUSED_FOR_NOW
    })
    .await;
}
