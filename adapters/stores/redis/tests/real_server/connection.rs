//! Requests when the connection, the server or the login fails.

use std::time::Duration;

use tenure::{Lock, LockError};
use tenure_core::Reply;
use tenure_redis::RedisStore;
use tenure_store::{ConnectError, Failover, Fencing, Store as _};

use crate::{asking::*, support::Server};

#[tokio::test]
async fn acquire_renew_and_release_are_one_round_trip_each() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    let lock = name("nightly");
    for (request, round_trips) in [(acquire(1), 1), (acquire(2), 1), (renew(1), 1), (release(1), 1)]
    {
        let before = proxy.round_trips();
        send(&store, &lock, request).await.unwrap();
        assert_eq!(proxy.round_trips() - before, round_trips, "{request:?}");
    }

    server.raw::<()>(&["SCRIPT", "FLUSH"]).await;
    let before = proxy.round_trips();
    send(&store, &lock, acquire(1)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 2, "the script had to be loaded");
    assert_eq!(proxy.connections(), 1);
}

#[tokio::test]
async fn request_to_stopped_server_is_not_sent_and_restart_recovers() {
    let mut server = Server::start(&["--appendonly", "yes", "--appendfsync", "always"]);
    let store = server.store().await;
    let lock = name("nightly");
    send(&store, &lock, acquire(1)).await.unwrap();

    server.kill();
    // The store may not have noticed the closed connection yet. This request makes sure that it
    // has.
    let _ = send(&store, &lock, renew(1)).await;
    let error = send(&store, &lock, renew(1)).await.unwrap_err();
    assert_eq!(error.failure(), NOT_SENT, "{error}");
    assert!(error.to_string().contains(&server.port().to_string()), "{error}");
    server.restart();
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn idle_disconnect_fails_no_request() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    let lock = name("nightly");
    send(&store, &lock, acquire(1)).await.unwrap();
    for _ in 0..3 {
        server.raw::<()>(&["CLIENT", "KILL", "TYPE", "NORMAL"]).await;
        proxy.hung_up().await;
        assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    }
}

#[tokio::test]
async fn store_waits_for_reply_until_request_timeout() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = connect_counting(proxy.url()).await;
    let lock = name("nightly");

    // Send a request to a frozen server, and wait until the proxy has seen it.
    server.freeze();
    let mut request = std::pin::pin!(send(&store, &lock, acquire(1)));
    tokio::select! {
        answer = &mut request => panic!("answered by a frozen server: {answer:?}"),
        () = proxy.heard() => {}
    }

    // Ten seconds later, which is within the timeout, the store is still waiting.
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(10)).await;
    tokio::select! {
        biased;
        answer = &mut request => panic!("given up: {answer:?}"),
        () = std::future::ready(()) => {}
    }
    tokio::time::resume();
    server.thaw();
    assert_eq!(request.await.unwrap(), granted(1, 1));
}

#[tokio::test]
async fn server_death_during_request_is_unknown() {
    let mut server = Server::start(&["--appendonly", "yes", "--appendfsync", "always"]);
    let proxy = server.proxy().await;
    let store = connect_counting(proxy.url()).await;
    let lock = name("nightly");

    // Kill the server after the request was sent, but before it is answered.
    server.freeze();
    let request = async { send(&store, &lock, acquire(1)).await };
    let killed = async {
        proxy.heard().await;
        server.kill();
    };
    let (answer, ()) = tokio::join!(request, killed);
    let error = answer.unwrap_err();
    assert_eq!(error.failure(), UNKNOWN, "{error}");
    server.restart();
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
}

#[tokio::test]
async fn dropped_requests_keep_connection() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    let lock = name("nightly");

    // Drop requests after their first poll.
    for attempt in 1..=50 {
        let request = send(&store, &lock, acquire(attempt));
        tokio::select! {
            biased;
            _ = request => panic!("answered at the first poll"),
            () = std::future::ready(()) => {}
        }
    }

    // Drop requests as soon as the proxy sees one.
    for attempt in 1..=50 {
        let request = send(&store, &lock, acquire(attempt));
        tokio::select! {
            _ = request => {}
            () = proxy.heard() => {}
        }
    }

    // The first request that was sent holds the lock, and the others found it busy. None of their
    // replies may be taken for the reply to a later request.
    let other = name("other");
    let reply = send(&store, &other, acquire(99)).await.unwrap();
    assert!(matches!(reply, Reply::Granted { .. }), "{reply:?}");
    assert_eq!(send(&store, &other, release(99)).await.unwrap(), Reply::Released);
    assert_eq!(proxy.connections(), 1);
}

#[tokio::test]
async fn connection_that_misses_a_reply_is_replaced() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    let lock = name("nightly");
    send(&store, &lock, acquire(1)).await.unwrap();

    // The proxy now discards all requests, so the renewal times out.
    proxy.swallow(true);
    let answer = send_with_timeout(&store, &lock, renew(1), Duration::from_millis(100)).await;
    assert_eq!(answer.unwrap_err().failure(), UNKNOWN);
    // There is no connection now, and none can be made, so no request is sent.
    let answer = send_with_timeout(&store, &lock, renew(1), Duration::from_millis(500)).await;
    assert_eq!(answer.unwrap_err().failure(), NOT_SENT);

    // Once requests get through again, a new connection serves the request.
    proxy.swallow(false);
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn concurrent_requests_share_one_reconnect() {
    let mut server = Server::start(&["--appendonly", "yes", "--appendfsync", "always"]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    server.kill();
    let _ = send(&store, &name("0"), acquire(1)).await;
    server.restart();
    let before = proxy.connections();
    let requests = (1..=20_u8).map(|attempt| {
        let store = store.clone();
        tokio::spawn(async move { send(&store, &name([attempt]), acquire(attempt)).await })
    });
    for answer in requests.collect::<Vec<_>>() {
        assert!(matches!(answer.await.unwrap(), Ok(Reply::Granted { .. })));
    }
    assert_eq!(proxy.connections() - before, 1);
}

#[tokio::test]
async fn wrong_login_is_refused_permanently_without_leaking_password() {
    let server = Server::start(&["--requirepass", "right-secret"]);
    for (user, code) in
        [("", "NOAUTH"), (":wrong-secret@", "WRONGPASS"), ("u:wrong-secret@", "WRONGPASS")]
    {
        let url = format!("redis://{user}127.0.0.1:{}", server.port());
        let error = RedisStore::connect(&url).await.unwrap_err();
        let text = format!("{error} {error:?}");
        let ConnectError::Unreachable(error) = error else { panic!("{text}") };
        assert_eq!(error.failure(), REFUSED, "{text}");
        assert!(text.contains(code) && !text.contains("secret"), "{text}");
    }

    let url = format!("redis://:right-secret@127.0.0.1:{}", server.port());
    let store = RedisStore::connect(&url).await.unwrap();
    assert!(matches!(send(&store, &name("nightly"), acquire(1)).await, Ok(Reply::Granted { .. })));
    assert!(!format!("{store:?}").contains("secret"));
}

#[tokio::test]
async fn documented_acl_allows_all_requests() {
    let server = Server::start(&[]);
    let url = url_with_documented_acl(&server).await;
    let store = RedisStore::connect(&url).await.unwrap();
    let lock = name("lock:nightly");
    for request in [watch(1), acquire(1), renew(1), release(1)] {
        send(&store, &lock, request).await.unwrap();
    }
    store.inspect(&lock).await.unwrap();
    assert!(!store.guarantees().findings.iter().any(|finding| finding.text.contains("refused")));

    let error = send(&store, &name("elsewhere"), acquire(1)).await.unwrap_err();
    assert_eq!(error.failure(), REFUSED);
    assert!(error.to_string().contains("NOPERM"), "{error}");
}

#[tokio::test]
async fn locks_work_without_info_and_publish_permissions() {
    let server = Server::start(&[]);
    let rules = "ACL SETUSER app on nopass resetchannels ~* +eval +evalsha +get +set +incr +pttl \
                  +pexpire +del";
    server.raw::<()>(&rules.split_whitespace().collect::<Vec<_>>()).await;
    let url = format!("redis://app:any@127.0.0.1:{}", server.port());
    let store = connect_counting(&url).await;
    let lock = name("nightly");
    assert!(store.guarantees().findings[0].text.contains("INFO was refused"));
    // Its waiters poll, and a failure here would hide that the lock was busy.
    assert_eq!(send(&store, &lock, watch(1)).await.unwrap(), Reply::Watching);
    for reply in [granted(1, 1), granted(1, 2)] {
        assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), reply);
        assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    }
}

#[tokio::test]
async fn user_without_set_permission_leaves_no_partial_lock() {
    let server = Server::start(&[]);
    let rules = "ACL SETUSER app on nopass ~* +eval +evalsha +get +incr +info";
    server.raw::<()>(&rules.split_whitespace().collect::<Vec<_>>()).await;
    let url = format!("redis://app:any@127.0.0.1:{}", server.port());
    let store = RedisStore::connect(&url).await.unwrap();
    let lock = name("nightly");
    assert_eq!(failure(&store, &lock, acquire(1)).await, REFUSED);
    assert!(!server.raw::<bool>(&["EXISTS", "nightly"]).await);
}

#[tokio::test]
async fn a_database_number_and_a_unix_socket_are_honoured() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("redis.sock");
    let socket = socket.to_str().unwrap();
    let server = Server::start(&["--unixsocket", socket]);
    let lock = name("nightly");
    for url in [format!("{}/3", server.url()), format!("unix://{socket}?db=3")] {
        let store = RedisStore::connect(&url).await.unwrap();
        assert!(matches!(send(&store, &lock, acquire(1)).await, Ok(Reply::Granted { .. })));
        assert!(!server.raw::<bool>(&["EXISTS", "nightly"]).await, "that is database 0");
        assert!(store.scope().unwrap().starts_with("database 3 on "), "{:?}", store.scope());
        send(&store, &lock, release(1)).await.unwrap();
    }
    let error = RedisStore::connect(&format!("{}/99", server.url())).await.unwrap_err();
    assert!(error.to_string().contains("no database of this number"), "{error}");
}

#[tokio::test]
async fn self_check_reports_guarantees_and_refuses_unsafe_servers() {
    let server = Server::start(&["--appendonly", "yes", "--appendfsync", "always"]);
    let store = server.store().await;
    assert_eq!(store.guarantees().fencing, Fencing::Durable);
    assert_eq!(store.guarantees().failover, Failover::Impossible);
    assert_eq!(store.guarantees().findings, []);

    let replica = Server::start(&["--replicaof", "127.0.0.1", &server.port().to_string()]);
    let Err(ConnectError::Unsafe(text)) = RedisStore::connect(&replica.url()).await else {
        panic!("a replica was accepted");
    };
    assert!(text.contains(&format!("127.0.0.1:{}", server.port())), "{text}");

    let evicting = Server::start(&["--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru"]);
    let Err(ConnectError::Unsafe(text)) = RedisStore::connect(&evicting.url()).await else {
        panic!("eviction was accepted");
    };
    assert!(text.contains("allkeys-lru"), "{text}");

    let volatile = Server::start(&["--maxmemory-policy", "volatile-ttl"]);
    let findings = volatile.store().await.guarantees().findings.clone();
    let [eviction, persistence, tokens] = findings.as_slice() else { panic!("{findings:?}") };
    assert!(eviction.text.contains("volatile-ttl"), "{eviction}");
    assert!(tokens.text.contains("tokens go back"), "{tokens}");
    assert!(persistence.text.contains("no append-only file"), "{persistence}");
}

#[tokio::test]
async fn the_eviction_policy_is_checked_again_on_reconnect() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = connect_counting(proxy.url()).await;
    let lock = name("nightly");
    server.raw::<()>(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]).await;
    server.raw::<()>(&["CLIENT", "KILL", "TYPE", "NORMAL"]).await;
    proxy.hung_up().await;
    for _ in 0..2 {
        let error = send(&store, &lock, acquire(1)).await.unwrap_err();
        assert_eq!(error.failure(), NOT_SENT, "{error}");
        assert!(error.to_string().contains("allkeys-lru"), "{error}");
    }
    assert_eq!(server.keys().await, [""; 0]);
    server.raw::<()>(&["CONFIG", "SET", "maxmemory-policy", "noeviction"]).await;
    assert_eq!(send(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
}

#[tokio::test]
async fn primary_with_replica_reports_lossy_failover() {
    let server = Server::start(&["--appendonly", "yes", "--appendfsync", "always"]);
    let port = server.port().to_string();
    let replica = Server::start(&["--replicaof", "127.0.0.1", &port]);
    let follows = async {
        while !replica.raw::<String>(&["INFO"]).await.contains("master_link_status:up") {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), follows).await.unwrap();
    let store = server.store().await;
    assert_eq!(store.guarantees().failover, Failover::MayLose);
    let [finding, _tokens] = store.guarantees().findings.as_slice() else { panic!("{store:?}") };
    assert!(finding.text.contains("connected_slaves is 1"), "{finding}");
    assert!(finding.text.contains("RedLock"), "{finding}");

    let refused = Lock::builder(store, "nightly").require(Failover::Impossible).build();
    assert!(matches!(refused, Err(LockError::Unmet(_))), "{refused:?}");
}

#[tokio::test]
async fn a_lossy_failover_grants_twice_and_a_fence_stops_the_first_holder() {
    let primary = Server::start(&["--repl-diskless-sync-delay", "0"]);
    let old = connect(primary.url()).await;
    let lock = name("nightly");
    send(&old, &lock, acquire(1)).await.unwrap();
    send(&old, &lock, release(1)).await.unwrap();
    let replica = Server::start(&["--replicaof", "127.0.0.1", &primary.port().to_string()]);
    let follows = async {
        while !replica.raw::<String>(&["INFO"]).await.contains("master_link_status:up") {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), follows).await.unwrap();

    // The next grant never reaches the replica.
    replica.raw::<()>(&["REPLICAOF", "NO", "ONE"]).await;
    // A replica that is younger than the TTL would hold the acquire back, as after a restart.
    run(&replica, "DEL __tenure:1:run").await;
    let new = connect(replica.url()).await;
    let mut tokens = Vec::new();
    for (store, holder) in [(&old, 2), (&new, 3)] {
        let reply = send(store, &lock, acquire(holder)).await.unwrap();
        let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
        tokens.push(token);
    }
    new.write(b"orders", tokens[1], b"total", b"new").await.unwrap();
    new.write(b"orders", tokens[0], b"total", b"old").await.unwrap_err();
}

#[tokio::test]
async fn monitored_server_reports_lossy_failover_and_sentinel_is_refused() {
    let server = Server::start(&["--appendonly", "yes", "--appendfsync", "always"]);
    assert_eq!(server.store().await.guarantees().failover, Failover::Impossible);
    let sentinel = tenure_servers::redis::start_sentinel(&server).unwrap();
    let watched = async {
        let numsub = ["PUBSUB", "NUMSUB", "__sentinel__:hello"];
        while server.raw::<(String, u64)>(&numsub).await.1 == 0 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), watched).await.unwrap();
    let store = server.store().await;
    assert_eq!(store.guarantees().failover, Failover::MayLose);
    let [finding, _tokens] = store.guarantees().findings.as_slice() else { panic!("{store:?}") };
    assert!(finding.text.contains("a Sentinel watches this server"), "{finding}");

    let url = format!("redis://127.0.0.1:{}", sentinel.port());
    let Err(ConnectError::Unsafe(text)) = RedisStore::connect(&url).await else {
        panic!("a Sentinel was accepted");
    };
    assert!(text.contains("redis+sentinel://"), "{text}");
}

#[tokio::test]
async fn non_redis_server_is_unreachable() {
    let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        use tokio::io::AsyncWriteExt as _;
        let (mut client, _) = listener.accept().await.unwrap();
        client.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
    });
    let url = format!("redis://u:secret@127.0.0.1:{port}");
    let error = RedisStore::connect(&url).await.unwrap_err();
    let ConnectError::Unreachable(error) = error else { panic!("{error}") };
    assert_eq!(error.failure(), NOT_SENT);
    assert!(!error.to_string().contains("secret"), "{error}");
}

#[tokio::test]
async fn connect_continues_after_request_times_out() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let lock = Lock::new(RedisStore::connect(&proxy.url()).await.unwrap(), "nightly").unwrap();

    proxy.hold(true);
    proxy.cut();
    for _ in 0..5 {
        lock.acquire_timeout(Duration::from_millis(20)).await.unwrap_err();
    }
    proxy.hold(false);
    assert!(lock.acquire().await.unwrap().release().await.confirmed);
    assert_eq!(proxy.connections(), 2);
}

#[tokio::test]
async fn store_reconnects_once_when_server_becomes_replica() {
    let server = Server::start(&[]);
    let proxy = server.proxy().await;
    let store = RedisStore::connect(&proxy.url()).await.unwrap();
    let lock = name("nightly");
    server.raw::<()>(&["REPLICAOF", "127.0.0.1", "1"]).await;
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(2)).await;
    tokio::time::resume();

    for connections in [1, 2, 2] {
        let error = send(&store, &lock, acquire(1)).await.unwrap_err();
        assert!(error.to_string().contains("this server is a replica"), "{error}");
        assert_eq!(
            proxy.connections(),
            connections,
            "a reconnect for each error would make waiters reconnect constantly"
        );
    }
}
