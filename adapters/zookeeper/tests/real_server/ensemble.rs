//! Three servers: what survives the loss of one, and what a follower's word is worth.

use std::{sync::Arc, time::Duration};

use tenure::Lock;
use tenure_core::{Reply, RequestKind};
use tenure_servers::{Server, zookeeper};
use tenure_store::{Failover, Inspection, Store as _};
use tenure_zookeeper::ZooKeeperStore;
use tokio::time::timeout;

use crate::asking::*;

#[tokio::test]
async fn the_loss_of_any_server_keeps_lease_queue_and_token() {
    let mut servers = zookeeper::ensemble(&["maxSessionTimeout=120000"]).unwrap();
    let hosts = servers.each_ref().map(|server| format!("127.0.0.1:{}", server.port())).join(",");
    let store = ZooKeeperStore::connect(&format!("zookeeper://{hosts}")).await.unwrap();
    assert_eq!(store.guarantees().failover, Failover::Keeps);
    // A tick and a half, of 500 ms.
    assert_eq!(store.profile().quantum, Duration::from_millis(750));

    // It outlasts any election, however busy the machine is.
    let term = Duration::from_secs(120);
    let enqueue = |byte| RequestKind::Enqueue { nonce: nonce(byte), term };
    let lock = name("nightly");
    let first = ask(&store, &lock, enqueue(1)).await.unwrap();
    let second = ask(&store, &lock, enqueue(2)).await.unwrap();
    assert!(matches!(second, Reply::Enqueued { .. }), "{second:?}");
    // Asks until somebody answers.
    let answered = async |request| {
        let asking = async {
            loop {
                if let Ok(reply) = ask(&store, &lock, request).await {
                    break reply;
                }
            }
        };
        timeout(2 * GENEROUS, asking).await.unwrap()
    };
    let leader = servers.iter().position(zookeeper::leads).unwrap();
    for at in [leader, (leader + 1) % 3] {
        servers[at].kill();
        let renewed = answered(RequestKind::Renew { nonce: nonce(1), term }).await;
        assert!(matches!(renewed, Reply::Renewed { .. }), "{renewed:?}");
        assert_eq!(
            answered(RequestKind::Claim { nonce: nonce(2), term }).await,
            Reply::NotYet { retry_after: None }
        );
        servers[at].restart().unwrap();
    }
    answered(release(1)).await;
    answered(release(2)).await;
    // The epoch rose, and with it the tokens.
    let next = token(answered(enqueue(3)).await);
    assert!(next > token(first));
    assert!(next.get() >> 32 > 1, "{next}");
}

/// A write that reaches the leader through a follower does not touch the session there. So a beat goes
/// before it, and where none did the answer says from when the term counts.
#[tokio::test]
async fn a_follower_s_word_counts_from_an_earlier_beat() {
    let servers = zookeeper::ensemble(&[ALLOW_TERM, "4lw.commands.whitelist=srvr, ruok"]).unwrap();
    let follower = servers.iter().find(|server| !zookeeper::leads(server)).unwrap();
    let store = ZooKeeperStore::connect(&url(follower.port())).await.unwrap();
    let findings = &store.guarantees().findings;
    assert!(
        findings.iter().any(|finding| finding.text.contains("assumed to be 500 ms")),
        "{findings:?}"
    );

    // The session of this term is new: all that is proven is its opening, which is recent enough.
    let lock = name("nightly");
    let answer = tell(&store, &lock, enqueue(1), &deaf()).await.unwrap();
    assert!(matches!(answer.reply, Reply::Granted { .. }));
    // When nothing else was sent for long, it is the beats that prove it: with four in a tick, a renewal
    // is worth its whole term less the quantum, as long as the machine has time for them.
    let whole = async {
        loop {
            tokio::time::sleep(Duration::from_secs(2)).await;
            let answer = tell(&store, &lock, renew(1), &deaf()).await.unwrap();
            assert_eq!(answer.reply, RENEWED);
            if answer.as_of.is_none() {
                break;
            }
        }
    };
    timeout(GENEROUS, whole).await.unwrap();
}

/// T1, with the server that a holder talks to cut off at any moment: it stops before another is granted.
#[tokio::test]
async fn who_loses_its_server_stops_before_another_is_granted() {
    // The leader must not drop its other follower for being slow, or no quorum remains.
    let servers = zookeeper::ensemble(&[ALLOW_TERM, "syncLimit=240"]).unwrap();
    let follower = servers.iter().find(|server| !zookeeper::leads(server)).unwrap();
    let other = servers.iter().find(|server| server.port() != follower.port()).unwrap();
    let lock_at = async |port| {
        let store = Arc::new(store(port).await);
        let lock = Lock::builder(store, "nightly").ttl(Duration::from_secs(12));
        lock.build().unwrap()
    };
    let (holder, waiter) = (lock_at(follower.port()).await, lock_at(other.port()).await);
    for beats in [1, 3] {
        let held = timeout(GENEROUS, holder.acquire()).await.unwrap().unwrap();
        tokio::time::sleep(Duration::from_millis(beats * 333)).await;
        follower.freeze();
        let next = timeout(GENEROUS, waiter.acquire()).await.unwrap().unwrap();
        assert!(held.held().is_none(), "two hold it");
        assert!(next.token() > held.token());
        follower.thaw();
        next.release().await;
        held.release().await;
    }
}

/// It goes on answering reads and pings for a while.
#[tokio::test]
async fn a_server_cut_off_from_the_others_renews_nothing_and_names_nobody() {
    let servers = zookeeper::ensemble(&[ALLOW_TERM]).unwrap();
    let follower = servers.iter().find(|server| !zookeeper::leads(server)).unwrap();
    let store = store(follower.port()).await;
    let lock = name("nightly");
    token(ask(&store, &lock, enqueue(1)).await.unwrap());
    // It looks in a session of its own, which is open from then on.
    assert_ne!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    let client = client(follower.port()).await;

    let others = || servers.iter().filter(|server| server.port() != follower.port());
    others().for_each(Server::freeze);
    assert_eq!(client.list_children("/nightly").await.unwrap().len(), 1, "it answers reads");
    let renewing = timeout(Duration::from_secs(5), ask(&store, &lock, renew(1)));
    let (renewed, seen) = tokio::join!(renewing, store.inspect(&lock));
    others().for_each(Server::thaw);
    assert!(!matches!(renewed, Ok(Ok(_))), "{renewed:?}");
    assert!(seen.is_err(), "{seen:?}");
}
