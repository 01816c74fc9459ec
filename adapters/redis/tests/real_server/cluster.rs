//! A cluster of three nodes: counters in the slot of their lock, redirections, slots that move, a
//! failover, a node that loses its data.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tenure_core::{Reply, RequestKind, Token};
use tenure_dialects::redis::{Layout, slot};
use tenure_redis::RedisStore;
use tenure_servers::redis_cluster;
use tenure_store::{
    Call, ConnectError, Failover, Fences as _, Fencing, Leaders as _, LockName, Store as _,
};

use crate::{asking::*, support::Server};

fn three_nodes() -> Vec<Server> {
    redis_cluster::start(3, &[]).unwrap().into_iter().map(Server).collect()
}

/// The index of the node that has the lock at the start.
fn home(lock: &LockName) -> usize {
    usize::from(slot(lock.as_bytes())) * 3 / 16_384
}

fn lock_of(node: usize) -> LockName {
    (0..).map(|number| name(format!("lock:{number}"))).find(|lock| home(lock) == node).unwrap()
}

/// A new replica that all nodes know.
async fn known_replica(nodes: &[Server], primary: usize) -> Server {
    let replica = Server(redis_cluster::start_replica(&nodes[primary]).unwrap());
    all_tell_of(nodes, replica.port()).await;
    replica
}

async fn all_tell_of(nodes: &[Server], port: u16) {
    for node in nodes {
        until("it tells of the other", async || {
            let slots: redis::Value = node.raw(&["CLUSTER", "SLOTS"]).await;
            format!("{slots:?}").contains(&port.to_string())
        })
        .await;
    }
}

pub(crate) async fn until(what: &str, mut check: impl AsyncFnMut() -> bool) {
    let checked = async {
        while !check().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let limit = Duration::from_secs(120);
    tokio::time::timeout(limit, checked).await.unwrap_or_else(|_| panic!("never: {what}"));
}

#[tokio::test]
async fn locks_of_all_nodes_are_had_through_one() {
    let nodes = three_nodes();
    let store = nodes[0].store().await;
    assert_eq!(store.guarantees().failover, Failover::MayLose);
    let findings = &store.guarantees().findings;
    assert!(findings.iter().any(|finding| finding.text.contains("cluster")), "{findings:?}");

    let locks = ["a", "b", "c", "{x}y", "{}", "a{b", "}{c}", "{{d}}", "e"].map(name);
    let mut keys = BTreeMap::<usize, BTreeSet<String>>::new();
    for lock in &locks {
        for request in [acquire(1), acquire(2), renew(1), release(1)] {
            ask(&store, lock, request).await.unwrap();
        }
        let counter = Layout::Cluster.counter(lock.as_bytes());
        let counter = String::from_utf8(counter.as_bytes().to_vec()).unwrap();
        keys.entry(home(lock)).or_default().insert(counter);
    }
    assert_eq!(keys.len(), nodes.len(), "the names must be of all nodes");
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
        ask(&store, &lock, acquire(1)).await.unwrap();
        names.push(lock.to_string());
    }
    names.sort();
    assert_eq!(crate::support::listed(&store, "lock:").await, names);
}

#[tokio::test]
async fn a_release_at_one_node_wakes_who_watches_at_another() {
    let nodes = three_nodes();
    let (waiter, holder) = (nodes[0].store().await, nodes[1].store().await);
    let (notices, mut hints) = hints();
    for (byte, lock) in [(1, lock_of(0)), (2, lock_of(1)), (3, lock_of(2))] {
        let call =
            Call { lock: &lock, request: watch(9), time_left: Some(TERM), notices: &notices };
        waiter.execute(call).await.unwrap();
        ask(&holder, &lock, acquire(byte)).await.unwrap();
        assert_eq!(ask(&holder, &lock, release(byte)).await.unwrap(), Reply::Released);
        hinted(&mut hints).await;
        ask(&waiter, &lock, unwatch(9)).await.unwrap();
    }
}

#[tokio::test]
async fn a_cluster_is_worth_what_the_least_of_its_nodes_is() {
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

    nodes[2].raw::<()>(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]).await;
    let Err(ConnectError::Unsafe(text)) = RedisStore::connect(&nodes[0].url()).await else {
        panic!("eviction was accepted");
    };
    assert!(text.contains(&nodes[2].port().to_string()), "{text}");
}

/// It polls one node and hears through another.
#[tokio::test]
async fn who_waits_hears_again_after_the_node_that_it_heard_hung_up() {
    let nodes = three_nodes();
    let (waiter, lock, notices) = (nodes[0].store().await, lock_of(1), deaf());
    ask(&nodes[1].store().await, &lock, acquire(1)).await.unwrap();
    let call = Call { lock: &lock, request: watch(2), time_left: Some(TERM), notices: &notices };
    waiter.execute(call).await.unwrap();
    nodes[0].raw::<()>(&["CLIENT", "KILL", "TYPE", "PUBSUB"]).await;
    until("it listens", async || {
        ask(&waiter, &lock, acquire(2)).await.unwrap();
        let numsub = ["PUBSUB", "NUMSUB", "__tenure:1:free"];
        nodes[0].raw::<(String, u64)>(&numsub).await.1 == 1
    })
    .await;
}

#[tokio::test]
async fn a_replica_knows_the_way_to_the_locks() {
    let nodes = three_nodes();
    let replica = known_replica(&nodes, 1).await;
    let fair = RedisStore::connect(&format!("{}?queue=fair", replica.url())).await.unwrap();
    let store = replica.store().await;
    let line = |byte| RequestKind::Enqueue { nonce: nonce(byte), term: TERM };
    let (notices, mut hints) = hints();
    for lock in [lock_of(0), lock_of(1)] {
        assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
        let call =
            Call { lock: &lock, request: watch(9), time_left: Some(TERM), notices: &notices };
        store.execute(call).await.unwrap();
        assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
        hinted(&mut hints).await;

        assert_eq!(ask(&fair, &lock, line(2)).await.unwrap(), granted(2, 2));
        let call = Call { request: line(3), ..call };
        assert!(matches!(fair.execute(call).await.unwrap().reply, Reply::Enqueued { .. }));
        assert_eq!(ask(&fair, &lock, release(2)).await.unwrap(), Reply::Released);
        hinted(&mut hints).await;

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
        urls.push(url_with_the_rights_of_the_readme(node).await);
    }
    let store = RedisStore::connect(&urls[0]).await.unwrap();
    let lock = lock_of(1);
    let slot = slot(lock.as_bytes());
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));

    // Half-way: the lock has gone ahead, its counter and the slot have not.
    redis_cluster::begin_move(&nodes[1], &nodes[2], slot).unwrap();
    let (port, key) = (nodes[2].port().to_string(), std::str::from_utf8(lock.as_bytes()).unwrap());
    nodes[1].raw::<()>(&["MIGRATE", "127.0.0.1", &port, key, "0", "5000"]).await;
    assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TERM });
    assert_eq!(failure(&store, &lock, acquire(2)).await, REFUSED_FOR_NOW);

    let servers: Vec<_> = nodes.into_iter().map(|Server(server)| server).collect();
    redis_cluster::move_slot(&servers, &servers[1], &servers[2], slot).unwrap();
    assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TERM });
    let busy = ask(&store, &lock, acquire(2)).await.unwrap();
    assert!(matches!(busy, Reply::Busy { holder, .. } if holder == Token::new(1)), "{busy:?}");
    assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(ask(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
}

/// Returns when the replica of `primary` has all that it has.
async fn caught_up(primary: &Server) {
    // `WAIT` would wait for what its own connection has written.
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
async fn after_a_failover_the_lease_goes_on_at_the_replica() {
    let mut nodes = three_nodes();
    let replica = Server(redis_cluster::start_replica(&nodes[1]).unwrap());
    let (store, lock) = (nodes[0].store().await, lock_of(1));
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    caught_up(&nodes[1]).await;

    nodes[1].kill();
    let renewed = async || ask(&store, &lock, renew(1)).await.is_ok();
    until("renewed by the replica", renewed).await;
    let key = std::str::from_utf8(lock.as_bytes()).unwrap();
    assert!(replica.raw::<bool>(&["EXISTS", key]).await);
    assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(ask(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
}

/// The store has never been sent to another node, and heard of them all the same.
#[tokio::test]
async fn nothing_hangs_on_the_node_that_was_named() {
    let mut nodes = three_nodes();
    let _replica = redis_cluster::start_replica(&nodes[0]).unwrap();
    let (store, lock) = (nodes[0].store().await, lock_of(0));
    let fair = RedisStore::connect(&format!("{}?queue=fair", nodes[0].url())).await.unwrap();
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    caught_up(&nodes[0]).await;

    nodes[0].kill();
    until("renewed by the replica", async || ask(&store, &lock, renew(1)).await.is_ok()).await;
    let (notices, mut hints) = hints();
    let call = Call { lock: &lock, request: watch(9), time_left: Some(TERM), notices: &notices };
    until("heard at another node", async || store.execute(call).await.is_ok()).await;
    let line = RequestKind::Enqueue { nonce: nonce(2), term: TERM };
    until("in line", async || ask(&fair, &lock, line).await.is_ok()).await;
    assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    hinted(&mut hints).await;
}

/// Until it is switched off, it goes on answering.
#[tokio::test]
async fn a_node_that_was_taken_out_of_the_cluster_is_left() {
    let nodes = three_nodes();
    let removed = known_replica(&nodes, 0).await;
    let (store, lock) = (removed.store().await, lock_of(1));
    let (notices, mut hints) = hints();
    let call = Call { lock: &lock, request: watch(9), time_left: Some(TERM), notices: &notices };
    store.execute(call).await.unwrap();
    removed.raw::<()>(&["CLUSTER", "RESET"]).await;
    assert_eq!(failure(&store, &lock, acquire(1)).await, REFUSED_FOR_NOW);
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    until("heard at another node", async || {
        ask(&store, &lock, release(1)).await.unwrap();
        ask(&store, &lock, acquire(1)).await.unwrap();
        hints.try_recv().is_ok()
    })
    .await;
}

#[tokio::test]
async fn who_has_no_time_to_connect_to_a_node_leaves_a_connection_to_the_next() {
    let nodes = three_nodes();
    let proxy = nodes[1].proxy().await;
    let port = proxy.port().to_string();
    nodes[1].raw::<()>(&["CONFIG", "SET", "cluster-announce-port", &port]).await;
    all_tell_of(&nodes, proxy.port()).await;
    let (store, lock) = (nodes[0].store().await, lock_of(1));
    ask(&store, &lock, acquire(1)).await.unwrap();
    let before = proxy.connections();
    proxy.hold(true);
    proxy.cut();
    for _ in 0..5 {
        ask_within(&store, &lock, renew(1), Duration::from_millis(50)).await.unwrap_err();
    }
    proxy.hold(false);
    assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TERM });
    assert_eq!(proxy.connections() - before, 1);
}

#[tokio::test]
async fn who_joined_later_is_heard_of_at_the_next_connection() {
    let nodes = three_nodes();
    let (store, lock) = (nodes[0].store().await, lock_of(0));
    ask(&store, &lock, acquire(1)).await.unwrap();
    let replica = known_replica(&nodes, 0).await;
    let joined = replica.port().to_string();
    assert!(!format!("{store:?}").contains(&joined));
    nodes[0].raw::<()>(&["CLIENT", "KILL", "TYPE", "NORMAL"]).await;
    until("connected again", async || ask(&store, &lock, renew(1)).await.is_ok()).await;
    assert!(format!("{store:?}").contains(&joined), "{store:?}");
}

#[tokio::test]
async fn a_node_that_is_flushed_loses_its_leases_and_no_others() {
    let nodes = three_nodes();
    let store = nodes[0].store().await;
    let [flushed, other] = [lock_of(2), lock_of(1)];
    for lock in [&flushed, &other] {
        assert_eq!(ask(&store, lock, acquire(1)).await.unwrap(), granted(1, 1));
        ask(&store, lock, release(1)).await.unwrap();
        assert_eq!(ask(&store, lock, acquire(2)).await.unwrap(), granted(2, 2));
    }
    nodes[2].raw::<()>(&["FLUSHALL"]).await;
    assert_eq!(ask(&store, &flushed, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(ask(&store, &flushed, acquire(3)).await.unwrap(), granted(3, 1), "it went back");
    assert_eq!(ask(&store, &other, renew(2)).await.unwrap(), Reply::Renewed { term: TERM });
}

#[tokio::test]
async fn a_node_that_is_down_is_asked_for_at_the_first_one() {
    let mut nodes = three_nodes();
    let (store, lock) = (nodes[0].store().await, lock_of(2));
    ask(&store, &lock, acquire(1)).await.unwrap();
    nodes[2].kill();
    // First that the node is not there; then the others notice, and say so.
    until("told by another node", async || {
        failure(&store, &lock, renew(1)).await == REFUSED_FOR_NOW
    })
    .await;
}
