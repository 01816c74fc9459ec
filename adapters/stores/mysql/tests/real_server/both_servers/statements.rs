//! Tests each condition in the SQL statements. The mutants in
//! `tests/verification/mutants/stores/mysql.toml` list those conditions.

use tenure_core::{Leader, Promise, Reply, RequestKind, Token};
use tenure_dialects::{
    mysql::{UserLock, get_lock},
    sql::Step,
};
use tenure_mysql::{
    MySqlGetLockStore, fence,
    mysql_async::{Conn, Row, TxOpts, prelude::Queryable as _},
};
use tenure_store::{FenceError, Holder, Inspection, LockName, Store};

use crate::{
    asking::*,
    database::{Database, parameters},
};

const EXPIRE: &str = "UPDATE tenure_v1_lease SET expires_at = '2001-01-01'";

/// Returns the leader that is attempt `number` with this token. `edition` orders its values.
fn leader(number: u8, token_number: u64, edition: u32) -> Leader {
    Leader { nonce: nonce(number), token: token(token_number), edition }
}

#[tokio::test]
async fn a_request_changes_only_its_own_unexpired_lease() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let mut admin = database.client().await;
    let lock = name("a");
    let other = name("b");
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, AHEAD + 1));
    let row = "SELECT token, nonce, CAST(expires_at AS CHAR) FROM tenure_v1_lease WHERE name = 'a'";
    let before: Option<(i64, Vec<u8>, String)> = admin.query_first(row).await.unwrap();

    // Requests with another nonce, or for another lock, leave the row unchanged.
    assert!(matches!(execute(&store, &lock, acquire(2)).await.unwrap(), Reply::Busy { .. }));
    assert_eq!(store.inspect(&other).await.unwrap(), Inspection::Free);
    for (lock, request) in
        [(&other, renew(1)), (&other, release(1)), (&lock, renew(2)), (&lock, release(2))]
    {
        assert_eq!(execute(&store, lock, request).await.unwrap(), Reply::Gone, "{request:?}");
    }
    assert_eq!(admin.query_first(row).await.unwrap(), before);

    // An expired lease cannot be renewed. Acquiring it again gives a new token, even to its holder.
    admin.query_drop(EXPIRE).await.unwrap();
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, AHEAD + 2));
    admin.query_drop(EXPIRE).await.unwrap();
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), granted(2, AHEAD + 3));
    assert_eq!(execute(&store, &lock, renew(2)).await.unwrap(), Reply::Renewed { term: TTL });
}

/// InnoDB may show a commit before it is on disk, and only a statement that changes a row waits for
/// the disk. So a repeated acquire adds one microsecond to the expiry.
#[tokio::test]
async fn a_repeated_acquire_changes_its_row_and_keeps_its_token() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let mut admin = database.client().await;
    let readers = store.shared().unwrap();
    let mut expiry = async |lock: &str| -> i64 {
        let select = "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', expires_at) \
                      FROM tenure_v1_lease WHERE name = ?";
        admin.exec_first(select, (lock,)).await.unwrap().unwrap()
    };
    execute(&store, &name("a"), acquire(1)).await.unwrap();
    let before = expiry("a").await;
    assert_eq!(execute(&store, &name("a"), acquire(1)).await.unwrap(), granted(1, AHEAD + 1));
    assert!(matches!(execute(&store, &name("a"), acquire(2)).await.unwrap(), Reply::Busy { .. }));
    assert_eq!(expiry("a").await, before + 1);
    // The first repeat has not raised the stored token.
    assert_eq!(execute(&store, &name("a"), acquire(1)).await.unwrap(), granted(1, AHEAD + 1));

    // A reader's repeated acquire does the same.
    for reader in [1, 2] {
        execute(&readers, &name("b"), acquire(reader)).await.unwrap();
    }
    let before = expiry("b").await;
    assert_eq!(execute(&readers, &name("b"), acquire(1)).await.unwrap(), granted(1, AHEAD + 1));
    assert_eq!(expiry("b").await, before + 1);
    for reader in [1, 2] {
        assert_eq!(execute(&readers, &name("b"), release(reader)).await.unwrap(), Reply::Released);
    }
    assert_eq!(store.inspect(&name("b")).await.unwrap(), Inspection::Free);
}

#[tokio::test]
async fn only_the_holders_latest_value_is_published() {
    let database = Database::new().await;
    publish(&database.store().await, &database).await;
    publish(&MySqlGetLockStore::connect(&database.url()).await.unwrap(), &database).await;
}

/// Checks that only the current holder publishes a value, and never an earlier edition.
async fn publish(store: &impl Store, database: &Database) {
    let [lock, other] = ["a", "b"].map(|lock| name(&format!("{}/{lock}", database.name())));
    let leaders = store.leaders().unwrap();
    let visible = async |lock| leaders.look(lock).await.unwrap().map(|one| (one.leader, one.value));
    let take = async |number| {
        let reply = execute(store, &lock, acquire(number)).await.unwrap();
        let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
        token.get()
    };
    let first = take(1).await;
    execute(store, &other, acquire(1)).await.unwrap();
    leaders.proclaim(&lock, leader(1, first + 1, 1), b"wrong token").await.unwrap_err();
    for _ in 0..2 {
        leaders.proclaim(&lock, leader(1, first, 5), b"five").await.unwrap();
    }
    leaders.proclaim(&lock, leader(1, first, 4), b"four").await.unwrap_err();
    assert_eq!(visible(&lock).await, Some((leader(1, first, 5), b"five".to_vec())));
    assert_eq!(visible(&other).await, None);

    // A former holder cannot publish, and the next one does not inherit its value.
    execute(store, &lock, release(1)).await.unwrap();
    leaders.proclaim(&lock, leader(1, first, 6), b"released").await.unwrap_err();
    let second = take(2).await;
    assert_eq!(visible(&lock).await, None);
    leaders.proclaim(&lock, leader(2, second, 1), b"next").await.unwrap();
    assert_eq!(visible(&lock).await, Some((leader(2, second, 1), b"next".to_vec())));
}

#[tokio::test]
async fn a_value_waits_for_an_uncommitted_reclaim_and_is_then_refused() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("a");
    let held = acquired(&store, &lock, 1).await.get();
    let mut admin = database.client().await;
    let mut tx = admin.start_transaction(TxOpts::default()).await.unwrap();
    tx.query_drop("UPDATE tenure_v1_lease SET token = token + 1").await.unwrap();
    let mut proclaiming = store.leaders().unwrap().proclaim(&lock, leader(1, held, 1), b"late");
    tokio::select! {
        result = &mut proclaiming => drop(result.unwrap_err()),
        () = database.waits_for_row() => {
            tx.commit().await.unwrap();
            proclaiming.await.unwrap_err();
        }
    }
}

#[tokio::test]
async fn a_get_lock_shows_only_its_own_holders_token() {
    let database = Database::new().await;
    let store = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    let [a, b] = ["a", "b"].map(|lock| format!("{}/{lock}", database.name()));
    let visible = async |lock| match store.inspect(&name(lock)).await.unwrap() {
        Inspection::Held { token, .. } => token.map(Token::get),
        other @ (Inspection::Free | _) => panic!("{other:?}"),
    };
    for (lock, request) in [(&a, acquire(1)), (&b, acquire(1)), (&b, release(1)), (&b, acquire(1))]
    {
        execute(&store, &name(lock), request).await.unwrap();
    }
    assert_eq!((visible(&a).await, visible(&b).await), (Some(1), Some(2)));

    // A plain client's lock has no token, although the counter still has the previous holder's.
    execute(&store, &name(&a), release(1)).await.unwrap();
    let mut plain = database.client().await;
    plain.exec_drop("DO GET_LOCK(?, 0)", (&a,)).await.unwrap();
    assert_eq!(visible(&a).await, None);
    plain.exec_drop("DO RELEASE_LOCK(?)", (&a,)).await.unwrap();
    let other = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    let granted = Reply::Granted { nonce: nonce(2), token: token(2), promise: Promise::Session };
    assert_eq!(execute(&other, &name(&a), acquire(2)).await.unwrap(), granted);
    assert_eq!(visible(&a).await, Some(2));
}

#[tokio::test]
async fn a_holders_fence_is_named_after_its_lock() {
    struct Guard(LockName, Token);
    impl Holder for Guard {
        fn lock_name(&self) -> &LockName {
            &self.0
        }

        fn token(&self) -> Token {
            self.1
        }
    }
    let database = Database::new().await;
    let mut client = database.client().await;
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    fence::install_for(&mut tx, &Guard(name("a"), token(2))).await.unwrap();
    fence::admit_for(&mut tx, &Guard(name("b"), token(1))).await.unwrap();
    let stale = fence::admit_for(&mut tx, &Guard(name("a"), token(1))).await;
    assert!(matches!(stale, Err(FenceError::Stale(_))), "{stale:?}");
    assert!(matches!(fence::admit(&mut tx, b"a", token(1)).await, Err(FenceError::Stale(_))));
}

#[tokio::test]
async fn a_new_get_lock_name_starts_at_one() {
    let database = Database::new().await;
    let store = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    let [used, new] = ["a", "b"].map(|lock| name(&format!("{}/{lock}", database.name())));
    for request in [acquire(1), release(1), acquire(1)] {
        execute(&store, &used, request).await.unwrap();
    }
    let reply = execute(&store, &new, acquire(1)).await.unwrap();
    assert!(matches!(reply, Reply::Granted { token: Token::MIN, .. }), "{reply:?}");
}

#[tokio::test]
async fn a_renewal_extends_the_lease() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("a");
    execute(&store, &lock, acquire(1)).await.unwrap();
    execute(&store, &lock, RequestKind::Renew { nonce: nonce(1), term: TTL * 100 }).await.unwrap();
    let seen = store.inspect(&lock).await.unwrap();
    assert!(
        matches!(seen, Inspection::Held { remaining: Some(left), .. } if left > TTL),
        "{seen:?}"
    );
}

/// Returns the first cell of the answer to an operation's first statement.
async fn first_cell<R>(client: &mut Conn, step: Step<'_, R>) -> Option<i64> {
    let Step::Send(statement) = step else { panic!("nothing to send") };
    let values = parameters(&statement);
    let row: Row = client.exec_first(statement.text(), values).await.unwrap().unwrap();
    row.get(0).unwrap()
}

#[tokio::test]
async fn a_probe_asks_the_server() {
    let database = Database::new().await;
    let mut holder = database.client().await;
    let mut other = database.client().await;
    holder.query_drop("DO GET_LOCK(DATABASE(), 0)").await.unwrap();
    let probe = || get_lock::probe(UserLock::of(database.name().as_bytes()), 0, TTL).1;
    assert_eq!(first_cell(&mut holder, probe()).await, Some(1));
    assert_eq!(first_cell(&mut other, probe()).await, Some(0));
}

#[tokio::test]
async fn only_a_marked_holder_from_another_database_is_refused() {
    const BUSY: Option<i64> = Some(0);
    const OTHER_COUNTER: Option<i64> = Some(-2);
    let database = Database::new().await;
    let elsewhere = Database::bare().await;
    let mut client = database.client().await;
    let lock = database.name();
    let id = client.id();
    let mut attempt =
        async || first_cell(&mut client, get_lock::try_lock(lock.as_bytes(), id).1).await;

    let mut holder = database.client().await;
    holder.exec_drop("DO GET_LOCK(?, 0)", (lock,)).await.unwrap();
    assert_eq!(attempt().await, BUSY, "a plain client");
    holder.query_drop(get_lock::ANNOUNCE).await.unwrap();
    assert_eq!(attempt().await, BUSY, "it is about to count in this database");
    holder.exec_drop("DO RELEASE_LOCK(?)", (lock,)).await.unwrap();

    let mut holder = elsewhere.client().await;
    holder.query_drop(get_lock::ANNOUNCE).await.unwrap();
    holder.exec_drop("DO GET_LOCK(?, 0)", (lock,)).await.unwrap();
    assert_eq!(attempt().await, OTHER_COUNTER);
    let count = format!(
        "INSERT INTO {lock}.tenure_v1_counter VALUES (UNHEX(SHA2('{lock}', 256)), '', 1, CONNECTION_ID())"
    );
    holder.query_drop(count).await.unwrap();
    assert_eq!(attempt().await, BUSY, "it has counted in this database");
}
