//! Checks of holder records, listings and the upgrade of the schema.

use std::time::SystemTime;

use tenure_core::{ReadToken, Reply, Token};
use tenure_store::{ErrorKind, FenceError, HolderInfo, LockName, LockStatus, Store};

use crate::requests::{acquire, execute, name, nonce, release, token};

/// Returns a holder's description with this label.
#[must_use]
pub fn holder(label: &str) -> HolderInfo {
    HolderInfo::new("web-1".into(), 7, Some(label.into()), SystemTime::UNIX_EPOCH)
}

/// Returns every page of a listing, and checks that none has more than 1,000 locks.
pub async fn list_all(store: &impl Store, prefix: &[u8]) -> Vec<LockStatus> {
    let mut locks = Vec::new();
    let mut cursor = None;
    loop {
        let page = store.admin().unwrap().list(prefix, cursor.as_deref()).await.unwrap();
        assert!(page.locks.len() <= 1000);
        locks.extend(page.locks);
        cursor = page.next;
        if cursor.is_none() {
            return locks;
        }
    }
}

/// Checks that only the records of current grants and of the latest one remain, and that pruning
/// removes them. `count` counts the rows of the table of holders.
pub async fn records_do_not_pile_up(store: &impl Store, count: impl AsyncFn() -> i64) {
    let admin = store.admin().unwrap();
    let lock = name("piles");
    let other = name("piles-other");
    let labels = async |lock| {
        let grants = admin.status(lock).await.unwrap().grants;
        grants.into_iter().map(|grant| grant.info.unwrap().label.unwrap()).collect::<Vec<_>>()
    };

    // Each exclusive grant's record replaces the previous one. The second row is that of `other`.
    acquire_with_label(store, &other, 9).await;
    for number in 1..4 {
        acquire_with_label(store, &lock, number).await;
        assert_eq!((labels(&lock).await, count().await), (vec![number.to_string()], 2));
        execute(store, &lock, release(number)).await.unwrap();
    }
    if let Some(readers) = store.shared() {
        // Two readers stay while others come and go, before and between them.
        for number in 1..7 {
            acquire_with_label(&readers, &lock, number).await;
            if number != 2 && number != 4 {
                execute(&readers, &lock, release(number)).await.unwrap();
            }
        }

        // The four rows are those of readers 2 and 4, of the latest reader, and of `other`.
        assert_eq!((labels(&lock).await, count().await), (vec!["2".into(), "4".into()], 4));
        store.pruner().unwrap().prune().await.unwrap();
        assert_eq!(labels(&lock).await, ["2", "4"], "pruning keeps a lock that readers hold");
        for number in [2, 4] {
            assert_eq!(execute(&readers, &lock, release(number)).await.unwrap(), Reply::Released);
        }
    }

    // Pruning leaves only the record of the lock that is still held.
    store.pruner().unwrap().prune().await.unwrap();
    assert_eq!((labels(&other).await, count().await), (vec!["9".into()], 1));
    execute(store, &other, release(9)).await.unwrap();
    store.pruner().unwrap().prune().await.unwrap();
}

/// Checks a store whose database has the first release's schema, and again after `upgrade`.
pub async fn works_before_the_upgrade(store: &impl Store, upgrade: impl AsyncFnOnce()) {
    let admin = store.admin().unwrap();
    let fences = store.fences().unwrap();
    let lock = name("old");

    // Exclusive locks, fences for writers, listings and pruning work on the old schema.
    let Ok(Reply::Granted { token: held, .. }) = execute(store, &lock, acquire(1)).await else {
        panic!("no exclusive lock");
    };
    fences.install(b"old", token(5)).await.unwrap();
    assert_eq!(admin.status(&lock).await.unwrap().grants[0].token, Some(held));
    assert_eq!(list_all(store, b"").await.len(), 1);
    assert_eq!(store.pruner().unwrap().prune().await.unwrap(), 0);

    // Readers and holder records do not, and their errors say how to upgrade.
    let readers = store.shared().unwrap();
    let reader = ReadToken::new(6).unwrap();
    let store_error = |result| match result {
        Err(FenceError::Store(error)) => error,
        other => panic!("{other:?}"),
    };
    for error in [
        execute(&readers, &name("new"), acquire(2)).await.unwrap_err(),
        admin.record_holder(&lock, nonce(1), held, &holder("a")).await.unwrap_err(),
        store_error(fences.install_read(b"old", reader).await),
        store_error(fences.admit_read(b"old", reader).await),
    ] {
        assert_eq!(error.kind(), ErrorKind::NotInitialised, "{error}");
        assert!(error.to_string().contains("`tenure store init URL`"), "{error}");
    }

    // The upgrade keeps the lease and the fence, and readers work afterwards.
    upgrade().await;
    assert!(matches!(execute(&readers, &lock, acquire(2)).await, Ok(Reply::Busy { .. })));
    assert_eq!(execute(store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert!(acquire_with_label(&readers, &lock, 2).await > held);
    let stale = fences.install_read(b"old", ReadToken::new(4).unwrap()).await;
    assert!(matches!(stale, Err(FenceError::Stale(_))), "{stale:?}");
    fences.install_read(b"old", reader).await.unwrap();
}

/// Acquires `lock`, and records `number` as its holder's label.
async fn acquire_with_label(store: &impl Store, lock: &LockName, number: u8) -> Token {
    let Ok(Reply::Granted { token, .. }) = execute(store, lock, acquire(number)).await else {
        panic!("{lock} was not granted to {number}");
    };
    let info = holder(&number.to_string());
    store.admin().unwrap().record_holder(lock, nonce(number), token, &info).await.unwrap();
    token
}
