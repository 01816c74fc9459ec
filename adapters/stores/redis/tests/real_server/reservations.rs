//! A long waiter reserves the next grant. `scripts/waiter.txt` has the cases of the script alone.
//!
//! A waiter's `Seniority` says how long it has waited, and whether it asks for a reservation.

use std::time::Duration;

use tenure_asking::reservations::follows_the_rules;
use tenure_core::{Refusal, Reply, Seniority};
use tenure_servers::redis_cluster;
use tenure_store::{Call, Store as _};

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
    let store = connect(server.url()).await;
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
        let store = connect_counting(url).await;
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

/// Only that waiter polls often (L24).
#[tokio::test]
async fn only_a_waiter_that_has_the_reservation_is_told_of_a_foreign_holder() {
    let cannot_reserve = "resetkeys ~lock:* ~__tenure:1:token";
    for (rule, expected) in [("on", Refusal::Foreign), (cannot_reserve, Refusal::Held)] {
        let server = Server::start(&[]);
        let url = url_with_documented_acl(&server).await;
        run(&server, &format!("ACL SETUSER app {rule}")).await;
        run(&server, "SET lock:job redis-py PX 3600000").await;

        let store = connect(url).await;
        let lock = &name("lock:job");
        let seniority = Seniority { id: 1, age_ms: 900, reserves: true };
        let notices = &ignore_notices().with_seniority(Some(seniority));
        send_with_notices(&store, lock, watch(1), notices).await;

        let call = Call { lock, request: acquire(1), time_left: None, notices };
        let answer = store.execute(call).await.unwrap();
        assert_eq!(answer.refusal, expected, "{rule}");
        let Reply::Busy { retry_after, holder: None } = answer.reply else { panic!("{answer:?}") };
        assert!(retry_after > Some(Duration::from_secs(3_000)), "{retry_after:?}");
    }
}
