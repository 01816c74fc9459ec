//! Tests each kind of request, within one process.
//!
//! The last argument of a request is a client's number. `token(reply, n)` checks that the reply is
//! a grant to client `n`, and returns its fencing token.

use std::{
    fs,
    future::Future as _,
    pin::pin,
    task::{Context, Waker},
};

use crate::support::*;
use futures_lite::future::block_on;
use tenure_core::{Failure, Reply, RequestKind, Token, Waiting};
use tenure_file::FileStore;
use tenure_store::{Call, Failover, Fairness, Inspection, Notices, Store as _, Tenancy};

#[test]
fn store_is_polled_and_has_session_locks() {
    let Fixture { store, folder: _folder } = Fixture::new();
    assert_eq!(store.profile().waiting, Waiting::Poll);
    let guarantees = store.guarantees();
    assert_eq!(guarantees.tenancy, Tenancy::Session);
    assert_eq!(guarantees.failover, Failover::Impossible);
    assert_eq!(guarantees.fairness, Fairness::None);
}

#[test]
fn holders_in_one_process_exclude_each_other() {
    let Fixture { store, folder } = Fixture::new();
    let other_store = FileStore::open(folder.path()).unwrap();

    // The holder excludes clients of both stores, but only from its own lock.
    let first = token(acquire(&store, "nightly", 1), 1);
    let busy = Reply::Busy { retry_after: None, holder: Token::new(first) };
    assert_reply(acquire(&store, "nightly", 2), busy);
    assert_reply(acquire(&other_store, "nightly", 3), busy);
    token(acquire(&store, "weekly", 4), 4);

    // After the release, the other store gets the lock with a higher token.
    assert_reply(release(&store, "nightly", 1), Reply::Released);
    assert!(token(acquire(&other_store, "nightly", 3), 3) > first);
    assert_busy(acquire(&store, "nightly", 2));
}

#[test]
fn repeated_acquire_returns_the_same_token() {
    let Fixture { store, folder: _folder } = Fixture::new();
    let first = token(acquire(&store, "nightly", 1), 1);
    assert_eq!(token(acquire(&store, "nightly", 1), 1), first);
    assert_reply(release(&store, "nightly", 1), Reply::Released);
    assert_reply(release(&store, "nightly", 1), Reply::Gone);
}

#[test]
fn a_release_touches_no_other_holder() {
    let Fixture { store, folder: _folder } = Fixture::new();
    token(acquire(&store, "nightly", 1), 1);
    assert_reply(release(&store, "nightly", 2), Reply::Gone);
    assert_reply(release(&store, "weekly", 1), Reply::Gone);
    assert_reply(renew(&store, "nightly", 2), Reply::Gone);
    assert_reply(renew(&store, "nightly", 1), Reply::Renewed { term: TTL });
    assert_busy(acquire(&store, "nightly", 3));
}

#[test]
fn a_lock_file_that_was_replaced_or_removed_is_gone() {
    for replaced in [true, false] {
        let fixture = Fixture::new();
        let store = &fixture.store;
        let first = token(acquire(store, "nightly", 1), 1);
        let file = fixture.path("nightly.lock");
        if replaced {
            let record = fs::read(&file).unwrap();
            fs::rename(&file, fixture.path("elsewhere")).unwrap();
            fs::write(&file, record).unwrap();
        } else {
            remove_open(&file);
            fs::write(&file, "").unwrap();
        }

        // Client 2 locks the new file, and client 1 has lost the lock.
        assert!(token(acquire(store, "nightly", 2), 2) > first, "the new file is not locked");
        assert_reply(renew(store, "nightly", 1), Reply::Gone);
        assert_reply(release(store, "nightly", 1), Reply::Gone);
        assert_reply(renew(store, "nightly", 2), Reply::Renewed { term: TTL });
    }
}

#[cfg(unix)]
#[test]
fn moving_the_folder_loses_its_locks() {
    let fixture = Fixture::new();
    let folder = fixture.path("locks");
    let store = FileStore::open(&folder).unwrap();
    token(acquire(&store, "nightly", 1), 1);
    fs::rename(&folder, fixture.path("elsewhere")).unwrap();
    assert_reply(renew(&store, "nightly", 1), Reply::Gone);
    let error = acquire(&store, "nightly", 2).unwrap_err();
    assert!(error.to_string().contains("open the store again"), "{error}");
}

#[test]
fn a_grant_whose_file_was_replaced_is_not_granted_again() {
    let fixture = Fixture::new();
    let store = &fixture.store;
    let first = token(acquire(store, "nightly", 1), 1);
    remove_open(&fixture.path("nightly.lock"));
    assert!(token(acquire(store, "nightly", 1), 1) > first, "it is a new grant");
    assert_busy(acquire(store, "nightly", 2));
}

#[cfg(unix)]
#[test]
fn disconnect_closes_and_release_also_unlocks_what_was_inherited() {
    let Fixture { store, folder: _folder } = Fixture::new();
    assert!(store.descriptor(&name("nightly")).is_none());

    // After a disconnect, the duplicated descriptor still holds the lock.
    token(acquire(&store, "nightly", 1), 1);
    let inherited = store.descriptor(&name("nightly")).unwrap();
    assert!(store.descriptor(&name("weekly")).is_none());
    assert_reply(disconnect(&store, "nightly", 1), Reply::Released);
    assert_busy(acquire(&store, "nightly", 2));
    drop(inherited);

    // After a release, it does not.
    token(acquire(&store, "nightly", 2), 2);
    let _inherited = store.descriptor(&name("nightly")).unwrap();
    assert_reply(release(&store, "nightly", 2), Reply::Released);
    token(acquire(&store, "nightly", 3), 3);
}

#[test]
fn dropping_the_last_clone_releases_its_locks() {
    let Fixture { store, folder } = Fixture::new();
    let clone = store.clone();
    token(acquire(&store, "nightly", 1), 1);
    drop(store);
    assert_reply(renew(&clone, "nightly", 1), Reply::Renewed { term: TTL });
    drop(clone);
    token(acquire(&FileStore::open(folder.path()).unwrap(), "nightly", 2), 2);
}

/// The future is dropped as soon as the work has passed to another thread. Whether or not the
/// release overtakes it, nothing is held in the end.
#[test]
fn a_dropped_acquire_is_undone_by_its_nonce() {
    let Fixture { store, folder: _folder } = Fixture::new();
    let lock = name("nightly");
    let notices = Notices::new(|_| {});
    for number in 0..20 {
        let request = RequestKind::Acquire { nonce: nonce(number), term: TTL, block: false };
        let call = Call { lock: &lock, request, time_left: None, notices: &notices };
        {
            let mut acquiring = pin!(store.execute(call));
            let _ = acquiring.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        }
        assert_reply(release(&store, "nightly", number), Reply::Released);
        assert_eq!(inspect(&store, "nightly"), Inspection::Free);
    }
    token(acquire(&store, "nightly", 200), 200);
}

#[test]
fn a_dropped_acquire_is_found_by_its_nonce() {
    let Fixture { store, folder: _folder } = Fixture::new();
    let lock = name("nightly");
    let notices = Notices::new(|_| {});
    let request = RequestKind::Acquire { nonce: nonce(1), term: TTL, block: false };
    let call = Call { lock: &lock, request, time_left: None, notices: &notices };
    {
        let mut acquiring = pin!(store.execute(call));
        let _ = acquiring.as_mut().poll(&mut Context::from_waker(Waker::noop()));
    }
    assert_eq!(token(acquire(&store, "nightly", 1), 1), 1, "the first token: it is the same grant");
}

#[test]
fn dropped_release_still_completes() {
    let Fixture { store, folder: _folder } = Fixture::new();
    let lock = name("nightly");
    let notices = Notices::new(|_| {});
    token(acquire(&store, "nightly", 1), 1);
    let request = RequestKind::Release { nonce: nonce(1) };
    let call = Call { lock: &lock, request, time_left: None, notices: &notices };
    {
        let mut releasing = pin!(store.execute(call));
        let _ = releasing.as_mut().poll(&mut Context::from_waker(Waker::noop()));
    }
    while matches!(acquire(&store, "nightly", 2), Ok(Reply::Busy { .. })) {}
    assert_reply(renew(&store, "nightly", 2), Reply::Renewed { term: TTL });
}

#[test]
fn nothing_happens_before_the_first_poll() {
    let Fixture { store, folder: _folder } = Fixture::new();
    let lock = name("nightly");
    let notices = Notices::new(|_| {});
    let request = RequestKind::Acquire { nonce: nonce(1), term: TTL, block: false };
    drop(store.execute(Call { lock: &lock, request, time_left: None, notices: &notices }));
    assert_reply(release(&store, "nightly", 1), Reply::Gone);
}

#[test]
fn unsupported_requests_are_refused_permanently() {
    let Fixture { store, folder: _folder } = Fixture::new();
    let nonce = nonce(1);
    for request in [
        RequestKind::Enqueue { nonce, term: TTL },
        RequestKind::Claim { nonce, term: TTL },
        RequestKind::Watch { nonce },
        RequestKind::Unwatch { nonce },
    ] {
        let error = execute(&store, "nightly", request).unwrap_err();
        let refused = Failure::Refused { permanent: true, retry_after: None };
        assert_eq!(error.failure(), refused, "{error}");
    }
}

#[test]
fn inspect_reports_the_holder() {
    let fixture = Fixture::new();
    let store = &fixture.store;
    assert_eq!(inspect(store, "nightly"), Inspection::Free);
    assert!(!fixture.path("nightly.lock").exists(), "inspecting creates no file");

    let granted = token(acquire(store, "nightly", 1), 1);
    let Inspection::Held { token, remaining: None, holder: Some(holder) } =
        inspect(store, "nightly")
    else {
        panic!("not held")
    };
    assert_eq!(token.map(Token::get), Some(granted));
    assert!(holder.starts_with(&format!("pid {} on ", std::process::id())), "{holder}");

    release(store, "nightly", 1).unwrap();
    assert_eq!(inspect(store, "nightly"), Inspection::Free);

    // A holder that dies leaves its record behind, and a corrupt lock file can still be held.
    crate::support::token(acquire(store, "nightly", 2), 2);
    disconnect(store, "nightly", 2).unwrap();
    assert_eq!(inspect(store, "nightly"), Inspection::Free);
    crate::support::token(acquire(store, "nightly", 3), 3);
    fs::write(fixture.path("nightly.lock"), "nonsense").unwrap();
    let held = Inspection::Held { token: None, remaining: None, holder: None };
    assert_eq!(inspect(store, "nightly"), held);
}

#[test]
fn only_the_current_holder_can_publish_a_value() {
    let Fixture { store, folder } = Fixture::new();
    let other_store = FileStore::open(folder.path()).unwrap();
    let lock = name("nightly");
    let published = || {
        let record = block_on(other_store.leaders().unwrap().look(&lock)).unwrap();
        record.map(|record| (record.leader, record.value))
    };
    let publish = |store: &FileStore, leader, value: &str| {
        block_on(store.leaders().unwrap().proclaim(&lock, leader, value.as_bytes()))
    };
    let leader = |attempt, token, edition| tenure_core::Leader {
        nonce: nonce(attempt),
        token: Token::new(token).unwrap(),
        edition,
    };

    let first = leader(1, token(acquire(&store, "nightly", 1), 1), 2);
    assert_eq!(published(), None);
    publish(&store, first, "one\ntwo").unwrap();
    assert_eq!(published(), Some((first, b"one\ntwo".to_vec())));
    let older = tenure_core::Leader { edition: 1, ..first };
    assert!(publish(&store, older, "older").is_err());
    assert!(publish(&other_store, first, "not its own").is_err());

    assert_reply(release(&store, "nightly", 1), Reply::Released);
    assert_eq!(published(), None);
    assert!(publish(&store, first, "late").is_err());
    let second = leader(2, token(acquire(&other_store, "nightly", 2), 2), 1);
    assert_eq!(published(), None);
    publish(&other_store, second, "next").unwrap();
    assert_eq!(published(), Some((second, b"next".to_vec())));
}
