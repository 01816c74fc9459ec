//! Tests of connecting: the self-check's findings, refused servers and error messages.

use std::{fs, time::Duration};

use futures_util::future::join_all;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tenure_core::{Failure, Leader, Reply, RequestKind, Waiting};
use tenure_postgres::{PostgresAdvisoryStore, PostgresStore, init};
use tenure_servers::{Proxy, Server, postgres};
use tenure_store::{ConnectError, Failover, Fences as _, Fencing, Leaders as _, Store, Tenancy};

use tokio::time::timeout;

use crate::{
    advisory::held,
    asking::*,
    database::{Database, client, url},
};

#[tokio::test]
async fn a_good_server_has_no_findings() {
    let store = Database::new().await.store().await;
    let guarantees = store.guarantees();
    assert_eq!(guarantees.fencing, Fencing::Durable);
    assert_eq!(guarantees.tenancy, Tenancy::Term);
    assert_eq!(guarantees.failover, Failover::Impossible);
    assert_eq!(guarantees.findings, []);
}

#[tokio::test]
async fn missing_tables_error_suggests_init() {
    let database = Database::bare().await;
    let Err(ConnectError::Unreachable(error)) = PostgresStore::connect(&database.url()).await
    else {
        panic!()
    };
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
    assert!(error.to_string().contains("tenure store init"), "{error}");
}

#[tokio::test]
async fn an_unreachable_server_is_not_sent() {
    let url = "postgres://user:secret@127.0.0.1:1/d";
    for error in [PostgresStore::connect(url).await.err(), init(url).await.err()] {
        let Some(ConnectError::Unreachable(error)) = error else { panic!("{error:?}") };
        assert_eq!(error.failure(), Failure::NotSent);
        let text = error.to_string();
        assert!(text.contains("127.0.0.1:1") && !text.contains("secret"), "{text}");
    }
}

/// Returns the URL of the default database on a test's own server.
fn server_url(server: &Server) -> String {
    url(server.port(), "postgres")
}

/// Returns a URL with two hosts.
fn url_of_two(first: u16, second: u16, database: &str) -> String {
    url(second, database).replace("127.0.0.1", &format!("127.0.0.1:{first},127.0.0.1"))
}

#[tokio::test]
async fn a_standby_is_refused_or_skipped() {
    let standby = postgres::start_with(&[("standby.signal", "")], &[]).unwrap();
    let Err(ConnectError::Unsafe(text)) = PostgresStore::connect(&server_url(&standby)).await
    else {
        panic!()
    };
    assert!(text.contains("every host"), "{text}");
    let Err(ConnectError::Unsafe(_)) = PostgresAdvisoryStore::connect(&server_url(&standby)).await
    else {
        panic!()
    };
    let primary = Database::bare().await;
    init(&url_of_two(standby.port(), primary.port(), "postgres")).await.unwrap();
}

/// A host name may resolve to a standby for a while, and then to the primary.
#[tokio::test]
async fn reconnects_after_a_server_was_read_only() {
    let database = Database::new().await;
    let store = database.store().await;
    let advisory = database.advisory().await;
    let client = database.client().await;
    let others =
        "FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()";

    // End the stores' sessions. Their new ones are read-only.
    let set = format!("ALTER DATABASE {} SET default_transaction_read_only", database.name());
    client.batch_execute(&format!("{set} = on")).await.unwrap();
    client.batch_execute(&format!("SELECT pg_terminate_backend(pid) {others}")).await.unwrap();
    refused_for_now(&store).await;
    refused_for_now(&advisory).await;

    // Both stores recover once the database is writable again.
    client.batch_execute(&format!("{set} = off")).await.unwrap();
    let lock = name("a");
    in_time(async { while execute(&store, &lock, acquire(1)).await.is_err() {} }).await;
    in_time(async { while execute(&advisory, &lock, acquire(1)).await.is_err() {} }).await;
    // Only one session of each store is left.
    let others = format!("SELECT {others}");
    in_time(async { while client.query(&others, &[]).await.unwrap().len() != 2 {} }).await;
}

/// Repeats an acquire until it fails with a temporary refusal.
async fn refused_for_now(store: &impl Store) {
    let temporary = Some(Failure::Refused { permanent: false, retry_after: None });
    let refused =
        async || execute(store, &name("a"), acquire(1)).await.err().map(|error| error.failure());
    in_time(async { while refused().await != temporary {} }).await;
}

/// A standby rejects even `LISTEN`. Waiters must not reconnect for each request.
#[tokio::test]
async fn requests_to_a_demoted_server_share_a_session() {
    let mut server = postgres::start(&[]).unwrap();
    init(&server_url(&server)).await.unwrap();
    let proxy = Proxy::start_as_nat(server.port()).await.unwrap();
    let store = PostgresStore::connect(&url(proxy.port(), "postgres")).await.unwrap();
    execute(&store, &name("a"), RequestKind::Watch { nonce: nonce(1) }).await.unwrap();

    // The server restarts as a standby.
    fs::write(server.folder().join("data/standby.signal"), "").unwrap();
    server.restart().unwrap();
    refused_for_now(&store).await;
    let before = proxy.connections();
    join_all([(); 10].map(|()| refused_for_now(&store))).await;
    assert!(proxy.connections() - before < 10, "{}", proxy.connections() - before);
}

/// The first host accepts connections and never replies, like a frozen or vanished server.
#[tokio::test]
async fn a_silent_host_does_not_block_the_next_host() {
    let database = Database::new().await;
    let first = Proxy::start(database.port()).await.unwrap();
    let url = url_of_two(first.port(), database.port(), database.name());
    let store = PostgresStore::connect(&url).await.unwrap();
    first.swallow(true);
    first.cut();
    in_time(async { while execute(&store, &name("a"), acquire(1)).await.is_err() {} }).await;
}

/// If hosts were always tried in order, each new connection would first wait for the dead ones.
#[tokio::test]
async fn the_host_that_answered_last_is_tried_first() {
    let database = Database::new().await;
    let first = Proxy::start_as_nat(database.port()).await.unwrap();
    first.swallow(true);
    let url = url_of_two(first.port(), database.port(), database.name());
    PostgresStore::connect(&url).await.unwrap();
    assert_eq!(first.connections(), 1);
}

#[tokio::test]
async fn crash_unsafe_settings_lower_the_guarantee() {
    let server = postgres::start(&[
        ("fsync", "off"),
        ("full_page_writes", "off"),
        ("synchronous_commit", "off"),
    ])
    .unwrap();
    init(&server_url(&server)).await.unwrap();
    let client = client(&server_url(&server)).await;
    client.batch_execute("ALTER TABLE tenure_v1_lease SET UNLOGGED").await.unwrap();
    client.batch_execute("ALTER TABLE tenure_v1_intact SET LOGGED").await.unwrap();
    let store = PostgresStore::connect(&server_url(&server)).await.unwrap();
    assert_eq!(store.guarantees().fencing, Fencing::LostWithData);
    let findings: Vec<_> = store.guarantees().findings.iter().map(ToString::to_string).collect();
    assert_eq!(findings.len(), 4, "{findings:?}");
    for (finding, word) in findings.iter().zip(["fsync", "full_page_writes", "unlogged", "intact"])
    {
        assert!(finding.contains(word), "{finding}");
    }
}

/// Tenure's sessions commit durably and avoid serialisation failures, whatever the defaults are.
#[tokio::test]
async fn weak_server_defaults_are_overridden() {
    let server = postgres::start(&[
        ("synchronous_commit", "off"),
        ("default_transaction_isolation", "serializable"),
        ("idle_session_timeout", "1s"),
        ("statement_timeout", "1s"),
        ("lock_timeout", "1s"),
    ])
    .unwrap();
    init(&server_url(&server)).await.unwrap();
    let store = PostgresStore::connect(&server_url(&server)).await.unwrap();
    let advisory = PostgresAdvisoryStore::connect(&server_url(&server)).await.unwrap();
    for guarantees in [store.guarantees(), advisory.guarantees()] {
        assert_eq!((guarantees.fencing, guarantees.findings.len()), (Fencing::Durable, 0));
    }
    let lock = name("a");
    execute(&advisory, &lock, acquire(1)).await.unwrap();
    let time_left = Some(Duration::from_millis(2500));
    let waited = execute_within(&advisory, &lock, wait(2), time_left).await.unwrap();
    assert!(matches!(waited, Reply::Busy { .. }), "it waited to the end: {waited:?}");
    let forever = execute_within(&advisory, &lock, wait(3), None);
    assert!(timeout(Duration::from_millis(1500), forever).await.is_err(), "or without an end");
    assert_eq!(execute(&advisory, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn failover_guarantee_depends_on_synchronous_standbys() {
    let server =
        postgres::start(&[("synchronous_standby_names", "*"), ("synchronous_commit", "local")])
            .unwrap();
    init(&server_url(&server)).await.unwrap();
    let url = server_url(&server);
    let failover = async |options: &str| {
        let store = PostgresStore::connect(&format!("{url}{options}")).await.unwrap();
        store.guarantees().failover
    };
    assert_eq!(failover("").await, Failover::MayLose);
    assert_eq!(failover("?options=-c%20synchronous_commit%3Don").await, Failover::Keeps);
    let advisory = PostgresAdvisoryStore::connect(&url).await.unwrap();
    assert_eq!(advisory.guarantees().failover, Failover::MayLose);
}

#[tokio::test]
async fn advisory_locks_are_refused_behind_a_pooler_that_shares_sessions() {
    let database = Database::new().await;
    for mode in ["transaction", "statement"] {
        let pool = postgres::pool(database.port(), &[("pool_mode", mode)]).unwrap();
        let connected = PostgresAdvisoryStore::connect(&database.url_at(pool.port())).await;
        let Err(ConnectError::Unsafe(text)) = connected else { panic!("{mode}: {connected:?}") };
        assert!(text.contains("pooler"), "{text}");
    }
    for (name, value) in [("server_round_robin", "1"), ("default_pool_size", "1")] {
        let settings = [("pool_mode", "transaction"), (name, value)];
        let pool = postgres::pool(database.port(), &settings).unwrap();
        let connected = PostgresAdvisoryStore::connect(&database.url_at(pool.port())).await;
        assert!(matches!(connected, Err(ConnectError::Unsafe(_))), "{name}: {connected:?}");
    }
    let pool = postgres::pool(database.port(), &[("pool_mode", "session")]).unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(pool.port())).await.unwrap();
    let lock = name("a");
    execute(&store, &lock, acquire(1)).await.unwrap();
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn the_lease_table_works_behind_a_pooler_without_wake_ups() {
    let database = Database::new().await;
    for (mode, lock) in [("transaction", name("a")), ("statement", name("b"))] {
        let pool = postgres::pool(database.port(), &[("pool_mode", mode)]).unwrap();
        let store = PostgresStore::connect(&database.url_at(pool.port())).await.unwrap();
        assert_eq!(store.profile().waiting, Waiting::Poll);
        assert!(store.guarantees().findings[0].text.contains("pooler"));
        acquired(&store, &lock, 1).await;
        assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
        assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
        store.install(b"orders", token(1)).await.unwrap();
    }
}

#[tokio::test]
async fn the_documented_privileges_are_sufficient() {
    let database = Database::new().await;
    let admin = database.client().await;
    let role = format!("locker_{}", database.name());
    admin.batch_execute(&format!("CREATE ROLE {role} LOGIN")).await.unwrap();
    let as_role = database.url().replace("postgres@", &format!("{role}@"));

    let store = PostgresStore::connect(&as_role).await.unwrap();
    let error = execute(&store, &name("a"), acquire(1)).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
    assert!(error.to_string().contains("SELECT, INSERT and UPDATE"), "{error}");

    let grants = format!(
        "GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease, tenure_v1_reserve, tenure_v1_intact,
             tenure_v1_fence, tenure_v1_leader TO {role};
         GRANT SELECT, UPDATE ON SEQUENCE tenure_v1_token TO {role}"
    );
    admin.batch_execute(&grants).await.unwrap();
    let advisory = PostgresAdvisoryStore::connect(&as_role).await.unwrap();
    let lock = name("a");
    for request in [acquire(1), renew(1), release(1)] {
        execute(&store, &lock, request).await.unwrap();
        execute(&advisory, &lock, request).await.unwrap();
    }
    let leader = Leader { nonce: nonce(2), token: acquired(&store, &lock, 2).await, edition: 1 };
    store.proclaim(&lock, leader, b"here").await.unwrap();
    assert_eq!(store.look(&lock).await.unwrap().unwrap().leader, leader);
    let leader = Leader { token: held(2, execute(&advisory, &lock, acquire(2)).await), ..leader };
    advisory.proclaim(&lock, leader, b"here").await.unwrap();
    assert_eq!(advisory.look(&lock).await.unwrap().unwrap().leader, leader);
    store.inspect(&lock).await.unwrap();
    advisory.inspect(&lock).await.unwrap();
    store.install(b"orders", token(1)).await.unwrap();

    // `init` fails on another user's tables. In an empty database it needs only CREATE, even twice.
    let create = format!("GRANT CREATE ON SCHEMA public TO {role}");
    for grants in ["", &create] {
        admin.batch_execute(grants).await.unwrap();
        let Err(ConnectError::Unreachable(error)) = init(&as_role).await else { panic!() };
        for remedy in ["CREATE on the schema", "own the tables that already exist"] {
            assert!(error.to_string().contains(remedy), "{error}");
        }
    }
    let bare = Database::bare().await;
    bare.client().await.batch_execute(&create).await.unwrap();
    for _ in 0..2 {
        init(&bare.url().replace("postgres@", &format!("{role}@"))).await.unwrap();
    }
}

#[tokio::test]
async fn tls_and_login_follow_the_address() {
    let folder = tempfile::tempdir().unwrap();
    let authority = Authority::new();
    let (certificate, key) = authority.issue("localhost");
    let (foreign, foreign_key) = Authority::new().issue("locker");
    let (identity, identity_key) = authority.issue("locker");
    let file = |name: &str, content: &str| {
        let path = folder.path().join(name);
        fs::write(&path, content).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let root = file("root.pem", &authority.pem());
    let cert = file("identity.pem", &identity);
    let cert_key = file("identity.key", &identity_key);
    let wrong = file("foreign.pem", &foreign);
    let wrong_key = file("foreign.key", &foreign_key);
    let rules = "host all postgres 127.0.0.1/32 trust\n\
                 hostssl all locker 127.0.0.1/32 cert\n\
                 host all all 127.0.0.1/32 scram-sha-256\n";
    let server = postgres::start_with(
        &[
            ("server.crt", &certificate),
            ("server.key", &key),
            ("root.crt", &authority.pem()),
            ("pg_hba.conf", rules),
        ],
        &[("ssl", "on"), ("ssl_ca_file", "root.crt")],
    )
    .unwrap();
    let port = server.port();
    init(&server_url(&server)).await.unwrap();
    client(&server_url(&server))
        .await
        .batch_execute(
            "CREATE ROLE locker LOGIN; CREATE ROLE app LOGIN PASSWORD 'hunter2'; \
             GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease TO locker, app",
        )
        .await
        .unwrap();

    let connect = async |login: &str, host: &str, query: &str| {
        let url = format!("postgres://{login}@{host}:{port}/postgres?{query}");
        PostgresStore::connect(&url).await.map(drop).map_err(|error| error.to_string())
    };
    // SCRAM, bound to the channel where there is TLS.
    for query in
        ["sslmode=disable", "", "sslmode=require", "sslmode=require&channel_binding=require"]
    {
        connect("app:hunter2", "127.0.0.1", query).await.unwrap();
    }
    let error = connect("app:hunter3", "127.0.0.1", "").await.unwrap_err();
    assert!(error.contains("user and password") && !error.contains("hunter3"), "{error}");

    // The server's certificate is verified as strictly as `sslmode` requires.
    let trusted = format!("sslrootcert={root}");
    connect("postgres", "localhost", &format!("sslmode=verify-full&{trusted}")).await.unwrap();
    connect("postgres", "127.0.0.1", &format!("sslmode=verify-ca&{trusted}")).await.unwrap();
    connect("postgres", "127.0.0.1", &format!("sslmode=require&{trusted}")).await.unwrap();
    let full = format!("sslmode=verify-full&{trusted}");
    let error = connect("postgres", "127.0.0.1", &full).await.unwrap_err();
    assert!(error.contains("TLS handshake") && error.contains("host name"), "{error}");
    for mode in ["verify-full", "verify-ca", "require"] {
        let untrusted = format!("sslmode={mode}&sslrootcert={wrong}");
        connect("postgres", "localhost", &untrusted).await.unwrap_err();
    }
    let error = connect("postgres", "localhost", "sslmode=verify-full").await.unwrap_err();
    assert!(error.contains("TLS handshake") && error.contains("sslrootcert=FILE"), "{error}");

    // Client certificates.
    let own = format!("{full}&sslcert={cert}&sslkey={cert_key}");
    connect("locker", "localhost", &own).await.unwrap();
    let error = connect("locker", "localhost", &full).await.unwrap_err();
    assert!(error.contains("sslcert and sslkey"), "{error}");
    let forged = format!("{full}&sslcert={wrong}&sslkey={wrong_key}");
    connect("locker", "localhost", &forged).await.unwrap_err();
}

/// A certificate authority.
struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    fn pem(&self) -> String {
        self.0.pem()
    }

    /// Returns a certificate for this host or user, and its key.
    fn issue(&self, name: &str) -> (String, String) {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        (params.signed_by(&key, &self.0).unwrap().pem(), key.serialize_pem())
    }
}

#[tokio::test]
async fn a_silent_host_does_not_hide_a_refusal_even_without_a_timeout() {
    let database = Database::new().await;
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = url_of_two(silent.local_addr().unwrap().port(), database.port(), "missing");
    let url = format!("{url}?connect_timeout=0");
    let connected = timeout(Duration::from_secs(60), PostgresStore::connect(&url));
    let error = connected.await.expect("it still waits").unwrap_err();
    assert_eq!(error.code(), Some("3D000"), "{error}");
}
