//! Forming a quorum and checking its servers at connect.

use tenure::{Failover, Fencing, Requirements, Store as _, Tenancy};
use tenure_redis::Redlock;
use tenure_store::ConnectError;

use crate::{
    servers::{Servers, lock},
    support::Server,
};

#[tokio::test]
async fn concurrent_first_connects_form_one_quorum() {
    let servers = Servers::start(5);
    let mut reversed = servers.urls();
    reversed.reverse();
    let (a, b, c) = tokio::join!(
        Redlock::connect(servers.urls()),
        Redlock::connect(reversed),
        Redlock::connect(servers.urls())
    );
    let [a, b, c] = [a, b, c].map(|store| lock(store.unwrap()).build().unwrap());
    let guard = a.acquire().await.unwrap();
    assert!(b.try_acquire().await.is_err() && c.try_acquire().await.is_err());
    guard.release().await;
    servers.until_no_keys_are_left().await;
    assert_eq!(c.acquire().await.unwrap().token().get(), 2);
}

#[tokio::test]
async fn connect_succeeds_with_minority_down() {
    let servers = Servers::start(3);
    servers.store().await;
    let mut urls = servers.urls();
    let down = Server::start(&[]);
    // Replace the third server with one that is in no quorum, and is then stopped.
    urls[2] = down.url();
    drop(down);
    let store = Redlock::connect(&urls).await.unwrap();
    assert_eq!(store.guarantees().failover, Failover::MayLose);
    let findings = &store.guarantees().findings;
    assert!(findings.iter().any(|finding| finding.text.contains("could not be checked")));
    let guard = lock(store).build().unwrap().acquire().await.unwrap();
    guard.release().await;

    // With two of the three servers down, connecting fails.
    urls[1] = urls[2].clone();
    let unreachable = Redlock::connect(&urls).await;
    assert!(matches!(unreachable, Err(ConnectError::Unreachable(_))), "{unreachable:?}");
}

#[tokio::test]
async fn a_server_that_was_down_at_the_connect_votes_when_it_is_back() {
    let servers = Servers::start(3);
    servers.store().await;
    servers[0].freeze();
    let store = Redlock::connect(servers.urls()).await.unwrap();
    servers[0].thaw();
    let ours = lock(store).build().unwrap();
    let guard = ours.acquire().await.unwrap();
    crate::servers::eventually("all three vote", async || servers.locked().await == 3).await;
    guard.release().await;
    servers.until_no_keys_are_left().await;
}

#[tokio::test]
async fn a_quorum_is_not_formed_without_one_of_its_servers() {
    let servers = Servers::start(2);
    let mut urls = servers.urls();
    let mut down = Server::start(&[]);
    down.kill();
    urls.push(down.url());
    let unreachable = Redlock::connect(&urls).await;
    assert!(matches!(unreachable, Err(ConnectError::Unreachable(_))), "{unreachable:?}");
}

#[tokio::test]
async fn invalid_server_lists_are_refused() {
    let servers = Servers::start(3);
    let invalid = async |urls: &[String]| match Redlock::connect(urls).await {
        Err(ConnectError::Invalid(text)) => text,
        other => panic!("{other:?}"),
    };
    let urls = servers.urls();
    assert!(invalid(&[]).await.contains("1 to 9"));
    assert!(invalid(&["http://x".into()]).await.contains("redis://host"));

    // A server must not be named twice, not even with different databases.
    let twice = [urls[0].clone(), urls[1].clone(), urls[0].clone()];
    assert!(invalid(&twice).await.contains("same server"));
    let databases = [0, 1, 2].map(|database| format!("{}/{database}", urls[0]));
    assert!(invalid(&databases).await.contains("same server"));

    // Form the quorum. From now on, a list must also be complete.
    servers.store().await;
    assert!(invalid(&twice).await.contains("same server"));
    assert!(invalid(&urls[..1]).await.contains("name all of them"));
}

#[tokio::test]
async fn error_names_unsafe_server() {
    let evicting = Server::start(&["--maxmemory-policy", "allkeys-lru"]);
    let replica = Server::start(&[]);
    let good = Servers::start(2);
    let port = good[0].port().to_string();
    replica.raw::<()>(&["REPLICAOF", "127.0.0.1", &port]).await;
    for bad in [&evicting, &replica] {
        let mut urls = good.urls();
        urls.push(bad.url());
        let Err(ConnectError::Unsafe(text)) = Redlock::connect(&urls).await else {
            panic!("accepted")
        };
        assert!(text.contains(&bad.port().to_string()), "{text}");
    }
}

#[tokio::test]
async fn tokens_are_durable_if_every_server_syncs_always() {
    let durable = ["--appendonly", "yes", "--appendfsync", "always"];
    let servers = [Server::start(&durable), Server::start(&durable), Server::start(&[])];
    let connect = async |servers: &[&Server]| -> Redlock {
        Redlock::connect(servers.iter().map(|server| server.url())).await.unwrap()
    };
    let two = connect(&[&servers[0], &servers[1]]).await;
    assert_eq!(two.guarantees().fencing, Fencing::Durable);
    assert_eq!(two.guarantees().tenancy, Tenancy::Term);
    assert_eq!(two.guarantees().failover, Failover::Impossible);
    assert_eq!(two.guarantees().findings, []);

    let volatile = connect(&[&servers[2]]).await;
    assert_eq!(volatile.guarantees().fencing, Fencing::LostWithData);
    let [finding] = volatile.guarantees().findings.as_slice() else { panic!("{volatile:?}") };
    assert!(finding.text.contains(&servers[2].port().to_string()), "{finding}");
    let required = Requirements::from(Fencing::Durable);
    assert!(lock(volatile).require(required).build().is_err());
}

#[tokio::test]
async fn servers_that_evict_locks_grant_none_without_the_option() {
    let evicts = ["--maxmemory", "64mb", "--maxmemory-policy", "volatile-lru"];
    let servers = [(); 3].map(|()| Server::start(&evicts));
    let acquire = async |options| {
        let urls = servers.iter().map(|server| server.url() + options);
        lock(Redlock::connect(urls).await.unwrap()).build().unwrap().acquire().await
    };

    let error = acquire("").await.unwrap_err();
    assert_eq!(error.kind(), tenure::ErrorKind::UnsafeSettings, "{error}");
    assert_eq!(acquire("?allow_eviction=true").await.unwrap().token().get(), 1);
}
