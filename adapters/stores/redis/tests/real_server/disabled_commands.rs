//! Servers on which a command is disabled, renamed or forbidden.

use std::time::Duration;

use tenure::Lock;
use tenure_core::{Reply, RequestKind};
use tenure_redis::{RedisStore, Redlock};
use tenure_store::{ConnectError, ErrorKind, Inspection, Store as _};

use crate::{asking::*, prefix::use_every_feature, support::Server};

/// Starts a server on which `commands`, separated by spaces, are disabled. `more` holds further
/// arguments for the server.
fn server_without(commands: &str, more: &[&str]) -> Server {
    let renames = commands.split(' ').flat_map(|command| ["--rename-command", command, ""]);
    Server::start(&renames.chain(more.iter().copied()).collect::<Vec<_>>())
}

async fn everything_works(server: &Server) {
    let fair = connect(format!("{}?queue=fair", server.url())).await;
    use_every_feature(&server.store().await, &fair, "nightly").await;
    let redlock = Lock::new(Redlock::connect([server.url()]).await.unwrap(), "other").unwrap();
    assert!(redlock.try_acquire().await.unwrap().release().await.confirmed);
}

#[tokio::test]
async fn disabled_command_is_substituted() {
    for commands in [
        "EVALSHA",
        "EVAL",
        "SCRIPT INFO CONFIG CLIENT PUBSUB",
        "DEL PEXPIRE INCR PTTL LPOS HSET HGET",
        "DEL UNLINK SET EVAL",
        "GET EXISTS",
    ] {
        println!("disabled: {commands}");
        everything_works(&server_without(commands, &[])).await;
    }
}

#[tokio::test]
async fn forbidden_command_is_substituted() {
    let server = Server::start(&[]);
    run(&server, "ACL SETUSER default -evalsha -del -pexpire").await;
    everything_works(&server).await;
}

#[tokio::test]
async fn substitutes_keep_the_ttl_and_the_queue() {
    let server = server_without("PEXPIRE PTTL LPOS", &[]);
    let store = server.store().await;
    let lock = name("nightly");
    send(&store, &lock, acquire(1)).await.unwrap();

    // A renewal to a longer TTL takes effect, and the remaining TTL can be read.
    let term = Duration::from_secs(300);
    send(&store, &lock, RequestKind::Renew { nonce: nonce(1), term }).await.unwrap();
    let Inspection::Held { remaining: Some(left), .. } = store.inspect(&lock).await.unwrap() else {
        panic!("it has no TTL")
    };
    assert!(TTL < left && left < term, "{left:?}");

    // Each waiter is told to poll after a pause that depends on its position in the queue.
    // Enqueuing again keeps that position.
    let fair = connect(format!("{}?queue=fair", server.url())).await;
    for (attempt, pause_ms) in [(2, 500), (3, 1000), (3, 1000), (2, 500)] {
        let retry_after = Some(Duration::from_millis(pause_ms));
        let expected = Reply::Enqueued { nonce: nonce(attempt), term: TTL, retry_after };
        assert_eq!(send(&fair, &lock, enqueue(attempt)).await.unwrap(), expected);
    }

    // All keys of the queue expire.
    for key in server.raw::<Vec<String>>(&["KEYS", "*}:*"]).await {
        assert!(server.raw::<i64>(&["TTL", &key]).await > 0, "{key}");
    }
}

#[tokio::test]
async fn a_fallback_is_remembered() {
    let server = server_without("EVALSHA DEL", &[]);
    let proxy = server.proxy().await;
    let store = connect(proxy.url()).await;
    let lock = name("nightly");

    // The first acquire and release find the fallbacks. The next two take one round trip each.
    next_token(&store, &lock).await;
    let before = proxy.round_trips();
    next_token(&store, &lock).await;
    assert_eq!(proxy.round_trips() - before, 2);
}

#[tokio::test]
async fn without_wake_ups_waiters_poll() {
    for command in ["HELLO", "SUBSCRIBE", "PUBLISH"] {
        let server = server_without(command, &["--requirepass", "right-secret"]);
        for query in ["", "?queue=fair"] {
            let url = format!("redis://:right-secret@127.0.0.1:{}/2{query}", server.port());
            let holder = connect(&url).await;
            let waiter = connect(&url).await;
            let guard = Lock::new(holder, "a").unwrap().acquire().await.unwrap();
            let lock = Lock::new(waiter, "a").unwrap();
            let release = async {
                tokio::time::sleep(Duration::from_millis(50)).await;
                guard.release().await
            };
            let (next, _) = tokio::join!(lock.acquire_timeout(Duration::from_secs(20)), release);
            next.unwrap_or_else(|error| panic!("{command}{query}: {error}")).release().await;
        }

        // A wrong or missing password is still reported, and the error does not reveal it.
        for (login, code) in [(":wrong-secret@", "WRONGPASS"), ("", "NOAUTH")] {
            let url = format!("redis://{login}127.0.0.1:{}", server.port());
            let error = RedisStore::connect(&url).await.unwrap_err();
            assert_eq!((error.kind(), error.code()), (ErrorKind::Authentication, Some(code)));
            assert!(!format!("{error:?}").contains("secret"), "{error}");
        }
    }
}

#[tokio::test]
async fn without_hello_waiters_are_woken() {
    let server = server_without("HELLO", &["--requirepass", "secret"]);
    let store = connect(server.url().replace("//", "//:secret@")).await;
    let lock = name("nightly");
    let (notices, mut hints) = hints();
    send_with_notices(&store, &lock, watch(2), &notices).await;

    next_token(&store, &lock).await;
    next_hint(&mut hints).await;
}

#[tokio::test]
async fn without_hello_a_closed_connection_is_noticed() {
    let server = server_without("HELLO", &[]);
    let proxy = server.proxy().await;
    let store = connect_counting(proxy.url()).await;
    let lock = name("nightly");
    // Wait until the connection on which `HELLO` failed has closed.
    proxy.hung_up().await;
    run(&server, "CLIENT KILL TYPE NORMAL").await;
    proxy.hung_up().await;
    assert_eq!(next_token(&store, &lock).await, 1);
}

#[tokio::test]
async fn without_info_a_replica_is_still_refused() {
    let primary = Server::start(&[]);
    let replica =
        server_without("INFO", &["--replicaof", "127.0.0.1", &primary.port().to_string()]);
    let refused = RedisStore::connect(&replica.url()).await;
    assert!(matches!(&refused, Err(ConnectError::Unsafe(text)) if text.contains("replica")));
}

#[tokio::test]
async fn a_command_without_a_substitute_is_named() {
    let server = server_without("EVAL EVALSHA", &[]);
    let error = send(&server.store().await, &name("nightly"), acquire(1)).await.unwrap_err();
    assert!(error.failure() == REFUSED && error.to_string().contains("'EVAL"), "{error}");
}
