//! Advisory locks belong to a database, but their token counter belongs to a schema. Two counters
//! in one database could give the same lock tokens that go back, so these tests check that only one
//! is ever used.

use tenure_postgres::{PgXactLock, PostgresAdvisoryStore, PostgresStore, init};
use tenure_store::{ConnectError, Store as _};

use crate::{advisory::held, asking::*, database::Database};

/// Creates the schema `other`, and returns its URL.
async fn other_schema(database: &Database) -> String {
    database.client().await.batch_execute("CREATE SCHEMA other").await.unwrap();
    format!("{}?options=-csearch_path%3Dother", database.url())
}

/// Returns the message with which the advisory store refuses to connect.
async fn refusal(url: &str) -> String {
    let connected = PostgresAdvisoryStore::connect(url).await;
    let Err(ConnectError::Unsafe(text)) = connected else { panic!("{connected:?}") };
    text
}

#[tokio::test]
async fn a_second_counter_is_refused_for_advisory_locks_only() {
    let database = Database::new().await;
    let admin = database.client().await;
    let other = other_schema(&database).await;
    init(&other).await.unwrap();
    let role = format!("stranger_{}", database.name());
    admin.batch_execute(&format!("CREATE ROLE {role} LOGIN")).await.unwrap();
    let unprivileged = database.url().replace("postgres@", &format!("{role}@"));

    // With a counter in each of two schemas, every user is refused advisory locks.
    for url in [&database.url(), &other, &unprivileged] {
        let text = refusal(url).await;
        assert!(text.contains("DROP SEQUENCE") && text.contains("other, public"), "{text}");
    }

    // Leases still work, separately in each schema.
    for (url, schema) in [(&database.url(), "schema public"), (&other, "schema other")] {
        let store = PostgresStore::connect(url).await.unwrap();
        acquired(&store, &name("a"), 1).await;
        let scope = store.scope().unwrap();
        assert!(
            scope.starts_with(schema) && scope.contains("advisory locks are refused"),
            "{scope}"
        );
    }

    // Advisory locks work again once the second counter is dropped.
    admin.batch_execute("DROP SEQUENCE other.tenure_v1_token").await.unwrap();
    let scope = format!(
        "database {} at 127.0.0.1:{}, token counter in schema public",
        database.name(),
        database.port()
    );
    assert_eq!(database.advisory().await.scope(), Some(&*scope));
}

#[tokio::test]
async fn init_adds_no_counter_beside_one_that_is_in_use() {
    let database = Database::new().await;
    let other = other_schema(&database).await;
    let refused = init(&other.replace("postgres:", "postgres+advisory:")).await;
    assert!(matches!(refused, Err(ConnectError::Unsafe(_))), "{refused:?}");

    // After the first counter has been used, `init` creates only the lease tables in `other`.
    let first = held(1, execute(&database.advisory().await, &name("a"), acquire(1)).await);
    init(&other).await.unwrap();
    assert!(held(1, execute(&database.advisory().await, &name("b"), acquire(1)).await) > first);
    for url in [other.clone(), format!("{other},public")] {
        assert!(refusal(&url).await.contains("token counter in schema public"));
    }
    let leases = PostgresStore::connect(&other).await.unwrap();
    acquired(&leases, &name("a"), 1).await;
}

#[tokio::test]
async fn a_counter_created_later_is_noticed_by_the_next_session() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let lock = name("a");
    held(1, execute(&store, &lock, acquire(1)).await);
    let second = "CREATE SCHEMA other; CREATE SEQUENCE other.tenure_v1_token";
    database.client().await.batch_execute(second).await.unwrap();
    let error = execute(&store, &lock, acquire(2)).await.unwrap_err();
    assert!(error.to_string().contains("more than one schema"), "{error}");
}

#[tokio::test]
async fn a_transaction_lock_takes_its_token_from_the_only_counter_of_its_database() {
    let database = Database::new().await;
    let elsewhere = Database::new().await;
    init(&other_schema(&database).await).await.unwrap();
    let mut client = database.client().await;
    let tx = client.transaction().await.unwrap();
    let lock = PgXactLock::try_acquire(&tx, &name("a")).await.unwrap().unwrap();
    for (database, cause) in
        [(&database, "more than one schema"), (&elsewhere, "different databases")]
    {
        let error = lock.token(&database.store().await).await.unwrap_err();
        assert!(error.to_string().contains(cause), "{error}");
    }
}

#[tokio::test]
async fn init_adds_no_counter_beside_an_unused_one_that_is_for_advisory_locks() {
    let database = Database::new().await;
    init(&database.url().replace("postgres:", "postgres+advisory:")).await.unwrap();
    init(&other_schema(&database).await).await.unwrap();
    held(1, execute(&database.advisory().await, &name("a"), acquire(1)).await);
}
