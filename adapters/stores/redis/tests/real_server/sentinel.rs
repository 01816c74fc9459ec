//! `redis+sentinel://`: finding the primary, and following a failover.

use std::time::Duration;

use tenure_core::Reply;
use tenure_redis::RedisStore;
use tenure_servers::{
    redis::{cli, start_sentinel, start_sentinel_with},
    redis_sentinel::Group,
};
use tenure_store::{ErrorKind, Failover, Store as _};
use tokio::time::{sleep, timeout};

use crate::{asking::*, support::Server};

/// Starts a primary (`servers[0]`), its replica (`servers[1]`) and a Sentinel. The Sentinel's
/// timeout is so long that a failover happens only when a test asks for one.
fn group() -> Group {
    Group::start(&[], Duration::from_secs(600)).unwrap()
}

/// Runs a failover while the store's tasks keep running.
#[expect(clippy::disallowed_methods, reason = "this test does not fork")]
async fn fail_over(group: Group) -> Group {
    tokio::task::spawn_blocking(|| group.fail_over().map(|()| group)).await.unwrap().unwrap()
}

/// Waits until `key` exists on the replica.
async fn until_replicated(group: &Group, key: &str) {
    let arrived = async {
        while cli(&group.servers[1], &["EXISTS", key]).unwrap() != "1" {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(Duration::from_secs(60), arrived).await.unwrap();
}

#[tokio::test]
async fn a_replaced_primary_is_left_and_wake_ups_come_from_the_new_one() {
    let group = group();
    let store = connect_counting(group.url()).await;
    let lock = name("nightly");
    assert_eq!(store.guarantees().failover, Failover::MayLose);
    let (notices, mut hints) = hints();
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    send_with_notices(&store, &lock, watch(2), &notices).await;
    until_replicated(&group, "nightly").await;

    // The old primary stays up and accepts writes.
    let group = fail_over(group).await;
    next_hint(&mut hints).await;
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });

    // Discard the wake-ups so far. A release on the new primary must cause another.
    while hints.try_recv().is_ok() {}
    let other = connect_counting(format!("redis://127.0.0.1:{}", group.servers[1].port())).await;
    assert_eq!(send(&other, &lock, release(1)).await.unwrap(), Reply::Released);
    next_hint(&mut hints).await;
    assert_eq!(send(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
    assert_eq!(cli(&group.servers[1], &["GET", "__tenure:1:token"]).unwrap(), "2");
}

#[tokio::test]
async fn a_request_to_a_hung_primary_ends_when_it_is_replaced() {
    let group = group();
    let store = connect(group.url()).await;
    let lock = name("nightly");
    send(&store, &lock, acquire(1)).await.unwrap();
    until_replicated(&group, "nightly").await;
    group.servers[0].freeze();

    // The renewal hangs on the frozen primary, until the failover ends its connection.
    let hung = send_with_timeout(&store, &lock, renew(1), Duration::from_secs(120));
    let (hung, _group) = tokio::join!(hung, fail_over(group));
    let error = hung.unwrap_err();
    assert!(
        error.failure() == UNKNOWN && error.to_string().contains("connection ended"),
        "{error}"
    );
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn dead_hung_and_outdated_sentinels_are_passed_over() {
    let group = group();
    let old = &group.servers[0];
    let mut dead = start_sentinel(old).unwrap();
    let hung = start_sentinel(old).unwrap();
    dead.kill();
    hung.freeze();
    // This Sentinel never hears of the failover, because it monitors a server outside the group.
    let elsewhere = Server::start(&[]);
    let outdated = start_sentinel(&elsewhere).unwrap();
    let group = fail_over(group).await;

    let hosts =
        [&dead, &hung, &outdated, &group.sentinel].map(|s| format!("127.0.0.1:{}", s.port()));
    let store = connect(format!("redis+sentinel://{}/watched/3", hosts.join(","))).await;
    // The store must end up writing to database 3 of the new primary. On a busy machine, the
    // up-to-date Sentinel may answer late, and the store then follows it at its next poll.
    let follows = async {
        while cli(&group.servers[1], &["-n", "3", "DBSIZE"]).unwrap() == "0" {
            let _ = send(&store, &name("nightly"), acquire(1)).await;
        }
    };
    timeout(Duration::from_secs(60), follows).await.unwrap();
    assert_eq!(store.scope(), Some("database 3 on the Sentinels' primary \"watched\""));
}

#[tokio::test]
async fn a_sentinel_has_its_own_login_or_that_of_the_primary() {
    let primary = Server::start(&["--requirepass", "data-secret"]);
    let own =
        "user default off\nuser finder on >own-secret +hello +sentinel|get-master-addr-by-name";
    let [own, same, open] = [own, "requirepass data-secret", ""]
        .map(|settings| start_sentinel_with(primary.port(), settings).unwrap());
    let url =
        |port, query| format!("redis+sentinel://:data-secret@127.0.0.1:{port}/watched?{query}");
    let login = "sentinel_username=finder&sentinel_password=own-secret";

    // The Sentinels have their own login, the primary's password, and no password.
    for (token, url) in
        (1..).zip([url(own.port(), login), url(same.port(), ""), url(open.port(), "")])
    {
        let store = connect_counting(&url).await;
        assert_eq!(next_token(&store, &name("nightly")).await, token);
        assert_eq!(store.guarantees().failover, Failover::MayLose);
        assert!(!format!("{store:?}").contains("secret"));
    }

    // The error for a missing Sentinel login names the option, but no password.
    let error = RedisStore::connect(&url(own.port(), "")).await.unwrap_err();
    let text = error.to_string();
    assert_eq!(error.kind(), ErrorKind::Authentication, "{text}");
    assert!(text.contains("sentinel_password") && !text.contains("secret"), "{text}");
}

#[tokio::test]
async fn a_wrong_name_server_or_role_is_explained() {
    let replica = Server::start(&[]);
    let other = Server::start(&[]);
    run(&replica, &format!("REPLICAOF 127.0.0.1 {}", other.port())).await;
    let sentinel = start_sentinel(&replica).unwrap();
    for (port, primary, kind, words) in [
        (sentinel.port(), "typo", ErrorKind::InvalidAddress, "no primary named \"typo\""),
        (other.port(), "watched", ErrorKind::InvalidAddress, "not a Sentinel"),
        (sentinel.port(), "watched", ErrorKind::Unreachable, "but it is a replica"),
    ] {
        let url = format!("redis+sentinel://127.0.0.1:{port}/{primary}");
        let error = RedisStore::connect(&url).await.unwrap_err();
        assert!(error.kind() == kind && error.to_string().contains(words), "{error:?}");
    }
}
