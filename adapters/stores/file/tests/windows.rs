//! Tests names, paths and sharing modes on Windows.
//!
//! The last argument of a request is a client's number. `token(reply, n)` checks that the reply is
//! a grant to client `n`, and returns its fencing token.

#![allow(clippy::unwrap_used, reason = "what fails here fails the test")]

use std::{
    collections::BTreeSet,
    fs::{self, File},
    os::windows::fs::OpenOptionsExt as _,
    path::Path,
};

use crate::support::*;
use futures_lite::future::block_on;
use tenure_core::Failure;
use tenure_file::{FileFence, FileStore};
use tenure_store::{Admin as _, ConnectError, Pruner as _};

#[test]
fn awkward_names_are_separate_locks_and_are_listed_and_pruned() {
    let fixture = Fixture::new();
    let long = "n".repeat(300);
    let names = [
        "job",
        "Job",
        "job.",
        "job ",
        "job:a",
        "job*",
        r"a\b",
        "con",
        "CON",
        "nul",
        "nul.txt",
        "com1",
        "lpt1.a",
        "nightly-build",
        "NIGHTL~1",
        &long,
    ];
    for lock in names {
        assert_eq!(token(acquire(&fixture.store, lock, 1), 1), 1, "{lock}");
        assert_busy(acquire(&fixture.store, lock, 2));
    }
    let page = block_on(fixture.store.list(b"", None)).unwrap();
    let listed: BTreeSet<_> = page.locks.into_iter().map(|lock| lock.name).collect();
    assert_eq!(listed, names.map(name).into());

    for lock in names {
        release(&fixture.store, lock, 1).unwrap();
    }
    assert_eq!(block_on(fixture.store.prune()).unwrap(), names.len() as u64);
}

#[test]
fn a_files_path_may_be_longer_than_260_characters() {
    let fixture = Fixture::new();
    let store = FileStore::open(fixture.path(&"a".repeat(150))).unwrap();
    assert_eq!(token(acquire(&store, &"N".repeat(64), 1), 1), 1);
    let file = fs::read_dir(store.folder()).unwrap().next().unwrap().unwrap();
    assert!(file.path().as_os_str().len() > 260);
}

#[test]
fn a_folders_path_may_be_longer_than_260_characters() {
    let fixture = Fixture::new();
    let folder = fixture.path(&["a", "b", "c", "d"].map(|part| part.repeat(100)).join("/"));
    assert_eq!(token(acquire(&FileStore::open(folder).unwrap(), "nightly", 1), 1), 1);
}

#[test]
fn a_drive_that_does_not_exist_is_unreachable() {
    let mut roots = ('D'..='Y').rev().map(|letter| format!(r"{letter}:\"));
    let missing = roots.find(|root| !Path::new(root).exists()).unwrap();
    let error = FileStore::open(missing + "locks").unwrap_err();
    assert!(matches!(error, ConnectError::Unreachable(_)), "{error:?}");
}

#[test]
fn a_program_that_does_not_share_the_counter_delays_a_grant() {
    let fixture = Fixture::new();
    fs::write(fixture.path("nightly.token"), "41\n").unwrap();
    let scanner = File::options().read(true).share_mode(0).open(fixture.path("nightly.token"));
    let error = acquire(&fixture.store, "nightly", 1).unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    assert!(error.to_string().contains("close the program"), "{error}");
    drop(scanner);
    assert_eq!(token(acquire(&fixture.store, "nightly", 1), 1), 42);
}

#[test]
fn a_device_a_stream_or_an_alias_cannot_be_fenced() {
    let fixture = Fixture::new();
    for file in ["nul", "orders.json:a", "orders.json.", "ORDERS~1.JSO"] {
        let refused = FileFence::beside(fixture.path(file));
        assert!(matches!(refused, Err(ConnectError::Invalid(_))), "{file}");
    }
}
