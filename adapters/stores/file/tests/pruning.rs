//! Tests pruning, which removes the files of free locks, alone and beside other processes.
//!
//! Pruning saves the highest removed token as the *floor*, and every later token is above it. The
//! last argument of a request, and of `token`, is a client's number.

#![allow(clippy::unwrap_used, reason = "what fails here fails the test")]

use std::{
    env,
    fs::{self, File},
    path::Path,
    process::{Command, Stdio},
    thread,
};

use crate::support::*;
use futures_lite::future::block_on;
use tenure_core::{Leader, Reply, Token};
use tenure_file::FileStore;
use tenure_store::{FenceError, Store as _};

/// Prunes the store, and returns how many locks were removed.
fn prune(store: &FileStore) -> u64 {
    block_on(store.pruner().unwrap().prune()).unwrap()
}

/// Acquires and releases `lock` through a new store, which remembers no tokens. Returns the token.
fn use_once(folder: &Path, lock: &str) -> u64 {
    let store = FileStore::open(folder).unwrap();
    let token = token(acquire(&store, lock, 1), 1);
    assert_reply(release(&store, lock, 1), Reply::Released);
    token
}

/// Returns the folder's files, apart from those of the floor.
fn files(folder: &Path) -> Vec<String> {
    let names = fs::read_dir(folder).unwrap().map(|file| file.unwrap().file_name());
    let mut names: Vec<_> = names.map(|name| name.into_string().unwrap()).collect();
    names.retain(|name| !name.starts_with("tokens.floor"));
    names.sort();
    names
}

#[test]
fn free_locks_go_while_held_locks_and_fences_stay_and_tokens_rise() {
    let Fixture { store, folder } = Fixture::new();
    let folder = folder.path();
    assert_eq!(prune(&store), 0);

    // Set up three free locks, one of them an election, and also a held lock and a fence.
    assert_eq!([(); 3].map(|()| use_once(folder, "order-1")), [1, 2, 3]);
    use_once(folder, "Order/2");
    let elected = Token::new(token(acquire(&store, "election", 1), 1)).unwrap();
    let leader = Leader { nonce: nonce(1), token: elected, edition: 1 };
    block_on(store.leaders().unwrap().proclaim(&name("election"), leader, b"me")).unwrap();
    release(&store, "election", 1).unwrap();
    token(acquire(&store, "held", 2), 2);
    let install = |token| block_on(store.fences().unwrap().install(b"order-1", token));
    install(Token::new(3).unwrap()).unwrap();

    // Only the free locks are removed.
    assert_eq!(prune(&store), 3);
    assert_eq!(files(folder), ["held.lock", "held.token", "order-1.fence", "order-1.fence.guard"]);
    assert_reply(renew(&store, "held", 2), Reply::Renewed { term: TTL });
    assert!(matches!(install(Token::new(2).unwrap()), Err(FenceError::Stale(_))));

    // A pruned lock continues above the floor, which is 3.
    assert_eq!(use_once(folder, "order-1"), 4);
    assert_eq!(prune(&store), 1);
    assert_eq!(use_once(folder, "order-1"), 5);
}

#[test]
fn foreign_and_damaged_files_stay() {
    let Fixture { store, folder } = Fixture::new();
    let folder = folder.path();
    let write = |file, content: &str| fs::write(folder.join(file), content).unwrap();
    for lock in ["garbled", "lowered", "lost", "lowered", "huge"] {
        use_once(folder, lock);
    }

    // Damage four locks, and add files of other programs.
    write("garbled.token", "?");
    write("lowered.token", "1\n");
    write("huge.token", &format!("{}\n", Token::MAX.get() - 1));
    fs::remove_file(folder.join("lost.token")).unwrap();
    write("yarn.lock", "# dependencies\n");
    write("flock.lock", "");
    fs::create_dir(folder.join("folder.lock")).unwrap();
    #[cfg(unix)]
    std::os::unix::fs::symlink("yarn.lock", folder.join("link.lock")).unwrap();

    // Only the intact lock is removed.
    let before = files(folder);
    use_once(folder, "intact");
    assert_eq!(prune(&store), 1);
    assert_eq!(files(folder), before);
    assert_eq!(use_once(folder, "intact"), 2);

    // A damaged floor stops both grants and pruning.
    write("tokens.floor", "?");
    let error = acquire(&store, "new", 1).unwrap_err().to_string();
    assert!(error.contains("tokens.floor") && error.contains("echo TOKEN"), "{error}");
    block_on(store.pruner().unwrap().prune()).unwrap_err();
}

#[test]
fn interrupted_pruning_leaves_a_usable_lock() {
    let Fixture { store, folder } = Fixture::new();
    let folder = folder.path();
    // Simulate a pruner that wrote the floor and removed the counters, but not the lock files.
    for lock in ["used", "unused"] {
        use_once(folder, lock);
        fs::remove_file(folder.join(format!("{lock}.token"))).unwrap();
    }
    fs::write(folder.join("tokens.floor"), "7\n").unwrap();
    assert_eq!(use_once(folder, "used"), 8);
    assert_eq!(prune(&store), 2);
}

#[test]
fn lock_stays_while_a_deposed_leader_writes_its_value() {
    let Fixture { store, folder } = Fixture::new();
    use_once(folder.path(), "election");
    let guard = File::create(folder.path().join("election~leader.fence.guard")).unwrap();
    guard.lock().unwrap();
    assert_eq!(prune(&store), 0);
    #[cfg(unix)]
    guard.unlock().unwrap();
    drop(guard);
    assert_eq!(prune(&store), 1);
}

const FOLDER: &str = "TENURE_FILE_TEST_PRUNED";
const ROUNDS: u64 = 60;

/// The body of a child process. It waits for a lock repeatedly, and checks exclusion and the order
/// of tokens.
#[test]
fn child_that_contends() {
    let Ok(folder) = env::var(FOLDER) else { return };
    let inside = Path::new(&folder).join("inside");
    let last = Path::new(&folder).join("last");
    for _ in 0..ROUNDS {
        let (store, granted) = loop {
            // A new store each time, which remembers no tokens.
            let store = FileStore::open(&folder).unwrap();
            match acquire(&store, "nightly", 1) {
                Ok(Reply::Granted { token, .. }) => break (store, token.get()),
                reply => assert_busy(reply),
            }
            thread::sleep(std::time::Duration::from_millis(2));
        };
        File::create_new(&inside).expect("no other holder");
        let previous: u64 = fs::read_to_string(&last).unwrap().parse().unwrap();
        assert!(granted > previous, "{granted} after {previous}");
        fs::write(&last, granted.to_string()).unwrap();
        assert_reply(renew(&store, "nightly", 1), Reply::Renewed { term: TTL });
        fs::remove_file(&inside).unwrap();
        release(&store, "nightly", 1).unwrap();
        prune(&store);
    }
}

#[test]
fn processes_exclude_each_other_and_tokens_rise_while_others_prune() {
    let Fixture { store, folder } = Fixture::new();
    fs::write(folder.path().join("last"), "0").unwrap();
    let mut children = [(); 3].map(|()| {
        Command::new(env::current_exe().unwrap())
            .args(["--exact", "pruning::child_that_contends", "--nocapture"])
            .env(FOLDER, folder.path())
            .stdout(Stdio::null())
            .spawn()
            .unwrap()
    });
    while children.iter_mut().any(|child| child.try_wait().unwrap().is_none()) {
        prune(&store);
    }
    assert!(children.iter_mut().all(|child| child.wait().unwrap().success()));
    prune(&store);
    assert_eq!(files(folder.path()), ["last"]);
    assert_eq!(use_once(folder.path(), "nightly"), 3 * ROUNDS + 1);
}
