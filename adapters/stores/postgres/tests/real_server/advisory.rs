//! Tests of the advisory lock store.

use std::{collections::HashSet, time::Duration};

use futures_util::future::join_all;
use tenure_core::{Failure, Input, Promise, Reply, RequestKind, Token};
use tenure_dialects::sql::Key;
use tenure_postgres::{PostgresAdvisoryStore, init, tokio_postgres::Client};
use tenure_servers::{Proxy, postgres};
use tenure_store::{FenceError, Fences as _, Inspection, Store as _, StoreError};
use tokio::time::timeout;

use crate::{
    asking::*,
    database::{self, Database},
};

/// The refusal of a lock whose holder's token is not known.
const BUSY: Reply = Reply::Busy { retry_after: None, holder: None };

/// Asserts that `reply` grants a session lock to attempt `number`, and returns its token.
#[track_caller]
pub(crate) fn held(number: u8, reply: Result<Reply, StoreError>) -> Token {
    match reply {
        Ok(Reply::Granted { nonce: granted, token, promise: Promise::Session })
            if granted == nonce(number) =>
        {
            token
        }
        other => panic!("{other:?}"),
    }
}

/// Returns the refusal of a lock that is held with the token `holder`.
const fn busy(holder: Token) -> Reply {
    Reply::Busy { retry_after: None, holder: Some(holder) }
}

fn disconnect(number: u8) -> RequestKind {
    RequestKind::Disconnect { nonce: nonce(number) }
}

impl Database {
    pub(crate) async fn advisory(&self) -> PostgresAdvisoryStore {
        PostgresAdvisoryStore::connect(&self.url()).await.unwrap()
    }
}

/// Returns whether a client other than Tenure can acquire the lock.
async fn is_free(client: &Client, name: &str) -> bool {
    let number = Key::of(name.as_bytes()).number();
    let tried = "SELECT pg_try_advisory_lock($1) AND pg_advisory_unlock($1)";
    client.query_one(tried, &[&number]).await.unwrap().get(0)
}

/// Waits until the lock is free.
async fn becomes_free(client: &Client, name: &str) {
    in_time(async {
        while !is_free(client, name).await {
            tokio::task::yield_now().await;
        }
    })
    .await;
}

/// Waits until all other sessions of the database are idle.
async fn becomes_idle(client: &Client, database: &Database) {
    let busy = "SELECT FROM pg_stat_activity \
                WHERE datname = $1 AND state <> 'idle' AND pid <> pg_backend_pid()";
    in_time(async {
        while !client.query(busy, &[&database.name()]).await.unwrap().is_empty() {
            tokio::task::yield_now().await;
        }
    })
    .await;
}

/// Waits until exactly `count` backends are waiting for an advisory lock.
async fn wait_for_waiters(client: &Client, database: &Database, count: i64) {
    let waiting =
        "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'advisory' AND datname = $1";
    let waiting =
        async || client.query_one(waiting, &[&database.name()]).await.unwrap().get::<_, i64>(0);
    in_time(async {
        while waiting().await != count {
            tokio::task::yield_now().await;
        }
    })
    .await;
}

#[tokio::test]
async fn a_lock_is_taken_kept_and_freed() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let other = database.advisory().await;
    let lock = name("a");
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    let first = held(1, execute(&store, &lock, acquire(1)).await);
    assert_eq!(held(1, execute(&store, &lock, acquire(1)).await), first, "asked again");

    // Another attempt is refused, whether it comes from another store or from the same one.
    assert_eq!(execute(&other, &lock, acquire(2)).await.unwrap(), busy(first));
    assert_eq!(
        execute(&store, &lock, acquire(2)).await.unwrap(),
        busy(first),
        "not the same session"
    );
    let Inspection::Held { token, remaining: None, .. } = other.inspect(&lock).await.unwrap()
    else {
        panic!("not held")
    };
    assert_eq!(token, Some(first));

    // Only the holder's attempt renews and releases the lock. The next grant has a higher token.
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(&store, &lock, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, release(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
    assert!(held(2, execute(&other, &lock, acquire(2)).await) > first);
}

/// A session publishes a lock's token by holding further advisory locks, its markers. A release
/// must remove the markers of that lock only.
#[tokio::test]
async fn each_lock_of_a_session_has_its_own_token() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let client = database.client().await;
    let locks = ["a", "b", "c"].map(name);
    let inspected = async || {
        let mut inspected = Vec::new();
        for lock in &locks {
            inspected.push(match store.inspect(lock).await.unwrap() {
                Inspection::Held { token, .. } => token,
                Inspection::Free | _ => None,
            });
        }
        inspected
    };
    let mut tokens = Vec::new();
    for lock in &locks {
        tokens.push(Some(held(1, execute(&store, lock, acquire(1)).await)));
    }
    assert_eq!(inspected().await, tokens);

    // A release and a disconnect each end only their own lock.
    execute(&store, &locks[1], release(1)).await.unwrap();
    execute(&store, &locks[2], disconnect(1)).await.unwrap();
    assert_eq!(inspected().await, [tokens[0], None, None]);

    // After the last release, no marker is left on the server.
    execute(&store, &locks[0], release(1)).await.unwrap();
    let left = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND database = \
                (SELECT oid FROM pg_database WHERE datname = current_database())";
    assert_eq!(client.query_one(left, &[]).await.unwrap().get::<_, i64>(0), 0);
}

/// A leader may hold its lock for years, while the sequence advances far beyond its token.
#[tokio::test]
async fn inspect_reports_all_bits_of_an_old_token() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let lock = name("a");
    let far = token((1 << 40) - 1);
    let client = database.client().await;
    client
        .execute("SELECT setval('tenure_v1_token', $1)", &[&far.get().cast_signed()])
        .await
        .unwrap();
    let token = held(1, execute(&store, &lock, acquire(1)).await);
    assert!(token > far);
    client
        .batch_execute("SELECT setval('tenure_v1_token', (1::bigint << 41) - 2000000)")
        .await
        .unwrap();
    let Inspection::Held { token: seen, .. } = store.inspect(&lock).await.unwrap() else {
        panic!()
    };
    assert_eq!(seen, Some(token));
}

/// A fence check takes two steps, so a blocking acquire must not get into its session between them.
#[tokio::test]
async fn a_waiting_acquire_does_not_block_a_fence_check() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let other = database.advisory().await;
    let lock = name("a");
    let client = database.client().await;
    execute(&other, &lock, acquire(1)).await.unwrap();
    client.batch_execute("BEGIN; SELECT tenure_admit('orders', 2)").await.unwrap();
    // The server gives up after waiting for half a second, so retry on a slow machine.
    let admitting = async {
        loop {
            match store.admit(b"orders", token(1)).await {
                Err(FenceError::Store(_)) => {}
                admitted => return admitted,
            }
        }
    };
    let checked = async {
        tokio::join!(admitting, async {
            database.waits_for_row().await;
            client.batch_execute("COMMIT").await.unwrap();
        })
    };
    tokio::select! {
        biased;
        (admitted, ()) = checked => assert!(matches!(admitted, Err(FenceError::Stale(_))), "{admitted:?}"),
        waited = execute_within(&store, &lock, wait(2), None) => panic!("{waited:?}"),
    }
}

#[tokio::test]
async fn excludes_a_plain_client_that_locks_the_same_number() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let lock = name("nightly");
    let client = database.client().await;
    let number =
        "('x' || left(encode(sha256(convert_to('nightly', 'UTF8')), 'hex'), 16))::bit(64)::bigint";
    let row = client.query_one(&format!("SELECT {number}"), &[]).await.unwrap();
    assert_eq!(row.get::<_, i64>(0), 3_043_134_503_785_307_926);

    client.execute(&format!("SELECT pg_advisory_lock({number})"), &[]).await.unwrap();
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), BUSY);
    let Inspection::Held { token: None, .. } = store.inspect(&lock).await.unwrap() else {
        panic!("not a plain client's")
    };
    client.execute(&format!("SELECT pg_advisory_unlock({number})"), &[]).await.unwrap();
    held(1, execute(&store, &lock, acquire(1)).await);
    assert!(!is_free(&client, "nightly").await);
    execute(&store, &lock, release(1)).await.unwrap();
    assert!(is_free(&client, "nightly").await);
}

#[tokio::test]
async fn a_waiter_is_granted_the_lock_on_release() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let lock = name("a");
    let client = database.client().await;
    execute(&store, &lock, acquire(1)).await.unwrap();
    let waiting = execute_within(&store, &lock, wait(2), None);
    let (waited, ()) = tokio::join!(waiting, async {
        wait_for_waiters(&client, &database, 1).await;
        assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
        execute(&store, &lock, release(1)).await.unwrap();
    });
    let holder = held(2, waited);
    let short_timeout = Some(Duration::from_millis(300));
    let (first, second) = tokio::join!(
        execute_within(&store, &lock, wait(3), short_timeout),
        execute_within(&store, &lock, wait(4), short_timeout)
    );
    // One has waited at the server, and the other in line behind it.
    for reply in [first.unwrap(), second.unwrap()] {
        assert!([busy(holder), BUSY].contains(&reply), "{reply:?}");
    }
    execute(&store, &lock, release(2)).await.unwrap();
    assert!(is_free(&client, "a").await);
}

#[tokio::test]
async fn a_wait_without_a_timeout_fails_if_the_server_falls_silent() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let holder = database.advisory().await;
    let lock = name("a");
    held(1, execute(&holder, &lock, acquire(1)).await);

    let waiting = timeout(Duration::from_secs(60), execute_within(&store, &lock, wait(2), None));
    let fall_silent = async {
        database.waits_for("advisory").await;
        proxy.hold(true);
    };
    let (result, ()) = tokio::join!(waiting, fall_silent);

    assert_eq!(result.unwrap().unwrap_err().failure(), Failure::Unknown);
}

/// 200 waiters in one process share one server connection, and are served in order.
#[tokio::test]
async fn many_waiters_queue_on_one_connection() {
    let database = Database::new().await;
    let proxy = Proxy::start_as_nat(database.port()).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("a");
    let before = proxy.connections();
    let one = async |number: u8| {
        let waited = execute_within(&store, &lock, wait(number), None).await.unwrap();
        execute(&store, &lock, release(number)).await.unwrap();
        let Reply::Granted { token, .. } = waited else { panic!("{waited:?}") };
        token.get()
    };
    let tokens = join_all((1..=200).map(one)).await;
    assert!(tokens.is_sorted_by(|before, after| before < after), "{tokens:?}");
    assert!(proxy.connections() - before <= 2, "{}", proxy.connections() - before);
}

#[tokio::test]
async fn a_cancelled_wait_leaves_no_lock_or_waiter() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let lock = name("a");
    let client = database.client().await;
    execute(&store, &lock, acquire(1)).await.unwrap();

    // Cancel by dropping the future.
    tokio::select! {
        _ = execute_within(&store, &lock, wait(2), None) => panic!("answered"),
        () = wait_for_waiters(&client, &database, 1) => {}
    }
    wait_for_waiters(&client, &database, 0).await;

    // Cancel by a request, while the future is still polled.
    for undo in [disconnect(3), release(3)] {
        let waiting = execute_within(&store, &lock, wait(3), None);
        let (waited, ()) = tokio::join!(waiting, async {
            wait_for_waiters(&client, &database, 1).await;
            execute(&store, &lock, undo).await.unwrap();
            wait_for_waiters(&client, &database, 0).await;
        });
        waited.unwrap_err();
    }
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    execute(&store, &lock, release(1)).await.unwrap();
    assert!(is_free(&client, "a").await);
}

/// The cancel request is lost, and a backend that waits for a lock does not read its connection.
#[tokio::test]
async fn the_server_notices_a_disconnected_waiter() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let holder = database.advisory().await;
    let lock = name("a");
    let client = database.client().await;
    execute(&holder, &lock, acquire(1)).await.unwrap();
    tokio::select! {
        _ = execute_within(&store, &lock, wait(2), None) => panic!("answered"),
        () = wait_for_waiters(&client, &database, 1) => proxy.refuse(true),
    }
    wait_for_waiters(&client, &database, 0).await;
}

#[tokio::test]
async fn an_acquire_dropped_at_any_point_leaves_no_lock() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let lock = name("a");
    let client = database.client().await;
    for polls in 0..40 {
        // Move the sequence past the reserved block, so that the acquire needs a second statement.
        client
            .batch_execute("SELECT setval('tenure_v1_token', token + 1) FROM tenure_v1_reserve")
            .await
            .unwrap();
        let mut request = Box::pin(execute(&store, &lock, acquire(1)));
        for _ in 0..polls {
            if futures_util::poll!(&mut request).is_ready() {
                break;
            }
            tokio::task::yield_now().await;
        }
        drop(request);
        execute(&store, &lock, disconnect(1)).await.unwrap();
        becomes_free(&client, "a").await;
    }
}

/// A disconnect undoes the acquire. Then the acquire learns that it failed and undoes itself again,
/// when another client already holds the lock.
#[tokio::test]
async fn a_second_undo_does_not_free_another_holders_lock() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let lock = name("a");
    let client = database.client().await;
    let other = database.advisory().await;
    for request in [acquire(2), release(2)] {
        execute(&other, &lock, request).await.unwrap();
    }
    // This fails `store`'s next acquire. `other` already knows its reserved block of tokens.
    client.batch_execute("ALTER TABLE tenure_v1_reserve RENAME TO gone").await.unwrap();
    let mut refused = Box::pin(execute(&store, &lock, acquire(1)));
    assert!(futures_util::poll!(&mut refused).is_pending());
    execute(&store, &lock, disconnect(1)).await.unwrap();
    held(2, execute(&other, &lock, acquire(2)).await);
    refused.await.unwrap_err();
    becomes_idle(&client, &database).await;
    assert!(!is_free(&client, "a").await);
}

#[tokio::test]
async fn a_lost_session_notifies_all_of_its_holders() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let (notices, mut received) = notices();
    for number in [1, 2] {
        let lock = name(&format!("lock {number}"));
        execute_with_notices(&store, &lock, acquire(number), Some(TIME_LEFT), &notices)
            .await
            .unwrap();
    }
    database.end_holders().await;
    let lost: HashSet<_> =
        [in_time(received.recv()).await.unwrap(), in_time(received.recv()).await.unwrap()].into();
    assert_eq!(lost, [1, 2].map(|number| Input::SessionLost { nonce: nonce(number) }).into());
    let client = database.client().await;
    for number in [1, 2] {
        let lock = format!("lock {number}");
        // The server reports the termination before it frees the session's locks.
        becomes_free(&client, &lock).await;
        let lock = name(&lock);
        assert_eq!(execute(&store, &lock, renew(number)).await.unwrap(), Reply::Gone);
        assert_eq!(execute(&store, &lock, disconnect(number)).await.unwrap(), Reply::Released);
        held(number, execute(&store, &lock, acquire(number)).await);
    }
}

#[tokio::test]
async fn an_unresponsive_session_is_closed() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("a");
    let (notices, mut received) = notices();
    execute_with_notices(&store, &lock, acquire(1), Some(TIME_LEFT), &notices).await.unwrap();
    execute_with_notices(&store, &name("b"), acquire(2), Some(TIME_LEFT), &notices).await.unwrap();
    #[cfg(unix)]
    let _child = IdleChild::with_connections_to(proxy.port());
    proxy.swallow(true);
    let short_timeout = Duration::from_millis(50);
    assert!(timeout(short_timeout, execute(&store, &lock, renew(1))).await.is_err());
    let closed = execute_within(&store, &lock, disconnect(1), Some(short_timeout)).await;
    assert_eq!(closed.unwrap(), Reply::Released);
    assert_eq!(in_time(received.recv()).await, Some(Input::SessionLost { nonce: nonce(2) }));
    becomes_free(&database.client().await, "a").await;
}

#[tokio::test]
async fn a_slow_connect_outlives_its_request_and_serves_the_next() {
    let database = Database::new().await;
    let proxy = Proxy::start_as_nat(database.port()).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("a");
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
    held(1, execute(&store, &lock, acquire(1)).await);
    assert_eq!(proxy.connections(), connections + 1);
}

#[tokio::test]
async fn a_lock_is_released_if_no_token_can_be_drawn() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let lock = name("a");
    let client = database.client().await;
    client.batch_execute("ALTER TABLE tenure_v1_reserve ADD CHECK (token < 1)").await.unwrap();
    for request in [acquire(2), wait(3)] {
        execute(&store, &lock, request).await.unwrap_err();
        assert!(is_free(&client, "a").await);
    }
}

#[tokio::test]
async fn tokens_skip_the_reserved_block_after_a_crash() {
    let mut server = postgres::start(&[]).unwrap();
    let url = database::url(server.port(), "postgres");
    let lock = name("a");
    init(&url).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&url).await.unwrap();
    let mut first = None;
    for count in 0..3 {
        let token = held(1, execute(&store, &lock, acquire(1)).await).get();
        assert_eq!(token, *first.get_or_insert(token) + count);
        execute(&store, &lock, release(1)).await.unwrap();
    }
    // Reset the sequence, as a crash does if its latest values were not on disk.
    let client = database::client(&url).await;
    client.batch_execute("SELECT setval('tenure_v1_token', 1); CHECKPOINT").await.unwrap();
    server.restart().unwrap();
    let store = PostgresAdvisoryStore::connect(&url).await.unwrap();
    assert_eq!(held(2, execute(&store, &lock, acquire(2)).await), token(first.unwrap() + 10_000));
}

/// A synchronous commit waits forever here, because no standby ever connects.
#[tokio::test]
async fn a_reserve_waits_for_its_commit_and_its_tokens_do_not() {
    let settings = [("synchronous_standby_names", "*"), ("synchronous_commit", "local")];
    let server = postgres::start(&settings).unwrap();
    let url = database::url(server.port(), "postgres");
    let lock = name("a");
    init(&url).await.unwrap();
    let client = database::client(&url).await;
    client.batch_execute("SELECT tenure_next_token()").await.unwrap();
    let url = format!("{url}?options=-c%20synchronous_commit%3Don%20-c%20tenure.reserved%3D10000");
    let store = PostgresAdvisoryStore::connect(&url).await.unwrap();
    let waiting = "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    let waits = async |request, time_left| {
        tokio::select! {
            answer = execute_within(&store, &lock, request, time_left) => { held(1, answer); false }
            () = async { while client.query(waiting, &[]).await.unwrap().is_empty() {} } => true,
        }
    };
    for (request, time_left) in [(acquire(1), None), (wait(1), None), (wait(1), Some(TTL))] {
        for _ in 0..40 {
            assert!(!waits(request, time_left).await, "{request:?}");
            execute(&store, &lock, release(1)).await.unwrap();
        }
    }
    client.batch_execute("SELECT setval('tenure_v1_token', 10000)").await.unwrap();
    assert!(waits(acquire(1), None).await);
}

#[tokio::test]
async fn concurrent_grants_reserve_only_one_block() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let client = database.client().await;
    let locks = [1, 2, 3, 4, 5, 6].map(|number| (number, name(&format!("lock {number}"))));
    join_all(locks.iter().map(async |(number, lock)| {
        held(*number, execute(&store, lock, acquire(*number)).await);
    }))
    .await;
    let drawn = client.query_one("SELECT last_value FROM tenure_v1_token", &[]).await.unwrap();
    // Each grant draws twice. The one that reserves the block draws a third time.
    assert!(drawn.get::<_, i64>(0) <= 6 + 6 + 1);
}

#[tokio::test]
async fn tokens_keep_rising_past_the_reserved_block() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let other = database.advisory().await;
    let client = database.client().await;
    client
        .batch_execute("SELECT tenure_next_token(), setval('tenure_v1_token', 9995)")
        .await
        .unwrap();
    let mut last = token(1);
    for _ in 0..10 {
        let tokens = join_all([(&store, "a"), (&other, "b")].map(async |(store, lock)| {
            let token = held(1, execute(store, &name(lock), acquire(1)).await);
            execute(store, &name(lock), release(1)).await.unwrap();
            token
        }));
        let tokens = tokens.await;
        assert!(tokens[0] != tokens[1] && tokens.iter().all(|token| *token > last), "{tokens:?}");
        last = tokens[0].max(tokens[1]);
    }
    assert!(last.get() > 10_000);
}

#[tokio::test]
async fn acquire_and_release_are_one_round_trip_each() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    // A database's first grant also reserves a block of tokens, so reserve it beforehand.
    database.client().await.batch_execute("SELECT tenure_next_token()").await.unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("a");
    let before = proxy.round_trips();
    for (done, request) in [wait(1), renew(1), release(1)].into_iter().enumerate() {
        execute(&store, &lock, request).await.unwrap();
        assert_eq!(proxy.round_trips() - before, done + 1);
    }
}

#[tokio::test]
async fn a_thousand_locks_are_held_by_a_few_connections() {
    let database = Database::new().await;
    let proxy = Proxy::start_as_nat(database.port()).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let before = proxy.connections();
    let locks: Vec<_> = (0..1000).map(|number| name(&format!("lock {number}"))).collect();
    for request in [wait(1), renew(1), release(1)] {
        for reply in join_all(locks.iter().map(|lock| execute(&store, lock, request))).await {
            assert!(!matches!(reply.unwrap(), Reply::Busy { .. } | Reply::Gone));
        }
    }
    assert!(proxy.connections() - before <= 4, "{}", proxy.connections() - before);
}

#[tokio::test]
async fn the_servers_limit_fits_every_grace_period() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(proxy.port())).await.unwrap();
    sql::session::the_limit_fits_every_lock(
        &store,
        &proxy,
        database.name(),
        "'tcp_user_timeout', '",
    )
    .await;
}

#[tokio::test]
async fn a_lock_is_kept_for_the_grace_period_after_a_late_probe() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresAdvisoryStore::connect(&database.url_at(proxy.port())).await.unwrap();
    sql::session::a_late_probe_frees_the_lock_after_the_grace_period(
        &store,
        &proxy,
        database.name(),
    )
    .await;
}
