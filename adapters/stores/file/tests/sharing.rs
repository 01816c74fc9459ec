//! Tests readers, their fence, and what operators see.
//!
//! The last argument of a request is a client's number. `token(reply, n)` checks that the reply is
//! a grant to client `n`, and returns its fencing token.
#![allow(clippy::unwrap_used, reason = "what fails here fails the test")]

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{Write as _, read_to_string},
    thread,
    time::UNIX_EPOCH,
};

use crate::support::*;
use futures_lite::future::block_on;
use tenure_core::{ReadToken, Reply, RequestKind, Token};
use tenure_file::{FileFence, FileStore};
use tenure_store::{
    Admin as _, Call, ErrorKind, FenceError, HolderInfo, Inspection, Notices, Pruner as _, Store,
    StoreError,
};

/// Acquires `lock` in shared mode, as the client `number`.
fn read(store: &FileStore, lock: &str, number: u8) -> Result<Reply, StoreError> {
    let request = RequestKind::Acquire { nonce: nonce(number), term: TTL, block: false };
    let lock = name(lock);
    let notices = Notices::new(|_| {});
    let call = Call { lock: &lock, request, time_left: None, notices: &notices };
    block_on(store.shared().unwrap().execute(call)).map(|answer| answer.reply)
}

fn files(fixture: &Fixture) -> BTreeSet<String> {
    let entries = fs::read_dir(fixture.folder.path()).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[test]
fn readers_share_with_flock_s_and_exclude_flock() {
    let fixture = Fixture::new();
    let store = &fixture.store;

    // Readers exclude an exclusive `flock`, and share the file with a shared one.
    token(read(store, "a", 1), 1);
    let flock = File::open(fixture.path("a.lock")).unwrap();
    flock.try_lock().unwrap_err();
    flock.try_lock_shared().unwrap();
    token(read(store, "a", 2), 2);

    // A writer is refused while either reader, or the shared `flock`, remains.
    for number in [1, 2] {
        assert_busy(acquire(store, "a", 3));
        assert_reply(release(store, "a", number), Reply::Released);
    }
    assert_busy(acquire(store, "a", 3));
    #[cfg(windows)]
    let flock = {
        // Windows does not convert a lock.
        drop(flock);
        File::open(fixture.path("a.lock")).unwrap()
    };
    flock.try_lock().unwrap();
    assert_busy(read(store, "a", 4));
}

#[test]
fn concurrent_readers_draw_different_tokens() {
    let fixture = Fixture::new();
    let store = &fixture.store;
    let tokens: Vec<_> = thread::scope(|scope| {
        let join = |number| scope.spawn(move || token(read(store, "a", number), number));
        let readers: Vec<_> = (1..=16).map(join).collect();
        readers.into_iter().map(|reader| reader.join().unwrap()).collect()
    });
    assert_eq!(BTreeSet::from_iter(tokens), (1..=16).collect());
    let Inspection::Shared { readers } = inspect(store, "a") else { panic!("not shared") };
    assert!(readers.iter().map(|reader| reader.token.unwrap().get()).eq(1..=16));
}

#[test]
fn entries_are_reused_and_pruned_only_without_readers() {
    let fixture = Fixture::new();
    let store = &fixture.store;

    // An entry is the file that records one reader. Four successive readers use the same one.
    for number in 1..=3 {
        token(read(store, "a", number), number);
        release(store, "a", number).unwrap();
    }
    token(read(store, "a", 4), 4);
    assert!(files(&fixture).iter().eq(["a.lock", "a.token", "a~reader-0", "a~readers"]));
    assert_eq!(block_on(store.prune()).unwrap(), 0);

    // Another process keeps the reader's lock, but not its entry.
    #[cfg(unix)]
    let inherited = store.shared().unwrap().lock_descriptor(&name("a")).unwrap();
    #[cfg(windows)]
    let inherited = File::open(fixture.path("a.lock")).inspect(|it| it.lock_shared().unwrap());
    disconnect(store, "a", 4).unwrap();
    assert_eq!(block_on(store.prune()).unwrap(), 0);
    assert_busy(acquire(store, "a", 5));

    // Once the lock is free it is pruned, and the next token follows the fourth reader's.
    drop(inherited);
    assert_eq!(block_on(store.prune()).unwrap(), 1);
    let left = ["tokens.floor", "tokens.floor.guard"].into_iter();
    assert!(files(&fixture).iter().eq(left.chain(cfg!(windows).then_some("tokens.floor.rename"))));
    assert_eq!(token(read(store, "a", 6), 6), 5);
}

#[test]
fn a_fenced_file_refuses_deposed_readers_and_writers() {
    let fixture = Fixture::new();
    let fence = FileFence::beside(fixture.path("orders")).unwrap();
    let reader = |number| ReadToken::new(number).unwrap();
    let write = |number| fence.write(Token::new(number).unwrap(), |file| write!(file, "{number}"));

    // The numbers are tokens. Writer 2 makes reader 1 stale.
    fence.install_read(reader(1)).unwrap();
    assert!(fence.read(reader(1)).unwrap().is_none());
    write(2).unwrap();
    assert!(matches!(fence.install_read(reader(1)), Err(FenceError::Stale(_))));

    // Readers 3 and 4 do not reject each other, but make writer 2 stale.
    for number in [4, 3] {
        fence.install_read(reader(number)).unwrap();
    }
    assert!(matches!(write(2), Err(FenceError::Stale(_))));

    // Writer 5 makes the readers stale, but a file that is already open keeps its content.
    let opened = fence.read(reader(3)).unwrap().unwrap();
    write(5).unwrap();
    assert!(matches!(fence.read(reader(4)), Err(FenceError::Stale(_))));
    assert_eq!(read_to_string(opened).unwrap(), "2");
    assert_eq!(fs::read_to_string(fixture.path("orders.fence.read")).unwrap(), "4\n2\n");
}

#[test]
fn a_listing_has_the_names_of_hashed_files() {
    let fixture = Fixture::new();
    let long = format!("Jobs/{}", "é\n".repeat(500));
    token(acquire(&fixture.store, &long, 1), 1);
    token(read(&fixture.store, "Jobs/\\x", 2), 2);
    token(acquire(&fixture.store, "jobs/other", 3), 3);
    let page = block_on(fixture.store.list(b"Jobs/", None)).unwrap();
    let listed: BTreeSet<_> = page.locks.into_iter().map(|it| (it.name, it.shared)).collect();
    assert_eq!(listed, [(name(long), false), (name("Jobs/\\x"), true)].into());
}

#[test]
fn a_late_record_does_not_replace_the_next_holders() {
    let fixture = Fixture::new();
    let store = &fixture.store;
    let lock = name("a");
    let info = |host: &str| HolderInfo::new(host.into(), 7, None, UNIX_EPOCH);
    let record = |number, host| {
        let token = Token::new(u64::from(number)).unwrap();
        block_on(store.record_holder(&lock, nonce(number), token, &info(host))).unwrap();
    };
    token(acquire(store, "a", 1), 1);
    release(store, "a", 1).unwrap();
    token(acquire(store, "a", 2), 2);

    // Client 1 records its details only after client 2 has taken the lock.
    record(2, "new");
    record(1, "old");
    assert_eq!(block_on(store.status(&lock)).unwrap().grants[0].info, Some(info("new")));

    let refused = block_on(store.break_lock(&lock, Token::new(2).unwrap())).unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Unsupported);
}
