//! Tests of pruning, which deletes the rows of free locks without letting a token go back.
//!
//! The *floor* is a table-wide value: the lowest token of any lock that has no row. Pruning first
//! raises it above the tokens of the rows that it will delete. It matters only if tokens are ahead
//! of the clock, so most tests start there.

use std::{cell::Cell, time::Duration};

use futures_util::future::join_all;
use tenure_core::{Leader, Reply, RequestKind, Token};
use tenure_dialects::{
    postgres::{batches, lease},
    sql::{Statement, Step, Value},
};
use tenure_postgres::{
    PostgresStore,
    tokio_postgres::{
        Client, Error,
        types::{ToSql, Type},
    },
};
use tenure_servers::postgres;
use tenure_store::{ErrorKind, Fences as _, Leaders as _, Store};

use crate::{advisory::held, asking::*, database::Database};

/// The privileges that an ordinary client needs.
const CLIENT: &str = "GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease, tenure_v1_leader TO ROLE;";
/// The further privilege that pruning needs.
const PRUNER: &str = "GRANT DELETE ON tenure_v1_lease, tenure_v1_leader TO ROLE";

/// Prunes, and returns the number of leases that were removed.
async fn prune(store: &impl Store) -> u64 {
    store.pruner().unwrap().prune().await.unwrap()
}

/// Acquires and releases `lock`, and returns the token.
async fn use_once(store: &PostgresStore, lock: &str) -> u64 {
    let reply = execute(store, &name(lock), acquire(1)).await.unwrap();
    let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
    execute(store, &name(lock), release(1)).await.unwrap();
    token.get()
}

fn leader(token: Token) -> Leader {
    Leader { nonce: nonce(1), token, edition: 1 }
}

#[tokio::test]
async fn free_leases_go_and_held_leases_and_fences_stay() {
    let database = Database::new().await;
    let store = database.store().await;
    let advisory = database.advisory().await;
    assert_eq!(prune(&store).await, 0);
    for lock in ["held", "expired"].map(name) {
        let token = acquired(&store, &lock, 1).await;
        store.proclaim(&lock, leader(token), b"here").await.unwrap();
    }
    let drawn = held(1, execute(&advisory, &name("expired"), acquire(1)).await);
    advisory.proclaim(&name("expired"), leader(drawn), b"here").await.unwrap();
    store.install(b"expired", token(1)).await.unwrap();
    // More than one page, with the highest token on the first.
    database
        .run(&format!(
            "UPDATE tenure_v1_lease SET expires_at = now() WHERE name = 'expired';
             INSERT INTO tenure_v1_lease SELECT sha256(n::text::bytea), n, 1, NULL, '-infinity'
             FROM generate_series(1, 6000) AS n;
             INSERT INTO tenure_v1_lease VALUES
                 (decode(repeat('01', 32), 'hex'), 'highest', {AHEAD} + 40, NULL, '-infinity'),
                 (sha256('high and held'), 'high and held', {AHEAD} + 900, 'x', 'infinity')",
        ))
        .await;

    // The 6,000 free rows, `highest` and `expired` go. Two held leases and the floor's row stay.
    assert_eq!(prune(&store).await, 6002);
    assert_eq!(prune(&store).await, 0);
    assert_eq!(database.number("SELECT count(*) FROM tenure_v1_lease").await, 3);
    assert_eq!(database.number("SELECT count(*) FROM tenure_v1_leader").await, 2);
    assert_eq!(database.number("SELECT count(*) FROM tenure_v1_fence").await, 1);
    assert_eq!(
        execute(&store, &name("held"), renew(1)).await.unwrap(),
        Reply::Renewed { term: TTL }
    );
    assert!(store.look(&name("held")).await.unwrap().is_some());

    // A pruned name continues above the highest pruned token.
    assert_eq!(use_once(&store, "expired").await, AHEAD + 41);
    assert_eq!(prune(&store).await, 1);
    assert_eq!(use_once(&store, "expired").await, AHEAD + 42);
}

#[tokio::test]
async fn only_the_pruning_user_needs_another_privilege() {
    let database = Database::ahead_of_clock().await;
    let client =
        PostgresStore::connect(&database.url_of_role("client", CLIENT).await).await.unwrap();
    let url = database.url_of_role("pruner", &format!("{CLIENT}{PRUNER}")).await;
    assert_eq!(use_once(&client, "a").await, AHEAD + 1);
    let error = client.pruner().unwrap().prune().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Permission);
    assert!(error.to_string().contains("DELETE on tenure_v1_lease"), "{error}");
    assert_eq!(prune(&PostgresStore::connect(&url).await.unwrap()).await, 1);
    assert_eq!(use_once(&client, "a").await, AHEAD + 2);
}

/// An acquire reads the floor and stalls before its insert. Meanwhile the name is used and pruned.
#[tokio::test]
async fn pruning_waits_for_an_acquire_that_has_read_the_old_floor() {
    let database = Database::ahead_of_clock().await;
    let slow = database.store().await;
    let fast = database.store().await;
    let gate = database.client().await;
    let url = database.url_of_role("pruner", &format!("{CLIENT}{PRUNER}")).await;
    let pruner = PostgresStore::connect(&url).await.unwrap();

    // A trigger stalls the insert of attempt 9 for as long as `gate` holds advisory lock 1.
    gate.batch_execute(
        "CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0
         AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END';
         CREATE TRIGGER stall BEFORE INSERT ON tenure_v1_lease FOR EACH ROW
         WHEN (get_byte(NEW.nonce, 0) = 9) EXECUTE FUNCTION stall();
         SELECT pg_advisory_lock(1)",
    )
    .await
    .unwrap();
    let lock = name("a");
    let (reply, ()) = tokio::join!(execute(&slow, &lock, acquire(9)), async {
        database.waits_for("advisory").await;
        assert_eq!(use_once(&fast, "a").await, AHEAD + 1);
        let error = pruner.pruner().unwrap().prune().await.unwrap_err();
        assert!(error.to_string().contains("running for more than"), "{error}");
        gate.batch_execute("SELECT pg_advisory_unlock(1)").await.unwrap();
    });
    assert_eq!(reply.unwrap(), granted(9, AHEAD + 2));
}

#[tokio::test]
async fn pruning_waits_for_no_idle_writer_reader_or_user_of_another_table() {
    let database = Database::new().await;
    let store = database.store().await;
    use_once(&store, "locked").await;
    use_once(&store, "free").await;
    let snapshot = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM tenure_v1_lease;
                    SELECT tenure_admit('a', 1)";
    let idle = database.client().await;
    let reader = database.client().await;
    idle.batch_execute("BEGIN; UPDATE tenure_v1_lease SET name = name WHERE name = 'locked'")
        .await
        .unwrap();
    reader.batch_execute(snapshot).await.unwrap();
    assert_eq!(prune(&store).await, 1);
}

/// The row is used again after the floor was raised, so the floor does not cover its token.
#[tokio::test]
async fn a_lease_that_is_used_during_pruning_keeps_its_row() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let writer = database.client().await;
    use_once(&store, "a").await;
    let begin = "BEGIN ISOLATION LEVEL REPEATABLE READ; DELETE FROM tenure_v1_lease WHERE false";
    let later = database.client().await;
    writer.batch_execute(begin).await.unwrap();
    let (removed, ()) = tokio::join!(prune(&store), async {
        database.waits_for("PgSleep").await;
        assert_eq!(use_once(&store, "a").await, AHEAD + 2);
        // It began after the floor was raised, so pruning does not wait for it.
        later.batch_execute(begin).await.unwrap();
        writer.batch_execute("COMMIT").await.unwrap();
    });
    assert_eq!(removed, 0);
    assert_eq!(use_once(&store, "a").await, AHEAD + 3);
}

/// Behind a transaction pooler, the server's default isolation level applies.
#[tokio::test]
async fn an_acquire_whose_snapshot_is_older_than_the_floor_fails() {
    let database = Database::new().await;
    let store = database.store().await;
    let client = database.client().await;
    let rows = [batches::acquire(b"a", nonce(2), TTL, 0).unwrap()];
    let (_, Step::Send(alone)) = lease::start(b"a", acquire(2), TTL) else { panic!() };
    let (_, Step::Send(batch)) = batches::acquire_many(&rows, &[], b"a", TTL, drop) else {
        panic!()
    };
    // The first prune creates the floor, and the second updates it.
    for statement in [alone, batch] {
        client.batch_execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1").await.unwrap();
        use_once(&store, "a").await;
        assert_eq!(prune(&store).await, 1);
        let error = send(&client, &statement).await.unwrap_err();
        assert_eq!(error.code().unwrap().code(), "40001");
        client.batch_execute("ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ").await.unwrap();
        send(&client, &statement).await.unwrap();
        client.batch_execute("ROLLBACK").await.unwrap();
    }
}

/// Sends one of the dialect's statements on a plain client.
pub(crate) async fn send(client: &Client, statement: &Statement<'_>) -> Result<(), Error> {
    let values: Vec<_> = statement.values().collect();
    let typed: Vec<(&(dyn ToSql + Sync), _)> = values
        .iter()
        .map(|value| match value {
            Value::Integer(number) => (number as _, Type::INT8),
            Value::Bytes(bytes) => (bytes as _, Type::BYTEA),
            Value::Text(_) | _ => panic!("{value:?}"),
        })
        .collect();
    client.query_typed(statement.text(), &typed).await.map(drop)
}

#[tokio::test]
async fn tokens_rise_while_clients_lock_and_prune_at_once() {
    let database = Database::ahead_of_clock().await;
    let pool = postgres::pool(database.port(), &[("pool_mode", "transaction")]).unwrap();
    let pooled = PostgresStore::connect(&database.url_at(pool.port())).await.unwrap();
    let stores = [database.store().await, database.store().await, pooled];
    let locks = ["a", "b", "c", "d", "e", "f"].map(|lock| (name(lock), Cell::new(0)));
    let removed = Cell::new(0);
    let workers =
        stores.iter().zip(1..).flat_map(|client| locks.iter().map(move |one| (client, one)));
    let working = join_all(workers.map(async |((store, client), (lock, last))| {
        let request = RequestKind::Acquire { nonce: nonce(client), term: TTL * 9, block: false };
        while removed.get() < 20 {
            if let Ok(Reply::Granted { token, .. }) = execute(store, lock, request).await {
                assert!(last.replace(token.get()) < token.get());
                while execute(store, lock, release(client)).await.is_err() {}
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }));
    let pruning = join_all(stores[1..].iter().map(async |store| {
        while removed.get() < 20 {
            match store.pruner().unwrap().prune().await {
                Ok(count) => removed.set(removed.get() + count),
                Err(error) => assert_eq!(error.code(), Some("55P03"), "{error}"),
            }
        }
    }));
    in_time(async { tokio::join!(working, pruning) }).await;
}

#[tokio::test]
async fn the_advisory_store_removes_the_leader_values_of_free_locks() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let leases = database.store().await;
    for lock in ["held", "free"].map(name) {
        let drawn = held(1, execute(&store, &lock, acquire(1)).await);
        store.proclaim(&lock, leader(drawn), b"here").await.unwrap();
    }
    execute(&store, &name("free"), release(1)).await.unwrap();
    // Only key and kind tell the rows apart.
    let token = acquired(&leases, &name("free"), 1).await;
    database.run(&format!("UPDATE tenure_v1_leader SET token = {token}")).await;
    leases.proclaim(&name("free"), leader(token), b"here").await.unwrap();
    let elsewhere = Database::new().await;
    let other = elsewhere.advisory().await;
    held(1, execute(&other, &name("free"), acquire(1)).await);
    assert_eq!(in_time(prune(&store)).await, 1);
    assert_eq!(
        database.number("SELECT count(*) FROM tenure_v1_leader WHERE name = 'held'").await,
        1
    );
    assert!(leases.look(&name("free")).await.unwrap().is_some());
}
