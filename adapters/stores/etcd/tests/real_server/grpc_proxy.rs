//! The store behind `etcd grpc-proxy`.

use std::time::Duration;

use tenure_core::Reply;
use tenure_servers::etcd;
use tenure_store::{Renewal, Store as _};
use tokio::time::{sleep, timeout};

use crate::asking::*;

/// The timeout of requests, and the step between the leases' TTLs.
const LIMIT: Duration = Duration::from_secs(60);

#[tokio::test]
async fn each_renewal_gets_the_remaining_ttl_of_its_own_lease() {
    let server = server();
    let proxy = etcd::start_proxy(server.port()).unwrap();
    let store = store(&proxy).await;

    // Each of twelve attempts has a different TTL, so that its response can be recognised.
    let locks: Vec<_> = (1..=12).map(|byte| (byte, name(format!("lock-{byte}")))).collect();
    let mut renewals = Vec::new();
    for (byte, lock) in &locks {
        let term = LIMIT * u32::from(*byte);
        grant(send(&store, lock, enqueue_for(*byte, term)).await);
        renewals.push(Renewal { lock, nonce: nonce(*byte), term });
    }

    // Revoke the lease of attempt 5.
    let [key] = &keys(&server, "lock-5")[..] else { panic!("one key") };
    etcdctl(server.port(), &["lease", "revoke", key.rsplit('/').next().unwrap()]);

    let replies = store.renewals().unwrap().renew(&renewals, LIMIT).await;
    for (renewal, reply) in renewals.iter().zip(replies) {
        if let Reply::Renewed { term } = reply.as_ref().unwrap() {
            // The proxy's own response has the whole TTL, however old it is. A lower value shows
            // that the remaining TTL came from the server.
            assert!(
                (renewal.term - LIMIT..renewal.term).contains(term),
                "{term:?} for {renewal:?}"
            );
        }
        assert_eq!(reply.unwrap() == Reply::Gone, renewal.nonce == nonce(5));
    }

    // The other eleven renewals reached the server, and a single renewal works too.
    assert!(metric(&server, "etcd_debugging_lease_renewed_total") >= 11.0);
    assert!(matches!(send(&store, &locks[11].1, renew(12)).await, Ok(Reply::Renewed { .. })));
}

#[tokio::test]
async fn a_watch_lasts_until_the_release() {
    let server = server();
    let proxy = etcd::start_proxy(server.port()).unwrap();
    let store = store(&proxy).await;
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    send(&store, &lock, enqueue(2)).await.unwrap();

    // The watch stays silent while the lock is held.
    let (notices, mut hints) = hints();
    execute(&store, &lock, watch(2), &notices, LIMIT).await.unwrap();
    sleep(Duration::from_millis(300)).await;
    assert!(hints.is_empty(), "the watch has ended");

    send(&store, &lock, release(1)).await.unwrap();
    timeout(LIMIT, hints.recv()).await.unwrap();
    grant(send(&store, &lock, claim(2)).await);
}
