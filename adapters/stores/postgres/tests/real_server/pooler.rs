//! Tests of the stores behind PgBouncer. In transaction mode, it may run each of a client's
//! transactions in a different server session. In session mode, a client keeps one session.

use futures_util::future::join_all;
use tenure_core::{Failure, Reply, Waiting};
use tenure_postgres::{PostgresAdvisoryStore, PostgresStore, init};
use tenure_servers::{Server, postgres};
use tenure_store::{ConnectError, Inspection, Store as _};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy},
    net::{TcpListener, TcpStream},
};

use crate::{
    advisory::held,
    asking::*,
    database::{Database, client, url},
};

/// Starts PgBouncer in front of the database's server, with this `pool_mode`.
fn pool(database: &Database, mode: &str) -> Server {
    let settings = [("pool_mode", mode), ("max_client_conn", "200")];
    postgres::pool(database.port(), &settings).unwrap()
}

#[tokio::test]
async fn concurrent_clients_of_a_transaction_pooler_get_no_advisory_lock() {
    let database = Database::new().await;
    let pool = pool(&database, "transaction");
    let url = database.url_at(pool.port());
    join_all((0..12).map(async |_| {
        for _ in 0..10 {
            let connected = PostgresAdvisoryStore::connect(&url).await;
            assert!(matches!(connected, Err(ConnectError::Unsafe(_))), "{connected:?}");
        }
    }))
    .await;
}

#[tokio::test]
async fn concurrent_clients_of_a_transaction_pooler_use_the_lease_table() {
    let database = Database::new().await;
    let pool = pool(&database, "transaction");
    let url = database.url_at(pool.port());
    join_all((0..12).map(async |client| {
        for _ in 0..5 {
            let store = PostgresStore::connect(&url).await.unwrap();
            assert_eq!(store.profile().waiting, Waiting::Poll);
            // Long names make the pooler read a statement in several parts.
            join_all((0..3).map(async |lock| {
                let lock = name(&format!("{client} {lock:4000}"));
                acquired(&store, &lock, 1).await;
                assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
            }))
            .await;
        }
    }))
    .await;
}

/// Starts a relay to `port` that announces `pid` at each login, and returns its own port.
async fn announcing(pid: i32, port: u16) -> u16 {
    const BACKEND_KEY_DATA: u8 = b'K';

    let relay = move |client: TcpStream| async move {
        let (mut from_client, mut to_client) = client.into_split();
        let (mut from_server, mut to_server) =
            TcpStream::connect(("127.0.0.1", port)).await?.into_split();
        tokio::spawn(async move { copy(&mut from_client, &mut to_server).await });
        loop {
            let kind = from_server.read_u8().await?;
            let length = from_server.read_u32().await?;
            let mut body = vec![0; usize::try_from(length).unwrap() - size_of::<u32>()];
            from_server.read_exact(&mut body).await?;
            if kind == BACKEND_KEY_DATA {
                body[..size_of::<i32>()].copy_from_slice(&pid.to_be_bytes());
            }
            to_client.write_all(&[&[kind], &length.to_be_bytes()[..], &body].concat()).await?;
            if kind == BACKEND_KEY_DATA {
                return copy(&mut from_server, &mut to_client).await;
            }
        }
    };

    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let own_port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(relay(client));
        }
    });
    own_port
}

/// Supavisor and PgDog announce a counter, which sooner or later is the ID of a backend.
#[tokio::test]
async fn a_transaction_pooler_that_announces_its_backends_id_is_still_a_pooler() {
    let database = Database::new().await;
    let settings = [("pool_mode", "transaction"), ("default_pool_size", "1")];
    let pool = postgres::pool(database.port(), &settings).unwrap();
    let application = client(&database.url_at(pool.port())).await;
    let backend = async || {
        let query = "SELECT pg_backend_pid(), current_setting('lock_timeout')";
        let row = application.query_typed_one(query, &[]).await.unwrap();
        (row.get::<_, i32>(0), row.get::<_, String>(1))
    };
    let before = backend().await;
    let url = database.url_at(announcing(before.0, pool.port()).await) + "?sslmode=disable";

    let connected = PostgresAdvisoryStore::connect(&url).await;
    assert!(matches!(connected, Err(ConnectError::Unsafe(_))), "{connected:?}");
    let leases = PostgresStore::connect(&url).await.unwrap();
    assert_eq!(leases.profile().waiting, Waiting::Poll);
    assert_eq!(backend().await, before);
}

#[tokio::test]
async fn a_proxy_is_no_pooler_while_a_commit_that_notifies_waits_for_its_standby() {
    let settings = [("synchronous_standby_names", "*"), ("synchronous_commit", "local")];
    let server = postgres::start(&settings).unwrap();
    let direct = url(server.port(), "postgres");
    init(&direct).await.unwrap();
    let (writer, observer) = (client(&direct).await, client(&direct).await);
    let count = async |condition: &str| {
        let query = format!("SELECT FROM pg_stat_activity WHERE {condition}");
        observer.query(&query, &[]).await.unwrap().len()
    };

    let write = "SET synchronous_commit = on; CREATE TABLE written (); NOTIFY others";
    tokio::spawn(async move { writer.batch_execute(write).await });
    in_time(async { while count("wait_event = 'SyncRep'").await == 0 {} }).await;

    let proxy = tenure_servers::Proxy::start(server.port()).await.unwrap();
    let proxied = url(proxy.port(), "postgres") + "?connect_timeout=120";
    let end_outage = async {
        let has_waited = "wait_event = 'object' AND query_start < now() - interval '2 s'";
        in_time(async { while count(has_waited).await == 0 {} }).await;
        count("CASE WHEN wait_event = 'SyncRep' THEN pg_cancel_backend(pid) END").await
    };
    let (store, _) = tokio::join!(PostgresStore::connect(&proxied), end_outage);
    assert_eq!(store.unwrap().profile().waiting, Waiting::PollAndWatch);
}

#[tokio::test]
async fn a_session_pooler_keeps_wake_ups_and_advisory_locks() {
    let database = Database::new().await;
    let pool = pool(&database, "session");
    let url = database.url_at(pool.port());
    let leases = PostgresStore::connect(&url).await.unwrap();
    assert_eq!(leases.profile().waiting, Waiting::PollAndWatch);
    join_all((1..=4).map(async |number| {
        let store = PostgresAdvisoryStore::connect(&url).await.unwrap();
        let lock = name("a");
        held(number, execute_within(&store, &lock, wait(number), None).await);
        assert_eq!(execute(&store, &lock, release(number)).await.unwrap(), Reply::Released);
    }))
    .await;
}

#[tokio::test]
async fn a_reconnection_through_a_transaction_pooler_is_checked() {
    let database = Database::new().await;
    let pool = pool(&database, "transaction");

    // The URL's first host leads straight to the server, and its second host is the pooler.
    let direct = tenure_servers::Proxy::start(database.port()).await.unwrap();
    let hosts = format!("127.0.0.1:{},127.0.0.1", direct.port());
    let url = database.url_at(pool.port()).replace("127.0.0.1", &hosts);
    let advisory = PostgresAdvisoryStore::connect(&url).await.unwrap();
    let leases = PostgresStore::connect(&url).await.unwrap();

    // Once the first host fails, the advisory store refuses the pooler, and the lease store uses
    // it.
    direct.refuse(true);
    direct.cut();
    let lock = name("a");
    let refused = async || {
        execute(&advisory, &lock, acquire(1)).await.unwrap_err().to_string().contains("pooler")
    };
    in_time(async { while !refused().await {} }).await;
    in_time(async { while execute(&leases, &lock, acquire(1)).await.is_err() {} }).await;

    // The lease store has left no prepared statement in the pooler's session.
    let other = client(&database.url_at(pool.port())).await;
    let prepared = other.query_typed("SELECT FROM pg_prepared_statements", &[]).await.unwrap();
    assert_eq!(prepared.len(), 0);
}

#[tokio::test]
async fn missing_tables_and_refused_options_are_refusals_behind_a_pooler() {
    let database = Database::bare().await;
    let pool = pool(&database, "transaction");
    for (query, cause) in [("", "tenure store init"), ("?options=-cjit%3Doff", "`options`")] {
        let connected = PostgresStore::connect(&(database.url_at(pool.port()) + query)).await;
        let Err(ConnectError::Unreachable(error)) = connected else { panic!("{connected:?}") };
        assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
        assert!(error.to_string().contains(cause), "{error}");
    }
}

#[tokio::test]
async fn statements_are_not_pipelined_through_a_transaction_pooler() {
    let database = Database::new().await;
    let pool = pool(&database, "transaction");
    let proxy = tenure_servers::Proxy::start(pool.port()).await.unwrap();
    let store = PostgresStore::connect(&database.url_at(proxy.port())).await.unwrap();
    execute(&store, &name("first"), acquire(1)).await.unwrap();
    let before = proxy.round_trips();
    let locks: Vec<_> = (0..20).map(|number| name(&number.to_string())).collect();
    for state in join_all(locks.iter().map(|lock| store.inspect(lock))).await {
        assert_eq!(state.unwrap(), Inspection::Free);
    }
    assert_eq!(proxy.round_trips() - before, locks.len());
}
