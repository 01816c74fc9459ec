//! Checks of a store that keeps its leases in an SQL table.
//!
//! In `acquire(n)`, `n` identifies an attempt and determines its nonce.

use std::time::Duration;

use tenure_core::{Failure, Leader, Reply, RequestKind, Token};
use tenure_proxy::Proxy;
use tenure_store::{Inspection, LockName, Store};

use crate::requests::{
    TTL, acquire, acquired, execute, execute_within, in_time, name, nonce, release, renew, token,
};

const PERMANENT: Failure = Failure::Refused { permanent: true, retry_after: None };

/// Checks two grants of the lock `nightly`, which is free afterwards. Returns the last token.
pub async fn is_acquired_renewed_and_released(store: &impl Store) -> Token {
    let lock = name("nightly");
    let first = acquired(store, &lock, 1).await;

    // A second attempt and an inspection both report the holder's token and its remaining time.
    let busy = execute(store, &lock, acquire(2)).await.unwrap();
    let is_most_of_ttl =
        |left: Option<Duration>| left.is_some_and(|left| left <= TTL && left > TTL / 2);
    assert!(
        matches!(busy, Reply::Busy { retry_after, holder } if is_most_of_ttl(retry_after) && holder == Some(first)),
        "{busy:?}"
    );
    let held = store.inspect(&lock).await.unwrap();
    assert!(
        matches!(held, Inspection::Held { token, remaining, .. } if is_most_of_ttl(remaining) && token == Some(first)),
        "{held:?}"
    );

    // After a renewal and a release, the next grant has a higher token.
    assert_eq!(execute(store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    let second = acquired(store, &lock, 2).await;
    assert!(second > first);
    assert_eq!(execute(store, &lock, release(2)).await.unwrap(), Reply::Released);
    second
}

/// Checks that only the holder's nonce renews and releases, and that a renewal creates nothing.
pub async fn obeys_only_the_holder(store: &impl Store) {
    let lock = name("holder");
    assert_eq!(execute(store, &lock, renew(1)).await.unwrap(), Reply::Gone);

    // The repeated acquire returns the same grant.
    let first = acquired(store, &lock, 1).await;
    assert_eq!(acquired(store, &lock, 1).await, first);
    assert_eq!(execute(store, &lock, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(store, &lock, release(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });

    assert_eq!(execute(store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(execute(store, &lock, release(1)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free, "a renewal must not create");
}

/// Checks that a lease expires, and that a renewal with a shorter TTL does not shorten it.
pub async fn expires_and_is_never_shortened(store: &impl Store) {
    let lock = name("nightly");
    let term = Duration::from_micros(1);

    // The first lease expires almost at once, and attempt 2 then gets the lock.
    execute(store, &lock, RequestKind::Acquire { nonce: nonce(1), term, block: false })
        .await
        .unwrap();
    in_time(async {
        while let Reply::Busy { .. } = execute(store, &lock, acquire(2)).await.unwrap() {}
    })
    .await;
    assert_eq!(execute(store, &lock, renew(1)).await.unwrap(), Reply::Gone);

    // A renewal for one microsecond leaves the second lease held.
    let shorter = RequestKind::Renew { nonce: nonce(2), term };
    assert_eq!(execute(store, &lock, shorter).await.unwrap(), Reply::Renewed { term });
    assert!(matches!(execute(store, &lock, acquire(3)).await.unwrap(), Reply::Busy { .. }));
}

/// Checks that names are compared as bytes, and may be up to 4,096 bytes long.
pub async fn accepts_any_name(store: &impl Store) {
    let names: [&[u8]; 9] = [
        b"a",
        b"A",
        b"a ",
        "grün \u{1f512}".as_bytes(),
        b"\0",
        b"\xff\xfe",
        b"%_[",
        b"'; DROP TABLE tenure_v1_lease; --",
        &[b'x'; 4096],
    ];
    let locks = names.map(|name| LockName::new(name).unwrap());
    for lock in &locks {
        acquired(store, lock, 1).await;
    }
    for lock in &locks {
        assert!(matches!(execute(store, lock, acquire(2)).await.unwrap(), Reply::Busy { .. }));
    }
    let too_long = LockName::new([b'x'; 4097]).unwrap();
    assert_eq!(execute(store, &too_long, acquire(1)).await.unwrap_err().failure(), PERMANENT);
}

/// Cuts the connection during an acquire of `nightly`, and checks that the repeat is granted.
pub async fn reconnects_after_a_cut(store: &impl Store, proxy: &Proxy) {
    let lock = name("nightly");
    proxy.hold(true);
    let (reply, ()) = tokio::join!(execute(store, &lock, acquire(1)), async {
        in_time(proxy.heard()).await;
        proxy.cut();
    });
    assert_eq!(reply.unwrap_err().failure(), Failure::Unknown);
    proxy.hold(false);
    acquired(store, &lock, 1).await;
}

/// Checks that a connection is replaced after an acquire of `nightly` has timed out on it.
pub async fn reconnects_after_silence(store: &impl Store, proxy: &Proxy) {
    let lock = name("nightly");
    let timeout = Duration::from_millis(50);
    proxy.swallow(true);
    let heard = proxy.heard();
    let acquiring = async {
        // The caller's timeout starts after the store's, which may therefore pass first.
        tokio::select! {
            biased;
            reply = execute_within(store, &lock, acquire(1), Some(timeout)) => drop(reply.unwrap_err()),
            () = async { tokio::time::sleep(timeout).await } => {}
        }
    };
    tokio::join!(in_time(heard), acquiring);
    proxy.swallow(false);
    acquired(store, &lock, 1).await;
}

/// Checks that a database without the table of leaders grants locks, and explains how to get elections.
pub async fn locks_without_elections(store: &impl Store, lock: &LockName) {
    let leaders = store.leaders().unwrap();
    execute(store, lock, acquire(1)).await.unwrap();
    let leader = Leader { nonce: nonce(1), token: token(1), edition: 1 };
    let error = leaders.proclaim(lock, leader, b"here").await.unwrap_err();
    assert_eq!(error.failure(), PERMANENT);
    for error in [error, leaders.look(lock).await.unwrap_err()] {
        assert!(error.to_string().contains("`tenure store init URL`"), "{error}");
    }
    assert!(matches!(execute(store, lock, renew(1)).await, Ok(Reply::Renewed { .. })));
    assert_eq!(execute(store, lock, release(1)).await.unwrap(), Reply::Released);
}

/// Checks that a lease and a session lock of the same name each have their own leader. The caller
/// must hold the lease as attempt 1, and the session lock as attempt 2, with these tokens.
pub async fn elections_are_separate(
    (lease, session): (&impl Store, &impl Store),
    lock: &LockName,
    (lease_token, session_token): (Token, Token),
) {
    let first = Leader { nonce: nonce(1), token: lease_token, edition: 1 };
    let second = Leader { nonce: nonce(2), token: session_token, edition: 1 };
    lease.leaders().unwrap().proclaim(lock, first, b"one").await.unwrap();
    session.leaders().unwrap().proclaim(lock, second, b"two").await.unwrap();
    let one = lease.leaders().unwrap().look(lock).await.unwrap().unwrap();
    let two = session.leaders().unwrap().look(lock).await.unwrap().unwrap();
    assert_eq!((one.leader, &*one.value), (first, &b"one"[..]));
    assert_eq!((two.leader, &*two.value), (second, &b"two"[..]));
    assert!(one.remaining.is_some_and(|left| left <= TTL) && two.remaining.is_none());
}
