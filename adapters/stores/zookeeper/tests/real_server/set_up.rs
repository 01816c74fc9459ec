//! The self-check's findings and refusals.

use std::time::Duration;

use tenure_store::{ConnectError, Failover, Fairness, Fencing, Store as _, Tenancy};
use tenure_zookeeper::ZooKeeperStore;
use tokio::net::TcpListener;
use zookeeper_client::{Acls, CreateMode};

use crate::asking::*;

/// Settings with which a server grants the default TTL.
const LONG_TTLS: [&str; 2] = ["tickTime=2000", "maxSessionTimeout=60000"];

fn findings(store: &ZooKeeperStore) -> Vec<String> {
    store.guarantees().findings.iter().map(|finding| finding.text.clone()).collect()
}

#[tokio::test]
async fn standalone_server_reports_ttl_and_no_failover() {
    let server = server(&LONG_TTLS);
    let store = store(server.port()).await;
    let guarantees = store.guarantees();
    assert_eq!(findings(&store), [""; 0]);
    assert_eq!(guarantees.fencing, Fencing::Durable);
    assert_eq!(guarantees.tenancy, Tenancy::Term);
    assert_eq!(guarantees.failover, Failover::Impossible);
    assert_eq!(guarantees.fairness, Fairness::Fifo);
    assert_eq!(store.profile().quantum, Duration::from_millis(1));
}

#[tokio::test]
async fn narrow_ttl_range_is_reported() {
    let server = server(&["maxSessionTimeout=8000"]);
    let found = findings(&store(server.port()).await);
    let [finding] = found.as_slice() else { panic!("{found:?}") };
    assert!(finding.contains("between 1s and 8s"), "{finding}");
}

#[tokio::test]
async fn chroot_is_created_and_contains_locks() {
    let server = server(&[]);
    let url = format!("{}/a/b", url(server.port()));
    for _ in 0..2 {
        let store = ZooKeeperStore::connect(&url).await.unwrap();
        token(send(&store, &name("nightly"), enqueue(1)).await.unwrap());
        send(&store, &name("nightly"), release(1)).await.unwrap();
    }
    let client = client(server.port()).await;
    assert!(client.check_stat("/a/b/nightly").await.unwrap().is_some());
    assert_eq!(client.list_children("/a/b").await.unwrap(), ["nightly"]);
}

#[tokio::test]
async fn read_only_chroot_is_refused() {
    let server = server(&[]);
    let client = client(server.port()).await;
    let options = CreateMode::Persistent.with_acls(Acls::anyone_read());
    client.create("/locks", b"", &options).await.unwrap();
    for chroot in ["/locks", "/locks/mine"] {
        let url = format!("{}{chroot}", url(server.port()));
        let error = ZooKeeperStore::connect(&url).await.unwrap_err();
        let ConnectError::Unsafe(text) = error else { panic!("{error}") };
        assert!(text.contains("setAcl"), "{text}");
    }
}

#[tokio::test]
async fn creator_acl_requires_login() {
    let server = server(&[]);
    let url = format!("{}?acl=creator", url(server.port()));
    let error = ZooKeeperStore::connect(&url).await.unwrap_err();
    let ConnectError::Unsafe(text) = error else { panic!("{error}") };
    assert!(text.contains("user:password@"), "{text}");
}

#[tokio::test]
async fn stopped_server_is_unreachable() {
    let mut server = server(&[]);
    server.kill();
    let error = ZooKeeperStore::connect(&url(server.port())).await.unwrap_err();
    let ConnectError::Unreachable(error) = error else { panic!("{error}") };
    assert!(error.to_string().contains(&server.port().to_string()), "{error}");
}

/// The operating system accepts connections even for a frozen process.
#[tokio::test]
async fn unresponsive_server_is_skipped() {
    let server = server(&[]);
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("{},{}", url(server.port()), silent.local_addr().unwrap());
    // The client picks the first server at random.
    for _ in 0..6 {
        ZooKeeperStore::connect(&url).await.unwrap();
    }
}

#[tokio::test]
async fn connection_limit_is_reported_as_unreachable() {
    let server = server(&["maxClientCnxns=1"]);
    let _first = client(server.port()).await;
    let error = ZooKeeperStore::connect(&url(server.port())).await.unwrap_err();
    assert!(matches!(error, ConnectError::Unreachable(_)), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_standalone_servers_in_one_url_are_refused() {
    let servers = [(); 2].map(|()| server(&LONG_TTLS));
    let [one, other] = servers.each_ref().map(|server| format!("127.0.0.1:{}", server.port()));
    let store = ZooKeeperStore::connect(&format!("zookeeper://{one},{one}/locks")).await.unwrap();
    assert_eq!(store.scope(), Some(&*format!("chroot /locks on {one},{one}")));
    let refused = ZooKeeperStore::connect(&format!("zookeeper://{one},{other}/locks")).await;
    let Err(ConnectError::Unsafe(text)) = refused else { panic!("{refused:?}") };
    assert!(text.contains("does not share its data"), "{text}");
}
