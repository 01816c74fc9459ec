//! Logins and permissions.

use std::time::Duration;

use tenure_core::{Failure, Reply};
use tenure_etcd::EtcdStore;
use tenure_servers::{Proxy, Server, etcd};
use tenure_store::{ConnectError, ErrorKind, Store as _};

use crate::{asking::*, tap::Tap};

/// Long enough for an auth token of one second to expire. The server checks once a second.
const TOKEN_EXPIRY: Duration = Duration::from_secs(3);

/// Starts a server with the users `root` and `app`. `app` may use the locks under `jobs` and the
/// fence of `orders`.
fn server_with_users(flags: &[&str]) -> Server {
    let server = etcd::start(&[flags, &["--bcrypt-cost", "4"]].concat()).unwrap();
    for args in [
        &["user", "add", "root:hunter1"][..],
        &["user", "grant-role", "root", "root"],
        &["role", "add", "app"],
        &["role", "grant-permission", "app", "readwrite", "--prefix", "jobs"],
        &["role", "grant-permission", "app", "readwrite", "orders:fence:1"],
        &["user", "add", "app:hunter2"],
        &["user", "grant-role", "app", "app"],
        &["auth", "enable"],
    ] {
        etcdctl(server.port(), args);
    }
    server
}

fn address(server: &Server, login: &str) -> String {
    format!("etcd://{login}@127.0.0.1:{}", server.port())
}

#[tokio::test]
async fn login_errors_are_explained() {
    let server = server_with_users(&[]);
    // This listener closes every connection at once, like a member that is down.
    let closing = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let down = closing.local_addr().unwrap().port();
    tokio::spawn(async move { while closing.accept().await.is_ok() {} });
    for (address, word) in [
        (url(server.port()), "(InvalidArgument: etcdserver: user name is empty)"),
        (address(&server, "app:wrong"), "does not accept this user and password"),
        (address(&server, "nobody:hunter2"), "does not accept this user and password"),
        // A member that is down does not hide the refusal.
        (format!("{},127.0.0.1:{down}", address(&server, "app:wrong")), "authentication failed"),
    ] {
        let refused = EtcdStore::connect(&address).await;
        let Err(ConnectError::Unreachable(error)) = refused else { panic!("{refused:?}") };
        assert_eq!(error.failure(), REFUSED, "{error}");
        assert_eq!(error.kind(), ErrorKind::Authentication, "{error}");
        let text = error.to_string();
        assert!(
            text.contains(word) && !text.contains("wrong") && !text.contains("hunter"),
            "{text}"
        );
    }

    // A login in the URL is an error if the server has no authentication.
    let open = etcd::start(&[]).unwrap();
    let refused = EtcdStore::connect(&address(&open, "app:hunter2")).await;
    let Err(ConnectError::Unreachable(error)) = refused else { panic!("{refused:?}") };
    assert!(error.to_string().contains("no authentication enabled"), "{error}");
}

/// The user has only the permissions that `docs/stores/etcd.md` lists.
#[tokio::test]
async fn documented_permissions_are_sufficient() {
    let server = server_with_users(&[]);
    let store = EtcdStore::connect(&address(&server, "app:hunter2")).await.unwrap();
    assert!(!format!("{store:?}").contains("hunter2"));
    let lock = name("jobs/nightly");
    let (token, _) = grant(send(&store, &lock, enqueue(1)).await);
    assert!(matches!(send(&store, &lock, enqueue(2)).await, Ok(Reply::Enqueued { .. })));
    let (notices, mut hint_receiver) = hints();
    assert_eq!(
        execute(&store, &lock, watch(2), &notices, TTL).await.unwrap().reply,
        Reply::Watching
    );
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TTL }));
    assert!(matches!(send(&store, &lock, acquire(3)).await, Ok(Reply::Busy { .. })));
    store.inspect(&lock).await.unwrap();
    store.fences().unwrap().install(b"orders", token).await.unwrap();
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Released));
    hint_receiver.recv().await.unwrap();
    grant(send(&store, &lock, claim(2)).await);
    assert_eq!(send(&store, &lock, release(2)).await, Ok(Reply::Released));
}

#[tokio::test]
async fn missing_permission_is_reported_and_leaves_no_key() {
    let server = server_with_users(&[]);
    let store = EtcdStore::connect(&address(&server, "app:hunter2")).await.unwrap();
    let lock = name("other");
    let error = execute(&store, &lock, enqueue(1), &ignore_notices(), TTL).await.unwrap_err();
    assert_eq!(error.failure(), REFUSED, "{error}");
    assert!(error.to_string().contains("readwrite on the prefix \"NAME/\""), "{error}");
    assert_eq!((error.kind(), error.code()), (ErrorKind::Permission, Some("PermissionDenied")));
    assert!(error.to_string().contains("etcdserver: permission denied"), "{error}");

    // The denied enqueue left no key, and other requests are denied too.
    let as_root = ["--user", "root:hunter1", "get", "--prefix", "other/"];
    assert_eq!(stdout_of(etcd::etcdctl(server.port()).args(as_root)), "");
    assert_eq!(send(&store, &lock, release(1)).await, Err(REFUSED));
    let error = execute(&store, &lock, watch(1), &ignore_notices(), TTL).await.unwrap_err();
    assert_eq!(error.failure(), REFUSED, "{error}");
}

/// The server decides how long an auth token lasts. The store logs in again without failing a
/// request.
#[tokio::test]
async fn expired_auth_token_is_replaced() {
    let server = server_with_users(&["--auth-token-ttl", "1"]);
    let store = EtcdStore::connect(&address(&server, "app:hunter2")).await.unwrap();
    let lock = name("jobs/nightly");

    let root = |args: &[&str]| {
        stdout_of(etcd::etcdctl(server.port()).args(["--user", "root:hunter1"]).args(args))
    };
    grant(send(&store, &lock, enqueue(1)).await);
    // A change to the users also invalidates earlier tokens.
    root(&["user", "add", "another:hunter3"]);
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TTL }));
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Released));

    // Let the auth token expire.
    tokio::time::sleep(TOKEN_EXPIRY).await;
    grant(send(&store, &lock, enqueue(2)).await);
    assert_eq!(send(&store, &lock, release(2)).await, Ok(Reply::Released));
}

/// A login in progress when a request times out is not restarted for the next request.
#[tokio::test]
async fn login_continues_after_request_times_out() {
    let server = server_with_users(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let address = format!("etcd://app:hunter2@127.0.0.1:{}", proxy.port());
    let store = EtcdStore::connect(&address).await.unwrap();
    let lock = name("jobs/nightly");
    let before = proxy.connections();
    proxy.hold(true);
    let short_timeout = Duration::from_millis(100);
    // Send until a request fails as not sent. The first timeout drops the connection, and the next
    // request opens another, whose login is held back.
    while send_with_timeout(&store, &lock, enqueue(1), short_timeout).await != Err(Failure::NotSent)
    {
    }
    proxy.hold(false);
    grant(send(&store, &lock, enqueue(1)).await);
    assert_eq!(proxy.connections(), before + 1);
}

/// Checking a password costs the server a tenth of a second.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_requests_share_one_new_login() {
    const MANY: u8 = 20;
    let server = server_with_users(&["--auth-token-ttl", "1"]);
    let tap = Tap::start(server.port()).await;
    let address = format!("etcd://app:hunter2@127.0.0.1:{}", tap.port);
    let store = EtcdStore::connect(&address).await.unwrap();
    tokio::time::sleep(TOKEN_EXPIRY).await;
    let before = tap.requests();
    let claims = (1..=MANY).map(|byte| {
        let store = store.clone();
        tokio::spawn(async move { send(&store, &name("jobs/nightly"), claim(byte)).await })
    });
    for claim in claims.collect::<Vec<_>>() {
        assert_eq!(claim.await.unwrap(), Ok(Reply::Gone));
    }
    let requests = tap.requests() - before;
    assert!(requests <= usize::from(MANY) * 2 + 1, "{requests} requests");
}
