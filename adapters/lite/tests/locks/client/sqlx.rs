//! The feature `sqlx` on real servers.

use std::cell::Cell;

use futures_util::future::join_all;
use sqlx::{AssertSqlSafe, PgPool, postgres::PgPoolOptions};
use tenure_lite::{Client, Error, Sqlx, Tokio};
use tenure_servers::{
    Server,
    postgres::{self, psql},
};
use tokio::{join, sync::Notify, time::timeout};

use super::on_any_server::{self, LIMIT, excludes_the_full_client, refusal, unhurried};
use crate::{eventually, world::ms};

pub(super) fn url(server: &Server) -> String {
    tenure_servers::url("postgres", &[server.port()])
}

/// Starts a server that has Tenure's tables.
pub(super) async fn start() -> Server {
    let server = postgres::start(&[]).unwrap();
    tenure::init(&url(&server)).await.unwrap();
    server
}

pub(super) fn pool(server: &Server, size: u32) -> PgPool {
    PgPoolOptions::new().max_connections(size).connect_lazy(&url(server)).unwrap()
}

pub(super) fn client(pool: &PgPool) -> Client<Tokio, Sqlx> {
    unhurried(tenure_lite::sqlx(pool.clone()))
}

#[tokio::test]
async fn two_pools_share_locks() {
    let server = start().await;
    let clients = [client(&pool(&server, 4)), client(&pool(&server, 1))];

    let reserved = "SELECT name FROM tenure_v1_lease WHERE nonce IS NOT NULL";
    let is_reserved = || psql(&server, &[reserved]).unwrap().contains("tenure:next");
    on_any_server::a_long_waiter_reserves_until_it_leaves(&clients, is_reserved).await;
    let dead_waiter = "UPDATE tenure_v1_lease
        SET nonce = int8send(1) || timestamptz_send(now() - interval '1h') || timestamptz_send(now() + interval '1h')
        WHERE name = 'tenure:next' AND nonce IS NOT NULL RETURNING name";
    let outlive = || psql(&server, &[dead_waiter]).unwrap().contains("tenure:next");
    on_any_server::a_dead_waiter_does_not_make_a_free_lock_busy(&clients, outlive).await;
    on_any_server::callers_take_turns(&clients).await;
    on_any_server::dropped_calls_leave_no_lock(&clients).await;
    excludes_the_full_client(&clients[0], &url(&server)).await;

    // Any characters are allowed in a name, but at most 4,096 bytes.
    assert_eq!(clients[0].with("'; \0 größe", async |_| ()).await, Ok(()));
    assert!(matches!(
        clients[0].with(&"x".repeat(4_097), async |_| ()).await,
        Err(Error::Invalid(_))
    ));
}

#[tokio::test]
async fn a_lease_is_renewed() {
    let server = start().await;
    let expiry = || psql(&server, &["SELECT max(expires_at) FROM tenure_v1_lease"]).unwrap();
    let remove = || drop(psql(&server, &["DELETE FROM tenure_v1_lease"]).unwrap());
    on_any_server::renews_until_the_lock_is_broken(client(&pool(&server, 1)), expiry, remove).await;
}

#[tokio::test]
async fn the_search_path_selects_the_schema() {
    let server = postgres::start(&[]).unwrap();
    let plain = pool(&server, 1);
    let separator = if url(&server).contains('?') { '&' } else { '?' };
    let url = format!("{}{separator}schema=locks", url(&server));
    psql(&server, &["CREATE SCHEMA locks"]).unwrap();
    tenure::init(&url).await.unwrap();

    // The default search path does not find the tables.
    assert!(refusal(&client(&plain)).await.contains("tenure store init"));

    let options = (*plain.connect_options()).clone().options([("search_path", "public,locks")]);
    excludes_the_full_client(&client(&PgPool::connect_lazy_with(options)), &url).await;
}

#[tokio::test]
async fn a_standby_a_wrong_login_and_a_closed_pool_end_the_wait() {
    let server = start().await;
    let standby = postgres::standby_of(&server).unwrap();
    assert!(refusal(&client(&pool(&standby, 1))).await.contains("standby and takes no locks"));

    // The error for a wrong login does not show the password.
    let pool = pool(&server, 1);
    let options = (*pool.connect_options()).clone().username("nobody").password("hunter2");
    let locks = client(&PgPool::connect_lazy_with(options));
    let printed = format!("{} {locks:?}", refusal(&locks).await);
    assert!(printed.contains("does not accept") && !printed.contains("hunter2"), "{printed}");

    let locks = client(&pool);
    pool.close().await;
    assert!(refusal(&locks).await.contains("the pool is closed"));
    assert!(tenure_lite::sqlx(pool).is_err());
}

#[tokio::test]
async fn no_lease_is_taken_in_a_transaction_that_was_left_open() {
    let server = start().await;
    let other = client(&pool(&server, 1));
    let pool = pool(&server, 1);

    for leftover in ["BEGIN", "BEGIN; SELECT 1 / 0"] {
        // The second round comes after the self-check.
        let locks = client(&pool);
        for _ in 0..2 {
            // Leave a transaction open. The lease must still be visible to the other client.
            _ = sqlx::raw_sql(leftover).execute(&pool).await;
            let call = locks.with("job", |_| other.try_with("job", async |_| ()));
            assert_eq!(timeout(LIMIT, call).await.unwrap(), Ok(Err(Error::Busy)));
        }
    }
}

#[tokio::test]
async fn an_exhausted_pool_is_named_as_the_cause() {
    let server = start().await;
    let pool = pool(&server, 1);
    let _taken = pool.acquire().await.unwrap();

    tokio::time::pause();
    let error = tenure_lite::sqlx(pool).unwrap().try_with("job", async |_| ()).await.unwrap_err();
    assert!(error.to_string().contains("all connections are in use"), "{error}");
}

#[tokio::test]
async fn a_release_passes_a_burst_of_acquires() {
    const BURST: usize = 100;
    let server = start().await;
    let locks = client(&pool(&server, 1));
    let served = Cell::new(0);
    let (is_held, has_begun) = (Notify::new(), Notify::new());

    let holder = async {
        let work = async |_| {
            is_held.notify_one();
            has_begun.notified().await;
        };
        locks.with("held", work).await.unwrap();
        served.get()
    };
    let call = async |number| {
        let work = async |_| {
            served.set(served.get() + 1);
            has_begun.notify_one();
        };
        locks.with(&format!("order:{number}"), work).await.unwrap();
    };
    let burst = async {
        is_held.notified().await;
        join_all((0..BURST).map(call)).await;
    };

    let (ahead, ()) = join!(holder, burst);
    assert!(ahead < BURST / 2, "{ahead} acquires were served before the release");
}

#[tokio::test]
async fn a_request_that_times_out_gives_up_its_place_in_the_pool() {
    let server = start().await;
    let pool = pool(&server, 1);
    let hang = "CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql \
        AS 'BEGIN PERFORM pg_sleep(3600); RETURN NEW; END'";
    let trigger = "CREATE TRIGGER hang BEFORE INSERT ON tenure_v1_lease \
        FOR EACH ROW WHEN (NEW.name = 'hangs') EXECUTE FUNCTION hang()";
    psql(&server, &[hang, trigger]).unwrap();

    let hasty = client(&pool).configure(|lease| lease.attempt_timeout(ms(3_000))).unwrap();
    let waits = "SELECT wait_event FROM pg_stat_activity";
    tokio::select! {
        result = hasty.with("hangs", async |_| ()) => panic!("{result:?}"),
        () = eventually(|| psql(&server, &[waits]).unwrap().contains("PgSleep")) => {}
    }

    // The pool's only connection hung, so this works only if it has been replaced.
    assert_eq!(client(&pool).try_with("job", async |_| ()).await, Ok(()));
}

#[tokio::test]
async fn a_locked_table_is_named_and_keeps_no_backend() {
    let server = start().await;
    let administrator = pool(&server, 1);
    let pool = pool(&server, 3);
    let locks = client(&pool);
    let hasty = locks.clone().configure(|lease| lease.attempt_timeout(ms(300))).unwrap();
    assert_eq!(locks.try_with("job", async |_| ()).await, Ok(()));

    for mode in ["ACCESS EXCLUSIVE", "SHARE"] {
        let mut transaction = administrator.begin().await.unwrap();
        let lock = format!("LOCK tenure_v1_lease IN {mode} MODE");
        sqlx::raw_sql(AssertSqlSafe(lock)).execute(&mut *transaction).await.unwrap();

        for _ in 0..3 {
            let tries = ["a", "b", "c", "d"].map(|name| hasty.try_with(name, async |_| ()));
            assert!(join_all(tries).await.iter().all(Result::is_err));
        }
        let error = locks.try_with("job", async |_| ()).await.unwrap_err();
        assert!(error.to_string().contains("the table tenure_v1_lease is locked"), "{error}");
        let blocked = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
        eventually(|| psql(&server, &[blocked]).unwrap().trim() == "0").await;

        transaction.rollback().await.unwrap();
        assert_eq!(timeout(LIMIT, locks.with("job", async |_| ())).await.unwrap(), Ok(()));
    }

    // The probe's timeout has ended with its query.
    let own: String = sqlx::query_scalar("SHOW lock_timeout").fetch_one(&pool).await.unwrap();
    assert_eq!(own, "0");
}

#[tokio::test]
async fn a_session_with_foreign_prepared_statements_is_blamed_on_a_pooler() {
    let server = start().await;
    let pool = pool(&server, 1);
    let locks = client(&pool);

    // Take the name of sqlx's first prepared statement, as another client of a pooler would.
    sqlx::raw_sql("PREPARE sqlx_s_1 AS SELECT 1").execute(&pool).await.unwrap();
    let error = locks.try_with("job", async |_| ()).await.unwrap_err();
    assert!(error.to_string().contains("PgBouncer"), "{error}");

    // That connection has been closed.
    assert_eq!(locks.try_with("job", async |_| ()).await, Ok(()));
}
