//! SQLite-specific tests. The behaviour suite covers the rest, with several processes.
#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{fs, path::PathBuf, time::Duration};

use tempfile::TempDir;
use tenure_asking::*;
use tenure_core::{Failure, Reply, RequestKind};
use tenure_sqlite::{SqliteStore, admit, rusqlite::Connection};
use tenure_store::{ErrorKind, FenceError, Fencing, Store as _};

/// Opens a store in a new folder. Returns the folder, the database's path and the store.
async fn store() -> (TempDir, PathBuf, SqliteStore) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("app data.db");
    let store = SqliteStore::connect(&format!("sqlite://{}", path.display())).await.unwrap();
    (folder, path, store)
}

#[tokio::test]
async fn a_lock_is_a_row_whose_counter_rises_with_every_write() {
    let (_folder, path, store) = store().await;
    let lock = name("nightly");
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    execute(&store, &lock, renew(1)).await.unwrap();
    let query = "SELECT writes, token, nonce, term FROM tenure_records WHERE id = 'nightly'";
    let row: (i64, i64, String, i64) =
        Connection::open(path).unwrap().query_row(query, [], |row| row.try_into()).unwrap();

    // There were two writes, the token is 1, and the TTL is 30 s in microseconds.
    assert_eq!(row, (2, 1, nonce(1).to_string(), 30_000_000));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_single_attempt_reclaims_a_dead_holders_lock_after_its_ttl() {
    let (_folder, path, store) = store().await;
    let lock = name("nightly");
    let term = Duration::from_millis(100);
    execute(&store, &lock, RequestKind::Acquire { nonce: nonce(1), term, block: false })
        .await
        .unwrap();
    tokio::time::sleep(2 * term).await;
    let newcomer = SqliteStore::open(&path).await.unwrap();
    assert_eq!(execute(&newcomer, &lock, acquire(2)).await.unwrap(), granted(2, 2));

    // Make the record look a day old, as if the time of day had been set forward, with a TTL of one
    // hour. It must not count as expired.
    let set_clock =
        "UPDATE tenure_records SET written_at = written_at - 86400000, term = 3600000000";
    Connection::open(&path).unwrap().execute(set_clock, []).unwrap();
    let reply = execute(&SqliteStore::open(&path).await.unwrap(), &lock, acquire(3)).await.unwrap();
    assert!(matches!(reply, Reply::Busy { .. }), "{reply:?}");
}

#[tokio::test]
async fn a_transaction_is_fenced_by_the_stores_own_fence() {
    let (_folder, path, store) = store().await;
    let mut connection = Connection::open(path).unwrap();
    let mut write_with_token = |number, commits| {
        let transaction = connection.transaction().unwrap();
        admit(&transaction, "orders", token(number))?;
        if commits {
            transaction.commit().unwrap();
        }
        Ok::<_, FenceError>(())
    };

    // Token 9 is rolled back, so it does not raise the fence. Token 5 commits, twice.
    write_with_token(9, false).unwrap();
    write_with_token(5, true).unwrap();
    write_with_token(5, true).unwrap();

    // The store and the transactions each see the token that the other has installed.
    let fences = store.fences().unwrap();
    assert_eq!(fences.admit(b"orders", token(4)).await.unwrap_err().kind(), ErrorKind::StaleToken);
    fences.install(b"orders", token(6)).await.unwrap();
    assert_eq!(write_with_token(5, true).unwrap_err().kind(), ErrorKind::StaleToken);
}

#[tokio::test]
async fn a_long_transaction_is_a_temporary_refusal_in_either_journal_mode() {
    for mode in ["delete", "wal"] {
        let (_folder, path, store) = store().await;
        let lock = name("nightly");
        let other = Connection::open(&path).unwrap();
        other.execute_batch(&format!("PRAGMA journal_mode = {mode}; BEGIN IMMEDIATE")).unwrap();
        let error = execute(&store, &lock, acquire(1)).await.unwrap_err();
        assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
        assert_eq!(error.kind(), ErrorKind::Overloaded);
        other.execute_batch("COMMIT").unwrap();
        assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
        let kept: String = other.query_row("PRAGMA journal_mode", [], |row| row.get(0)).unwrap();
        assert_eq!(kept, mode);
    }
}

/// One SQLite passes descriptors between its connections, so they must be in one descriptor table.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_shared_sqlite_closes_no_other_file_and_leaves_no_lock() {
    use std::os::unix::fs::MetadataExt as _;

    let (_folder, path, store) = store().await;
    let application = Connection::open(&path).unwrap();
    application.execute_batch("PRAGMA journal_mode = wal; CREATE TABLE orders (id)").unwrap();
    let inode = format!(":{} ", fs::metadata(&path).unwrap().ino());
    let is_locked = || {
        let own = fs::read_dir("/proc/self/fdinfo").unwrap().flatten();
        own.filter_map(|entry| fs::read_to_string(entry.path()).ok()).any(|it| it.contains(&inode))
    };
    let descriptors = || {
        let all = fs::read_dir("/proc/self/fd").unwrap().flatten();
        all.filter(|entry| fs::read_link(entry.path()).is_ok_and(|file| file == path)).count()
    };

    // The application has a lock, so SQLite keeps the store's descriptor open until that ends.
    execute(&store, &name("nightly"), acquire(1)).await.unwrap();
    assert_eq!((descriptors(), is_locked()), (2, true));

    drop(application);
    assert_eq!(descriptors(), 0);
    Connection::open(&path).unwrap().execute_batch("PRAGMA journal_mode = delete").unwrap();
}

#[tokio::test]
async fn a_holder_notices_that_the_file_was_replaced() {
    let (_folder, path, store) = store().await;
    let lock = name("nightly");
    execute(&store, &lock, acquire(1)).await.unwrap();
    fs::remove_file(&path).unwrap();
    execute(&store, &lock, renew(1)).await.unwrap_err();

    // The new file starts again at token 1, and the old holder finds its lease gone.
    let successor = SqliteStore::open(&path).await.unwrap();
    assert_eq!(execute(&successor, &lock, acquire(2)).await.unwrap(), granted(2, 1));
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
}

#[tokio::test]
async fn a_listing_has_pages_and_only_held_locks() {
    let (_folder, path, store) = store().await;

    // Of these 1,200 records, every fourth is free. With `job/hashed`, 901 locks are held.
    let fill = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1200) \
        INSERT INTO tenure_records (id, writes, token, nonce, term) \
        SELECT 'job-' || i, 1, 1, iif(i % 4, hex(zeroblob(16)), NULL), 60000000 FROM n";
    Connection::open(path).unwrap().execute(fill, []).unwrap();
    execute(&store, &name("job/hashed"), acquire(1)).await.unwrap();
    store.fences().unwrap().install(b"job-1", token(1)).await.unwrap();
    let mut names = Vec::new();
    let mut cursor = None;
    let mut pages = 0;
    while pages == 0 || cursor.is_some() {
        let page = store.admin().unwrap().list(b"job", cursor.as_deref()).await.unwrap();
        names.extend(page.locks.into_iter().map(|lock| lock.name));
        cursor = page.next;
        pages += 1;
    }
    assert_eq!((pages, names.len()), (3, 901));
    assert!(names.contains(&name("job/hashed")));
}

#[tokio::test]
async fn a_bad_path_says_what_is_wrong() {
    let folder = tempfile::tempdir().unwrap();
    let text = folder.path().join("notes.txt");
    fs::write(&text, "not a database, and long enough for a header").unwrap();
    for (path, cause) in [
        (folder.path().join("missing/locks.db"), "create the folder"),
        (folder.path().to_owned(), "is not a file"),
        (text, "not a database"),
    ] {
        let error = SqliteStore::open(path).await.unwrap_err();
        assert!(error.to_string().contains(cause), "{error}");
        assert_eq!(error.kind(), ErrorKind::InvalidAddress);
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn tokens_in_memory_are_not_durable() {
    let places =
        [("/dev/shm", Fencing::LostWithData), (env!("CARGO_TARGET_TMPDIR"), Fencing::Durable)];
    for (place, fencing) in places {
        let folder = tempfile::tempdir_in(place).unwrap();
        let store = SqliteStore::open(folder.path().join("locks.db")).await.unwrap();
        assert_eq!(store.guarantees().fencing, fencing);
    }
}
