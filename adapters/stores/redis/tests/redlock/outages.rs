//! Servers that are frozen, slow or down.

use std::time::Duration;

use tenure::{AcquireError, Guard, Inspection};
use tenure_redis::Redlock;
use tokio::time::timeout;

use crate::servers::{Servers, eventually, lock};

#[tokio::test]
async fn frozen_server_does_not_delay_lock_and_is_unlocked_later() {
    let servers = Servers::start(5);
    let ours = servers.lock().await;
    servers[4].freeze();
    let guard = ours.try_acquire().await.unwrap();
    assert!(guard.held().is_some());
    // `tenure run` uses the same timeout to find the holder.
    let seen = timeout(ours.config().attempt_timeout(), ours.store().inspect(ours.name())).await;
    assert!(matches!(seen, Ok(Ok(Inspection::Held { .. }))), "{seen:?}");
    assert!(guard.release().await.confirmed);
    servers[4].thaw();
    servers.until_no_keys_are_left().await;
}

#[tokio::test]
async fn a_slow_server_is_not_waited_for() {
    let servers = Servers::start(5);
    let proxies = servers.proxies().await;
    let store = Redlock::connect(proxies.iter().map(|proxy| proxy.url())).await.unwrap();
    let ours = lock(store).build().unwrap();
    for _ in 0..3 {
        // The first proxy holds back its replies during the acquire and the release.
        proxies[0].hold(true);
        let guard = ours.try_acquire().await.unwrap();
        assert!(guard.held().is_some());
        assert!(guard.release().await.confirmed);
        proxies[0].hold(false);
        servers.until_no_keys_are_left().await;
    }
}

#[tokio::test]
async fn without_a_majority_nothing_is_granted_and_nothing_stays_locked() {
    let servers = Servers::start(5);
    let ours = servers.lock().await;
    servers[..3].iter().for_each(|server| server.freeze());
    let refused = ours.try_acquire().await;
    assert!(matches!(refused, Err(AcquireError::Failed(_))), "{refused:?}");
    servers[..3].iter().for_each(|server| server.thaw());
    servers.until_no_keys_are_left().await;
    assert!(ours.acquire().await.is_ok());
}

/// Acquires a lease that is renewed every four seconds.
async fn acquire_with_short_ttl(servers: &Servers) -> Guard {
    let ours = lock(servers.store().await).ttl(Duration::from_secs(12));
    ours.build().unwrap().acquire().await.unwrap()
}

#[tokio::test]
async fn two_servers_may_die_while_a_lease_is_held() {
    let mut servers = Servers::start(5);
    let guard = acquire_with_short_ttl(&servers).await;
    servers[..2].iter_mut().for_each(|server| server.kill());
    let mut status = guard.status();
    let renewed = status.changed().await.unwrap();
    assert!(matches!(renewed, tenure::Status::Held { .. }), "{renewed:?}");
    assert!(guard.release().await.confirmed);
}

#[tokio::test]
async fn renewal_restores_lease_on_server_that_lost_it() {
    let servers = Servers::start(3);
    let guard = acquire_with_short_ttl(&servers).await;
    // As if the server had been unreachable for longer than the TTL.
    servers[2].raw::<u8>(&["DEL", "nightly"]).await;
    eventually("given again", async || servers[2].raw(&["EXISTS", "nightly"]).await).await;
    assert!(guard.release().await.confirmed);
    servers.until_no_keys_are_left().await;
}

#[tokio::test]
async fn an_acquire_that_is_dropped_leaves_nothing_behind() {
    let servers = Servers::start(5);
    let ours = servers.lock().await;
    servers[..3].iter().for_each(|server| server.freeze());

    // Drop the acquire when it has locked a server, but cannot reach a majority.
    {
        let mut acquiring = std::pin::pin!(ours.acquire());
        tokio::select! {
            result = &mut acquiring => panic!("{result:?}"),
            () = eventually("locked somewhere", async || {
                servers[4].raw::<bool>(&["EXISTS", "nightly"]).await
            }) => {}
        }
    }
    servers[..3].iter().for_each(|server| server.thaw());
    servers.until_no_keys_are_left().await;
    assert!(ours.try_acquire().await.is_ok());
}

#[tokio::test]
async fn a_waiter_in_the_local_queue_finds_the_lock_busy_only_while_a_majority_answers() {
    let mut servers = Servers::start(3);
    let _elsewhere = servers.lock().await.acquire().await.unwrap();
    let urls = servers.urls();
    let store = tenure::connect_with(move || Redlock::connect(urls.clone())).await.unwrap();
    let ours = tenure::Lock::new(store, "nightly").unwrap();

    // The acquire in the `select!` below is first in the local queue, and these wait behind it.
    // They must report a busy lock with one server dead, and a failure with two.
    let behind = async {
        for (dead, is_busy) in [(0, true), (1, false)] {
            servers[dead].kill();
            if !is_busy {
                // A waiter polls only one server while the lock is held there.
                servers[2].raw::<()>(&["DEL", "nightly"]).await;
            }
            let mut in_a_row = 0;
            eventually("a steady outcome", async || {
                let error = ours.acquire_timeout(Duration::from_millis(50)).await.unwrap_err();
                let is_expected = matches!(error, AcquireError::Busy(_)) == is_busy;
                in_a_row = if is_expected { in_a_row + 1 } else { 0 };
                in_a_row == 20
            })
            .await;
        }
    };
    tokio::select! {
        biased;
        first = ours.acquire() => panic!("{first:?}"),
        () = behind => {}
    }
}
