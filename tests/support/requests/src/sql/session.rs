//! Checks that the server keeps a session lock for at least its holder's grace period.
//!
//! The *limit* is how long the server lets a connection be silent before it ends the session. A
//! *probe* is the renewal of a session lock. Each `store` is connected through `proxy`.

use std::time::Duration;

use tenure_core::{Reply, RequestKind};
use tenure_proxy::Proxy;
use tenure_store::{Inspection, LockName, Notices, Store};
use tokio::{sync::watch, time::timeout};

use crate::requests::*;

/// Acquires `lock` for a holder with this grace period.
async fn hold(store: &impl Store, lock: &LockName, grace_seconds: u64) {
    let notices = Notices::new(drop).with_grace(Duration::from_secs(grace_seconds));
    let reply =
        execute_with_notices(store, lock, acquire(1), Some(TIME_LEFT), &notices).await.unwrap();
    assert!(matches!(reply, Reply::Granted { .. }), "{reply:?}");
}

/// Checks that the limit follows the longest grace period of the connection's locks. `setting` is
/// the text that precedes the limit, in seconds, in the store's requests.
pub async fn the_limit_fits_every_lock(
    store: &impl Store,
    proxy: &Proxy,
    prefix: &str,
    setting: &'static str,
) {
    // The proxy reports each limit that the store sets. The default is 30 s.
    let (sent, mut limit) = watch::channel(30_u64);
    proxy.intercept(move |request| {
        let request = String::from_utf8_lossy(request);
        let digits = request.split_once(setting)?.1.split(|c: char| !c.is_ascii_digit()).next()?;
        sent.send_replace(digits.parse().ok()?);
        None
    });
    let lock = |grace| name(&format!("{prefix} {grace}"));

    // Each pair is a lock's grace period and the expected limit once it is acquired, in seconds.
    for (grace, expected) in [(5, 30..=30), (200, 210..=230), (100, 210..=230)] {
        hold(store, &lock(grace), grace).await;
        assert!(expected.contains(&*limit.borrow()), "{grace}: {limit:?}");
    }

    // The limit falls again as those locks are released.
    for (grace, expected) in [(200, 110..=130), (100, 30..=30)] {
        execute(store, &lock(grace), release(1)).await.unwrap();
        in_time(limit.wait_for(|limit| expected.contains(limit))).await.unwrap();
    }
}

/// Checks that a holder whose probe times out keeps its lock for its grace period, and no longer.
pub async fn a_late_probe_frees_the_lock_after_the_grace_period(
    store: &impl Store,
    proxy: &Proxy,
    prefix: &str,
) {
    let [slow, quick] = ["slow", "quick"].map(|lock| name(&format!("{prefix} {lock}")));
    for (lock, grace) in [(&slow, 3600), (&quick, 1)] {
        hold(store, lock, grace).await;
        proxy.hold(true);
        timeout(Duration::from_millis(50), execute(store, lock, renew(1))).await.unwrap_err();
        proxy.hold(false);
        execute(store, lock, RequestKind::Disconnect { nonce: nonce(1) }).await.unwrap();
    }

    // Only the lock with the grace period of one second becomes free.
    in_time(async { while store.inspect(&quick).await.unwrap() != Inspection::Free {} }).await;
    assert_ne!(store.inspect(&slow).await.unwrap(), Inspection::Free);
}
