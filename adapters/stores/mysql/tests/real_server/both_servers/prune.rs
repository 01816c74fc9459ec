//! Tests of pruning, which deletes the rows of free locks without letting a token go back.
//!
//! The *floor* is a table-wide minimum for the tokens of locks that have no row. It is kept in a
//! row named `tenure:floor`, and pruning raises it before it deletes anything. For leases it
//! matters only if tokens are ahead of the clock, so most tests start there.

use std::cell::{Cell, RefCell};

use futures_util::future::join_all;
use tenure_core::{Failure, Leader, Reply, RequestKind};
use tenure_dialects::{
    mysql::{SESSION, leader::Kind, prune as dialect},
    sql::{self, Answer, Conversation as _, Step},
};
use tenure_mysql::{
    MySqlGetLockStore, MySqlStore,
    mysql_async::{Conn, prelude::Queryable as _},
};
use tenure_store::{ErrorKind, LockName, Store};

use crate::{
    asking::*,
    database::{Database, parameters},
};

/// Acquires `lock`, and returns the token.
async fn take(store: &impl Store, lock: &str) -> u64 {
    let reply = execute(store, &name(lock), acquire(1)).await.unwrap();
    let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
    token.get()
}

/// Acquires and releases `lock`, and returns the token.
async fn use_once(store: &impl Store, lock: &str) -> u64 {
    let token = take(store, lock).await;
    assert_eq!(execute(store, &name(lock), release(1)).await.unwrap(), Reply::Released);
    token
}

/// Acquires `lock`, and publishes a leader's value for it.
async fn lead(store: &impl Store, lock: &str) {
    let leader = Leader { nonce: nonce(1), token: token(take(store, lock).await), edition: 1 };
    store.leaders().unwrap().proclaim(&name(lock), leader, b"here").await.unwrap();
}

/// Prunes, and returns the number of locks that were removed.
async fn prune(store: &impl Store) -> u64 {
    store.pruner().unwrap().prune().await.unwrap()
}

/// Returns the names in the table `tenure_v1_{table}`, in order.
async fn names(admin: &mut Conn, table: &str) -> Vec<String> {
    admin.query(format!("SELECT name FROM tenure_v1_{table} ORDER BY name")).await.unwrap()
}

/// Sets the last token of `lock` to [`AHEAD`].
async fn move_ahead_of_clock(admin: &mut Conn, lock: &str) {
    let update = "UPDATE tenure_v1_lease SET token = ? WHERE name = ?";
    admin.exec_drop(update, (AHEAD, lock)).await.unwrap();
}

/// Makes the acquires of `lock` wait in a trigger until [`open_gate`].
async fn close_gate(admin: &mut Conn, lock: &str) {
    let trigger = format!(
        "CREATE TRIGGER gate BEFORE INSERT ON tenure_v1_lease FOR EACH ROW
        SET @passed = IF(NEW.name = '{lock}', GET_LOCK(DATABASE(), 60), 0)"
    );
    admin.query_drop(trigger).await.unwrap();
    admin.query_drop("DO GET_LOCK(DATABASE(), 0)").await.unwrap();
}

async fn open_gate(admin: &mut Conn) {
    admin.query_drop("DO RELEASE_LOCK(DATABASE())").await.unwrap();
}

/// Waits until a connection to this database is in `state`.
async fn until_state(admin: &mut Conn, state: &str) {
    let query = "SELECT 1 FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND STATE = ?";
    in_time(async {
        loop {
            match admin.exec_first::<u8, _, _>(query, (state,)).await {
                // MySQL 9 cannot list the processes while any of them has a binary parameter.
                Err(mysql_async::Error::Server(error)) if error.code == 3854 => {}
                found if found.as_ref().unwrap().is_some() => break,
                _ => {}
            }
        }
    })
    .await;
}

#[tokio::test]
async fn free_leases_go_and_held_leases_and_fences_stay() {
    let database = Database::new().await;
    let store = database.store().await;
    let mut admin = database.client().await;
    lead(&store, "held").await;
    assert_eq!(prune(&store).await, 0);
    assert_eq!(names(&mut admin, "lease").await, ["held"], "nothing to remove needs no floor");

    // More than two batches of expired leases, with tokens ahead of the clock.
    let row =
        |n| format!("(UNHEX(SHA2('job {n}', 256)), 'job {n}', {AHEAD} + {n}, NULL, '2001-01-01')");
    let rows: Vec<_> = (1..=1200).map(row).collect();
    let insert = format!(
        "INSERT INTO tenure_v1_lease (key_hash, name, token, nonce, expires_at) VALUES {}",
        rows.join(", ")
    );
    admin.query_drop(insert).await.unwrap();

    // Also add a free lock with a leader's value and a fence, a held lock with a high token, and a
    // free lock whose tokens are used up.
    lead(&store, "resigned").await;
    execute(&store, &name("resigned"), release(1)).await.unwrap();
    store.fences().unwrap().install(b"resigned", token(1)).await.unwrap();
    take(&store, "high").await;
    let raise = format!("UPDATE tenure_v1_lease SET token = {AHEAD} + 9000 WHERE name = 'high'");
    admin.query_drop(raise).await.unwrap();
    use_once(&store, "last").await;
    let exhaust = "UPDATE tenure_v1_lease SET token = 9223372036854775807 WHERE name = 'last'";
    admin.query_drop(exhaust).await.unwrap();

    // The 1,200 jobs and `resigned` go. The next token is above all of theirs.
    assert_eq!(prune(&store).await, 1201);
    assert_eq!(names(&mut admin, "lease").await, ["held", "high", "last", "tenure:floor"]);
    assert_eq!(names(&mut admin, "leader").await, ["held"]);
    assert_eq!(names(&mut admin, "fence").await, ["resigned"]);
    assert_eq!(
        execute(&store, &name("held"), renew(1)).await.unwrap(),
        Reply::Renewed { term: TTL }
    );
    assert_eq!(take(&store, "job 1200").await, AHEAD + 1201);

    // Pruning a lower token does not lower the floor. A lock may also be named `tenure:floor`.
    execute(&store, &name("held"), release(1)).await.unwrap();
    assert_eq!(prune(&store).await, 1);
    assert_eq!(take(&store, "tenure:floor").await, AHEAD + 1201);
    assert_eq!(take(&store, "job 7").await, AHEAD + 1201);
}

#[tokio::test]
async fn the_counters_of_free_get_locks_go() {
    let database = Database::new().await;
    let store = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    let mut admin = database.client().await;
    let [plain, hashed, free] =
        ["held", "held too", "free"].map(|lock| format!("{}/{lock}", database.name()));
    lead(&store, &plain).await;
    lead(&store, &hashed).await;
    lead(&store, &free).await;
    execute(&store, &name(&free), release(1)).await.unwrap();
    assert_eq!(use_once(&store, &free).await, 2);

    // A lease's leader stays, even if its token is below the counters' floor.
    lead(&database.store().await, "lease").await;
    admin.query_drop("UPDATE tenure_v1_leader SET token = 1 WHERE name = 'lease'").await.unwrap();

    assert_eq!(prune(&store).await, 1);
    assert_eq!(names(&mut admin, "counter").await, ["tenure:floor", &plain, &hashed]);
    assert_eq!(names(&mut admin, "leader").await, ["lease", &plain, &hashed]);
    assert_eq!(take(&store, &free).await, 3);
}

#[tokio::test]
async fn a_name_that_is_hashed_is_not_looked_up_as_it_is() {
    let database = Database::new().await;
    let store = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    let mut plain = database.client().await;
    plain.query_drop("DO GET_LOCK(CONCAT(DATABASE(), ' a'), 0)").await.unwrap();
    for end in ["x".repeat(4000).as_bytes(), b"\xff\0", b" a"] {
        let lock = LockName::new([database.name().as_bytes(), end].concat()).unwrap();
        for request in [acquire(1), release(1)] {
            execute(&store, &lock, request).await.unwrap();
        }
    }
    assert_eq!(prune(&store).await, 3);
}

/// The acquire stops after it has read the floor and before it has looked for its row.
#[tokio::test]
async fn an_acquire_that_has_read_the_floor_holds_up_the_prune() {
    for has_floor in [false, true] {
        let database = Database::new().await;
        let store = database.store().await;
        let pruner = database.store().await;
        let mut admin = database.client().await;
        if has_floor {
            use_once(&store, "earlier").await;
            prune(&store).await;
        }
        use_once(&store, "a").await;
        move_ahead_of_clock(&mut admin, "a").await;
        close_gate(&mut admin, "a").await;
        let (after, ()) = tokio::join!(take(&store, "a"), async {
            until_state(&mut admin, "User lock").await;
            let mut pruning = pruner.pruner().unwrap().prune();
            let blocked = async {
                if has_floor {
                    database.waits_for_row().await;
                } else {
                    until_state(&mut admin, "Waiting for table metadata lock").await;
                }
            };
            tokio::select! {
                result = &mut pruning => panic!("the prune did not wait: {result:?}"),
                () = blocked => {}
            }
            open_gate(&mut admin).await;
            pruning.await.unwrap();
        });
        assert_eq!(after, AHEAD + 1);
    }
}

#[tokio::test]
async fn what_changes_during_a_prune_stays() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let mut admin = database.client().await;
    use_once(&store, "earlier").await;
    prune(&store).await;
    for lock in ["free", "held again", "used again"] {
        use_once(&store, lock).await;
    }
    let changes = "
        UPDATE tenure_v1_lease SET expires_at = UTC_TIMESTAMP() + INTERVAL 1 HOUR
            WHERE name = 'held again';
        UPDATE tenure_v1_lease SET token = token + 1 WHERE name = 'used again';
        -- A new leader, as seen by a statement that began before its lease.
        INSERT INTO tenure_v1_leader SELECT UNHEX(SHA2('new', 256)), 'lease', 'new', token, '', 1, ''
            FROM tenure_v1_lease WHERE name = 'used again'";
    let (mut batch, mut step) = dialect::start(Kind::Lease, None);
    while let Step::Send(statement) = &step {
        if statement.text().starts_with("DELETE FROM tenure_v1_lease") {
            admin.query_drop(changes).await.unwrap();
        }
        let row: Option<(Vec<u8>, i64)> =
            admin.exec_first(statement.text(), parameters(statement)).await.unwrap();
        let done = Answer::done(admin.affected_rows(), admin.last_insert_id().unwrap_or(0));
        let cells =
            row.as_ref().map(|(key, token)| [sql::Cell::Text(key), sql::Cell::Integer(*token)]);
        step = batch.next(cells.as_ref().map_or(done, |cells| Answer::Row(cells)));
    }
    assert!(matches!(step, Step::Done(Ok(Some(batch))) if batch.removed == 1), "{step:?}");
    assert_eq!(names(&mut admin, "lease").await, ["held again", "tenure:floor", "used again"]);
    assert_eq!(names(&mut admin, "leader").await, ["new"]);
}

#[tokio::test]
async fn without_a_floor_a_slow_acquire_delays_no_new_name() {
    let database = Database::new().await;
    let slow = database.store().await;
    let other = database.store().await;
    let mut admin = database.client().await;
    close_gate(&mut admin, "slow").await;
    let lock = name("slow");
    let (first, second) = tokio::join!(execute(&slow, &lock, acquire(1)), async {
        until_state(&mut admin, "User lock").await;
        let second = execute(&other, &name("other"), acquire(1)).await;
        open_gate(&mut admin).await;
        second
    });
    first.and(second).unwrap();
    assert_eq!(names(&mut admin, "lease").await, ["other", "slow"]);
}

#[tokio::test]
async fn tokens_rise_while_clients_and_prunes_run_together() {
    let database = Database::ahead_of_clock().await;
    contend(&database, async || database.store().await).await;
    contend(&database, async || MySqlGetLockStore::connect(&database.url()).await.unwrap()).await;
}

async fn contend<S: Store>(database: &Database, connect: impl AsyncFn() -> S) {
    let locks = [0, 1, 2].map(|number| name(&format!("{}/{number}", database.name())));
    let highest = RefCell::new([0; 3]);
    let running = Cell::new(true);
    let client = async |number: u8| {
        let store = connect().await;
        let ask_with_retries = async |lock, request: RequestKind| loop {
            match execute(&store, lock, request).await {
                Err(error) if is_temporary(error.failure()) => {}
                reply => return reply.unwrap(),
            }
        };
        for index in (0..locks.len()).cycle().skip(number.into()).take(40) {
            if let Reply::Granted { token, .. } =
                ask_with_retries(&locks[index], acquire(number)).await
            {
                let before = std::mem::replace(&mut highest.borrow_mut()[index], token.get());
                assert!(token.get() > before, "{token:?} after {before}");
                assert_eq!(ask_with_retries(&locks[index], release(number)).await, Reply::Released);
            }
        }
    };
    let pruner = async || {
        let store = connect().await;
        let mut removed = 0;
        while running.get() {
            removed += prune(&store).await;
        }
        removed + prune(&store).await
    };
    let clients = async {
        join_all((1..=3).map(&client)).await;
        running.set(false);
    };
    let ((), first, second) = tokio::join!(clients, pruner(), pruner());
    assert!(first + second >= 3, "{first} + {second}");
}

const fn is_temporary(failure: Failure) -> bool {
    matches!(failure, Failure::Refused { permanent: false, .. })
}

#[tokio::test]
async fn only_the_pruner_needs_more_privileges_and_no_table_is_added() {
    let database = Database::new().await;
    let mut admin = database.client().await;
    let user = database.name();
    let setup = format!(
        "DROP TABLE tenure_v1_leader, tenure_v1_counter, tenure_v1_fence; CREATE USER {user};
        GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease TO {user}"
    );
    admin.query_drop(setup).await.unwrap();
    let url = database.url().replace("root@", &format!("{user}@"));
    let store = MySqlStore::connect(&url).await.unwrap();
    use_once(&store, "a").await;
    move_ahead_of_clock(&mut admin, "a").await;
    let error = store.pruner().unwrap().prune().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Permission, "{error}");
    assert!(error.to_string().contains("LOCK TABLES"), "{error}");

    assert_eq!(prune(&database.store().await).await, 1);
    assert_eq!(use_once(&store, "a").await, AHEAD + 1, "a connected client uses the new floor");

    let grants = format!("GRANT SELECT, INSERT, UPDATE, DELETE, LOCK TABLES ON {user}.* TO {user}");
    admin
        .query_drop(format!("DELETE FROM tenure_v1_lease WHERE name <> 'a'; {grants}"))
        .await
        .unwrap();
    assert_eq!(prune(&MySqlStore::connect(&url).await.unwrap()).await, 1);
}

/// The acquire of release 0.1.0, without its check for a read-only server.
const OLD_ACQUIRE: &str = "
INSERT INTO tenure_v1_lease (key_hash, name, token, nonce, expires_at)
VALUES (UNHEX(SHA2('a', 256)), 'a', LAST_INSERT_ID(1), 'old', UTC_TIMESTAMP(6) + INTERVAL 1 HOUR)
ON DUPLICATE KEY UPDATE
    token = token + (token < LAST_INSERT_ID(IF(expires_at <= UTC_TIMESTAMP(6), token + 1, 0))),
    nonce = IF(expires_at <= UTC_TIMESTAMP(6), 'old', nonce),
    expires_at = IF(expires_at <= UTC_TIMESTAMP(6), UTC_TIMESTAMP(6) + INTERVAL 1 HOUR, expires_at)";

#[tokio::test]
async fn a_client_that_knows_no_floor_still_shares_the_lock() {
    let database = Database::new().await;
    let store = database.store().await;
    let mut old = database.client().await;
    old.query_drop(SESSION).await.unwrap();
    use_once(&store, "earlier").await;
    prune(&store).await;
    let held = take(&store, "a").await;
    old.query_drop(OLD_ACQUIRE).await.unwrap();
    assert_eq!(old.last_insert_id(), None, "it is refused");
    execute(&store, &name("a"), release(1)).await.unwrap();
    old.query_drop(OLD_ACQUIRE).await.unwrap();
    assert_eq!(old.last_insert_id(), Some(held + 1), "it counts on from a clock token");
    assert!(matches!(execute(&store, &name("a"), acquire(2)).await.unwrap(), Reply::Busy { .. }));
}
