//! Tests that run on MariaDB, and on MySQL when `TENURE_TEST_MYSQL` names its `bin` folder.
//!
//! `GET_LOCK` names are server-wide, but each database has its own table of token counters. So a
//! name must be *counted* in only one database, or its tokens could go back.

mod admin;
mod clock_tokens;
mod errors;
mod fenced;
mod prune;
mod readers;
mod statements;

use tenure_core::{Failure, Leader, Promise, Reply};
use tenure_mysql::{
    MySqlGetLockStore, MySqlStore, init,
    mysql_async::{Conn, Row, prelude::Queryable as _},
};
use tenure_servers::{Server, mariadb};
use tenure_store::{ConnectError, Failover, Store, StoreError};

use crate::{
    asking::*,
    database::{Database, client, url},
};

/// Starts a server with the empty databases `one`, `two` and `three`.
async fn server(options: &[&str]) -> (Server, Conn) {
    let server = mariadb::start(options).unwrap();
    let mut admin = client(&url(server.port(), "mysql")).await;
    for database in ["one", "two", "three"] {
        admin.query_drop(format!("CREATE DATABASE {database}")).await.unwrap();
    }
    (server, admin)
}

fn get_lock_url(server: &Server, login: &str, database: &str) -> String {
    format!("mysql+getlock://{login}@127.0.0.1:{}/{database}", server.port())
}

/// Acquires and releases `lock`, and returns the token.
async fn use_once(store: &impl Store, lock: &str) -> Result<u64, StoreError> {
    let reply = execute(store, &name(lock), acquire(1)).await?;
    let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
    execute(store, &name(lock), release(1)).await.unwrap();
    Ok(token.get())
}

/// Checks that `error` is a permanent refusal whose message contains `words`.
fn assert_refused(error: &StoreError, words: &str) {
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None }, "{error}");
    assert!(error.to_string().contains(words), "{error}");
}

#[tokio::test]
async fn the_self_check_works_while_another_connection_sends_binary_data() {
    let (server, mut admin) = server(&["--log-bin=log", "--sync-binlog=1"]).await;
    let url = url(server.port(), "one");
    init(&url).await.unwrap();

    // Another connection waits in a statement with a 4-byte character while the stores connect.
    admin.query_drop("DO GET_LOCK('gate', 0)").await.unwrap();
    let mut other = client(&url).await;
    let id = other.id();
    let waiting = other.query_drop("SELECT GET_LOCK('gate', 60), '\u{1f512}'");
    let (waited, ()) = tokio::join!(waiting, async {
        // Column 0 of the process list is the connection's ID, and column 6 is its state.
        let waits =
            |row: &Row| row.get(0) == Some(id) && row.get(6) == Some(Some("User lock".to_owned()));
        in_time(async {
            while !admin.query("SHOW PROCESSLIST").await.unwrap().iter().any(waits) {}
        })
        .await;
        let store = MySqlStore::connect(&url).await.unwrap();
        assert_eq!(store.guarantees().failover, Failover::Impossible);
        assert_eq!(store.guarantees().findings, []);
        MySqlGetLockStore::connect(&url).await.unwrap();
        admin.query_drop("DO RELEASE_LOCK('gate')").await.unwrap();
    });
    waited.unwrap();
}

#[tokio::test]
async fn a_get_lock_name_is_counted_in_one_database_only() {
    let (server, mut admin) = server(&[]).await;
    let [one, two] = ["one", "two"].map(|database| get_lock_url(&server, "root", database));
    init(&one).await.unwrap();
    // The first store connects before the second counter table exists.
    let first = MySqlGetLockStore::connect(&one).await.unwrap();
    init(&two).await.unwrap();
    let second = MySqlGetLockStore::connect(&two).await.unwrap();
    assert_eq!(second.guarantees().findings, []);
    let scope = second.scope().unwrap();
    assert!(scope.contains("`two`") && scope.contains("`one`"), "{scope}");

    // Each name belongs to the database that counted it first, and the other one refuses it.
    assert_eq!(use_once(&first, "a").await.unwrap(), 1);
    assert_eq!(use_once(&second, "b").await.unwrap(), 1);
    assert_refused(&use_once(&second, "a").await.unwrap_err(), "database `one`");
    assert_refused(&use_once(&first, "b").await.unwrap_err(), "database `two`");
    assert_eq!(use_once(&first, "a").await.unwrap(), 2, "the refusal left nothing behind");
    let third = MySqlGetLockStore::connect(&two).await.unwrap();
    let [finding] = &third.guarantees().findings[..] else { panic!("{third:?}") };
    assert!(finding.text.contains("`one`"), "{finding}");

    // If an older release has counted the name in both, it is refused until one row is deleted.
    let copy = "INSERT IGNORE INTO two.tenure_v1_counter SELECT * FROM one.tenure_v1_counter";
    admin.query_drop(copy).await.unwrap();
    assert_refused(&use_once(&third, "a").await.unwrap_err(), "database `one`");
    admin.query_drop("DELETE FROM one.tenure_v1_counter").await.unwrap();
    assert_eq!(use_once(&third, "a").await.unwrap(), 3);

    // For `GET_LOCK`, `init` refuses to add a counter table beside one that is in use. For leases,
    // it works in every database.
    init(&one).await.unwrap();
    let refused = init(&get_lock_url(&server, "root", "three")).await;
    let Err(ConnectError::Unsafe(text)) = refused else { panic!("{refused:?}") };
    assert!(text.contains("`two`"), "{text}");
    let tables: Vec<String> = admin.query("SHOW TABLES FROM three").await.unwrap();
    assert_eq!(tables, [""; 0]);
    for database in ["one", "two", "three"] {
        let url = url(server.port(), database);
        init(&url).await.unwrap();
        let leases = MySqlStore::connect(&url).await.unwrap();
        assert_eq!(leases.guarantees().findings, []);
        assert!(leases.scope().unwrap().contains(database));
        use_once(&leases, "a").await.unwrap();
    }

    // A database's name is quoted in statements, and escaped in messages.
    admin.query_drop("CREATE DATABASE `a``; b\u{1b}`").await.unwrap();
    let odd = url(server.port(), "a%60;%20b%1B");
    init(&odd).await.unwrap();
    use_once(&MySqlGetLockStore::connect(&odd).await.unwrap(), "c").await.unwrap();
    assert_refused(&use_once(&first, "c").await.unwrap_err(), "a`; b\\u{1b}");
}

#[tokio::test]
async fn users_with_least_privileges_notice_each_others_counter_when_they_contend() {
    let (server, mut admin) = server(&[]).await;

    // Each database gets a user with exactly the privileges that the store's page lists.
    let page = include_str!("../../../../../docs/stores/mysql.md");
    let grants = page.split("CREATE USER").nth(1).unwrap().split("```").next().unwrap();
    let grants: String = grants.lines().map(|line| line.split("--").next().unwrap()).collect();
    let mut stores = Vec::new();
    for database in ["one", "two"] {
        init(&url(server.port(), database)).await.unwrap();
        let grants = grants.replace("locker", database);
        admin.query_drop(format!("USE {database}; CREATE USER{grants}")).await.unwrap();
        // On MySQL the first login uses the full caching_sha2_password exchange.
        let url = get_lock_url(&server, &format!("{database}:password"), database);
        stores.push(MySqlGetLockStore::connect(&url).await.unwrap());
        let leases = MySqlStore::connect(&url).await.unwrap();
        let lock = name("lease");
        let leader =
            Leader { nonce: nonce(1), token: acquired(&leases, &lock, 1).await, edition: 1 };
        leases.leaders().unwrap().proclaim(&lock, leader, b"here").await.unwrap();
        leases.fences().unwrap().install(b"orders", token(1)).await.unwrap();
    }
    let [first, second] = &stores[..] else { unreachable!() };
    let lock = name("a");
    let granted = Reply::Granted { nonce: nonce(1), token: token(1), promise: Promise::Session };
    assert_eq!(execute(first, &lock, acquire(1)).await.unwrap(), granted);
    assert_refused(&execute(second, &lock, acquire(2)).await.unwrap_err(), "another database");
    execute(first, &lock, release(1)).await.unwrap();

    // A counter that is visible but not readable does not stop other locks.
    admin.query_drop("GRANT INSERT ON one.tenure_v1_counter TO two").await.unwrap();
    use_once(second, "b").await.unwrap();
    admin.query_drop("GRANT SELECT ON one.tenure_v1_counter TO two").await.unwrap();
    assert_refused(&use_once(second, "a").await.unwrap_err(), "database `one`");
}

#[tokio::test]
async fn every_table_must_use_innodb_on_every_connection() {
    let database = Database::new().await;
    let mut admin = database.client().await;
    let store = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    for table in ["lease", "counter", "fence", "leader"] {
        let alter = format!("ALTER TABLE tenure_v1_{table} ENGINE =");
        admin.query_drop(format!("{alter} MyISAM")).await.unwrap();
        let refused = MySqlStore::connect(&database.url()).await;
        let Err(ConnectError::Unsafe(text)) = refused else { panic!("{table}: {refused:?}") };
        assert!(text.contains(&format!("{alter} InnoDB")), "{text}");
        // This store opens its connection for inspections only now.
        let error = store.inspect(&name("a")).await.unwrap_err();
        assert!(error.to_string().contains(&alter), "{error}");
        admin.query_drop(format!("{alter} InnoDB")).await.unwrap();
    }
}
