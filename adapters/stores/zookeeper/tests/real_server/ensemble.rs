//! An ensemble of three servers: failover, and leases that are held through a follower.

use std::{sync::Arc, time::Duration};

use tenure::Lock;
use tenure_core::{Reply, RequestKind};
use tenure_servers::{Server, zookeeper};
use tenure_store::{Failover, Inspection, Store as _};
use tenure_zookeeper::ZooKeeperStore;
use tokio::time::timeout;

use crate::asking::*;

#[tokio::test]
async fn losing_any_server_keeps_lease_queue_and_token_order() {
    let mut servers = zookeeper::ensemble(&["maxSessionTimeout=120000"]).unwrap();
    let hosts = servers.each_ref().map(|server| format!("127.0.0.1:{}", server.port())).join(",");
    let store = ZooKeeperStore::connect(&format!("zookeeper://{hosts}")).await.unwrap();
    assert_eq!(store.guarantees().failover, Failover::Keeps);
    // The quantum is the granularity of expiry: here one and a half ticks of 500 ms.
    assert_eq!(store.profile().quantum, Duration::from_millis(750));

    // This TTL outlasts any leader election, even on a busy machine.
    let term = Duration::from_secs(120);
    let enqueue = |attempt| RequestKind::Enqueue { nonce: nonce(attempt), term };
    let lock = name("nightly");
    let first = send(&store, &lock, enqueue(1)).await.unwrap();
    let second = send(&store, &lock, enqueue(2)).await.unwrap();
    assert!(matches!(second, Reply::Enqueued { .. }), "{second:?}");

    let send_until_answered = async |request| {
        let retries = async {
            loop {
                if let Ok(reply) = send(&store, &lock, request).await {
                    break reply;
                }
            }
        };
        timeout(2 * LONG_TIMEOUT, retries).await.unwrap()
    };

    // Kill and restart the leader, and then another server. Holder and waiter keep their places.
    let leader = servers.iter().position(zookeeper::leads).unwrap();
    for index in [leader, (leader + 1) % 3] {
        servers[index].kill();
        let renewed = send_until_answered(RequestKind::Renew { nonce: nonce(1), term }).await;
        assert!(matches!(renewed, Reply::Renewed { .. }), "{renewed:?}");
        assert_eq!(
            send_until_answered(RequestKind::Claim { nonce: nonce(2), term }).await,
            Reply::NotYet { retry_after: None }
        );
        servers[index].restart().unwrap();
    }
    send_until_answered(release(1)).await;
    send_until_answered(release(2)).await;

    // The election raised the epoch, which is the upper 32 bits of a token.
    let next = token(send_until_answered(enqueue(3)).await);
    assert!(next > token(first));
    assert!(next.get() >> 32 > 1, "{next}");
}

/// A write that reaches the leader through a follower does not refresh the session on the leader.
/// So a heartbeat must precede it. If none did, the answer gives the time from which the TTL
/// counts.
#[tokio::test]
async fn ttl_through_follower_counts_from_earlier_heartbeat() {
    let servers = zookeeper::ensemble(&[ALLOW_TTL, "4lw.commands.whitelist=srvr, ruok"]).unwrap();
    let follower = servers.iter().find(|server| !zookeeper::leads(server)).unwrap();
    let store = ZooKeeperStore::connect(&url(follower.port())).await.unwrap();
    let findings = &store.guarantees().findings;
    assert!(
        findings.iter().any(|finding| finding.text.contains("assumed to be 500 ms")),
        "{findings:?}"
    );

    // The session for this TTL is new. Only its creation is confirmed, which is recent enough.
    let lock = name("nightly");
    let answer = send_with_notices(&store, &lock, enqueue(1), &ignore_notices()).await.unwrap();
    assert!(matches!(answer.reply, Reply::Granted { .. }));

    // After an idle period, only heartbeats confirm the session. There are four per tick, so a
    // renewal is valid for the full TTL minus the quantum, unless a busy machine delays them.
    let renewed_for_full_ttl = async {
        loop {
            tokio::time::sleep(Duration::from_secs(2)).await;
            let answer =
                send_with_notices(&store, &lock, renew(1), &ignore_notices()).await.unwrap();
            assert_eq!(answer.reply, RENEWED);
            if answer.as_of.is_none() {
                break;
            }
        }
    };
    timeout(LONG_TIMEOUT, renewed_for_full_ttl).await.unwrap();
}

/// Checks mutual exclusion (T1): whenever the holder's server freezes, the holder stops before
/// another client is granted.
#[tokio::test]
async fn holder_on_frozen_server_stops_before_next_grant() {
    // The leader must not drop its other follower for being slow, or no quorum remains.
    let servers = zookeeper::ensemble(&[ALLOW_TTL, "syncLimit=240"]).unwrap();
    let follower = servers.iter().find(|server| !zookeeper::leads(server)).unwrap();
    let other = servers.iter().find(|server| server.port() != follower.port()).unwrap();
    let lock_at = async |port| {
        let store = Arc::new(store(port).await);
        let lock = Lock::builder(store, "nightly").ttl(Duration::from_secs(12));
        lock.build().unwrap()
    };
    let holder = lock_at(follower.port()).await;
    let waiter = lock_at(other.port()).await;

    // Freeze the server at two different moments after the grant.
    for thirds_of_a_second in [1, 3] {
        let held = timeout(LONG_TIMEOUT, holder.acquire()).await.unwrap().unwrap();
        tokio::time::sleep(Duration::from_millis(thirds_of_a_second * 333)).await;
        follower.freeze();
        let next = timeout(LONG_TIMEOUT, waiter.acquire()).await.unwrap().unwrap();
        assert!(held.held().is_none(), "two hold it");
        assert!(next.token() > held.token());
        follower.thaw();
        next.release().await;
        held.release().await;
    }
}

/// An isolated server keeps answering reads and pings for a while.
#[tokio::test]
async fn isolated_server_fails_renewals_and_inspections() {
    let servers = zookeeper::ensemble(&[ALLOW_TTL]).unwrap();
    let follower = servers.iter().find(|server| !zookeeper::leads(server)).unwrap();
    let store = store(follower.port()).await;
    let lock = name("nightly");
    token(send(&store, &lock, enqueue(1)).await.unwrap());
    // Inspections use their own session, which this call opens.
    assert_ne!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    let client = client(follower.port()).await;

    // Isolate the follower by freezing the other two servers.
    let others = || servers.iter().filter(|server| server.port() != follower.port());
    others().for_each(Server::freeze);
    assert_eq!(client.list_children("/nightly").await.unwrap().len(), 1, "it answers reads");
    let renewing = timeout(Duration::from_secs(5), send(&store, &lock, renew(1)));
    let (renewed, seen) = tokio::join!(renewing, store.inspect(&lock));
    others().for_each(Server::thaw);
    assert!(!matches!(renewed, Ok(Ok(_))), "{renewed:?}");
    assert!(seen.is_err(), "{seen:?}");
}
