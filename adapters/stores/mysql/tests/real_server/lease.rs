//! Tests of the lease store.

use tenure_core::{Failure, Leader, Promise, Reply, RequestKind, Token};
use tenure_dialects::mysql::SESSION;
use tenure_mysql::{
    MySqlGetLockStore, MySqlStore, fence, init,
    mysql_async::{Row, TxOpts, prelude::Queryable as _},
};
use tenure_servers::{Proxy, mariadb};
use tenure_store::{LockName, Store as _, StoreError};

use crate::{
    asking::*,
    database::{self, Database},
};

const TEMPORARY: Failure = Failure::Refused { permanent: false, retry_after: None };

#[tokio::test]
async fn a_lease_is_taken_kept_and_freed() {
    let database = Database::new().await;
    let last = sql::lease::is_acquired_renewed_and_released(&database.store().await).await;
    let row: Option<(String, u64)> = database
        .client()
        .await
        .query_first("SELECT name, token FROM tenure_v1_lease")
        .await
        .unwrap();
    assert_eq!(row, Some(("nightly".into(), last.get())), "the row stays");
}

#[tokio::test]
async fn a_repeated_acquire_returns_the_same_grant_without_extending_it() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");
    let request = |term| RequestKind::Acquire { nonce: nonce(1), term, block: false };
    let token = acquired(&store, &lock, 1).await;
    let grant = |term| Reply::Granted { nonce: nonce(1), token, promise: Promise::Term(term) };
    let mut client = database.client().await;
    let record = "SELECT token, HEX(nonce), TIMESTAMPDIFF(MICROSECOND, '1970-01-01', expires_at) \
                  FROM tenure_v1_lease";
    let mut expected: (i64, String, i64) = client.query_first(record).await.unwrap().unwrap();
    for term in [TTL, TTL * 100] {
        assert_eq!(execute(&store, &lock, request(term)).await.unwrap(), grant(term));
        // A repeat adds a microsecond, so that it waits for the disk.
        expected.2 += 1;
        assert_eq!(client.query_first(record).await.unwrap().as_ref(), Some(&expected));
    }
}

/// The second request starts before the first, with the same nonce, has committed. It must wait for
/// the first and return the same grant.
#[tokio::test]
async fn concurrent_copies_of_an_acquire_get_one_grant() {
    assert_eq!(acquire_during_grant_to(1).await, granted(1, 2));
}

#[tokio::test]
async fn a_race_that_is_lost_is_busy() {
    let reply = acquire_during_grant_to(2).await;
    assert!(matches!(reply, Reply::Busy { holder, .. } if holder == Token::new(2)), "{reply:?}");
}

/// Acquires under nonce 1 while a grant to attempt `number`, with token 2, is uncommitted.
async fn acquire_during_grant_to(number: u8) -> Reply {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");

    // An earlier grant and its release create the lock's row.
    execute(&store, &lock, acquire(9)).await.unwrap();
    execute(&store, &lock, release(9)).await.unwrap();

    // The second grant commits only once the acquire is waiting for the row.
    let mut client = database.client().await;
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    tx.exec_drop(
        "UPDATE tenure_v1_lease SET token = 2, nonce = ?, expires_at = UTC_TIMESTAMP() + INTERVAL 1 HOUR",
        (nonce(number).to_bytes().to_vec(),),
    )
    .await
    .unwrap();
    let (second, ()) = tokio::join!(ask_with_retries(&store, &lock, acquire(1)), async {
        database.waits_for_row().await;
        tx.commit().await.unwrap();
    });
    second.unwrap()
}

/// Retries until the row is unlocked. The server waits only a second, and the machine may be slow.
async fn ask_with_retries(
    store: &MySqlStore,
    lock: &LockName,
    request: RequestKind,
) -> Result<Reply, StoreError> {
    in_time(async {
        loop {
            match execute(store, lock, request).await {
                Err(error) if error.failure() == TEMPORARY => {}
                answer => return answer,
            }
        }
    })
    .await
}

#[tokio::test]
async fn only_holder_can_renew_and_release() {
    let database = Database::new().await;
    sql::lease::obeys_only_the_holder(&database.store().await).await;
}

#[tokio::test]
async fn a_lease_expires_and_a_renewal_never_shortens_it() {
    let database = Database::new().await;
    sql::lease::expires_and_is_never_shortened(&database.store().await).await;
}

#[tokio::test]
async fn names_are_any_bytes_up_to_4096() {
    let database = Database::new().await;
    sql::lease::accepts_any_name(&database.store().await).await;
}

#[tokio::test]
async fn nonces_may_contain_any_byte() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");
    for number in [0, b' ', b'\'', 0x80, 0xff] {
        assert!(matches!(
            execute(&store, &lock, acquire(number)).await.unwrap(),
            Reply::Granted { .. }
        ));
        assert_eq!(
            execute(&store, &lock, renew(number)).await.unwrap(),
            Reply::Renewed { term: TTL }
        );
        assert_eq!(execute(&store, &lock, release(number)).await.unwrap(), Reply::Released);
    }
}

#[tokio::test]
async fn a_locked_row_causes_a_refusal_instead_of_a_hang() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");
    execute(&store, &lock, acquire(1)).await.unwrap();
    let mut client = database.client().await;
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    tx.query_drop("SELECT 1 FROM tenure_v1_lease FOR UPDATE").await.unwrap();
    for request in [acquire(2), renew(1), release(1)] {
        let error = execute(&store, &lock, request).await.unwrap_err();
        assert_eq!(error.failure(), TEMPORARY, "{error}");
        assert!(error.to_string().contains("1205"), "{error}");
    }
    tx.commit().await.unwrap();
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
}

/// The server resolves a deadlock by aborting one statement. A trigger raises that error here.
#[tokio::test]
async fn a_deadlock_is_a_temporary_refusal() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");
    execute(&store, &lock, acquire(1)).await.unwrap();
    let mut client = database.client().await;
    let refused = "CREATE TRIGGER upset BEFORE UPDATE ON tenure_v1_lease FOR EACH ROW
        SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213, MESSAGE_TEXT = 'Deadlock found'";
    client.query_drop(refused).await.unwrap();
    let error = execute(&store, &lock, release(1)).await.unwrap_err();
    assert_eq!(error.failure(), TEMPORARY, "{error}");
    client.query_drop("DROP TRIGGER upset").await.unwrap();
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn acquire_and_release_are_one_round_trip_each() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("nightly");
    let before = proxy.round_trips();
    execute(&store, &lock, acquire(1)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 1);
    execute(&store, &lock, renew(1)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 2);
    execute(&store, &lock, acquire(2)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 4, "a busy acquire also reads the holder");
    execute(&store, &lock, release(1)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 5);
}

#[tokio::test]
async fn a_thousand_locks_share_four_connections() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let checked = proxy.connections() - 1;
    let locks: Vec<_> = (0..1000).map(|number| name(&format!("lock {number}"))).collect();
    for request in [acquire(1), renew(1), release(1)] {
        let pending = locks.iter().map(|lock| execute(&store, lock, request));
        for reply in futures_util::future::join_all(pending).await {
            assert!(!matches!(reply.unwrap(), Reply::Busy { .. } | Reply::Gone));
        }
    }
    assert_eq!(proxy.connections() - checked, 4);
}

#[tokio::test]
async fn a_cut_connection_fails_as_unknown_and_reconnects() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlStore::connect(&database.url_at(proxy.port())).await.unwrap();
    sql::lease::reconnects_after_a_cut(&store, &proxy).await;
}

#[tokio::test]
async fn a_killed_connection_fails_as_unknown_and_reconnects() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");
    execute(&store, &lock, acquire(1)).await.unwrap();
    let mut client = database.client().await;
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    tx.query_drop("SELECT 1 FROM tenure_v1_lease FOR UPDATE").await.unwrap();
    let (reply, ()) = tokio::join!(ask_with_retries(&store, &lock, renew(1)), async {
        let mut killer = database.client().await;
        let waiter = "SELECT ID FROM information_schema.PROCESSLIST
            WHERE DB = DATABASE() AND INFO LIKE 'UPDATE%'";
        let id: u64 = in_time(async {
            loop {
                if let Some(id) = killer.query_first(waiter).await.unwrap() {
                    return id;
                }
            }
        })
        .await;
        killer.query_drop(format!("KILL {id}")).await.unwrap();
    });
    assert_eq!(reply.unwrap_err().failure(), Failure::Unknown);
    tx.commit().await.unwrap();
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn reconnects_when_the_server_falls_silent() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlStore::connect(&database.url_at(proxy.port())).await.unwrap();
    sql::lease::reconnects_after_silence(&store, &proxy).await;
}

/// A demoted server keeps its connections and still lets root write, while its successor grants the
/// same leases to others. With a statement-based log, the successor must also be able to replay
/// Tenure's statements while it is still read-only.
#[tokio::test]
async fn a_server_that_was_demoted_keeps_no_leases() {
    let options = ["--server-id=1", "--log-bin=log", "--binlog-format=STATEMENT"];
    let primary = mariadb::start(&options).unwrap();
    let successor = mariadb::start(&["--server-id=2", "--read-only"]).unwrap();
    let mut successor = database::follow(&primary, &successor).await;
    let proxy = Proxy::start(primary.port()).await.unwrap();
    let url = database::url(proxy.port(), "mysql");
    init(&url).await.unwrap();
    let store = MySqlStore::connect(&url).await.unwrap();
    let lock = name("nightly");
    execute(&store, &lock, acquire(1)).await.unwrap();
    execute(&store, &lock, release(1)).await.unwrap();
    let held = acquired(&store, &lock, 2).await;
    execute(&store, &lock, renew(2)).await.unwrap();
    execute(&MySqlGetLockStore::connect(&url).await.unwrap(), &lock, acquire(1)).await.unwrap();
    store.fences().unwrap().install(b"orders", token(2)).await.unwrap();
    let leader = Leader { nonce: nonce(2), token: held, edition: 1 };
    store.leaders().unwrap().proclaim(&lock, leader, b"here").await.unwrap();
    let tokens = "SELECT lease.token, fence.token, leader.token
        FROM tenure_v1_lease AS lease, tenure_v1_fence AS fence, tenure_v1_leader AS leader";
    let followed = in_time(async {
        loop {
            if let Ok(Some(tokens)) = successor.query_first::<(u64, u64, u64), _>(tokens).await {
                return tokens;
            }
            let status: Row = successor.query_first("SHOW SLAVE STATUS").await.unwrap().unwrap();
            assert_eq!(status.get("Last_SQL_Errno"), Some(0), "the replica has stopped");
        }
    });
    assert_eq!(followed.await, (held.get(), 2, held.get()));

    let mut admin = database::client(&url).await;
    admin.query_drop(SESSION).await.unwrap();
    // Each request has its own connection, since a refused one would reconnect and be refused again.
    let connect = async || MySqlStore::connect(&url).await.unwrap();
    let stores = [connect().await, connect().await, connect().await];
    let operator = connect().await;
    let fences = operator.fences().unwrap();
    fences.install(b"nightly~done", token(9)).await.unwrap();
    admin.query_drop("SET GLOBAL read_only = 1").await.unwrap();
    for (store, request) in stores.iter().zip([renew(2), acquire(3), release(2)]) {
        let error = execute(store, &lock, request).await.unwrap_err();
        assert_eq!(error.failure(), TEMPORARY, "{error}");
    }
    let error = store.leaders().unwrap().proclaim(&lock, leader, b"here").await.unwrap_err();
    assert_eq!(error.failure(), TEMPORARY, "{error}");
    fences.reset_period(&lock, token(9), token(5)).await.unwrap_err();
    let mut tx = admin.start_transaction(TxOpts::default()).await.unwrap();
    fence::install(&mut tx, b"orders", token(3)).await.unwrap_err();
    // The store reconnects, since the host name may resolve to the successor by now.
    let connections = proxy.connections();
    in_time(async {
        while proxy.connections() == connections {
            execute(&store, &lock, renew(2)).await.unwrap_err();
        }
    })
    .await;
}

/// Dropping a future keeps its connection: the statement completes and its reply is discarded.
#[tokio::test]
async fn a_dropped_request_completes_and_keeps_its_connection() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("nightly");
    let connections = proxy.connections();
    proxy.hold(true);
    tokio::select! {
        biased;
        () = in_time(proxy.heard()) => {}
        _ = execute(&store, &lock, acquire(1)) => panic!("answers are held"),
    }
    proxy.hold(false);
    let Reply::Busy { holder, .. } = execute(&store, &lock, acquire(2)).await.unwrap() else {
        panic!("the first was not executed")
    };
    assert_eq!(holder, Some(acquired(&store, &lock, 1).await));
    assert_eq!(proxy.connections(), connections);
}
