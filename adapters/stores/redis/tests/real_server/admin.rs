//! The admin requests: listing, holder records and breaking a lock.

use std::{collections::BTreeSet, time::UNIX_EPOCH};

use tenure_core::{Reply, Token};
use tenure_dialects::redis::admin::REFRESH;
use tenure_store::{BreakOutcome, ErrorKind, HolderInfo, Store as _};

use crate::{
    asking::*,
    cluster::until,
    sharing::send_shared,
    support::{Server, listed},
};

fn info() -> HolderInfo {
    HolderInfo::new("web-1".into(), 7, Some("nightly backup".into()), UNIX_EPOCH)
}

#[tokio::test]
async fn a_listing_has_only_locks_and_takes_the_prefix_literally() {
    let server = Server::start(&[]);
    let plain = server.store().await;
    let shop = connect(server.url() + "?prefix=[s]*:").await;
    for lock in ["a*1", "a?", "a[b]", "ab", "a\\"] {
        send(&plain, &name(lock), acquire(1)).await.unwrap();
    }
    // A shared lock counts as a lock, and another prefix has its own listing.
    send_shared(&plain, &name("a*2"), acquire(2)).await;
    send(&shop, &name("a*3"), acquire(3)).await.unwrap();

    // These keys are other data. The last one has the form of a lock, but no expiry.
    run(&server, "SET a*session data PX 900000").await;
    run(&server, "HSET a*hash field value").await;
    run(&server, &format!("SET a*digest {}:7", nonce(1))).await;

    // The five exclusive locks and the shared one are listed. Glob characters match only
    // themselves.
    assert_eq!(listed(&plain, "").await.len(), 6);
    assert_eq!(listed(&plain, "a*").await, ["a*1", "a*2"]);
    for prefix in ["a?", "a[", "a\\"] {
        assert_eq!(listed(&plain, prefix).await.len(), 1, "{prefix}");
    }
    assert_eq!(listed(&shop, "a").await, ["a*3"]);
}

#[tokio::test]
async fn a_long_listing_comes_in_bounded_pages() {
    const LOCKS: usize = 5_000;
    const PAGE_LIMIT: usize = 2_000;

    let server = Server::start(&[]);
    let fill =
        "for n = 1, ARGV[2] do redis.call('SET', 'l' .. n, ARGV[1] .. ':' .. n, 'PX', 900000) end";
    server.raw::<()>(&["EVAL", fill, "0", &nonce(1).to_string(), &LOCKS.to_string()]).await;
    let store = server.store().await;

    let mut names = BTreeSet::new();
    let mut cursor = None;
    loop {
        let page = store.admin().unwrap().list(b"", cursor.as_deref()).await.unwrap();
        assert!(page.locks.len() < PAGE_LIMIT);
        names.extend(page.locks.into_iter().map(|lock| lock.name));
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    assert_eq!(names.len(), LOCKS);

    // A cursor that no page has returned is refused.
    store.admin().unwrap().list(b"", Some(b"x")).await.unwrap_err();
}

#[tokio::test]
async fn holder_record_is_refreshed_and_is_deleted_on_release() {
    // A record lasts for twice the lease's remaining TTL plus 90 s.
    const FIRST_RECORD_TTL_MS: u64 = 150_000;
    const EXTENDED_LEASE_MS: u64 = 900_000;

    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("orders");
    let admin = store.admin().unwrap();
    send(&store, &lock, acquire(1)).await.unwrap();
    admin.record_holder(&lock, nonce(1), Token::MIN, &info()).await.unwrap();

    // Extend the lease. That leaves the record's expiry as it is.
    run(&server, "PEXPIRE orders 900000").await;
    // The text in braces is the hash tag that puts the record in the lock's cluster slot.
    let key = format!("__tenure:1:holder:{{a`ng}}:{}", nonce(1));
    assert!(server.raw::<u64>(&["PTTL", &key]).await <= FIRST_RECORD_TTL_MS);

    // The next refresh makes the record outlast the extended lease.
    tokio::time::pause();
    tokio::time::advance(REFRESH).await;
    tokio::time::resume();
    until("refreshed", async || server.raw::<u64>(&["PTTL", &key]).await > EXTENDED_LEASE_MS).await;
    assert_eq!(admin.status(&lock).await.unwrap().grants[0].info, Some(info()));

    // The release deletes the record, so only the token counter is left.
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(server.keys().await, ["__tenure:1:token"]);
}

#[tokio::test]
async fn a_break_hands_the_lock_to_the_first_in_a_queue() {
    let server = Server::start(&[]);
    let fair = connect_counting(server.url() + "?queue=fair").await;
    let lock = name("orders");
    let (notices, mut hints) = hints();

    // Attempt 1 gets the lock, and attempt 2 waits.
    for attempt in [1, 2] {
        send_with_notices(&fair, &lock, enqueue(attempt), &notices).await;
    }

    // The break wakes attempt 2, which now holds the lock with token 2.
    let outcome = server.store().await.admin().unwrap().break_lock(&lock, Token::MIN).await;
    assert!(matches!(outcome.unwrap(), BreakOutcome::Freed { remaining: Some(_) }));
    next_hint(&mut hints).await;
    assert_eq!(server.raw::<String>(&["GET", "orders"]).await, format!("{}:2", nonce(2)));
}

#[tokio::test]
async fn only_listing_needs_extra_permissions() {
    let server = Server::start(&[]);
    let store = connect_counting(url_with_documented_acl(&server).await).await;
    let admin = store.admin().unwrap();
    let lock = name("lock:a");
    send(&store, &lock, acquire(1)).await.unwrap();
    send(&server.store().await, &name("hidden"), acquire(2)).await.unwrap();
    admin.record_holder(&lock, nonce(1), Token::MIN, &info()).await.unwrap();
    assert_eq!(admin.status(&lock).await.unwrap().grants[0].info, Some(info()));

    // Listing fails until the user has both permissions.
    for permission in ["+scan", "+getrange"] {
        assert_eq!(admin.list(b"", None).await.unwrap_err().kind(), ErrorKind::Permission);
        run(&server, &format!("ACL SETUSER app {permission}")).await;
    }
    assert_eq!(listed(&store, "").await, ["lock:a"]);
    let outcome = admin.break_lock(&lock, Token::MIN).await.unwrap();
    assert!(matches!(outcome, BreakOutcome::Freed { .. }));
}
