//! Tests that each error has its kind, the server's error number and text, and a remedy.

use tenure_core::Failure;
use tenure_mysql::{
    MySqlGetLockStore, MySqlStore, init,
    mysql_async::{Conn, Opts, OptsBuilder, prelude::Queryable as _},
};
use tenure_servers::{Proxy, mariadb};
use tenure_store::{ErrorKind, Store as _};

use crate::{
    asking::*,
    database::{Database, client, url},
};

#[tokio::test]
async fn a_failed_connect_says_why() {
    let server = mariadb::start(&["--max-connections=10"]).unwrap();
    let mut admin = client(&url(server.port(), "mysql")).await;
    let setup = "CREATE DATABASE app; CREATE DATABASE bare; CREATE DATABASE secret;
        CREATE USER app IDENTIFIED BY 'hunter2'; GRANT ALL ON app.* TO app; GRANT ALL ON bare.* TO app;
        CREATE USER barred ACCOUNT LOCK; CREATE USER hunter4 IDENTIFIED BY 'other'";
    admin.query_drop(setup).await.unwrap();
    init(&url(server.port(), "app")).await.unwrap();
    let at =
        |login: &str, rest: &str| format!("mysql://{login}@127.0.0.1:{}/{rest}", server.port());

    // Checks that both stores fail with this kind, with `code` in the error number, and with
    // `words` in the message. No password may be shown; most of them start with `hunter`.
    let check = async |url: String, kind, code: &str, words: [&str; 2]| {
        let lease = MySqlStore::connect(&url).await.unwrap_err();
        for error in [lease, MySqlGetLockStore::connect(&url).await.unwrap_err()] {
            let text = error.to_string();
            assert_eq!(error.kind(), kind, "{text}");
            assert!(
                error.code().is_some_and(|it| it.contains(code)) && text.contains(code),
                "{text}"
            );
            assert!(words.iter().all(|words| text.contains(words)), "{text}");
            assert!(!format!("{text} {error:?}").contains("hunter"), "{text}");
        }
    };
    let app = "app:hunter2";
    let denied = ["Access denied for user", "%25"];
    check(at("app:hunter3", "app"), ErrorKind::Authentication, "1045", denied).await;
    // The server repeats the user's name, which is also the password here.
    check(at("hunter4:hunter4", "app"), ErrorKind::Authentication, "1045", denied).await;
    check(at("barred", "app"), ErrorKind::Authentication, "1", ["locked", "UNLOCK"]).await;
    check(at(app, "secret"), ErrorKind::Permission, "1044", ["to database 'secret'", "grant"])
        .await;
    check(at(app, "bare"), ErrorKind::NotInitialised, "1146", ["doesn't exist", "store init"])
        .await;
    let unknown = ["Unknown database 'typo'", "create the database"];
    check(at("root", "typo"), ErrorKind::InvalidAddress, "1049", unknown).await;

    // Use up the ten connections: the administrator has one, and nine more are opened.
    let mut others = Vec::new();
    let opts =
        OptsBuilder::from_opts(Opts::from_url(&at(app, "app")).unwrap()).prefer_socket(false);
    let open = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE DB IS NOT NULL";
    in_time(async { while admin.query_first(open).await.unwrap() != Some(1) {} }).await;
    in_time(async {
        while others.len() < 9 {
            if let Ok(connection) = Conn::new(opts.clone()).await {
                others.push(connection);
            }
        }
    })
    .await;
    let full = ["Too many connections", "max_connections"];
    check(at(app, "app"), ErrorKind::Overloaded, "1040", full).await;
}

/// MySQL hides that a user does not exist by asking for a random plugin, which may be one that the
/// client library lacks. The server has then sent no error.
#[tokio::test]
async fn an_unknown_user_is_named_as_a_cause_whichever_plugin_the_server_asks_for() {
    let database = Database::bare().await;
    for number in 0..24 {
        let url = database.url().replace("root@", &format!("nobody{number}:hunter2@"));
        let error = MySqlStore::connect(&url).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Authentication, "{error}");
        let cause = match error.code() {
            Some(_) => "does not accept this user",
            None => "the user does not exist",
        };
        assert!(error.to_string().contains(cause), "{error}");
    }
}

#[tokio::test]
async fn a_failed_request_or_reconnect_says_why() {
    let database = Database::new().await;
    let mut admin = database.client().await;
    let user = database.name();
    let setup = format!(
        "CREATE USER {user} IDENTIFIED BY 'hunter2';
        GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease TO {user};
        CREATE TRIGGER audit BEFORE INSERT ON tenure_v1_lease FOR EACH ROW
            SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 31000, MESSAGE_TEXT = 'no hunter2 today'"
    );
    admin.query_drop(setup).await.unwrap();
    let proxy = Proxy::start(database.port()).await.unwrap();
    let url = database.url_at(proxy.port()).replace("root@", &format!("{user}:hunter2@"));
    let store = MySqlStore::connect(&url).await.unwrap();
    let lock = name("a");

    // The user has no privilege on the table of leaders.
    let error = store.leaders().unwrap().look(&lock).await.unwrap_err();
    assert_eq!((error.kind(), error.code()), (ErrorKind::Permission, Some("1142")), "{error}");
    assert!(error.to_string().contains("command denied to user"), "{error}");

    // An error that Tenure cannot classify closes the connection.
    let error = execute(&store, &lock, acquire(1)).await.unwrap_err();
    assert_eq!((error.failure(), error.code()), (Failure::Unknown, Some("31000")));
    assert!(error.to_string().ends_with("error 31000: no *** today"), "{error}");

    // The reconnection fails, because the password has changed.
    admin.query_drop(format!("ALTER USER {user} IDENTIFIED BY 'rotated'")).await.unwrap();
    let error = execute(&store, &lock, acquire(1)).await.unwrap_err();
    assert_eq!((error.kind(), error.code()), (ErrorKind::Authentication, Some("1045")), "{error}");
}

#[tokio::test]
async fn the_schema_text_is_all_that_a_database_needs() {
    let database = Database::bare().await;
    let mut migrator = database.client().await;
    for _ in 0..2 {
        migrator.query_drop(tenure_mysql::schema_sql()).await.unwrap();
    }
    let store = database.store().await;
    let lock = name(database.name());
    acquired(&store, &lock, 1).await;
    assert_eq!(store.leaders().unwrap().look(&lock).await.unwrap(), None);
    store.fences().unwrap().install(b"a", token(1)).await.unwrap();
    let get_lock = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    execute(&get_lock, &lock, acquire(1)).await.unwrap();
}
