//! A holder that changes the schema while others wait for its advisory lock.

use tenure_dialects::sql::Key;
use tenure_postgres::{PostgresAdvisoryStore, init};
use tenure_servers::postgres;

use crate::{
    advisory::held,
    asking::*,
    database::{client, url},
};

/// `CREATE INDEX CONCURRENTLY` waits for older statements, including that of a waiter for the lock.
/// The holder runs it in the session that holds the lock, so if the waiter's statement stayed open,
/// the server would detect a deadlock and abort one of the two.
#[tokio::test]
async fn a_waiter_lets_the_holder_create_an_index_concurrently() {
    let server = postgres::start(&[("deadlock_timeout", "400ms")]).unwrap();
    let url = url(server.port(), "postgres");
    init(&url).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&url).await.unwrap();
    let lock = name("migrate");
    let holder = client(&url).await;
    let number = Key::of(b"migrate").number();
    holder.batch_execute("CREATE TABLE t (a bigint)").await.unwrap();
    holder.execute("SELECT pg_advisory_lock($1)", &[&number]).await.unwrap();

    // The holder builds each index, and finally unlocks, while the waiter is waiting at the server.
    let migration = async {
        let waiting = "SELECT FROM pg_stat_activity WHERE wait_event = 'advisory'";
        for _ in 0..3 {
            while holder.query(waiting, &[]).await.unwrap().is_empty() {}
            holder.batch_execute("CREATE INDEX CONCURRENTLY ON t (a)").await.unwrap();
        }
        while holder.query(waiting, &[]).await.unwrap().is_empty() {}
        holder.execute("SELECT pg_advisory_unlock($1)", &[&number]).await.unwrap();
    };
    let waiter = async { held(1, execute_within(&store, &lock, wait(1), None).await) };
    in_time(async { tokio::join!(migration, waiter) }).await;

    execute(&store, &lock, release(1)).await.unwrap();
    let left = holder.query("SELECT FROM pg_locks WHERE locktype = 'advisory'", &[]).await;
    assert_eq!(left.unwrap().len(), 0, "the lock was taken once");
}
