//! Each error has a kind, the server's own code and text, and a remedy.

use tenure_postgres::{PostgresAdvisoryStore, PostgresStore, init};
use tenure_servers::postgres;
use tenure_store::{ConnectError, ErrorKind};

use crate::{
    asking::*,
    database::{Database, client, url},
};

/// Checks that both stores fail to connect with this kind and code. The message must contain
/// `words`, which are fragments of the server's text and of the remedy. It must contain neither a
/// password (the tests' passwords start with `hunter`) nor an escape character.
async fn assert_refused(url: &str, kind: ErrorKind, code: Option<&str>, words: [&str; 2]) {
    let lease = PostgresStore::connect(url).await.unwrap_err();
    for error in [lease, PostgresAdvisoryStore::connect(url).await.unwrap_err()] {
        let text = error.to_string();
        assert!(matches!(error, ConnectError::Unreachable(_)), "{text}");
        assert_eq!((error.kind(), error.code()), (kind, code), "{text}");
        assert!(words.iter().chain(&code).all(|word| text.contains(word)), "{text}");
        assert!(!text.contains("hunter") && !text.contains('\u{1b}'), "{text}");
    }
}

#[tokio::test]
async fn refused_logins_are_explained() {
    use ErrorKind::{Authentication, InvalidAddress, Overloaded, Permission, Tls};
    let rules = "host all postgres,limited,absent 127.0.0.1/32 trust\n\
                 host all app 127.0.0.1/32 scram-sha-256\n";
    let server = postgres::start_with(&[("pg_hba.conf", rules)], &[]).unwrap();
    let admin = client(&url(server.port(), "postgres")).await;
    for statement in [
        "CREATE ROLE app LOGIN PASSWORD 'hunter2'; CREATE ROLE limited LOGIN CONNECTION LIMIT 0",
        "REVOKE CONNECT ON DATABASE template1 FROM PUBLIC",
    ] {
        admin.batch_execute(statement).await.unwrap();
    }

    // Each case is the URL's login and path, and then the expected kind, SQLSTATE and words.
    #[rustfmt::skip]
    let cases = [
        ("app:hunter3", "postgres", Authentication, Some("28P01"), ["password authentication failed", "%25"]),
        ("app", "postgres", Authentication, None, ["password missing", "PGPASSWORD"]),
        ("other", "postgres", Authentication, Some("28000"), ["no pg_hba.conf entry", "allow this host"]),
        ("absent", "postgres", Authentication, Some("28000"), ["\"absent\" does not exist", "user name"]),
        ("postgres", "ap%1Bp", InvalidAddress, Some("3D000"), ["p\" does not exist", "create it"]),
        ("app:hunter2", "hunter2", InvalidAddress, Some("3D000"), ["\"***\"", "create it"]),
        ("app:hunter2", "template1", Permission, Some("42501"), ["permission denied", "CONNECT"]),
        ("limited", "postgres", Overloaded, Some("53300"), ["too many connections", "max_connections"]),
        ("postgres", "postgres?options=-cnone%3D1", InvalidAddress, Some("42704"), ["\"none\"", "`options`"]),
        ("postgres", "postgres?sslmode=require", Tls, None, ["does not support TLS", "sslmode"]),
    ];
    for (login, path, kind, code, words) in cases {
        let url = format!("postgres://{login}@127.0.0.1:{}/{path}", server.port());
        assert_refused(&url, kind, code, words).await;
    }
}

#[tokio::test]
async fn a_poolers_refusals_are_explained() {
    let database = Database::new().await;
    let pool = postgres::pool(database.port(), &[("max_client_conn", "1")]).unwrap();
    let _only = client(&database.url_at(pool.port())).await;
    let words = ["no more connections allowed", "the pooler's limit"];
    assert_refused(&database.url_at(pool.port()), ErrorKind::Overloaded, Some("08P01"), words)
        .await;

    // A second pooler requires a password, and is given a wrong one.
    let users = pool.folder().join("users");
    std::fs::write(&users, "\"postgres\" \"hunter2\"\n").unwrap();
    let settings = [("auth_type", "md5"), ("auth_file", users.to_str().unwrap())];
    let guarded = postgres::pool(database.port(), &settings).unwrap();
    let url = database.url_at(guarded.port()).replace("postgres@", "postgres:hunter3@");
    let words = ["authentication failed", "PGPASSWORD"];
    assert_refused(&url, ErrorKind::Authentication, Some("08P01"), words).await;
}

#[tokio::test]
async fn missing_tables_and_privileges_and_a_read_only_server_are_explained() {
    let database = Database::bare().await;
    let words = ["tenure store init", "search path"];
    assert_refused(&database.url(), ErrorKind::NotInitialised, Some("42P01"), words).await;
    let unprivileged = database.url_of_role("nobody", "").await;
    database.run("REVOKE CREATE ON SCHEMA public FROM PUBLIC").await;
    let error = init(&unprivileged).await.unwrap_err();
    assert_eq!((error.kind(), error.code()), (ErrorKind::Permission, Some("42501")));

    // With the tables in place, these stores connect, but their acquires fail.
    init(&database.url()).await.unwrap();
    let read_only = format!("{}?options=-cdefault_transaction_read_only%3Don", database.url());
    for (url, kind, code, words) in [
        (
            unprivileged,
            ErrorKind::Permission,
            "42501",
            ["permission denied for table", "SELECT, INSERT"],
        ),
        (read_only, ErrorKind::Unreachable, "25006", ["read-only transaction", "the primary"]),
    ] {
        let store = PostgresStore::connect(&url).await.unwrap();
        // Some of these are sent in a batch.
        let locks = ["a", "b", "c", "d", "e", "f"].map(name);
        let acquires = locks.iter().map(|lock| execute(&store, lock, acquire(1)));
        for error in futures_util::future::join_all(acquires).await {
            let error = error.unwrap_err();
            assert_eq!((error.kind(), error.code()), (kind, Some(code)), "{error}");
            assert!(words.iter().all(|word| error.to_string().contains(word)), "{error}");
        }
    }
}

#[tokio::test]
async fn rds_proxys_refusal_of_a_schema_has_a_remedy() {
    use tokio::io::{AsyncWriteExt as _, copy, sink};

    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!(
        "postgres://app:pw@{}/app?schema=locks&sslmode=disable",
        listener.local_addr().unwrap()
    );

    // A fake server sends the `ErrorResponse` of RDS Proxy. A message's length counts its own 4
    // bytes.
    tokio::spawn(async move {
        let fields =
            b"SFATAL\0C0A000\0MRDS Proxy currently doesn't support command-line options.\0\0";
        let length = u32::try_from(4 + fields.len()).unwrap().to_be_bytes();
        let (mut stream, _) = listener.accept().await?;
        stream.write_all(&[&b"E"[..], &length, fields].concat()).await?;
        copy(&mut stream, &mut sink()).await
    });
    let error = PostgresStore::connect(&url).await.unwrap_err();
    assert!(error.to_string().contains("ALTER ROLE") && !error.is_temporary(), "{error}");
}
