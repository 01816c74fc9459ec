//! Tenure's entries in `pg_stat_statements` must not grow with its keys, tokens or waiters.

use std::time::SystemTime;

use tenure_core::Nonce;
use tenure_dialects::postgres::marks::{Bucket, Marks};
use tenure_postgres::{PostgresStore, init, lock_transaction, tokio_postgres::Client};
use tenure_servers::postgres;
use tenure_store::{HolderInfo, HolderRecord, LockName, RecordedGrant, Store as _};

use crate::{asking::token, database, fenced::SHORT};

async fn count(client: &Client, table: &str) -> i64 {
    client.query_one(&format!("SELECT count(*) FROM {table}"), &[]).await.unwrap().get(0)
}

/// Writes and erases `size` holder records in one request each.
async fn record_holders(store: &PostgresStore, client: &Client, size: u16) {
    let grant = |number| RecordedGrant {
        lock: LockName::new(format!("job:{size}:{number}")).unwrap(),
        nonce: Nonce::from_bytes([7; 16]),
        token: token(size.into()),
    };
    let grants: Vec<_> = (0..size).map(grant).collect();
    let info = HolderInfo::new("host".into(), 7, None, SystemTime::UNIX_EPOCH);
    let record = |grant| HolderRecord { grant, ttl: SHORT, info: info.clone() };
    let records: Vec<_> = grants.iter().cloned().map(record).collect();

    let backend = store.admin().unwrap().default_records().unwrap();
    backend.write(&records).await.unwrap();
    assert_eq!(count(client, "tenure_v1_holder").await, i64::from(size));
    backend.erase(&grants).await.unwrap();
    assert_eq!(count(client, "tenure_v1_holder").await, 0);
}

/// Takes `size` marks in one statement, and drops them in another.
async fn mark_locks(client: &Client, size: u16) {
    let mut marks = Marks::default();
    for wanted in [size, 0] {
        let change = marks.plan((0..wanted.into()).filter_map(Bucket::new).collect());
        let reply: String = client.query_one(&change.to_string(), &[]).await.unwrap().get(0);
        assert_eq!(reply, "t".repeat(size.into()));
        let _ = marks.settle(&change, Some(reply.as_bytes()));
    }
}

#[tokio::test]
async fn records_marks_and_locks_add_no_entries() {
    let server = postgres::start(&[("shared_preload_libraries", "pg_stat_statements")]).unwrap();
    let url = database::url(server.port(), "postgres");
    init(&url).await.unwrap();
    let store = PostgresStore::connect(&url).await.unwrap();
    let mut client = database::client(&url).await;
    client.batch_execute("CREATE EXTENSION pg_stat_statements").await.unwrap();

    let mut entries = Vec::new();
    for size in 1..=5 {
        record_holders(&store, &client, size).await;
        mark_locks(&client, size).await;

        let transaction = client.transaction().await.unwrap();
        lock_transaction(&transaction, i64::from(size)).await.unwrap();
        transaction.commit().await.unwrap();

        // The store's other statements depend on time.
        let ours = "pg_stat_statements WHERE query ~ 'tenure_v1_holder|advisory'";
        entries.push(count(&client, ours).await);
    }
    assert_eq!(entries, [entries[0]; 5]);
}
