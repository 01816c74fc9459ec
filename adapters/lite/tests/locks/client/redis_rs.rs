//! The feature `redis-rs` on real servers.

use std::{future::pending, pin::pin};

use futures_util::{FutureExt as _, future::join_all};
use redis::{
    aio::{ConnectionManager, ConnectionManagerConfig},
    cluster::ClusterClient,
};
use tenure_lite::{Client, DenyReason, Error, Failure, RedisOptions, RedisRs, Tokio};
use tenure_servers::{
    Server,
    redis::{cli, start},
    redis_cluster,
};

use super::on_any_server::{self, LIMIT, excludes_the_full_client, refusal, unhurried};

fn url(server: &Server) -> String {
    format!("redis://127.0.0.1:{}", server.port())
}

async fn connect(url: &str) -> ConnectionManager {
    let config =
        ConnectionManagerConfig::new().set_connection_timeout(None).set_response_timeout(None);
    ConnectionManager::new_with_config(redis::Client::open(url).unwrap(), config).await.unwrap()
}

async fn client(url: &str) -> Client<Tokio, RedisRs> {
    unhurried(tenure_lite::redis_rs(connect(url).await, RedisOptions::new()))
}

#[tokio::test]
async fn a_connection_and_a_pool_share_locks() {
    let server = start(&[]).unwrap();
    let url = url(&server);
    let get = async |url: String| std::io::Result::Ok(connect(&url).await);
    let pooled = unhurried(tenure_lite::redis_rs_pool(url.clone(), get, RedisOptions::new()));
    let clients = [pooled, client(&url).await];

    let is_reserved = || cli(&server, &["KEYS", "__tenure:1:next*"]).unwrap().contains("reserved");
    on_any_server::a_long_waiter_reserves_until_it_leaves(&clients, is_reserved).await;
    let outlive = || {
        let dead_waiter = ["SET", "__tenure:1:next:abandoned", "1 7200000", "PX", "3600000", "XX"];
        cli(&server, &dead_waiter).unwrap().contains("OK")
    };
    on_any_server::a_dead_waiter_does_not_make_a_free_lock_busy(&clients, outlive).await;
    on_any_server::callers_take_turns(&clients).await;
    on_any_server::dropped_calls_leave_no_lock(&clients).await;
    excludes_the_full_client(&clients[1], &url).await;
    excludes_the_full_client(&clients[1], &format!("{url}?queue=fair")).await;
}

#[tokio::test]
async fn a_lease_is_renewed() {
    let server = start(&[]).unwrap();
    let expiry = || cli(&server, &["PEXPIRETIME", "renewed"]).unwrap();
    let remove = || drop(cli(&server, &["DEL", "renewed"]).unwrap());
    on_any_server::renews_until_the_lock_is_broken(client(&url(&server)).await, expiry, remove)
        .await;
}

#[tokio::test]
async fn the_prefix_and_clock_tokens_apply() {
    let server = start(&[]).unwrap();
    let url = format!("{}/2", url(&server));
    let connection = connect(&url).await;
    let options = RedisOptions::new().prefix("shop:".into()).unwrap();
    let locks = unhurried(tenure_lite::redis_rs(connection.clone(), options));

    // A token from the server's clock is far higher than any from a counter.
    assert!(locks.with("job", async |guard| guard.token().get()).await.unwrap() > 1 << 50);
    excludes_the_full_client(&locks, &format!("{url}?prefix=shop:")).await;
    assert!(matches!(locks.with("__tenure:1:token", async |_| ()).await, Err(Error::Invalid(_))));

    // A database or a login belongs to the connection, and is refused as an option.
    for options in
        [RedisOptions::new().database(2), RedisOptions::new().login("".into(), "secret".into())]
    {
        assert!(matches!(
            tenure_lite::redis_rs(connection.clone(), options),
            Err(Error::Invalid(_))
        ));
    }
}

#[tokio::test]
async fn an_unsafe_server_is_refused_until_it_is_corrected() {
    let server = start(&[]).unwrap();
    // The self-check must work with and without the right to run `INFO`.
    for rights in ["+info", "-info"] {
        for protocol in ["resp2", "resp3"] {
            cli(&server, &["ACL", "SETUSER", "default", rights]).unwrap();
            cli(&server, &["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]).unwrap();
            let locks = client(&format!("{}/?protocol={protocol}", url(&server))).await;
            assert!(refusal(&locks).await.contains("allkeys-lru"));

            cli(&server, &["CONFIG", "SET", "maxmemory-policy", "noeviction"]).unwrap();
            assert_eq!(locks.try_with("job", async |_| ()).await, Ok(()));
        }
    }
}

#[tokio::test]
async fn a_server_that_evicts_locks_needs_the_option() {
    let server = start(&["--maxmemory", "1gb", "--maxmemory-policy", "volatile-lru"]).unwrap();
    let locks = client(&url(&server)).await;
    assert!(refusal(&locks).await.contains("option allow_eviction"));

    let options = RedisOptions::new().allow_eviction().counter_tokens();
    let allowing = unhurried(tenure_lite::redis_rs(connect(&url(&server)).await, options));
    assert_eq!(allowing.try_with("job", async |guard| guard.token().get()).await, Ok(1));

    cli(&server, &["CONFIG", "SET", "maxmemory", "0"]).unwrap();
    assert_eq!(locks.try_with("job", async |_| ()).await, Ok(()));
}

#[tokio::test]
async fn a_replica_is_refused_even_without_info() {
    let primary = start(&[]).unwrap();
    let replica = start(&[]).unwrap();
    cli(&replica, &["REPLICAOF", "127.0.0.1", &primary.port().to_string()]).unwrap();

    for rights in ["+info", "-info"] {
        cli(&replica, &["ACL", "SETUSER", "default", rights]).unwrap();
        assert!(refusal(&client(&url(&replica)).await).await.contains("replica"));
    }
}

#[tokio::test]
async fn each_primary_of_a_cluster_is_checked() {
    let nodes = redis_cluster::start(3, &[]).unwrap();
    let cluster =
        ClusterClient::builder([url(&nodes[0])]).connection_timeout(LIMIT).response_timeout(LIMIT);
    let connection = cluster.build().unwrap().get_async_connection().await.unwrap();
    let locks = unhurried(tenure_lite::redis_rs(connection, RedisOptions::new()));

    for node in &nodes {
        cli(node, &["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]).unwrap();
        assert!(refusal(&locks).await.contains("allkeys-lru"));
        cli(node, &["CONFIG", "SET", "maxmemory-policy", "noeviction"]).unwrap();
    }
    excludes_the_full_client(&locks, &url(&nodes[0])).await;
}

#[tokio::test]
async fn a_spawned_call_releases_after_a_reconnect() {
    let server = start(&[]).unwrap();
    let locks = client(&url(&server)).await;

    let handler = tokio::spawn(async move {
        let call = locks.with("job", async |_| {
            cli(&server, &["SCRIPT", "FLUSH"]).unwrap();
            cli(&server, &["CLIENT", "KILL", "TYPE", "normal"]).unwrap();
        });
        call.await.unwrap();
        assert_eq!(locks.try_with("job", async |_| ()).await, Ok(()));
    });
    handler.await.unwrap();
}

#[tokio::test]
async fn an_error_of_the_pool_means_that_nothing_was_sent() {
    let get = async |()| Err::<ConnectionManager, _>("exhausted\x1b[2J");
    let locks = unhurried(tenure_lite::redis_rs_pool((), get, RedisOptions::new()));

    let error = locks.try_with("job", async |_| ()).await.unwrap_err();
    assert!(matches!(error, Error::Denied { reason: DenyReason::Failed(Failure::NotSent), .. }));
    assert!(error.to_string().ends_with(r"exhausted\u{1b}[2J"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_excess_of_a_burst_stays_out_of_the_pools_queue_and_is_overloaded() {
    let get = async |()| pending::<std::io::Result<ConnectionManager>>().await;
    let locks = unhurried(tenure_lite::redis_rs_pool((), get, RedisOptions::new()));

    let call = async |number| locks.try_with(&format!("order:{number}"), async |_| ()).await;
    let results = join_all((0..100).map(call)).await;
    let errors = results.into_iter().map(|result| result.unwrap_err().to_string());
    assert_eq!(errors.filter(|error| error.contains("overloaded")).count(), 100 - 32);
}

#[tokio::test]
async fn a_pools_wrong_password_ends_the_wait() {
    let server = start(&[]).unwrap();
    cli(&server, &["ACL", "SETUSER", "app", "on", ">right"]).unwrap();
    let url = url(&server).replace("//", "//app:hunter2@");

    let get = async |pool: redis::Client| pool.get_multiplexed_async_connection().await;
    let pool = redis::Client::open(url).unwrap();
    let locks = unhurried(tenure_lite::redis_rs_pool(pool, get, RedisOptions::new()));

    let error = refusal(&locks).await;
    assert!(error.contains("was refused") && !error.contains("hunter2"), "{error}");
}

#[tokio::test]
async fn a_call_that_is_not_polled_during_its_self_check_holds_up_no_other_name() {
    let server = start(&[]).unwrap();
    let locks = client(&url(&server)).await;

    let mut set_aside = pin!(locks.with("first", async |_| ()));
    assert!((&mut set_aside).now_or_never().is_none());
    assert_eq!(locks.with_timeout("second", LIMIT / 2, async |_| ()).await, Ok(()));
}
