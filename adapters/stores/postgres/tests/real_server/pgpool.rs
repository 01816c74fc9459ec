//! Tests of the stores behind Pgpool-II, a proxy that can send reads to standbys.
//!
//! Each backend in `pgpool::start` is a server and its weight in load balancing.

use std::fs;

use tenure_core::{ReadToken, Reply, RequestKind};
use tenure_postgres::{PgXactLock, PostgresAdvisoryStore, PostgresStore, init};
use tenure_servers::{Proxy, Server, pgpool, postgres};
use tenure_store::{ConnectError, Inspection, Store};

use crate::{
    asking::*,
    database::{client, url},
};

/// Settings under which neither a comment nor a volatile function keeps a read on the primary.
const EAGER_BALANCING: &str =
    "allow_sql_comments = on\nwrite_function_list = 'setval'\nmemory_cache_enabled = on";

/// Starts a server that logs every statement. The tests use a database `app`, because Pgpool-II
/// reuses no backend of the database `postgres`.
async fn primary() -> Server {
    let server = postgres::start(&[("log_statement", "all")]).unwrap();
    postgres::psql(&server, &["CREATE DATABASE app"]).unwrap();
    init(&at(&server)).await.unwrap();
    server
}

/// Returns the URL of the database `app` at `server`.
fn at(server: &Server) -> String {
    url(server.port(), "app")
}

/// Returns how often `text` occurs in the server's log.
fn logged(server: &Server, text: &str) -> usize {
    fs::read_to_string(server.folder().join("test.log")).unwrap().matches(text).count()
}

/// Asks for wake-ups for the lock `a`, and retries until the store accepts the request.
async fn watch(store: &PostgresStore) {
    let request = RequestKind::Watch { nonce: nonce(1) };
    in_time(async { while execute(store, &name("a"), request).await.is_err() {} }).await;
}

/// Acquires, renews, inspects and releases a lock, and uses the store's other read operations.
async fn use_lock(store: &impl Store) {
    let lock = name("a");
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    let reply = execute(store, &lock, acquire(1)).await.unwrap();
    let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
    let reply = execute(store, &lock, renew(1)).await.unwrap();
    assert!(matches!(reply, Reply::Renewed { .. }), "{reply:?}");
    assert_ne!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    if let Some(((admin, leaders), fences)) = store.admin().zip(store.leaders()).zip(store.fences())
    {
        assert!(admin.status(&lock).await.unwrap().is_held());
        assert!(leaders.look(&lock).await.unwrap().is_none());
        fences.admit_read(b"a", ReadToken::from_grant(token)).await.unwrap();
    }
    assert_eq!(execute(store, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn every_statement_goes_to_the_primary() {
    let primary = primary().await;
    postgres::psql(&primary, &["ALTER SYSTEM SET log_statement = 'all'"]).unwrap();
    let standby = postgres::standby_of(&primary).unwrap();
    let pool = pgpool::start(&[(&primary, 0), (&standby, 1)], EAGER_BALANCING).unwrap();
    let url = at(&pool) + "?target_session_attrs=read-write";
    let leases = PostgresStore::connect(&url).await.unwrap();
    let advisory = PostgresAdvisoryStore::connect(&url).await.unwrap();
    use_lock(&leases).await;
    use_lock(&leases.shared().unwrap()).await;
    leases.admin().unwrap().list(b"", None).await.unwrap();
    use_lock(&advisory).await;
    use_lock(&advisory.shared().unwrap()).await;

    let mut client = client(&at(&pool)).await;
    let lock = name("a");
    assert!(matches!(execute(&advisory, &lock, wait(2)).await, Ok(Reply::Granted { .. })));
    let transaction = client.transaction().await.unwrap();
    assert!(PgXactLock::try_acquire(&transaction, &lock).await.unwrap().is_none());
    transaction.rollback().await.unwrap();

    // The standby received an ordinary read, but none of Tenure's statements.
    client.batch_execute("SELECT 'balanced'").await.unwrap();
    assert_eq!(["balanced", "tenure_", "advisory"].map(|it| logged(&standby, it)), [1, 0, 0]);
    assert_eq!(logged(&primary, "LISTEN"), 0);
}

/// Pgpool-II announces the ID of its last backend, and that of the primary when it reuses them.
#[tokio::test]
async fn nothing_listens_whichever_process_id_is_announced() {
    let primary = primary().await;
    let standby = postgres::standby_of(&primary).unwrap();
    let first = (&primary, 1);
    let second = (&standby, 1);
    for backends in [&[first][..], &[first, second], &[second, first]] {
        let pool = pgpool::start(backends, "num_init_children = 1").unwrap();
        let folder = pool.folder().display();
        let port = pool.port();
        let socket = format!("postgres://postgres@/app?host={folder}&port={port}");
        for url in [at(&pool), at(&pool), socket] {
            watch(&PostgresStore::connect(&url).await.unwrap()).await;
            assert_eq!(logged(&primary, "LISTEN"), 0, "{url}, {backends:?}");
        }
    }
}

#[tokio::test]
async fn only_a_pooler_or_a_proxy_is_asked_and_only_once() {
    // The stores ask whether they are behind Pgpool-II with a statement that PostgreSQL logs as an
    // error. `counts` returns the numbers of logged errors and of `LISTEN` statements.
    let server = primary().await;
    let counts = || ["ERROR", "LISTEN tenure_v1"].map(|it| logged(&server, &format!(" {it}")));
    let errors = counts()[0];
    watch(&PostgresStore::connect(&at(&server)).await.unwrap()).await;
    PostgresAdvisoryStore::connect(&at(&server)).await.unwrap();
    assert_eq!(counts(), [errors, 1]);

    // Behind a proxy, each store asks once, and not again when it reconnects.
    let pooler = postgres::pool(server.port(), &[("pool_mode", "session")]).unwrap();
    for (stores, port) in [(1, server.port()), (2, pooler.port())] {
        let proxy = Proxy::start(port).await.unwrap();
        let store = PostgresStore::connect(&url(proxy.port(), "app")).await.unwrap();
        watch(&store).await;
        proxy.cut();
        in_time(async {
            while counts()[1] < 1 + 2 * stores {
                drop(store.inspect(&name("a")).await);
            }
        })
        .await;
        assert_eq!(counts()[0], errors + stores);
    }
}

#[tokio::test]
async fn advisory_locks_need_session_mode_of_a_second_pooler_on_either_side() {
    let server = primary().await;
    let bouncer = |to: &Server| postgres::pool(to.port(), &[("pool_mode", "transaction")]).unwrap();
    let pgpool = |to: &Server| pgpool::start(&[(to, 1)], "").unwrap();
    let inner_pgpool = pgpool(&server);
    let inner_bouncer = bouncer(&server);
    for outer in [bouncer(&inner_pgpool), pgpool(&inner_bouncer)] {
        let connected = PostgresAdvisoryStore::connect(&at(&outer)).await;
        assert!(matches!(connected, Err(ConnectError::Unsafe(_))), "{connected:?}");
    }
    let sessions = postgres::pool(inner_pgpool.port(), &[("pool_mode", "session")]).unwrap();
    use_lock(&PostgresAdvisoryStore::connect(&at(&sessions)).await.unwrap()).await;
}

#[tokio::test]
async fn modes_that_replicate_statements_are_refused_by_name() {
    let servers = (primary().await, primary().await);
    for mode in ["native_replication", "snapshot_isolation"] {
        let setting = format!("backend_clustering_mode = '{mode}'");
        let pool = pgpool::start(&[(&servers.0, 1), (&servers.1, 1)], &setting).unwrap();
        let leases = PostgresStore::connect(&at(&pool)).await.unwrap_err();
        for error in [leases, PostgresAdvisoryStore::connect(&at(&pool)).await.unwrap_err()] {
            assert!(matches!(&error, ConnectError::Unsafe(text) if text.contains(mode)), "{error}");
        }
    }
}
