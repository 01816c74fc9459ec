//! Tests what happens when the files of a held lock are deleted or replaced.
//!
//! The *monitor* is the store's thread that notices this and notifies the holder. The last argument
//! of a request, and of `token`, is a client's number.

#![allow(clippy::unwrap_used, reason = "what fails here fails the test")]

use std::{
    fs,
    path::Path,
    sync::mpsc::{Receiver, channel},
    thread,
    time::Duration,
};

use crate::support::*;
use futures_lite::future::block_on;
use tenure_core::{Input, Reply, RequestKind};
use tenure_file::FileStore;
use tenure_store::{Call, Notices, Store as _};

/// These holders never renew, so only the monitor can end the wait.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Acquires `lock` as the client `number`, and returns the notices that the store sends to it.
fn hold(store: &FileStore, lock: &str, number: u8) -> Receiver<Input> {
    let (sender, receiver) = channel();
    let notices = Notices::new(move |notice| sender.send(notice).unwrap_or_default());
    let request = RequestKind::Acquire { nonce: nonce(number), term: TTL, block: false };
    let call = Call { lock: &name(lock), request, time_left: None, notices: &notices };
    token(block_on(store.execute(call)).map(|answer| answer.reply), number);
    receiver
}

fn remove_lock_and_counter(fixture: &Fixture) {
    fs::remove_file(fixture.path("nightly.token")).unwrap();
    remove_open(&fixture.path("nightly.lock"));
}

#[test]
fn a_release_finds_a_deleted_lock_file_gone() {
    let fixture = Fixture::new();
    let store = FileStore::open(fixture.path("")).unwrap();
    let _notices = hold(&store, "nightly", 1);
    remove_open(&fixture.path("nightly.lock"));
    let request = RequestKind::Release { nonce: nonce(1) };
    let notices = Notices::new(|_| {});
    let call = Call { lock: &name("nightly"), request, time_left: None, notices: &notices };
    assert_eq!(block_on(store.execute(call)).unwrap().reply, Reply::Gone);
}

#[test]
fn holder_is_notified_without_a_renewal() {
    let changes: [fn(&Path); 7] = [
        |folder| remove_open(&folder.join("nightly.lock")),
        |folder| fs::rename(folder.join("nightly.lock"), folder.join("moved")).unwrap(),
        |folder| {
            fs::copy(folder.join("nightly.lock"), folder.join("copy")).unwrap();
            fs::rename(folder.join("copy"), folder.join("nightly.lock")).unwrap();
        },
        |folder| fs::remove_dir_all(folder).unwrap(),
        |folder| fs::rename(folder, folder.with_file_name("moved")).unwrap(),
        |folder| {
            fs::remove_dir_all(folder).unwrap();
            fs::write(folder, "").unwrap();
        },
        |folder| {
            let parent = folder.parent().unwrap();
            fs::rename(parent, parent.with_file_name("moved")).unwrap();
        },
    ];
    // Windows, or some of its versions, allows only the first two changes.
    let possible = if cfg!(windows) { 2 } else { changes.len() };
    for (index, change) in changes.into_iter().take(possible).enumerate() {
        let fixture = Fixture::new();
        let store = FileStore::open(fixture.path("state/locks")).unwrap();
        let notices = hold(&store, "nightly", 1);
        change(store.folder());
        let lost = Input::SessionLost { nonce: nonce(1) };
        assert_eq!(notices.recv_timeout(TIMEOUT), Ok(lost), "change {index}");
        #[cfg(unix)]
        assert!(store.descriptor(&name("nightly")).is_none(), "change {index}");
    }
}

#[test]
fn restarted_monitor_notifies_only_the_affected_holder() {
    let fixture = Fixture::new();
    hold(&fixture.store, "nightly", 1);
    release(&fixture.store, "nightly", 1).unwrap();
    // Lets the monitor's thread end.
    thread::sleep(Duration::from_millis(300));
    let weekly = hold(&fixture.store, "weekly", 2);
    let nightly = hold(&fixture.store, "nightly", 3);
    remove_open(&fixture.path("nightly.lock"));
    nightly.recv_timeout(TIMEOUT).unwrap();
    assert_reply(renew(&fixture.store, "weekly", 2), Reply::Renewed { term: TTL });
    assert!(weekly.try_recv().is_err());
}

#[test]
fn the_holder_restores_a_counter_that_was_deleted_with_the_lock_file() {
    for renews in [false, true] {
        let fixture = Fixture::new();
        let counter = fixture.path("nightly.token");
        // The holder gets token 42.
        fs::write(&counter, "41\n").unwrap();
        hold(&fixture.store, "nightly", 1);
        remove_lock_and_counter(&fixture);
        if renews {
            assert_reply(renew(&fixture.store, "nightly", 1), Reply::Gone);
        }

        // Wait for the counter to reappear.
        for _ in 0..1_000 {
            if counter.exists() {
                break;
            }
            thread::sleep(TIMEOUT / 1_000);
        }
        assert_eq!(fs::read_to_string(&counter).unwrap(), "42\n");
    }
}

#[test]
fn a_waiter_continues_above_the_token_that_it_saw() {
    let fixture = Fixture::new();
    fs::write(fixture.path("nightly.token"), "41\n").unwrap();
    let waiter = FileStore::open(fixture.folder.path()).unwrap();

    // The waiter sees the holder's token 42, which is then deleted with the counter.
    hold(&fixture.store, "nightly", 1);
    assert_busy(acquire(&waiter, "nightly", 2));
    release(&fixture.store, "nightly", 1).unwrap();
    remove_lock_and_counter(&fixture);
    assert_eq!(token(acquire(&waiter, "nightly", 2), 2), 43);
}
