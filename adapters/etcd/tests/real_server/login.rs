//! etcd's users.

use std::time::Duration;

use tenure_core::{Failure, Reply};
use tenure_etcd::EtcdStore;
use tenure_servers::{Proxy, Server, etcd};
use tenure_store::{ConnectError, ErrorKind, Store as _};

use crate::{asking::*, tap::Tap};

/// Longer than the server takes to forget a log-in that lasts a second: it looks once a second.
const RUN_OUT: Duration = Duration::from_secs(3);

/// With the users `root` and `app`, who may use locks under `jobs` and the fence of `orders`.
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
async fn who_is_not_let_in_is_told_why() {
    let server = server_with_users(&[]);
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
    let open = etcd::start(&[]).unwrap();
    let refused = EtcdStore::connect(&address(&open, "app:hunter2")).await;
    let Err(ConnectError::Unreachable(error)) = refused else { panic!("{refused:?}") };
    assert!(error.to_string().contains("no authentication enabled"), "{error}");
}

/// The rights that docs/stores/etcd.md names, and no more.
#[tokio::test]
async fn the_least_rights_are_enough() {
    let server = server_with_users(&[]);
    let store = EtcdStore::connect(&address(&server, "app:hunter2")).await.unwrap();
    assert!(!format!("{store:?}").contains("hunter2"));
    let lock = name("jobs/nightly");
    let (token, _) = grant(ask(&store, &lock, enqueue(1)).await);
    assert!(matches!(ask(&store, &lock, enqueue(2)).await, Ok(Reply::Enqueued { .. })));
    let (notices, mut hinted) = hints();
    assert_eq!(
        answer(&store, &lock, watch(2), &notices, TERM).await.unwrap().reply,
        Reply::Watching
    );
    assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TERM }));
    assert!(matches!(ask(&store, &lock, acquire(3)).await, Ok(Reply::Busy { .. })));
    store.inspect(&lock).await.unwrap();
    store.fences().unwrap().install(b"orders", token).await.unwrap();
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Released));
    hinted.recv().await.unwrap();
    grant(ask(&store, &lock, claim(2)).await);
    assert_eq!(ask(&store, &lock, release(2)).await, Ok(Reply::Released));
}

#[tokio::test]
async fn a_lack_of_rights_is_told_and_leaves_no_key() {
    let server = server_with_users(&[]);
    let store = EtcdStore::connect(&address(&server, "app:hunter2")).await.unwrap();
    let lock = name("other");
    let error = answer(&store, &lock, enqueue(1), &deaf(), TERM).await.unwrap_err();
    assert_eq!(error.failure(), REFUSED, "{error}");
    assert!(error.to_string().contains("readwrite on the prefix \"NAME/\""), "{error}");
    assert_eq!((error.kind(), error.code()), (ErrorKind::Permission, Some("PermissionDenied")));
    assert!(error.to_string().contains("etcdserver: permission denied"), "{error}");
    let as_root = ["--user", "root:hunter1", "get", "--prefix", "other/"];
    assert_eq!(said(etcd::etcdctl(server.port()).args(as_root)), "");
    assert_eq!(ask(&store, &lock, release(1)).await, Err(REFUSED));
    let error = answer(&store, &lock, watch(1), &deaf(), TERM).await.unwrap_err();
    assert_eq!(error.failure(), REFUSED, "{error}");
}

/// A log-in lasts as long as the server says. It is renewed without the machine's knowing.
#[tokio::test]
async fn a_log_in_that_ran_out_is_renewed() {
    let server = server_with_users(&["--auth-token-ttl", "1"]);
    let store = EtcdStore::connect(&address(&server, "app:hunter2")).await.unwrap();
    let lock = name("jobs/nightly");
    let root = |args: &[&str]| {
        said(etcd::etcdctl(server.port()).args(["--user", "root:hunter1"]).args(args))
    };
    grant(ask(&store, &lock, enqueue(1)).await);
    // What is known of a log-in from before users were changed is of no use either.
    root(&["user", "add", "another:hunter3"]);
    assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TERM }));
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Released));
    tokio::time::sleep(RUN_OUT).await;
    grant(ask(&store, &lock, enqueue(2)).await);
    assert_eq!(ask(&store, &lock, release(2)).await, Ok(Reply::Released));
}

/// What is under way when a request gives up is not begun anew for the next.
#[tokio::test]
async fn who_has_no_time_to_log_in_leaves_a_connection_to_the_next() {
    let server = server_with_users(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let address = format!("etcd://app:hunter2@127.0.0.1:{}", proxy.port());
    let (store, lock) = (EtcdStore::connect(&address).await.unwrap(), name("jobs/nightly"));
    let before = proxy.connections();
    proxy.hold(true);
    let soon = Duration::from_millis(100);
    // The first to hear nothing leaves the connection, and another one is made.
    while ask_for(&store, &lock, enqueue(1), soon).await != Err(Failure::NotSent) {}
    proxy.hold(false);
    grant(ask(&store, &lock, enqueue(1)).await);
    assert_eq!(proxy.connections(), before + 1);
}

/// It costs the server a tenth of a second to check a password.
#[tokio::test(flavor = "multi_thread")]
async fn many_whose_log_in_ran_out_log_in_once() {
    const MANY: u8 = 20;
    let server = server_with_users(&["--auth-token-ttl", "1"]);
    let tap = Tap::before(server.port()).await;
    let address = format!("etcd://app:hunter2@127.0.0.1:{}", tap.port);
    let store = EtcdStore::connect(&address).await.unwrap();
    tokio::time::sleep(RUN_OUT).await;
    let before = tap.requests();
    let claims = (1..=MANY).map(|byte| {
        let store = store.clone();
        tokio::spawn(async move { ask(&store, &name("jobs/nightly"), claim(byte)).await })
    });
    for claim in claims.collect::<Vec<_>>() {
        assert_eq!(claim.await.unwrap(), Ok(Reply::Gone));
    }
    let requests = tap.requests() - before;
    assert!(requests <= usize::from(MANY) * 2 + 1, "{requests} requests");
}
