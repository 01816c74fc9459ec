//! The feature `tokio` on a real Redis.

use std::sync::{Arc, Mutex};

use tenure_lite::{Error, Locks, RedisOptions, Tokio, TokioIo};
use tenure_servers::redis;
use tokio::{net::TcpStream, select, task::JoinSet};

use crate::world::sleep;

#[tokio::test]
async fn spawned_tasks_exclude_each_other() {
    let server = redis::start(&[]).unwrap();
    let port = server.port();
    let log = Arc::new(Mutex::new(Vec::new()));
    let mut tasks = JoinSet::new();
    for _ in 0..4 {
        let log = log.clone();
        let name = String::from("job");
        // Spawning proves that a call with borrowed arguments is `Send`.
        tasks.spawn(async move {
            let connect = || async { TcpStream::connect(("127.0.0.1", port)).await.map(TokioIo) };
            let mut locks = Locks::redis(Tokio, RedisOptions::new(), connect);
            for _ in 0..5 {
                let call = locks.with(&name, async |guard| {
                    log.lock().unwrap().push(guard.token().get());
                    select! {
                        () = guard.stopping() => {}
                        () = sleep(5) => log.lock().unwrap().push(guard.token().get()),
                    }
                });
                call.await.unwrap();
            }
        });
    }
    tasks.join_all().await;

    // Each of the 20 calls logged its token twice, with no other token in between.
    let log = log.lock().unwrap();
    assert!(log.is_sorted() && log.chunk_by(u64::eq).map(<[_]>::len).eq([2; 20]), "{log:?}");
}

#[tokio::test]
async fn the_options_and_a_new_password_apply() {
    let server = redis::start(&[]).unwrap();
    redis::cli(&server, &["ACL", "SETUSER", "app", "on", ">right", "~*", "&*", "+@all"]).unwrap();
    let options = RedisOptions::new().login("app".into(), "mistaken".into()).database(2);
    let options = options.prefix("shop:".into()).unwrap();
    let mut locks = tenure_lite::redis(&format!("127.0.0.1:{}", server.port()), options).unwrap();
    let error = locks.with("job", async |_| ()).await.unwrap_err();
    let printed = format!("{error} {error:?} {locks:?}");
    assert!(printed.contains("WRONGPASS") && !printed.contains("mistaken"), "{printed}");

    // The new password also survives `configure`.
    locks.set_password("right");
    for _ in 0..2 {
        let keys = async |_| redis::cli(&server, &["-n", "2", "KEYS", "shop:*job"]).unwrap();
        assert!(locks.with("job", keys).await.unwrap().contains("job"));
        locks = locks.configure(|lease| lease).unwrap();
    }
}

#[tokio::test]
async fn a_server_that_evicts_locks_needs_the_option() {
    let server =
        redis::start(&["--maxmemory", "1gb", "--maxmemory-policy", "volatile-lru"]).unwrap();
    let address = format!("127.0.0.1:{}", server.port());

    let mut locks = tenure_lite::redis(&address, RedisOptions::new()).unwrap();
    let error = locks.with("job", async |_| ()).await.unwrap_err().to_string();
    assert!(error.contains("option allow_eviction"), "{error}");

    let mut allowing = tenure_lite::redis(&address, RedisOptions::new().allow_eviction()).unwrap();
    assert_eq!(allowing.with("job", async |_| ()).await, Ok(()));

    redis::cli(&server, &["CONFIG", "SET", "maxmemory", "0"]).unwrap();
    assert_eq!(locks.with("job", async |_| ()).await, Ok(()));
}

#[tokio::test]
async fn a_server_that_denies_time_needs_counter_tokens() {
    let server = redis::start(&[]).unwrap();
    let address = format!("127.0.0.1:{}", server.port());
    redis::cli(&server, &["ACL", "SETUSER", "default", "-time"]).unwrap();

    let mut locks = tenure_lite::redis(&address, RedisOptions::new()).unwrap();
    let error = locks.with("job", async |_| ()).await.unwrap_err().to_string();
    assert!(error.contains("+time") && error.contains("counter"), "{error}");

    let mut counting = tenure_lite::redis(&address, RedisOptions::new().counter_tokens()).unwrap();
    assert_eq!(counting.with("job", async |guard| guard.token().get()).await, Ok(1));
}

#[tokio::test]
async fn an_error_says_why_the_connect_failed() {
    // The port is bound but does not listen, so connects are refused.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap().to_string();
    let mut locks = tenure_lite::redis(&address, RedisOptions::new()).unwrap();
    let call = tokio::spawn(async move { locks.try_with("job", async |_| ()).await });
    let error = call.await.unwrap().unwrap_err().to_string();
    assert!(error.contains("cannot connect to Redis: ") && error.contains("os error"), "{error}");
}

#[test]
fn the_address_that_the_command_withholds_is_explained() {
    let result = tenure_lite::redis("withheld://", RedisOptions::new());
    assert!(
        matches!(result, Err(Error::Invalid(why)) if why.contains("does not tell its command"))
    );
}

#[test]
fn an_invalid_address_is_not_quoted() {
    for address in ["redis://:hunter2@127.0.0.1:1", "hunter2", "hunter2:", ":1", ""] {
        let result = tenure_lite::redis(address, RedisOptions::new());
        assert!(
            matches!(result, Err(Error::Invalid(why)) if !why.contains("hunter2") && why.contains("redis_rs"))
        );
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_connection_has_tcp_keepalive() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let mut locks = tenure_lite::redis(&address.to_string(), RedisOptions::new()).unwrap();
    let _call = tokio::spawn(async move { locks.with("job", async |_| ()).await });

    // In `/proc/net/tcp`, field 2 is the peer's address, and field 5 starts with the kind of the
    // socket's timer, where 02 means keepalive.
    let peer = format!("0100007F:{:04X}", address.port());
    let has_keepalive = |line: &str| {
        let fields: Vec<_> = line.split_whitespace().collect();
        fields[2] == peer && fields[5].starts_with("02:")
    };
    crate::eventually(|| {
        std::fs::read_to_string("/proc/net/tcp").unwrap().lines().any(has_keepalive)
    })
    .await;
}
