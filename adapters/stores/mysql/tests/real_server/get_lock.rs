//! Tests of the `GET_LOCK` store.

use std::{collections::HashSet, time::Duration};

use futures_util::future::join_all;
use tenure_core::{Failure, Input, Promise, Reply, RequestKind, Token};
use tenure_dialects::{
    mysql::{SESSION, SILENCE, UserLock, get_lock::try_lock},
    sql::Step,
};
use tenure_mysql::{
    MySqlGetLockStore, init,
    mysql_async::{Conn, prelude::Queryable as _},
};
use tenure_servers::{Proxy, mariadb};
use tenure_store::{Inspection, Store as _};
use tokio::time::timeout;

use crate::{
    asking::*,
    database::{self, Database, parameters},
};

/// Returns the reply that grants attempt `number` a session lock with this token.
fn held(number: u8, token_number: u64) -> Reply {
    Reply::Granted { nonce: nonce(number), token: token(token_number), promise: Promise::Session }
}

/// Returns the refusal of a lock that is held with the token `holder`. 0 means an unknown token.
fn busy(holder: u64) -> Reply {
    Reply::Busy { retry_after: None, holder: Token::new(holder) }
}

fn disconnect(number: u8) -> RequestKind {
    RequestKind::Disconnect { nonce: nonce(number) }
}

impl Database {
    async fn get_lock(&self) -> MySqlGetLockStore {
        MySqlGetLockStore::connect(&self.url()).await.unwrap()
    }

    /// Returns a lock name that is unique to this test, since `GET_LOCK` names are server-wide.
    fn lock(&self, name: &str) -> String {
        format!("{}/{name}", self.name())
    }
}

/// Calls a lock function from a plain client, and returns its result. `GET_LOCK` returns 1 if it
/// got the lock, and 0 if the lock is busy.
async fn call(client: &mut Conn, function: &str, name: &str) -> Option<i64> {
    let lock = UserLock::of(name.as_bytes()).to_string();
    client.exec_first(format!("SELECT {function}"), (lock,)).await.unwrap().unwrap()
}

const GET_LOCK: &str = "GET_LOCK(?, 0)";
const RELEASE_LOCK: &str = "RELEASE_LOCK(?)";
const HOLDER: &str = "IS_USED_LOCK(?)";

/// Waits until no session holds the lock.
async fn becomes_free(client: &mut Conn, name: &str) {
    in_time(async {
        while call(client, HOLDER, name).await.is_some() {
            tokio::task::yield_now().await;
        }
    })
    .await;
}

#[tokio::test]
async fn a_lock_is_taken_kept_and_freed() {
    let database = Database::new().await;
    let store = database.get_lock().await;
    let other = database.get_lock().await;
    let lock = name(&database.lock("a"));
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), held(1, 1));
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), held(1, 1), "asked again");
    assert_eq!(execute(&other, &lock, acquire(2)).await.unwrap(), busy(1));
    assert_eq!(
        execute(&store, &lock, acquire(2)).await.unwrap(),
        busy(1),
        "on the same connection"
    );
    let Inspection::Held { token, remaining: None, .. } = other.inspect(&lock).await.unwrap()
    else {
        panic!("not held")
    };
    assert_eq!(token, Token::new(1));

    // Only the holder's attempt renews and releases the lock. The next grant has the next token.
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(&store, &lock, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, release(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&other, &lock, acquire(2)).await.unwrap(), held(2, 2));
}

#[tokio::test]
async fn excludes_a_plain_client_that_locks_the_same_name() {
    let database = Database::new().await;
    let store = database.get_lock().await;
    let mut client = database.client().await;
    let hashed = "CONCAT('tenure:', LEFT(SHA2('Nächtlich', 256), 56))";
    for (name, sql) in [("nightly", "'nightly'"), ("Nächtlich", hashed)] {
        let lock = crate::asking::name(name);

        // The plain client's lock keeps the store out.
        let get_lock = format!("SELECT GET_LOCK({sql}, 0)");
        assert_eq!(client.query_first(get_lock).await.unwrap(), Some(1));
        assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), busy(0));
        let Inspection::Held { token: None, .. } = store.inspect(&lock).await.unwrap() else {
            panic!("not a plain client's")
        };
        let release_lock = format!("SELECT RELEASE_LOCK({sql})");
        assert_eq!(client.query_first(release_lock).await.unwrap(), Some(1));

        // The store's lock keeps the plain client out.
        assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), held(1, 1));
        assert_eq!(call(&mut client, GET_LOCK, name).await, Some(0));
        execute(&store, &lock, release(1)).await.unwrap();
        assert_eq!(call(&mut client, GET_LOCK, name).await, Some(1));
    }
}

#[tokio::test]
async fn names_are_any_bytes_up_to_4096() {
    let database = Database::new().await;
    let store = database.get_lock().await;
    let other = database.get_lock().await;
    let longest = "x".repeat(4096 - database.lock("").len());
    let names = ["x", "X", "x ", "\0", "größe \u{1f512}", "'; --", "%_\\", &longest];
    let locks = names.map(|text| name(&database.lock(text)));
    for lock in &locks {
        assert_eq!(execute(&store, lock, acquire(1)).await.unwrap(), held(1, 1));
    }
    for lock in &locks {
        assert_eq!(execute(&other, lock, acquire(2)).await.unwrap(), busy(1));
    }
    let error = execute(&store, &name(&"x".repeat(4097)), acquire(1)).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
}

#[tokio::test]
async fn an_acquire_dropped_at_any_point_leaves_no_lock() {
    let database = Database::new().await;
    let store = database.get_lock().await;
    let text = database.lock("a");
    let mut client = database.client().await;

    // Each round polls the acquire once more before dropping it.
    for polls in 0..40 {
        let lock = name(&text);
        let mut acquiring = Box::pin(execute(&store, &lock, acquire(1)));
        for _ in 0..polls {
            if futures_util::poll!(&mut acquiring).is_ready() {
                break;
            }
            tokio::task::yield_now().await;
        }
        drop(acquiring);
        assert_eq!(execute(&store, &lock, disconnect(1)).await.unwrap(), Reply::Released);
        assert_eq!(call(&mut client, HOLDER, &text).await, None);
    }
}

/// The caller drops the acquire while the grant is in flight, and sends no release.
#[tokio::test]
async fn an_abandoned_grant_is_released() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlGetLockStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let text = database.lock("a");
    let mut client = database.client().await;
    let lock = name(&text);
    proxy.hold(true);
    tokio::select! {
        biased;
        () = in_time(proxy.heard()) => {}
        _ = execute(&store, &lock, acquire(1)) => panic!("answers are held"),
    }
    in_time(async { while call(&mut client, HOLDER, &text).await.is_none() {} }).await;
    proxy.hold(false);
    becomes_free(&mut client, &text).await;
}

#[tokio::test]
async fn a_lost_connection_notifies_all_of_its_holders() {
    let database = Database::new().await;
    let store = database.get_lock().await;
    let mut client = database.client().await;
    let (notices, mut received) = notices();
    let locks = [1, 2].map(|number| (number, database.lock(&number.to_string())));
    for (number, lock) in &locks {
        execute_with_notices(&store, &name(lock), acquire(*number), Some(TIME_LEFT), &notices)
            .await
            .unwrap();
    }
    let holder = call(&mut client, HOLDER, &locks[0].1).await.unwrap();
    client.query_drop(format!("KILL {holder}")).await.unwrap();
    let lost: HashSet<_> =
        [in_time(received.recv()).await.unwrap(), in_time(received.recv()).await.unwrap()].into();
    assert_eq!(lost, [1, 2].map(|number| Input::SessionLost { nonce: nonce(number) }).into());
    for (number, lock) in &locks {
        becomes_free(&mut client, lock).await;
        let lock = name(lock);
        assert_eq!(execute(&store, &lock, renew(*number)).await.unwrap(), Reply::Gone);
        assert_eq!(execute(&store, &lock, disconnect(*number)).await.unwrap(), Reply::Released);
        assert_eq!(execute(&store, &lock, acquire(*number)).await.unwrap(), held(*number, 2));
    }
}

#[tokio::test]
async fn an_unresponsive_connection_is_closed() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlGetLockStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let first = database.lock("a");
    let second = name(&database.lock("b"));
    let (notices, mut received) = notices();
    execute(&store, &name(&first), acquire(1)).await.unwrap();
    execute_with_notices(&store, &second, acquire(2), Some(TIME_LEFT), &notices).await.unwrap();
    let _child = IdleChild::with_connections_to(proxy.port());
    proxy.swallow(true);
    let short_timeout = Duration::from_millis(50);
    assert!(timeout(short_timeout, execute(&store, &name(&first), renew(1))).await.is_err());
    let closed = execute_within(&store, &name(&first), disconnect(1), Some(short_timeout)).await;
    assert_eq!(closed.unwrap(), Reply::Released);
    assert_eq!(in_time(received.recv()).await, Some(Input::SessionLost { nonce: nonce(2) }));
    let mut client = database.client().await;
    let freed = timeout(SILENCE * 2 / 3, becomes_free(&mut client, &first)).await;
    freed.expect("the lock was left to the server's idle timeout");
}

#[tokio::test]
async fn a_slow_connect_outlives_its_request_and_serves_the_next() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlGetLockStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name(&database.lock("a"));
    let connections = proxy.connections();
    proxy.hold(true);
    proxy.cut();
    let short_timeout = Some(Duration::from_millis(50));
    in_time(async {
        while proxy.connections() == connections {
            execute_within(&store, &lock, acquire(1), short_timeout).await.unwrap_err();
        }
    })
    .await;
    proxy.hold(false);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), held(1, 1));
    assert_eq!(proxy.connections(), connections + 1);
}

/// A demoted server keeps its connections, while the new primary grants the same locks to others.
#[tokio::test]
async fn locks_of_a_server_that_was_demoted_are_lost() {
    let server = mariadb::start(&[]).unwrap();
    let url = database::url(server.port(), "mysql");
    init(&url).await.unwrap();
    let mut admin = database::client(&url).await;
    admin.query_drop("CREATE USER app").await.unwrap();
    admin.query_drop("GRANT SELECT, INSERT, UPDATE ON tenure_v1_counter TO app").await.unwrap();
    let store = MySqlGetLockStore::connect(&url.replace("root@", "app@")).await.unwrap();
    let root = MySqlGetLockStore::connect(&url).await.unwrap();
    let lock = name("a");
    let (notices, mut received) = notices();

    // A holder learns of the demotion when it renews.
    execute(&store, &lock, acquire(1)).await.unwrap();
    admin.query_drop("SET GLOBAL read_only = 1").await.unwrap();
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    // The store closes its connection, and the server frees the lock some time later.
    becomes_free(&mut admin, "a").await;
    // Root is refused too, although `read_only` lets it write.
    execute(&root, &lock, acquire(1)).await.unwrap_err();
    becomes_free(&mut admin, "a").await;

    // When an acquire finds the server read-only, the connection's holders are notified.
    admin.query_drop("SET GLOBAL read_only = 0").await.unwrap();
    let answer =
        execute_with_notices(&store, &lock, acquire(2), Some(TIME_LEFT), &notices).await.unwrap();
    assert_eq!(answer, held(2, 2));
    admin.query_drop("SET GLOBAL read_only = 1").await.unwrap();
    let lost = in_time(async {
        loop {
            execute(&store, &name("b"), acquire(3)).await.unwrap_err();
            if let Ok(lost) = received.try_recv() {
                return lost;
            }
        }
    });
    assert_eq!(lost.await, Input::SessionLost { nonce: nonce(2) });
}

/// The holder sends no request, and its connection appears to stay open.
#[tokio::test]
async fn a_holder_that_is_cut_off_notices_by_itself() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlGetLockStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let (notices, mut received) = notices();
    let lock = name(&database.lock("a"));
    execute_with_notices(&store, &lock, acquire(1), Some(TIME_LEFT), &notices).await.unwrap();
    proxy.swallow(true);
    assert_eq!(in_time(received.recv()).await, Some(Input::SessionLost { nonce: nonce(1) }));
}

/// A stopped client, or one whose host is gone, sends nothing while its connection stays open.
#[tokio::test]
async fn the_server_frees_the_locks_of_a_silent_client() {
    let database = Database::new().await;
    let mut silent = database.client().await;
    let mut client = database.client().await;
    silent.query_drop(SESSION).await.unwrap();
    let silence = silent.query_first("SELECT @@wait_timeout").await.unwrap();
    assert_eq!(silence, Some(SILENCE.as_secs()));
    silent.query_drop("SET SESSION wait_timeout = 1").await.unwrap();
    let lock = database.lock("a");
    assert_eq!(call(&mut silent, GET_LOCK, &lock).await, Some(1));
    becomes_free(&mut client, &lock).await;
}

#[tokio::test]
async fn a_lock_is_released_if_no_token_can_be_drawn() {
    let database = Database::new().await;
    let store = database.get_lock().await;
    let text = database.lock("a");
    let lock = name(&text);
    let mut client = database.client().await;
    let limit = "ALTER TABLE tenure_v1_counter ADD CHECK (token < 2)";
    client.query_drop(limit).await.unwrap();
    execute(&store, &lock, acquire(1)).await.unwrap();
    execute(&store, &lock, release(1)).await.unwrap();
    let error = execute(&store, &lock, acquire(2)).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
    assert_eq!(call(&mut client, HOLDER, &text).await, None);
}

/// Each holds the lock that the other wants. Tenure does not wait, so the server aborts neither.
#[tokio::test]
async fn a_plain_client_that_waits_for_us_is_no_deadlock() {
    let database = Database::new().await;
    let store = database.get_lock().await;
    let ours = database.lock("ours");
    let theirs = database.lock("theirs");
    let mut client = database.client().await;
    let mut watcher = database.client().await;
    execute(&store, &name(&ours), acquire(1)).await.unwrap();
    assert_eq!(call(&mut client, GET_LOCK, &theirs).await, Some(1));
    let waits = "SELECT COUNT(*) FROM information_schema.PROCESSLIST
        WHERE DB = DATABASE() AND STATE = 'User lock'";
    let waiting = client.exec_first::<Option<i64>, _, _>("SELECT GET_LOCK(?, 60)", (&ours,));
    let (waited, ()) = tokio::join!(waiting, async {
        in_time(async { while watcher.query_first(waits).await.unwrap() != Some(1) {} }).await;
        assert_eq!(execute(&store, &name(&theirs), acquire(2)).await.unwrap(), busy(0));
        let kept = execute(&store, &name(&ours), renew(1)).await.unwrap();
        assert_eq!(kept, Reply::Renewed { term: TTL });
        execute(&store, &name(&ours), release(1)).await.unwrap();
    });
    assert_eq!(waited.unwrap(), Some(Some(1)));
    assert_eq!(call(&mut client, RELEASE_LOCK, &theirs).await, Some(1));
}

/// The server would grant a lock twice to clients whose statements a proxy sends on one connection.
#[tokio::test]
async fn a_shared_or_switched_connection_is_granted_no_lock() {
    let database = Database::new().await;
    let lock = database.lock("a");
    let mut shared = database.client().await;
    let id = shared.id();
    for (handshake_id, expected) in [(id + 1, -1), (id, 1), (id, -1)] {
        let (_, Step::Send(statement)) = try_lock(lock.as_bytes(), handshake_id) else { panic!() };
        let values = parameters(&statement);
        let row: Option<(i64, u32, Option<i64>)> =
            shared.exec_first(statement.text(), values).await.unwrap();
        assert_eq!(row, Some((expected, id, None)));
    }
}

#[tokio::test]
async fn an_acquire_is_two_round_trips_and_a_release_one() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlGetLockStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name(&database.lock("a"));
    // The first acquire of a name on a connection also looks for counters in other databases.
    execute(&store, &lock, acquire(3)).await.unwrap();
    execute(&store, &lock, release(3)).await.unwrap();
    let mut before = proxy.round_trips();
    for (request, trips) in [(acquire(1), 2), (acquire(2), 0), (renew(1), 1), (release(1), 1)] {
        execute(&store, &lock, request).await.unwrap();
        assert_eq!(proxy.round_trips() - before, trips, "{request:?}");
        before = proxy.round_trips();
    }
}

#[tokio::test]
async fn a_thousand_locks_are_held_by_one_connection() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlGetLockStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let connections = proxy.connections();
    let locks: Vec<_> = (0..1000).map(|number| name(&database.lock(&number.to_string()))).collect();
    let held = name(&database.lock("held"));
    execute(&store, &held, acquire(2)).await.unwrap();
    for request in [acquire(1), renew(1), release(1)] {
        let mut crowd = join_all(locks.iter().map(|lock| execute(&store, lock, request)));
        if request == acquire(1) {
            tokio::select! {
                biased;
                _ = &mut crowd => panic!("a renewal waited behind all the acquires"),
                kept = execute(&store, &held, renew(2)) => {
                    assert_eq!(kept.unwrap(), Reply::Renewed { term: TTL });
                }
            }
        }
        for reply in crowd.await {
            assert!(!matches!(reply.unwrap(), Reply::Busy { .. } | Reply::Gone));
        }
    }
    assert_eq!(proxy.connections(), connections);
}

#[tokio::test]
async fn a_release_cancels_a_pending_acquire() {
    let database = Database::new().await;
    let store = database.get_lock().await;
    let lock = name(&database.lock("a"));
    let acquiring = execute(&store, &lock, acquire(1));
    let releasing = execute(&store, &lock, release(1));
    let (given_up, released) = tokio::join!(acquiring, releasing);
    assert_eq!(given_up.unwrap_err().failure(), Failure::NotSent);
    assert_eq!(released.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), held(2, 1));
}

#[tokio::test]
async fn the_servers_limit_fits_every_grace_period() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlGetLockStore::connect(&database.url_at(proxy.port())).await.unwrap();
    sql::session::the_limit_fits_every_lock(&store, &proxy, database.name(), "wait_timeout = ")
        .await;
}

#[tokio::test]
async fn a_lock_is_kept_for_the_grace_period_after_a_late_probe() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlGetLockStore::connect(&database.url_at(proxy.port())).await.unwrap();
    sql::session::a_late_probe_frees_the_lock_after_the_grace_period(
        &store,
        &proxy,
        database.name(),
    )
    .await;
}
