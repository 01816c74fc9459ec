//! Tests of connecting: the self-check's findings, refused servers and error messages.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tenure_core::{Failure, Leader, Reply};
use tenure_mysql::{MySqlGetLockStore, MySqlStore, init, mysql_async::prelude::Queryable as _};
use tenure_servers::{Proxy, Server, mariadb};
use tenure_store::{ConnectError, ErrorKind, Failover, Fencing, Store as _, Tenancy};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

use crate::{
    asking::*,
    database::{Database, client, follow, url},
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
    let Err(ConnectError::Unreachable(error)) = MySqlStore::connect(&database.url()).await else {
        panic!()
    };
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
    assert!(error.to_string().contains("tenure store init"), "{error}");
}

#[tokio::test]
async fn an_unreachable_server_is_not_sent() {
    let url = "mysql://user:secret@127.0.0.1:1/d";
    for error in [MySqlStore::connect(url).await.err(), init(url).await.err()] {
        let Some(ConnectError::Unreachable(error)) = error else { panic!("{error:?}") };
        assert_eq!((error.failure(), error.kind()), (Failure::NotSent, ErrorKind::Unreachable));
        let text = error.to_string();
        assert!(text.contains("127.0.0.1:1") && !text.contains("secret"), "{text}");
    }
}

#[tokio::test]
async fn a_server_without_tls_is_a_tls_error() {
    let database = Database::new().await;
    let error = MySqlStore::connect(&(database.url() + "?ssl-mode=required")).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Tls, "{error}");
    assert!(error.to_string().contains("does not offer TLS"), "{error}");
}

#[tokio::test]
async fn by_default_only_the_first_connection_asks_a_server_without_tls_for_it() {
    let database = Database::new().await;
    let connections = async |query: &str| {
        let proxy = Proxy::start(database.port()).await.unwrap();
        let url = format!("{}?connect_timeout=60{query}", database.url_at(proxy.port()));
        let store = MySqlStore::connect(&url).await.unwrap();
        let before = proxy.connections();
        proxy.cut();
        in_time(async { while store.inspect(&name("a")).await.is_err() {} }).await;
        proxy.connections() - before
    };

    // A slow machine adds connections, so one low count is the proof.
    in_time(async { while connections("").await != 1 {} }).await;
    assert!(connections("&ssl-mode=preferred").await >= 2);
}

/// Returns the URL of the default database on a test's own server.
fn server_url(server: &Server) -> String {
    url(server.port(), "mysql")
}

/// Asserts that both stores refuse the server as unsafe, and returns their messages.
async fn refusal(url: &str) -> [String; 2] {
    let connected =
        [MySqlStore::connect(url).await.err(), MySqlGetLockStore::connect(url).await.err()];
    connected.map(|error| match error {
        Some(ConnectError::Unsafe(text)) => text,
        other => panic!("not refused: {other:?}"),
    })
}

#[tokio::test]
async fn crash_unsafe_settings_lower_the_guarantee() {
    let server = mariadb::start(&[
        "--innodb-flush-log-at-trx-commit=2",
        "--log-bin=log",
        "--sync-binlog=0",
        "--skip-innodb-doublewrite",
    ])
    .unwrap();
    init(&server_url(&server)).await.unwrap();
    let store = MySqlStore::connect(&server_url(&server)).await.unwrap();
    assert_eq!(store.guarantees().fencing, Fencing::LostWithData);
    let findings: Vec<_> = store.guarantees().findings.iter().map(ToString::to_string).collect();
    assert_eq!(findings.len(), 3, "{findings:?}");
    let words = ["innodb_flush_log_at_trx_commit", "sync_binlog", "innodb_doublewrite"];
    for (finding, word) in findings.iter().zip(words) {
        assert!(finding.contains(word), "{finding}");
    }
}

#[tokio::test]
async fn a_read_only_server_is_refused() {
    let server = mariadb::start(&["--read-only"]).unwrap();
    for text in refusal(&server_url(&server)).await {
        assert!(text.contains("read_only"), "{text}");
    }
}

#[tokio::test]
async fn a_non_innodb_table_is_refused() {
    let database = Database::new().await;
    let alter = "ALTER TABLE tenure_v1_fence ENGINE = MyISAM";
    database.client().await.query_drop(alter).await.unwrap();
    for text in refusal(&database.url()).await {
        assert!(text.contains("ALTER TABLE tenure_v1_fence ENGINE = InnoDB"), "{text}");
    }
}

#[tokio::test]
async fn replicas_lower_the_guarantee_and_are_refused_themselves() {
    let primary = mariadb::start(&["--server-id=1", "--log-bin=log", "--sync-binlog=1"]).unwrap();
    let url = server_url(&primary);
    init(&url).await.unwrap();
    let store = MySqlStore::connect(&url).await.unwrap();
    assert_eq!(store.guarantees().failover, Failover::Impossible);

    // Once a replica follows, it is refused, and the primary reports that a failover may lose
    // locks.
    let replica = mariadb::start(&["--server-id=2"]).unwrap();
    let mut admin = follow(&primary, &replica).await;
    for text in refusal(&server_url(&replica)).await {
        assert!(text.contains("connect to the primary"), "{text}");
    }
    in_time(async {
        while MySqlStore::connect(&url).await.unwrap().guarantees().failover != Failover::MayLose {}
    })
    .await;

    // A stopped replica is still refused, until its replication is reset.
    admin.query_drop("STOP SLAVE").await.unwrap();
    let [text, _] = refusal(&server_url(&replica)).await;
    assert!(text.contains("RESET REPLICA ALL"), "{text}");
    admin.query_drop("RESET REPLICA ALL").await.unwrap();
    init(&server_url(&replica)).await.unwrap();
    MySqlStore::connect(&server_url(&replica)).await.unwrap();
    // A named connection of multi-source replication also makes it a replica.
    admin.query_drop("CHANGE MASTER 'dc2' TO MASTER_HOST = '127.0.0.1'").await.unwrap();
    refusal(&server_url(&replica)).await;
}

#[tokio::test]
async fn a_galera_cluster_allows_leases_and_refuses_get_lock() {
    let server = mariadb::start(&[
        "--wsrep-on=ON",
        "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
        "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:0",
        "--wsrep-node-address=127.0.0.1",
        "--wsrep-cluster-address=gcomm://",
        "--binlog-format=ROW",
        "--innodb-autoinc-lock-mode=2",
    ])
    .unwrap();
    let url = server_url(&server);
    in_time(async { while init(&url).await.is_err() {} }).await;
    let store = MySqlStore::connect(&url).await.unwrap();
    assert_eq!(store.guarantees().failover, Failover::MayLose);
    assert!(store.guarantees().findings[0].text.contains("cluster"));
    let lock = name("a");
    for request in [acquire(1), renew(1), release(1)] {
        execute(&store, &lock, request).await.unwrap();
    }
    let connected = MySqlGetLockStore::connect(&url).await;
    let Err(ConnectError::Unsafe(text)) = connected else { panic!("{connected:?}") };
    assert!(text.contains("cluster"), "{text}");
}

#[tokio::test]
async fn a_proxy_allows_leases_and_refuses_get_lock() {
    let database = Database::new().await;
    let url = database.url_at(start_id_proxy(database.port(), Arc::new(true.into())).await);
    let store = MySqlStore::connect(&url).await.unwrap();
    assert!(store.guarantees().findings[0].text.contains("proxy"));
    let connected = MySqlGetLockStore::connect(&url).await;
    let Err(ConnectError::Unsafe(text)) = connected else { panic!("{connected:?}") };
    assert!(text.contains("proxy"), "{text}");
}

/// A proxy's connection ID can match the server's by chance, so one match proves nothing.
#[tokio::test]
async fn a_proxy_is_refused_when_get_lock_reconnects() {
    let database = Database::new().await;
    let own_ids = Arc::new(AtomicBool::new(false));
    let proxy =
        Proxy::start(start_id_proxy(database.port(), Arc::clone(&own_ids)).await).await.unwrap();
    let store = MySqlGetLockStore::connect(&database.url_at(proxy.port())).await.unwrap();
    own_ids.store(true, Ordering::Relaxed);
    proxy.cut();
    let lock = name(database.name());
    in_time(async {
        while !execute(&store, &lock, acquire(1)).await.unwrap_err().to_string().contains("proxy") {
        }
    })
    .await;
}

/// A proxy that sends its own connection IDs, as multiplexing proxies do, while `own_ids` is set.
async fn start_id_proxy(server: u16, own_ids: Arc<AtomicBool>) -> u16 {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let mut server = TcpStream::connect(("127.0.0.1", server)).await.unwrap();
            let own_id = own_ids.load(Ordering::Relaxed);
            tokio::spawn(async move {
                let mut greeting = [0; 1024];
                let length = server.read(&mut greeting).await.unwrap();
                // The connection ID follows the header, the protocol version and the server's
                // NUL-terminated version.
                const VERSION_START: usize = 5;
                let version_len =
                    greeting[VERSION_START..].iter().position(|byte| *byte == 0).unwrap();
                if own_id {
                    greeting[VERSION_START + version_len + 1] ^= 1;
                }
                client.write_all(&greeting[..length]).await.unwrap();
                let _ = copy_bidirectional(&mut client, &mut server).await;
            });
        }
    });
    port
}

/// Tenure's connections set the variables that they need, whatever the server's defaults are.
#[tokio::test]
async fn weak_server_defaults_are_overridden() {
    let server = mariadb::start(&[
        "--autocommit=0",
        "--transaction-isolation=SERIALIZABLE",
        "--sql-mode=ANSI",
        "--wait-timeout=1",
        "--max-statement-time=0.001",
    ])
    .unwrap();
    let url = server_url(&server);
    init(&url).await.unwrap();
    let store = MySqlStore::connect(&url).await.unwrap();
    let get_lock = MySqlGetLockStore::connect(&url).await.unwrap();
    let lock = name("a");
    for request in [acquire(1), renew(1)] {
        execute(&store, &lock, request).await.unwrap();
        execute(&get_lock, &lock, request).await.unwrap();
    }
    let second = MySqlStore::connect(&url).await.unwrap();
    let busy = execute(&second, &lock, acquire(2)).await.unwrap();
    assert!(matches!(busy, Reply::Busy { .. }), "the first was committed: {busy:?}");
    // Stay idle for longer than the server's default `wait_timeout`.
    tokio::time::sleep(Duration::from_millis(1500)).await;
    assert_eq!(execute(&get_lock, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn the_documented_privileges_are_sufficient() {
    let database = Database::new().await;
    let page = include_str!("../../../../../docs/stores/mysql.md");
    let statements = page.split("CREATE USER").nth(1).unwrap().split("```").next().unwrap();
    let mut statements = statements.lines().map(|line| line.split(';').next().unwrap());
    let mut admin = database.client().await;
    admin.query_drop(format!("CREATE USER{}", statements.next().unwrap())).await.unwrap();
    let url = database.url().replace("root@", "locker:password@");
    let error = MySqlStore::connect(&url).await.unwrap_err().to_string();
    assert!(error.contains("no access to the database"), "{error}");
    for statement in statements {
        admin.query_drop(statement).await.unwrap();
    }

    let store = MySqlStore::connect(&url).await.unwrap();
    let lacks_monitor_privilege = |store: &MySqlStore| {
        store.guarantees().findings.iter().any(|finding| finding.text.contains("REPLICA MONITOR"))
    };
    assert!(lacks_monitor_privilege(&store));
    admin.query_drop("GRANT REPLICA MONITOR ON *.* TO locker").await.unwrap();
    assert!(!lacks_monitor_privilege(&MySqlStore::connect(&url).await.unwrap()));
    let get_lock = MySqlGetLockStore::connect(&url).await.unwrap();
    let lock = name(database.name());
    for request in [acquire(1), renew(1), release(1)] {
        execute(&store, &lock, request).await.unwrap();
        execute(&get_lock, &lock, request).await.unwrap();
    }
    let held = acquired(&store, &lock, 2).await;
    execute(&get_lock, &lock, acquire(2)).await.unwrap();
    for (leaders, token) in [(store.leaders(), held), (get_lock.leaders(), token(2))] {
        let leaders = leaders.unwrap();
        let leader = Leader { nonce: nonce(2), token, edition: 1 };
        leaders.proclaim(&lock, leader, b"here").await.unwrap();
        assert_eq!(leaders.look(&lock).await.unwrap().unwrap().leader, leader);
    }
    store.inspect(&lock).await.unwrap();
    get_lock.inspect(&lock).await.unwrap();
    store.fences().unwrap().install(b"orders", token(1)).await.unwrap();
    get_lock.fences().unwrap().admit(b"orders", token(1)).await.unwrap();
    let Err(ConnectError::Unreachable(error)) = init(&url).await else { panic!() };
    assert!(error.to_string().contains("lacks a privilege"), "{error}");
}

#[tokio::test]
async fn tls_and_login_follow_the_address() {
    let folder = tempfile::tempdir().unwrap();
    // The server runs as another user, and must be able to read the files.
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let file = |name: &str, content: String| {
        let path = folder.path().join(name);
        fs::write(&path, content).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let root = file("root.pem", issuer.pem());
    let foreign = rcgen::generate_simple_self_signed(["foreign".to_owned()]).unwrap();
    let foreign = file("foreign.pem", foreign.cert.pem());
    let [(cert, key), (own_cert, own_key)] = ["localhost", "locker"].map(|name| {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        let certificate = params.signed_by(&key, &issuer).unwrap().pem();
        (file(name, certificate), file(&format!("{name}.key"), key.serialize_pem()))
    });
    let server = mariadb::start(&[
        &format!("--ssl-ca={root}"),
        &format!("--ssl-cert={cert}"),
        &format!("--ssl-key={key}"),
    ])
    .unwrap();
    init(&server_url(&server)).await.unwrap();
    let mut admin = client(&server_url(&server)).await;
    for statement in [
        "CREATE USER app IDENTIFIED BY 'hunter2'",
        "CREATE USER private REQUIRE SSL",
        "CREATE USER known REQUIRE X509",
        "GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease TO app, private, known",
    ] {
        admin.query_drop(statement).await.unwrap();
    }
    let connect = async |login: &str, host: &str, query: &str| {
        let url = format!("mysql://{login}@{host}:{}/mysql?{query}", server.port());
        MySqlStore::connect(&url).await.map(drop).map_err(|error| error.to_string())
    };
    connect("app:hunter2", "127.0.0.1", "").await.unwrap();
    let error = connect("app:hunter3", "127.0.0.1", "").await.unwrap_err();
    assert!(error.contains("user and password") && !error.contains("hunter3"), "{error}");

    connect("private", "127.0.0.1", "ssl-mode=disabled").await.unwrap_err();
    connect("private", "127.0.0.1", "").await.unwrap();
    connect("private", "127.0.0.1", "ssl-mode=required").await.unwrap();
    let verified = format!("ssl-mode=verify-identity&ssl-ca={root}");
    connect("private", "localhost", &verified).await.unwrap();
    connect("private", "127.0.0.1", &verified).await.unwrap_err();
    connect("private", "localhost", "ssl-mode=verify-identity").await.unwrap_err();

    connect("known", "localhost", &verified).await.unwrap_err();
    let own = format!("{verified}&ssl-cert={own_cert}&ssl-key={own_key}");
    connect("known", "localhost", &own).await.unwrap();

    // A certificate option turns TLS on, and a CA is always checked.
    for mode in ["", "ssl-mode=required&"] {
        connect("private", "localhost", &format!("{mode}ssl-ca={root}")).await.unwrap();
        let error = connect("private", "localhost", &format!("{mode}ssl-ca={foreign}")).await;
        let error = error.unwrap_err();
        assert!(error.starts_with("the TLS handshake") && error.contains("ssl-ca=FILE"), "{error}");
    }
    let own = format!("ssl-cert={own_cert}&ssl-key={own_key}");
    connect("known", "127.0.0.1", &own).await.unwrap();

    // On MySQL the first login uses the full caching_sha2_password exchange, here over TLS.
    admin.query_drop("CREATE USER late IDENTIFIED BY 'hunter4' REQUIRE SSL").await.unwrap();
    admin.query_drop("GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease TO late").await.unwrap();
    connect("late:hunter4", "localhost", &verified).await.unwrap();
}
