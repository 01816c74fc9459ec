//! The fence on a Galera cluster whose two nodes both take writes.

use tenure_mysql::{
    init,
    mysql_async::{self, Conn, prelude::Queryable as _},
};
use tenure_servers::{Server, galera};

use crate::{
    asking::in_time,
    checks::Check,
    database::{client, url},
};

/// Galera reports a conflict with another node as a deadlock.
const DEADLOCK: u16 = 1213;

const OLD_TOKEN: u64 = 33;
const NEW_TOKEN: u64 = 34;

#[tokio::test]
#[ignore = "part of the long suite"]
async fn a_node_that_lags_does_not_commit_an_old_holder() {
    let [lagging, current] = galera::start_pair().unwrap();
    let mut admin = client(&url(lagging.port(), "mysql")).await;

    for check in Check::ALL {
        let database = format!("test_{check:?}");
        admin.query_drop(format!("CREATE DATABASE {database}")).await.unwrap();
        init(&url(lagging.port(), &database)).await.unwrap();
        old_holder_follows_its_successor(check, &lagging, &current, &database).await;
    }
}

async fn old_holder_follows_its_successor(
    check: Check,
    lagging: &Server,
    current: &Server,
    database: &str,
) {
    let mut old = client(&url(lagging.port(), database)).await;
    let tables = "CREATE TABLE payments (token BIGINT PRIMARY KEY);
        CREATE TABLE gate (id INT PRIMARY KEY)";
    old.query_drop(tables).await.unwrap();
    check.install(&mut old, OLD_TOKEN).await;

    let mut new = client(&url(current.port(), "mysql")).await;
    // With this setting, a statement first waits for what the other node has committed.
    new.query_drop("SET wsrep_sync_wait = 7; SELECT 1").await.unwrap();
    new.query_drop(format!("USE {database}")).await.unwrap();

    // The lagging node applies nothing after the write to the locked table.
    let mut gate = client(&url(lagging.port(), database)).await;
    gate.query_drop("LOCK TABLES gate WRITE").await.unwrap();
    new.query_drop("INSERT INTO gate VALUES (1)").await.unwrap();

    check.install(&mut new, NEW_TOKEN).await;
    pay(check, &mut new, NEW_TOKEN).await;
    new.query_drop("COMMIT").await.unwrap();

    // The old holder's node has not seen the new token, so only the commit can fail.
    pay(check, &mut old, OLD_TOKEN).await;
    let sent_before = sent_transactions(&mut gate).await;
    let (committed, ()) = tokio::join!(old.query_drop("COMMIT"), async {
        in_time(async { while sent_transactions(&mut gate).await == sent_before {} }).await;
        gate.query_drop("UNLOCK TABLES").await.unwrap();
    });

    let is_refused =
        matches!(&committed, Err(mysql_async::Error::Server(error)) if error.code == DEADLOCK);
    assert!(is_refused, "{check:?}: {committed:?}");
    let payments: Vec<u64> = new.query("SELECT token FROM payments").await.unwrap();
    assert_eq!(payments, [NEW_TOKEN], "{check:?}");
}

/// Begins a transaction that pays under `token`, and leaves it open.
async fn pay(check: Check, client: &mut Conn, token: u64) {
    assert!(check.admits(client, token).await, "{check:?}");
    client.exec_drop("INSERT INTO payments VALUES (?)", (token,)).await.unwrap();
}

/// Returns how many transactions the client's node has sent to the cluster.
async fn sent_transactions(client: &mut Conn) -> String {
    let status = client.query_first("SHOW STATUS LIKE 'wsrep_replicated'").await.unwrap();
    let (_, count): (String, String) = status.unwrap();
    count
}
