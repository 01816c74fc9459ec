//! Tests the files in the store's folder, their permissions, and what happens if they are damaged.
//!
//! The last argument of `acquire` and `release` is a client's number. `token(reply, n)` checks that
//! the reply is a grant to client `n`, and returns its fencing token.

#![allow(clippy::unwrap_used, reason = "what fails here fails the test")]

use std::fs;
#[cfg(unix)]
use std::{
    os::unix::fs::{MetadataExt, PermissionsExt, symlink},
    path::Path,
    process::Command,
};

use crate::support::*;
use tenure_core::{Failure, Token};
use tenure_file::FileStore;
use tenure_store::ConnectError;

const REFUSED: Failure = Failure::Refused { permanent: true, retry_after: None };

#[cfg(unix)]
fn mode(path: impl AsRef<Path>) -> u32 {
    fs::symlink_metadata(path).unwrap().mode() & 0o7777
}

#[cfg(unix)]
#[test]
fn folder_and_files_are_private_to_their_owner() {
    let fixture = Fixture::new();
    let folder = fixture.path("state/tenure");
    let store = FileStore::open(&folder).unwrap();
    token(acquire(&store, "nightly", 1), 1);
    assert_eq!((mode(&folder), mode(fixture.path("state"))), (0o700, 0o700));
    assert_eq!(mode(folder.join("nightly.lock")), 0o600);
    assert_eq!(mode(folder.join("nightly.token")), 0o600);
}

#[cfg(unix)]
#[test]
fn the_lock_file_stays_the_same_file() {
    let fixture = Fixture::new();
    token(acquire(&fixture.store, "nightly", 1), 1);
    let file = fixture.path("nightly.lock");
    let before = fs::metadata(&file).unwrap().ino();
    release(&fixture.store, "nightly", 1).unwrap();
    token(acquire(&fixture.store, "nightly", 2), 2);
    release(&fixture.store, "nightly", 2).unwrap();
    assert_eq!(fs::metadata(&file).unwrap().ino(), before);
}

#[test]
fn release_leaves_only_the_lock_file_and_counter() {
    let fixture = Fixture::new();
    token(acquire(&fixture.store, "nightly", 1), 1);
    release(&fixture.store, "nightly", 1).unwrap();
    let mut names: Vec<_> = fs::read_dir(fixture.folder.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    assert_eq!(names, ["nightly.lock", "nightly.token"]);
    assert_eq!(fs::read_to_string(fixture.path("nightly.token")).unwrap(), "1\n");
    let record = fs::read_to_string(fixture.path("nightly.lock")).unwrap();
    assert_eq!(record, "tenure-lock 1\nname nightly\ntoken 1\nend\n", "no holder is recorded");
}

#[test]
fn tokens_continue_after_reopening_the_store() {
    let fixture = Fixture::new();
    assert_eq!(token(acquire(&fixture.store, "nightly", 1), 1), 1);
    drop(fixture.store);
    let store = FileStore::open(fixture.folder.path()).unwrap();
    assert_eq!(token(acquire(&store, "nightly", 1), 1), 2);
    assert_eq!(token(acquire(&store, "weekly", 2), 2), 1, "each lock has its own counter");
}

#[test]
fn corrupt_counter_is_never_reset() {
    for content in ["", "0\n", "7", "seven\n", "\0\0", "-1\n", "9223372036854775808\n"] {
        let fixture = Fixture::new();
        let counter = fixture.path("nightly.token");
        fs::write(&counter, content).unwrap();
        let error = acquire(&fixture.store, "nightly", 1).unwrap_err();
        assert_eq!(error.failure(), REFUSED);
        let text = error.to_string();
        assert!(text.contains(&format!("echo TOKEN > {}", counter.display())), "{text}");
        assert_eq!(fs::read_to_string(&counter).unwrap(), content, "it is left as it was");

        // The suggested repair works, and the failed attempt has left the lock free.
        fs::write(&counter, "41\n").unwrap();
        assert_eq!(token(acquire(&fixture.store, "nightly", 2), 2), 42);
    }
}

#[test]
fn lowered_or_deleted_counter_is_detected() {
    let fixture = Fixture::new();
    let counter = fixture.path("nightly.token");
    for number in 1..=3 {
        token(acquire(&fixture.store, "nightly", number), number);
        release(&fixture.store, "nightly", number).unwrap();
    }

    // The lock file records token 3, so a counter of 2, or none, is damage.
    for content in [Some("2\n"), None] {
        match content {
            Some(content) => fs::write(&counter, content).unwrap(),
            None => fs::remove_file(&counter).unwrap(),
        }
        let error = acquire(&fixture.store, "nightly", 4).unwrap_err();
        assert_eq!(error.failure(), REFUSED);
        assert!(error.to_string().contains("at least 3"), "{error}");
    }
}

#[test]
fn acquire_is_refused_after_the_maximum_token() {
    let fixture = Fixture::new();
    let last = Token::MAX.get();
    fs::write(fixture.path("nightly.token"), format!("{}\n", last - 1)).unwrap();
    assert_eq!(token(acquire(&fixture.store, "nightly", 1), 1), last);
    release(&fixture.store, "nightly", 1).unwrap();
    let error = acquire(&fixture.store, "nightly", 2).unwrap_err();
    assert_eq!(error.failure(), REFUSED);
    assert!(error.to_string().contains("another name"), "{error}");
}

#[test]
fn leftover_temporary_counter_is_ignored() {
    let fixture = Fixture::new();
    token(acquire(&fixture.store, "nightly", 1), 1);
    release(&fixture.store, "nightly", 1).unwrap();
    fs::write(fixture.path("nightly.token.new"), "99").unwrap();
    assert_eq!(token(acquire(&fixture.store, "nightly", 2), 2), 2);
}

#[test]
fn corrupt_lock_record_is_rewritten() {
    let fixture = Fixture::new();
    assert_eq!(token(acquire(&fixture.store, "nightly", 1), 1), 1);
    release(&fixture.store, "nightly", 1).unwrap();
    fs::write(fixture.path("nightly.lock"), [0xff; 9_000]).unwrap();
    assert_eq!(token(acquire(&fixture.store, "nightly", 2), 2), 2);
}

#[cfg(unix)]
#[test]
fn symbolic_links_are_not_followed() {
    let fixture = Fixture::new();
    let target = fixture.path("target");
    for file in ["nightly.lock", "nightly.token", "nightly.token.new"] {
        fs::write(&target, "7\n").unwrap();
        symlink(&target, fixture.path(file)).unwrap();
        let error = acquire(&fixture.store, "nightly", 1).unwrap_err();
        assert_eq!(error.failure(), REFUSED);
        assert!(error.to_string().contains("symbolic link"), "{error}");
        assert_eq!(fs::read_to_string(&target).unwrap(), "7\n");
        fs::remove_file(fixture.path(file)).unwrap();
    }

    let link = fixture.path("link");
    symlink(fixture.folder.path(), &link).unwrap();
    for link in [link.clone(), link.join(""), link.join(".")] {
        let error = FileStore::open(&link).unwrap_err();
        assert!(matches!(error, ConnectError::Unreachable(_)), "{link:?}: {error:?}");
        assert!(error.to_string().contains("symbolic link"), "{error}");
    }
}

#[cfg(unix)]
#[test]
fn only_regular_files_are_locked() {
    let fixture = Fixture::new();
    for file in ["nightly.lock", "nightly.token"] {
        fs::create_dir(fixture.path(file)).unwrap();
        assert_eq!(acquire(&fixture.store, "nightly", 1).unwrap_err().failure(), REFUSED);
        fs::remove_dir(fixture.path(file)).unwrap();
        // A blocking open of a pipe without a writer would hang.
        assert!(Command::new("mkfifo").arg(fixture.path(file)).status().unwrap().success());
        assert_eq!(acquire(&fixture.store, "nightly", 1).unwrap_err().failure(), REFUSED);
        fs::remove_file(fixture.path(file)).unwrap();
    }
    token(acquire(&fixture.store, "nightly", 1), 1);
}

#[cfg(unix)]
#[test]
fn a_folder_that_others_can_write_to_is_refused() {
    let fixture = Fixture::new();
    let folder = fixture.path("locks");
    let store = FileStore::open(&folder).unwrap();
    for bad in [0o770, 0o702, 0o1777] {
        fs::set_permissions(&folder, fs::Permissions::from_mode(bad)).unwrap();
        let error = FileStore::open(&folder).unwrap_err();
        assert!(matches!(error, ConnectError::Unsafe(_)), "{bad:o}: {error:?}");
        let advice = if bad == 0o1777 { "of your own inside it" } else { "only this user" };
        assert!(error.to_string().contains(advice), "{error}");
        assert_eq!(acquire(&store, "nightly", 1).unwrap_err().failure(), REFUSED);
    }
    fs::set_permissions(&folder, fs::Permissions::from_mode(0o755)).unwrap();
    token(acquire(&store, "nightly", 1), 1);
}

#[cfg(unix)]
#[test]
fn another_users_folder_is_refused() {
    // As root, give a folder to another user. As any other user, take one of root's.
    let fixture = Fixture::new();
    let given_away = fixture.path("given-away");
    fs::create_dir(&given_away).unwrap();
    let other_user = rustix::process::geteuid().as_raw() + 1;
    let folder = match std::os::unix::fs::chown(&given_away, Some(other_user), None) {
        Ok(()) => given_away,
        Err(_) => "/usr".into(),
    };
    let error = FileStore::open(folder).unwrap_err();
    assert!(matches!(error, ConnectError::Unsafe(_)), "{error:?}");
    assert!(error.to_string().contains("belongs to user"), "{error}");
}

#[test]
fn a_read_only_store_creates_nothing_and_sees_a_folder_that_appears_later() {
    use futures_lite::future::block_on;
    use tenure_store::{Inspection, LockName, Store as _};

    let fixture = Fixture::new();
    let folder = fixture.path("later/locks");
    let name = LockName::new("nightly").unwrap();
    let store = FileStore::builder().read_only(true).open(&folder).unwrap();
    assert_eq!(block_on(store.inspect(&name)).unwrap(), Inspection::Free);
    assert!(!fixture.path("later").exists());

    assert_eq!(FileStore::open(&folder).unwrap().scope(), store.scope());
    let file = fs::File::create(folder.join("nightly.lock")).unwrap();
    file.lock().unwrap();
    assert!(matches!(block_on(store.inspect(&name)), Ok(Inspection::Held { .. })));
    let error = block_on(store.pruner().unwrap().prune()).unwrap_err();
    assert!(error.to_string().contains("read-only"), "{error}");
}

#[test]
fn a_file_in_place_of_the_folder_is_refused() {
    let fixture = Fixture::new();
    let file = fixture.path("file");
    fs::write(&file, "").unwrap();
    assert!(matches!(FileStore::open(&file), Err(ConnectError::Unreachable(_))));
    assert!(matches!(FileStore::open(""), Err(ConnectError::Invalid(_))));
}

#[cfg(unix)]
#[test]
fn the_scope_is_the_resolved_folder() {
    use tenure_store::Store as _;

    let fixture = Fixture::new();
    fs::create_dir(fixture.path("real")).unwrap();
    symlink("real", fixture.path("link")).unwrap();
    let store = FileStore::open(fixture.path("link/locks")).unwrap();
    let real = fixture.path("real/locks").canonicalize().unwrap();
    let scope = store.scope().unwrap();
    assert!(scope.starts_with(&format!("folder {} on ", real.display())), "{scope}");
}

#[test]
fn another_programs_file_is_named_but_not_shown_or_changed() {
    for file in ["app.lock", "app.token"] {
        let fixture = Fixture::new();
        fs::write(fixture.path(file), "s3cr3t").unwrap();
        let error = acquire(&fixture.store, "app", 1).unwrap_err().to_string();
        assert!(error.contains(file) && error.contains("another name"), "{error}");
        assert!(!error.contains("s3cr3t"), "{error}");
        assert_eq!(fs::read(fixture.path(file)).unwrap(), b"s3cr3t");
    }
}
