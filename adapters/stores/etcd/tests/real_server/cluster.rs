//! A cluster of three members, some of which fail.

use std::time::Duration;

use tenure_core::{Failure, Reply};
use tenure_etcd::EtcdStore;
use tenure_servers::{Server, etcd};
use tenure_store::{ConnectError, Failover, Store as _};

use crate::asking::*;

fn address(servers: &[Server]) -> String {
    let hosts: Vec<_> =
        servers.iter().map(|server| format!("127.0.0.1:{}", server.port())).collect();
    format!("etcd://{}", hosts.join(","))
}

/// Repeats a request until it gets a reply, whether or not an earlier try was executed.
async fn send_until_answered(store: &EtcdStore, request: tenure_core::RequestKind) -> Reply {
    loop {
        match send_with_timeout(store, &name("nightly"), request, Duration::from_secs(2)).await {
            Ok(reply) => return reply,
            Err(Failure::Refused { permanent: true, .. }) => panic!("refused"),
            Err(_) => {}
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn store_fails_over_to_another_member() {
    let mut servers = etcd::start_three(&[]).unwrap();
    let store = EtcdStore::connect(&address(&servers)).await.unwrap();
    let lock = name("nightly");
    let (token, _) = grant(send(&store, &lock, enqueue(1)).await);

    // Kill each member in turn, and then freeze each in turn. The lease must survive.
    for server in &mut servers {
        server.kill();
        assert_eq!(send_until_answered(&store, renew(1)).await, Reply::Renewed { term: TTL });
        server.restart().unwrap();
    }

    for server in &servers {
        server.freeze();
        assert_eq!(send_until_answered(&store, renew(1)).await, Reply::Renewed { term: TTL });
        server.thaw();
    }

    // Repeating the enqueue returns the original grant.
    let again = send_until_answered(&store, enqueue(1)).await;
    assert!(matches!(again, Reply::Granted { token: again, .. } if again == token), "{again:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_nothing_is_granted() {
    let mut servers = etcd::start_three(&[]).unwrap();
    let store = EtcdStore::connect(&address(&servers)).await.unwrap();
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);

    // With two of the three members dead, all requests and new connections fail.
    let [_, two, three] = &mut servers;
    two.kill();
    three.kill();
    for request in [enqueue(2), claim(1), renew(1)] {
        let short_timeout = Duration::from_secs(2);
        let answer = send_with_timeout(&store, &lock, request, short_timeout).await;
        assert!(answer.is_err(), "{request:?}: {answer:?}");
    }
    let refused = EtcdStore::connect(&address(&servers)).await;
    assert!(matches!(refused, Err(ConnectError::Unreachable(_))), "{refused:?}");

    // Once there is a majority again, the lease is still held.
    servers[1].restart().unwrap();
    assert_eq!(send_until_answered(&store, renew(1)).await, Reply::Renewed { term: TTL });
}

#[tokio::test(flavor = "multi_thread")]
async fn guarantees_depend_on_named_members() {
    let mut servers = etcd::start_three(&[]).unwrap();
    let text = |store: &EtcdStore| store.guarantees().to_string();

    let all = EtcdStore::connect(&address(&servers)).await.unwrap();
    // The test server's version of etcd has a bug that can end leases early.
    assert_eq!(all.guarantees().failover, Failover::MayLose);
    assert!(text(&all).contains("stuck disk"), "{}", text(&all));
    assert!(!text(&all).contains("names 1 of 3"), "{}", text(&all));

    let one = EtcdStore::connect(&address(&servers[..1])).await.unwrap();
    assert!(text(&one).contains("the address names 1 of 3 members"), "{}", text(&one));

    servers[2].kill();
    // The killed member may have been the leader, and the others do not answer until they have
    // elected a new one.
    let two = loop {
        match EtcdStore::connect(&address(&servers)).await {
            Ok(store) => break store,
            Err(ConnectError::Unreachable(_)) => {
                tokio::time::sleep(Duration::from_millis(50)).await
            }
            Err(error) => panic!("{error}"),
        }
    };
    assert!(text(&two).contains("did not report its status"), "{}", text(&two));

    // An address that mixes two clusters is refused.
    let foreign = server();
    let address = format!("{},127.0.0.1:{}", address(&servers[..1]), foreign.port());
    let refused = EtcdStore::connect(&address).await;
    let Err(ConnectError::Unsafe(text)) = refused else { panic!("{refused:?}") };
    assert!(text.contains("different clusters"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_takes_no_locks() {
    let server = server();
    let learner = etcd::start_learner(&server).unwrap();
    let learner_url = format!("etcd://127.0.0.1:{}", learner.port());

    // A learner, which is a member without a vote, is refused on its own.
    let refused = EtcdStore::connect(&learner_url).await;
    let Err(ConnectError::Unreachable(error)) = refused else { panic!("{refused:?}") };
    assert!(error.to_string().contains("is a learner"), "{error}");

    // Together with a voter, it only causes a finding.
    let both = format!("{learner_url},127.0.0.1:{}", server.port());
    let store = EtcdStore::connect(&both).await.unwrap();
    assert!(store.guarantees().to_string().contains("is a learner"), "{}", store.guarantees());
    grant(send(&store, &name("nightly"), enqueue(1)).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_of_another_cluster_that_was_down_at_connect_is_not_used() {
    let mut servers = [etcd::start(&[]).unwrap(), etcd::start(&[]).unwrap()];
    servers[1].kill();
    let store = EtcdStore::connect(&address(&servers)).await.unwrap();
    assert!(store.scope().unwrap().starts_with("cluster "), "{:?}", store.scope());

    // Leave only the server of the other cluster running. No request may succeed there.
    servers[1].restart().unwrap();
    servers[0].kill();
    for _ in 0..4 {
        let reply =
            send_with_timeout(&store, &name("nightly"), enqueue(1), Duration::from_secs(2)).await;
        assert!(reply.is_err(), "{reply:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connect_that_uses_most_of_its_timeout_still_checks_every_member() {
    let servers = [server(), server()];
    let mut hosts = Vec::new();
    for server in &servers {
        let proxy = tenure_servers::Proxy::start(server.port()).await.unwrap();
        proxy.stall_new_connections(Duration::from_secs(7));
        hosts.push(format!("127.0.0.1:{}", proxy.port()));
    }
    let refused = EtcdStore::connect(&format!("etcd://{}", hosts.join(","))).await;
    assert!(matches!(refused, Err(ConnectError::Unsafe(_))), "{refused:?}");
}
