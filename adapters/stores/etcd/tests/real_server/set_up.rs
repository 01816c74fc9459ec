//! The self-check's findings and refusals.

use tenure_core::Reply;
use tenure_etcd::EtcdStore;
use tenure_servers::etcd;
use tenure_store::{ConnectError, Failover, Fairness, Fencing, Store as _, Tenancy};

use crate::asking::*;

/// The test server's version has known bugs. The tests in `self_check.rs` cover later versions.
#[tokio::test]
async fn old_server_reports_weaker_guarantees_with_findings() {
    let server = server();
    let version = stdout_of(std::process::Command::new("etcd").arg("--version"));
    assert!(version.contains("etcd Version: 3.4.23"), "this test is for 3.4.23, not {version}");

    let store = store(&server).await;
    let guarantees = store.guarantees();
    assert_eq!(guarantees.fencing, Fencing::LostWithData);
    assert_eq!(guarantees.tenancy, Tenancy::Term);
    assert_eq!(guarantees.failover, Failover::Impossible);
    assert_eq!(guarantees.fairness, Fairness::Fifo);
    let [revisions, leases] = &guarantees.findings[..] else { panic!("{guarantees}") };
    assert!(revisions.text.contains("take revisions back"), "{revisions}");
    assert!(leases.text.contains("end a lease early"), "{leases}");
    let required = tenure::Lock::builder(store.clone(), "nightly").require(Fencing::Durable);
    assert!(required.build().is_err());
}

#[tokio::test]
async fn full_database_is_reported() {
    let server = etcd::start(&["--quota-backend-bytes", "65536"]).unwrap();
    let store = store(&server).await;
    let held = name("held");
    grant(send(&store, &held, enqueue(1)).await);
    assert!(matches!(send(&store, &held, enqueue(2)).await, Ok(Reply::Enqueued { .. })));

    // Write until the database exceeds its quota.
    let put_fails = |_| {
        let mut put = etcd::etcdctl(server.port());
        !put.args(["put", "a", &"x".repeat(20_000)]).output().unwrap().status.success()
    };
    assert!((0..100).any(put_fails));

    // A new store reports the alarm, and a new acquire is refused.
    let found = self::store(&server).await.guarantees().to_string();
    assert!(found.contains("alarm NOSPACE"), "{found}");
    let error =
        execute(&store, &name("nightly"), enqueue(3), &ignore_notices(), TTL).await.unwrap_err();
    assert_eq!(error.failure(), REFUSED_FOR_NOW);
    assert!(error.to_string().contains("database is full"), "{error}");
    assert_eq!(error.kind(), tenure_store::ErrorKind::Overloaded);

    // Holders and waiters can still renew. Some versions (3.5.1) refuse a release.
    for attempt in [1, 2] {
        assert_eq!(send(&store, &held, renew(attempt)).await, Ok(Reply::Renewed { term: TTL }));
    }
    let released = send(&store, &held, release(1)).await;
    assert!(matches!(released, Ok(Reply::Released) | Err(REFUSED_FOR_NOW)), "{released:?}");
}

#[tokio::test]
async fn non_etcd_server_is_unreachable() {
    let server = tenure_servers::redis::start(&[]).unwrap();
    let refused = EtcdStore::connect(&url(server.port())).await;
    assert!(matches!(refused, Err(ConnectError::Unreachable(_))), "{refused:?}");
}
