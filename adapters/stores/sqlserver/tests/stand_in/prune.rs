//! Tests the client's part of pruning. The mock server only models the statements.

use tenure_core::Reply;
use tenure_store::Store;

use crate::{applocks, asking::*, leases, server};

#[tokio::test]
async fn pruning_removes_free_locks_and_no_token_goes_back() {
    let server = server().await;
    // A statement prunes at most 500 leases, so 510 need two.
    prune(&leases(&server).await, 510).await;
    prune(&applocks(&server).await, 5).await;
}

/// Checks that pruning removes `count` free locks, keeps held ones, and lets no token go back.
async fn prune(store: &impl Store, count: u64) {
    // The last name is hashed for `sp_getapplock`.
    let held = [name("held"), name("tenure:held")];
    for lock in &held {
        execute(store, lock, acquire(2)).await.unwrap();
    }

    // Lock 0 is used three times, so its last token is 3.
    for number in (0..count).chain([0, 0]) {
        let lock = name(&number.to_string());
        execute(store, &lock, acquire(1)).await.unwrap();
        execute(store, &lock, release(1)).await.unwrap();
    }

    // After pruning, the held locks still renew, and lock 0 continues with token 4.
    assert_eq!(store.pruner().unwrap().prune().await.unwrap(), count);
    assert_eq!(store.pruner().unwrap().prune().await.unwrap(), 0);
    for lock in &held {
        assert_eq!(execute(store, lock, renew(2)).await.unwrap(), Reply::Renewed { term: TTL });
    }
    let reply = execute(store, &name("0"), acquire(1)).await.unwrap();
    assert!(matches!(reply, Reply::Granted { token, .. } if token.get() == 4), "{reply:?}");
}

#[tokio::test]
async fn a_batch_is_retried_only_after_a_temporary_refusal() {
    let server = server().await;
    let store = leases(&server).await;

    // Error 1205 is a deadlock, which is temporary.
    server.model().fail_next(1205);
    assert_eq!(store.pruner().unwrap().prune().await.unwrap(), 0);

    // Error 229 is a missing permission.
    server.model().fail_next(229);
    let error = store.pruner().unwrap().prune().await.unwrap_err();
    assert!(error.to_string().contains("DELETE"), "{error}");
}
