//! Each error has a kind, the server's code and text, and a remedy.

use std::{env, process::Command, time::Duration};

use tenure_redis::{RedisStore, Redlock};
use tenure_store::{ErrorKind, ErrorKind::*, LockName, Store as _, StoreError};
use tokio::time::sleep;

use crate::{asking::*, support::Server};

/// The variable that gives the ports of three servers to the child process that has
/// `REDISCLI_AUTH`.
const PORTS: &str = "TENURE_TEST_REDIS_PORTS";

/// Checks that connecting fails with `kind` and `code`, and that the error contains all `words` but
/// no password.
async fn assert_refused(url: String, kind: ErrorKind, code: &str, words: &[&str]) {
    let error = RedisStore::connect(&url).await.unwrap_err();
    let text = format!("{error} {error:?}");
    assert_eq!((error.kind(), error.code().unwrap_or_default()), (kind, code), "{text}");
    assert!(words.iter().all(|word| text.contains(word)) && !text.contains("secret"), "{text}");
}

#[tokio::test]
async fn a_refused_connection_is_explained() {
    let server = Server::start(&["--requirepass", "right-secret"]);
    let url = |login: &str, path: &str| format!("redis://{login}127.0.0.1:{}{path}", server.port());
    let wrong = ["invalid username-password pair", "%25"];
    assert_refused(url(":wrong-secret@", ""), Authentication, "WRONGPASS", &wrong).await;
    assert_refused(url("", ""), Authentication, "NOAUTH", &["requires a password"]).await;
    assert_refused(url("right-secret@", ""), Authentication, "NOAUTH", &["taken for a user"]).await;
    assert_refused(url(":right-secret@", "/99"), InvalidAddress, "ERR", &["out of range"]).await;
    let twice = url(":right-secret@", &format!(",127.0.0.1:{}", server.port()));
    assert_refused(twice, InvalidAddress, "", &["several hosts", "redlock://"]).await;
    let error = Redlock::connect([url(":wrong-secret@", "")]).await.unwrap_err();
    assert_eq!((error.kind(), error.code()), (Authentication, Some("WRONGPASS")), "{error}");

    let full = Server::start(&["--maxclients", "1"]);
    let _occupant = full.store().await;
    assert_refused(full.url(), Overloaded, "ERR", &["max number of clients", "maxclients"]).await;
}

#[tokio::test]
async fn a_refused_request_is_explained() {
    let server = Server::start(&["--lua-time-limit", "1"]);
    let primary = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    let check = async |kind, code, words: [&str; 2]| {
        let error = send(&store, &lock, acquire(1)).await.unwrap_err();
        assert_eq!((error.kind(), error.code()), (kind, Some(code)), "{error}");
        assert!(words.iter().all(|word| error.to_string().contains(word)), "{error}");
    };

    // The server is out of memory.
    run(&server, "CONFIG SET maxmemory 1").await;
    check(Overloaded, "OOM", ["command not allowed", "raise maxmemory"]).await;
    run(&server, "CONFIG SET maxmemory 0").await;

    // The user may not access the key.
    run(&server, "ACL SETUSER default resetkeys").await;
    check(Permission, "NOPERM", ["permissions to access", "ACL LOG"]).await;

    // The user may not run a command that the script needs.
    run(&server, "ACL SETUSER default allkeys -incr -incrby").await;
    check(Permission, "ERR", ["script", "ACL LOG"]).await;
    run(&server, "ACL SETUSER default +@all").await;

    // The lock's key holds a list.
    run(&server, "RPUSH nightly x").await;
    check(Other, "WRONGTYPE", ["wrong kind of value", "another name"]).await;
    run(&server, "DEL nightly").await;

    // The server has become a replica.
    run(&server, &format!("REPLICAOF 127.0.0.1 {}", primary.port())).await;
    check(Unreachable, "READONLY", ["read only replica", "connect to the primary"]).await;
    run(&server, "REPLICAOF NO ONE").await;
    store.inspect(&lock).await.unwrap();

    // Another client runs a script that never ends.
    let mut spinning = std::net::TcpStream::connect(("127.0.0.1", server.port())).unwrap();
    std::io::Write::write_all(&mut spinning, b"EVAL 'while true do end' 0\r\n").unwrap();
    first_error(&store, &lock).await;
    check(Overloaded, "BUSY", ["busy running a script", "another client's"]).await;
    assert_refused(server.url(), Overloaded, "BUSY", &["SCRIPT KILL"]).await;
}

#[tokio::test]
async fn loading_server_is_reported_as_unreachable() {
    let slow = ["--key-load-delay", "2000", "--loading-process-events-interval-bytes", "1024"];
    let server = Server::start(&[&slow[..], &["--enable-debug-command", "yes"]].concat());
    let store = server.store().await;
    let lock = name("nightly");

    // Reload 5,000 keys, with a delay for each, so that the server is loading for several seconds.
    tenure_servers::redis::cli(&server, &["DEBUG", "POPULATE", "5000"]).unwrap();
    let mut reloading = std::net::TcpStream::connect(("127.0.0.1", server.port())).unwrap();
    std::io::Write::write_all(&mut reloading, b"DEBUG RELOAD\r\n").unwrap();
    let error = first_error(&store, &lock).await;
    assert_eq!((error.kind(), error.code()), (Unreachable, Some("LOADING")), "{error}");
    assert_eq!(error.failure(), REFUSED_FOR_NOW);
}

#[tokio::test]
async fn the_password_may_come_from_the_environment() {
    // This branch runs in the child process. The servers have the password of the environment, no
    // password, and another password.
    if let Ok(ports) = env::var(PORTS) {
        let [same, open, other] = ports.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{ports}")
        };
        connect(format!("redis://127.0.0.1:{same}")).await;
        connect(format!("redis://127.0.0.1:{open}")).await;
        connect(format!("redis://nobody@127.0.0.1:{open}")).await;
        connect(format!("redis://:other-secret@127.0.0.1:{other}")).await;
        let url = format!("redis://127.0.0.1:{other}");
        return assert_refused(url, Authentication, "WRONGPASS", &["REDISCLI_AUTH"]).await;
    }

    // Run this test again in a child process that has the password in its environment.
    let servers =
        ["env-secret", "", "other-secret"].map(|pw| Server::start(&["--requirepass", pw]));
    let child = Command::new(env::current_exe().unwrap())
        .args(["--exact", "errors::the_password_may_come_from_the_environment"])
        .env("REDISCLI_AUTH", "env-secret")
        .env(PORTS, servers.each_ref().map(|server| server.port().to_string()).join(" "))
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&child.stdout);
    assert!(child.status.success() && output.contains("1 passed"), "{output}");
}

/// Inspects `lock` until that fails.
async fn first_error(store: &RedisStore, lock: &LockName) -> StoreError {
    for _ in 0..6_000 {
        match store.inspect(lock).await {
            Ok(_) => sleep(Duration::from_millis(10)).await,
            Err(error) => return error,
        }
    }
    panic!("the server kept answering");
}

#[tokio::test]
async fn a_refusal_of_undeclared_keys_names_the_flag_of_dragonfly() {
    let server = Server::start(&[]);
    let proxy = tenure_servers::Proxy::start(server.port()).await.unwrap();
    let url = format!("redis://127.0.0.1:{}?queue=fair", proxy.port());
    let store = RedisStore::connect(&url).await.unwrap();
    let reply = "-ERR script tried accessing undeclared key, key: __tenure:1:place:0\r\n";
    proxy.intercept(move |_| Some(reply.into()));
    let enqueue = tenure_core::RequestKind::Enqueue { nonce: nonce(1), term: TTL };
    let error = send(&store, &name("nightly"), enqueue).await.unwrap_err();
    assert!(error.to_string().contains("--default_lua_flags=allow-undeclared-keys"), "{error}");
    assert_eq!(error.failure(), REFUSED);
}
