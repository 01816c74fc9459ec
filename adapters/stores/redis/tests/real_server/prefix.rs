//! `?prefix=`, which puts all keys and channels of a client under one prefix.

use tenure::Lock;
use tenure_core::{Leader, Reply, Token};
use tenure_redis::{RedisStore, Redlock};
use tenure_store::{Fences as _, Inspection, Leaders as _, Renewal, Store as _, period_fence};

use crate::{asking::*, support::Server};

/// Creates the user `shop`, who may use only keys and channels that start with `shop:`.
const TENANT: &str = "ACL SETUSER shop on >pw ~shop:* resetchannels &shop:* +@all -@dangerous";

fn tenant_url(server: &Server, query: &str) -> String {
    format!("redis://shop:pw@127.0.0.1:{}?prefix=shop:{query}", server.port())
}

/// Uses every kind of key and channel. `plain` is a client without a queue, and `fair` has one.
pub(crate) async fn use_every_feature(plain: &RedisStore, fair: &RedisStore, lock: &str) {
    let lock = name(lock);
    let (notices, mut hints) = hints();

    // Acquire, inspect and renew a lease.
    let Reply::Granted { token, .. } = send(plain, &lock, acquire(1)).await.unwrap() else {
        panic!()
    };
    assert!(matches!(send(plain, &lock, acquire(2)).await.unwrap(), Reply::Busy { .. }));
    assert!(matches!(plain.inspect(&lock).await.unwrap(), Inspection::Held { .. }));
    assert_eq!(send(plain, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    if let Some(renewals) = plain.renewals() {
        let batch = [1, 2].map(|attempt| Renewal { lock: &lock, nonce: nonce(attempt), term: TTL });
        let replies: Vec<_> = renewals.renew(&batch, TTL).await.into_iter().flatten().collect();
        assert_eq!(replies, [Reply::Renewed { term: TTL }, Reply::Gone]);
    }

    // Publish a leader's value.
    plain.proclaim(&lock, Leader { nonce: nonce(1), token, edition: 1 }, b"here").await.unwrap();
    assert_eq!(&plain.look(&lock).await.unwrap().unwrap().value[..], b"here");

    // Use the fence of a resource, and that of a scheduled job.
    plain.install(b"orders", Token::MAX).await.unwrap();
    plain.install(b"orders", token).await.unwrap_err();
    plain.install(&period_fence(&lock), Token::MAX).await.unwrap();
    assert!(plain.reset_period(&lock, Token::MAX, token).await.unwrap());

    // A release wakes a watcher.
    send_with_notices(plain, &lock, watch(2), &notices).await;
    assert_eq!(send(plain, &lock, release(1)).await.unwrap(), Reply::Released);
    next_hint(&mut hints).await;

    // In the fair queue, attempt 3 gets the lock, attempt 4 waits for it, and attempt 5 gives up.
    let reply = send(fair, &lock, enqueue(3)).await.unwrap();
    assert!(matches!(reply, Reply::Granted { token: next, .. } if next > token), "{reply:?}");
    for attempt in [4, 4, 5] {
        let reply = send_with_notices(fair, &lock, enqueue(attempt), &notices).await;
        assert!(matches!(reply, Reply::Enqueued { .. }), "{reply:?}");
    }
    assert_eq!(send(fair, &lock, release(5)).await.unwrap(), Reply::Released);
    assert_eq!(send(fair, &lock, release(3)).await.unwrap(), Reply::Released);
    next_hint(&mut hints).await;
    assert_eq!(send(fair, &lock, release(4)).await.unwrap(), Reply::Released);
    // The queue is empty now, so the last release wakes the watcher without a queue.
    next_hint(&mut hints).await;
    send(plain, &lock, unwatch(2)).await.unwrap();
    assert_eq!(plain.inspect(&lock).await.unwrap(), Inspection::Free);
}

#[tokio::test]
async fn a_tenant_needs_no_key_or_channel_outside_its_prefix() {
    let server = Server::start(&[]);
    run(&server, TENANT).await;
    let plain = connect(tenant_url(&server, "")).await;
    use_every_feature(&plain, &connect(tenant_url(&server, "&queue=fair")).await, "job").await;
    plain.write(b"orders", Token::MAX, b"shop:total", b"42").await.unwrap();
    assert_eq!(server.raw::<String>(&["GET", "shop:total"]).await, "42");
    let fence = [b"shop:", &RedisStore::fence_key(b"orders")[..]].concat();
    assert_eq!(server.raw::<u64>(&[b"GET".to_vec(), fence]).await, Token::MAX.get());
    assert!(plain.scope().unwrap().starts_with("prefix \"shop:\" in database 0"));
}

/// The tenant may not run `INFO`, so only `HELLO` reveals the cluster.
#[tokio::test]
async fn a_prefix_works_in_a_cluster() {
    let nodes = tenure_servers::redis_cluster::start(2, &[]).unwrap();
    let nodes: Vec<_> = nodes.into_iter().map(Server).collect();
    for node in &nodes {
        run(node, TENANT).await;
    }
    let seeds = format!("127.0.0.1:{},127.0.0.1:{}", nodes[0].port(), nodes[1].port());
    for prefix in ["shop:", "shop:%7Bone%7D"] {
        let url = format!("redis://shop:pw@{seeds}?prefix={prefix}");
        let plain = connect(&url).await;
        let fair = connect(format!("{url}&queue=fair")).await;
        for lock in ["a", "b", "{a}b"] {
            use_every_feature(&plain, &fair, lock).await;
        }
    }
    for node in &nodes {
        assert_ne!(node.raw::<u64>(&["DBSIZE"]).await, 0);
    }
}

#[tokio::test]
async fn no_other_address_reaches_a_prefixed_lock() {
    let server = Server::start(&[]);
    let store = async |prefix| connect_counting(format!("{}?prefix={prefix}", server.url())).await;
    assert_eq!(send(&store("ab").await, &name("c"), acquire(1)).await.unwrap(), granted(1, 1));
    let keys = server.keys().await;
    assert_eq!(keys.len(), 2, "{keys:?}");

    // Other splits of "abc" into prefix and name are other locks, and cannot name these keys.
    for (prefix, lock) in [("", "abc"), ("a", "bc")] {
        assert_eq!(next_token(&store(prefix).await, &name(lock)).await, 1, "another lock");
        for key in &keys {
            let lock = name(key.strip_prefix(prefix).unwrap());
            assert_eq!(failure(&store(prefix).await, &lock, acquire(2)).await, REFUSED);
        }
    }
    let redlock = Redlock::connect([format!("{}?prefix=ab", server.url())]).await.unwrap();
    Lock::new(redlock, "c").unwrap().try_acquire().await.unwrap().release().await;
}

#[tokio::test]
async fn a_redlock_stays_under_its_prefix() {
    let servers = [(); 3].map(|()| Server::start(&[]));
    for server in &servers {
        run(server, TENANT).await;
    }
    let hosts = servers.each_ref().map(|server| format!("127.0.0.1:{}", server.port())).join(",");
    let store =
        Redlock::connect_url(&format!("redlock://shop:pw@{hosts}?prefix=shop:")).await.unwrap();
    let lock = Lock::new(store.clone(), "job").unwrap();
    let guard = lock.acquire().await.unwrap();
    assert!(matches!(store.inspect(&name("job")).await.unwrap(), Inspection::Held { .. }));
    assert_eq!(store.look(&name("job")).await.unwrap(), None);
    assert!(guard.release().await.confirmed);
    assert!(servers[0].raw::<bool>(&["EXISTS", "shop:__tenure:1:quorum"]).await);
}
