//! Tests the statements of a fenced transaction. Python's tests run them through the ORMs.
//!
//! The stage `Install` raises the fence in a transaction of its own. The stage `Work` checks the
//! fence before the caller's block of code runs.

use tenure_core::Token;
use tenure_dialects::fenced::{Error, Server, Stage, leaves_commit_unknown};
use tenure_mysql::{
    fence,
    mysql_async::{self, Conn, TxOpts, prelude::Queryable as _},
};

use super::server;
use crate::{
    asking::{in_time, token},
    checks::{Check, attempt},
    database::{Database, client, url},
};

/// Returns how often the session has changed a row. An update that changes nothing does not count.
async fn changes(client: &mut Conn) -> u64 {
    let status = client.query_first("SHOW SESSION STATUS LIKE 'Handler_update'").await.unwrap();
    let (_, count): (String, u64) = status.unwrap();
    count
}

#[tokio::test]
async fn tokens_are_compared_exactly() {
    let database = Database::new().await;
    let mut client = database.client().await;
    // These two tokens would be equal if they were compared as floating-point numbers.
    let (older, newer) = (1 << 62, (1 << 62) + 1);

    // Work cannot start before a token is installed.
    assert_eq!(attempt(&mut client, Stage::Work, older).await, Ok("install"));
    client.query_drop("ROLLBACK").await.unwrap();
    for number in [older, newer] {
        assert_eq!(attempt(&mut client, Stage::Install, number).await, Ok("commit"));
        client.query_drop("COMMIT").await.unwrap();
    }

    // Both stages reject the older token, and only the newer one may run its block.
    for stage in [Stage::Install, Stage::Work] {
        let outcome = attempt(&mut client, stage, older).await;
        assert!(matches!(outcome, Err(Error::Stale { .. })), "{outcome:?}");
        client.query_drop("ROLLBACK").await.unwrap();
    }
    assert_eq!(attempt(&mut client, Stage::Work, newer).await, Ok("block"));
}

#[tokio::test]
async fn a_wait_is_short_and_leaves_the_timeout_of_the_session() {
    let database = Database::new().await;
    let mut old = database.client().await;
    let mut client = database.client().await;
    assert_eq!(attempt(&mut old, Stage::Install, 33).await, Ok("commit"));
    client.query_drop("SET innodb_lock_wait_timeout = 777").await.unwrap();

    // The open transaction blocks the install. The session's own timeout of 777 s is neither used
    // nor changed.
    assert_eq!(in_time(attempt(&mut client, Stage::Install, 34)).await, Ok("blocked"));
    let own = client.query_first("SELECT @@innodb_lock_wait_timeout").await.unwrap();
    assert_eq!(own, Some(777));
}

#[tokio::test]
async fn a_wait_for_the_table_is_short_too() {
    let database = Database::new().await;
    let mut administrator = database.client().await;
    let mut client = database.client().await;
    administrator.query_drop("LOCK TABLES tenure_v1_fence WRITE").await.unwrap();
    client.query_drop("SET lock_wait_timeout = 777").await.unwrap();

    assert_eq!(in_time(attempt(&mut client, Stage::Install, 34)).await, Ok("blocked"));
    let own = client.query_first("SELECT @@lock_wait_timeout").await.unwrap();
    assert_eq!(own, Some(777));
}

/// Galera certifies only the rows that a transaction has changed.
#[tokio::test]
async fn a_check_changes_the_row_but_keeps_its_name_and_token() {
    let highest = Token::MAX.get();

    for check in Check::ALL {
        let database = Database::new().await;
        let mut client = database.client().await;
        let fences = "SELECT name, token FROM tenure_v1_fence";
        let expected = [("orders".to_owned(), highest)];

        check.install(&mut client, highest).await;
        assert_eq!(client.query::<(String, u64), _>(fences).await.unwrap(), expected, "{check:?}");

        for offered in [highest, highest - 1] {
            let before = changes(&mut client).await;
            assert_eq!(check.admits(&mut client, offered).await, offered == highest, "{check:?}");
            assert_eq!(changes(&mut client).await, before + 2, "{check:?}");
            assert_eq!(client.query::<(String, u64), _>(fences).await.unwrap(), expected);
            client.query_drop("ROLLBACK").await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_check_changes_the_row_of_an_empty_name_too() {
    let database = Database::new().await;
    let mut client = database.client().await;
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    fence::install(&mut tx, b"", token(33)).await.unwrap();
    fence::admit(&mut tx, b"", token(33)).await.unwrap();

    // Each of the two changed rows counts twice.
    assert_eq!(tx.affected_rows(), 4);
}

#[tokio::test]
async fn a_commit_that_is_called_refused_has_not_taken_effect() {
    let (server, mut admin) = server(&[]).await;
    let setup = "CREATE TABLE one.payments (id INT); CREATE USER app@'127.0.0.1';
        GRANT ALL ON one.* TO app@'127.0.0.1'";
    admin.query_drop(setup).await.unwrap();
    let mut app = client(&url(server.port(), "one").replace("root", "app")).await;
    app.query_drop("SET lock_wait_timeout = 1").await.unwrap();

    for (obstruct, restore, number) in [
        ("FLUSH TABLES WITH READ LOCK", "UNLOCK TABLES", 1205),
        ("SET GLOBAL read_only = ON", "SET GLOBAL read_only = OFF", 1290),
    ] {
        app.query_drop("BEGIN; INSERT INTO payments VALUES (1)").await.unwrap();
        admin.query_drop(obstruct).await.unwrap();
        let refused = app.query_drop("COMMIT").await;
        let Err(mysql_async::Error::Server(error)) = refused else { panic!("{refused:?}") };
        assert_eq!(error.code, number);
        assert!(!leaves_commit_unknown(Server::Mysql, &number.to_string()));

        // The transaction is not left open for a later commit either.
        admin.query_drop(restore).await.unwrap();
        app.query_drop("COMMIT").await.unwrap();
        assert_eq!(app.query_first("SELECT COUNT(*) FROM payments").await.unwrap(), Some(0));
    }
}
