//! Acquiring, renewing and releasing leases.

use std::time::Duration;

use tenure_core::{Promise, Reply, RequestKind, Token};
use tenure_store::{Inspection, Store as _};

use crate::{asking::*, support::Server};

#[tokio::test]
async fn acquire_renew_release_leaves_only_the_counter() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");

    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));

    // A rival learns the remaining TTL and the holder's token.
    let Reply::Busy { retry_after: Some(left), holder } =
        send(&store, &lock, acquire(2)).await.unwrap()
    else {
        panic!("not busy");
    };
    assert!(left <= TTL && left > TTL / 2, "{left:?}");
    assert_eq!(holder, Token::new(1));

    // After the release, the rival gets the next token.
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(send(&store, &lock, acquire(2)).await.unwrap(), granted(2, 2));
    assert_eq!(send(&store, &lock, release(2)).await.unwrap(), Reply::Released);

    // Only the counter is left. It never expires, which `TTL` reports as -1.
    assert_eq!(server.keys().await, ["__tenure:1:token"]);
    assert_eq!(server.raw::<i64>(&["TTL", "__tenure:1:token"]).await, -1);
}

#[tokio::test]
async fn repeated_acquire_returns_same_grant_without_extending_it() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    let acquire_for = |term| RequestKind::Acquire { nonce: nonce(1), term, block: false };
    let grant =
        |term| Reply::Granted { nonce: nonce(1), token: Token::MIN, promise: Promise::Term(term) };

    // The repeat asks for a longer TTL, but changes neither the expiry nor the counter.
    assert_eq!(send(&store, &lock, acquire_for(TTL)).await.unwrap(), grant(TTL));
    assert_eq!(send(&store, &lock, acquire_for(TTL * 100)).await.unwrap(), grant(TTL * 100));
    let left: u64 = server.raw(&["PTTL", "nightly"]).await;
    assert!(Duration::from_millis(left) <= TTL, "{left}");
    assert_eq!(server.raw::<String>(&["GET", "__tenure:1:token"]).await, "1");
}

#[tokio::test]
async fn only_holder_can_renew_and_release() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    send(&store, &lock, acquire(1)).await.unwrap();
    let held: String = server.raw(&["GET", "nightly"]).await;

    assert_eq!(send(&store, &lock, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &lock, release(2)).await.unwrap(), Reply::Gone);
    assert_eq!(server.raw::<String>(&["GET", "nightly"]).await, held);

    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert!(!server.raw::<bool>(&["EXISTS", "nightly"]).await, "a renewal must not create");
}

#[tokio::test]
async fn lease_expires_after_ttl() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    let short =
        RequestKind::Acquire { nonce: nonce(1), term: Duration::from_millis(1), block: false };
    send(&store, &lock, short).await.unwrap();

    // A rival polls until the lease has expired.
    let token = loop {
        if let Reply::Granted { token, .. } = send(&store, &lock, acquire(2)).await.unwrap() {
            break token;
        }
    };
    assert_eq!(Some(token), Token::new(2));
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
}

#[tokio::test]
async fn a_plain_set_nx_client_excludes_and_is_excluded() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    let set = ["SET", "nightly", "somebody", "NX", "PX", "30000"];

    // While the plain client has the key, Tenure can neither acquire nor change it.
    assert!(server.raw::<bool>(&set).await);
    let Reply::Busy { retry_after: Some(left), holder: None } =
        send(&store, &lock, acquire(1)).await.unwrap()
    else {
        panic!("not busy");
    };
    assert!(left <= TTL, "{left:?}");
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(server.raw::<String>(&["GET", "nightly"]).await, "somebody");

    // While Tenure has the key, the plain client cannot set it.
    server.raw::<()>(&["DEL", "nightly"]).await;
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    assert!(!server.raw::<bool>(&set).await);
}

#[tokio::test]
async fn a_foreign_value_is_never_taken_for_ours() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    let hex = "0".repeat(32);
    // Tenure's value is 32 lower-case hex digits, a colon and a token. None of these has that form.
    for value in [
        String::new(),
        hex.clone(),
        format!("{hex}:"),
        format!("{hex}:0"),
        format!("{hex}:07"),
        format!("{hex}:7 "),
        format!("{hex}:7\n"),
        format!("0{hex}:7"),
        format!("{}:7", &hex[1..]),
        format!("{}:7", "A".repeat(32)),
        format!("{hex}:9223372036854775808"),
        format!("{hex}:{}", "9".repeat(400)),
        "x".repeat(100_000),
    ] {
        server.raw::<()>(&["SET", "nightly", &value]).await;
        let reply = send(&store, &lock, acquire(1)).await.unwrap();
        assert_eq!(reply, Reply::Busy { retry_after: None, holder: None }, "{value}");
        let seen = store.inspect(&lock).await.unwrap();
        assert_eq!(seen, Inspection::Held { token: None, remaining: None, holder: None });
    }
}

#[tokio::test]
async fn flushed_scripts_are_loaded_again() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    send(&store, &lock, acquire(1)).await.unwrap();
    for request in [acquire(1), renew(1), release(1)] {
        server.raw::<()>(&["SCRIPT", "FLUSH"]).await;
        send(&store, &lock, request).await.unwrap();
    }
    server.raw::<()>(&["SCRIPT", "FLUSH"]).await;
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
}

#[tokio::test]
async fn a_token_survives_a_kill_with_appendfsync_always() {
    let mut server = Server::start(&["--appendonly", "yes", "--appendfsync", "always"]);
    for round in 1..=3 {
        let store = server.store().await;
        let lock = name("nightly");
        assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, round));
        server.kill();
        server.restart();
        let store = server.store().await;
        assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, round), "still ours");
        assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    }
}

#[tokio::test]
async fn after_flushall_the_lease_is_gone_and_the_token_lower() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    for round in 1..=3 {
        assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, round));
        send(&store, &lock, release(1)).await.unwrap();
    }
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 4));
    server.raw::<()>(&["FLUSHALL"]).await;
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &lock, acquire(2)).await.unwrap(), granted(2, 1));
}

#[tokio::test]
async fn tokens_are_exact_up_to_the_last_one() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    // 2^53 + 1 is the first integer that a Lua number cannot represent.
    for (last, next) in [
        ("2147483646", 2_147_483_647),
        ("2147483647", 2_147_483_648),
        ("9007199254740992", 9_007_199_254_740_993),
        ("9223372036854775805", 9_223_372_036_854_775_806),
        ("9223372036854775806", 9_223_372_036_854_775_807),
    ] {
        server.raw::<()>(&["SET", "__tenure:1:token", last]).await;
        assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, next));
        let Reply::Busy { holder, .. } = send(&store, &lock, acquire(2)).await.unwrap() else {
            panic!("not busy");
        };
        assert_eq!(holder, Token::new(next));
        send(&store, &lock, release(1)).await.unwrap();
    }
}

#[tokio::test]
async fn corrupt_counter_grants_nothing() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    for broken in ["9223372036854775807", "nonsense", "", "-5", "-1", "1.5"] {
        server.raw::<()>(&["SET", "__tenure:1:token", broken]).await;
        let error = send(&store, &lock, acquire(1)).await.unwrap_err();
        assert_eq!(error.failure(), REFUSED, "{broken}: {error}");
        assert!(error.to_string().contains("TENURECOUNTER"), "{error}");
        assert!(!server.raw::<bool>(&["EXISTS", "nightly"]).await, "{broken}");
    }

    server.raw::<()>(&["DEL", "__tenure:1:token"]).await;
    server.raw::<()>(&["RPUSH", "__tenure:1:token", "x"]).await;
    let error = send(&store, &lock, acquire(1)).await.unwrap_err();
    assert!(error.to_string().contains("TENURECOUNTER"), "{error}");
    assert!(!server.raw::<bool>(&["EXISTS", "nightly"]).await);
}

#[tokio::test]
async fn a_key_of_another_kind_is_refused_and_untouched() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    server.raw::<()>(&["RPUSH", "nightly", "x"]).await;
    for request in [acquire(1), renew(1), release(1)] {
        let error = send(&store, &lock, request).await.unwrap_err();
        assert_eq!(error.failure(), REFUSED);
        assert!(error.to_string().contains("give the lock another name"), "{error}");
    }
    assert_eq!(store.inspect(&lock).await.unwrap_err().failure(), REFUSED);
    assert_eq!(server.raw::<i64>(&["LLEN", "nightly"]).await, 1);
    assert!(!server.raw::<bool>(&["EXISTS", "__tenure:1:token"]).await);
}

#[tokio::test]
async fn full_server_refuses_acquire_temporarily_but_allows_release() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    send(&store, &lock, acquire(1)).await.unwrap();
    server.raw::<()>(&["CONFIG", "SET", "maxmemory", "1"]).await;
    assert_eq!(failure(&store, &name("other"), acquire(2)).await, REFUSED_FOR_NOW);
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    server.raw::<()>(&["CONFIG", "SET", "maxmemory", "0"]).await;
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 2));
}

#[tokio::test]
async fn a_replica_refuses_for_now() {
    let primary = Server::start(&[]);
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    let port = primary.port().to_string();
    server.raw::<()>(&["REPLICAOF", "127.0.0.1", &port]).await;
    assert_eq!(failure(&store, &lock, acquire(1)).await, REFUSED_FOR_NOW);
    server.raw::<()>(&["REPLICAOF", "NO", "ONE"]).await;
    send(&store, &lock, acquire(1)).await.unwrap();
}

#[tokio::test]
async fn names_are_any_bytes_but_the_reserved_ones() {
    let server = Server::start(&[]);
    let store = server.store().await;
    for odd in [&b"\0\r\n\xff"[..], b"{", b"a b:*?[x]", b"__tenure", &[b'x'; 10_000]] {
        let lock = name(odd);
        assert!(matches!(send(&store, &lock, acquire(1)).await, Ok(Reply::Granted { .. })));
        assert!(server.raw::<bool>(&[&b"EXISTS"[..], odd]).await);
        assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    }

    let error = send(&store, &name("__tenure:1:token"), acquire(1)).await.unwrap_err();
    assert_eq!(error.failure(), REFUSED);
    assert!(error.to_string().contains("another name"), "{error}");
}

#[tokio::test]
async fn inspect_reports_holder() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("nightly");
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    send(&store, &lock, acquire(1)).await.unwrap();
    let Inspection::Held { token, remaining: Some(left), holder: None, .. } =
        store.inspect(&lock).await.unwrap()
    else {
        panic!("not held");
    };
    assert_eq!(token, Token::new(1));
    assert!(left <= TTL, "{left:?}");
}
