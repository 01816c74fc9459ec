//! A long waiter reserves the next grant. `scripts/waiter.txt` has the cases of the script alone.
//!
//! A waiter's `Seniority` says how long it has waited, and whether it asks for a reservation.

use tenure_asking::reservations::follows_the_rules;
use tenure_core::{Reply, Seniority};
use tenure_servers::redis_cluster;

use crate::{asking::*, support::Server};

#[tokio::test]
async fn reservations_work_with_the_documented_acl() {
    let server = Server::start(&[]);
    let url = url_with_documented_acl(&server).await;
    run(&server, "ACL SETUSER app +scan +getrange").await;
    follows_the_rules(async || connect(&url).await).await;
}

#[tokio::test]
async fn reservations_work_in_a_cluster_with_a_prefix() {
    let nodes = redis_cluster::start(3, &[]).unwrap();
    let url = format!("redis://127.0.0.1:{}?prefix=shop:", nodes[0].port());
    follows_the_rules(async || connect(&url).await).await;
}

#[tokio::test]
async fn a_waiter_gets_clock_tokens() {
    let server = Server::start(&[]);
    let store = connect(server.url() + "?tokens=clock").await;
    let notices =
        ignore_notices().with_seniority(Some(Seniority { id: 1, age_ms: 0, reserves: false }));

    let reply = send_with_notices(&store, &name("job"), acquire(1), &notices).await;
    // The time in microseconds is above 2^50, which a plain counter would not reach.
    assert!(matches!(reply, Reply::Granted { token, .. } if token.get() > 1 << 50), "{reply:?}");
}

#[tokio::test]
async fn a_user_who_may_not_subscribe_or_use_the_key_waits_without_a_reservation() {
    for rule in ["-subscribe", "resetkeys ~lock:* ~__tenure:1:token"] {
        let server = Server::start(&[]);
        let url = url_with_documented_acl(&server).await;
        run(&server, &format!("ACL SETUSER app {rule}")).await;
        let store = connect(url).await;
        let lock = name("lock:job");
        let notices =
            ignore_notices().with_seniority(Some(Seniority { id: 1, age_ms: 900, reserves: true }));

        // The waiter finds the lock busy, and leaves no reservation, whose key would contain
        // `next`.
        send(&store, &lock, acquire(1)).await.unwrap();
        send_with_notices(&store, &lock, watch(2), &notices).await;
        let reply = send_with_notices(&store, &lock, acquire(2), &notices).await;
        assert!(matches!(reply, Reply::Busy { .. }), "{rule}: {reply:?}");
        assert_eq!(server.raw::<Vec<String>>(&["KEYS", "*next*"]).await, [""; 0], "{rule}");

        send(&store, &lock, release(1)).await.unwrap();
        assert_eq!(
            send_with_notices(&store, &lock, acquire(3), &notices).await,
            granted(3, 2),
            "{rule}"
        );
    }
}
