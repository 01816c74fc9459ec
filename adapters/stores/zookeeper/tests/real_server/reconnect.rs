//! Which session an attempt uses after a reconnect.
//!
//! A reconnect negotiates the session's timeout again, and may shorten it. So existing holders and
//! waiters stay in the old session, and new attempts use a new one.

use std::{fs, time::Duration};

use tenure_core::{Promise, Reply, RequestKind};
use tenure_servers::{Proxy, Server};
use tenure_store::{Call, LockName, Store as _};
use tenure_zookeeper::ZooKeeperStore;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::{sleep, timeout},
};
use zookeeper_client::Client;

use crate::asking::*;

/// The server's longest session timeout after its restart.
const LOWERED_TTL: Duration = Duration::from_secs(40);
const PAUSE: Duration = Duration::from_millis(20);

fn restart_with_lowered_limit(server: &mut Server) {
    let file = server.folder().join("zoo.cfg");
    let settings = fs::read_to_string(&file).unwrap();
    fs::write(file, format!("{settings}maxSessionTimeout={}\n", LOWERED_TTL.as_millis())).unwrap();
    server.restart().unwrap();
}

/// Repeats a request until it gets a reply.
async fn send_until_answered(
    store: &ZooKeeperStore,
    lock: &LockName,
    request: RequestKind,
) -> Reply {
    let replied = async {
        loop {
            if let Ok(reply) = send(store, lock, request).await {
                return reply;
            }
        }
    };
    timeout(LONG_TIMEOUT, replied).await.expect("no reply")
}

/// Waits until the client has noticed that the holder's connection is gone.
async fn until_disconnected(store: &ZooKeeperStore, lock: &LockName) {
    let call = Call { lock, request: renew(1), time_left: Some(PAUSE), notices: &ignore_notices() };
    // A request that is queued at the moment of the disconnect waits for the next connection, so
    // repeat until one fails.
    while !matches!(timeout(10 * PAUSE, store.execute(call)).await, Ok(Err(_))) {}
}

/// Returns the session of each entry in the queue of `/nightly`.
async fn owners(client: &Client) -> Vec<i64> {
    let mut owners = Vec::new();
    for entry in client.list_children("/nightly").await.unwrap() {
        let stat = client.check_stat(&format!("/nightly/{entry}")).await.unwrap().unwrap();
        owners.push(stat.ephemeral_owner);
    }
    owners
}

/// Returns whether a connection to the server carries `session`.
async fn is_connected(server: &Server, session: i64) -> bool {
    let mut stream = TcpStream::connect(("127.0.0.1", server.port())).await.unwrap();
    stream.write_all(b"cons").await.unwrap();
    let mut connections = String::new();
    stream.read_to_string(&mut connections).await.unwrap();
    connections.contains(&format!("sid={session:#x},"))
}

#[tokio::test]
async fn a_new_lease_has_the_timeout_that_the_server_grants_now() {
    let mut server = server(&[]);
    let store = store(server.port()).await;
    let held = name("held");
    let new = name("new");
    token(send(&store, &held, enqueue(1)).await.unwrap());
    restart_with_lowered_limit(&mut server);
    assert_eq!(send_until_answered(&store, &held, renew(1)).await, RENEWED);

    let granted = send_until_answered(&store, &new, enqueue(2)).await;
    let Reply::Granted { promise, .. } = granted else { panic!("{granted:?}") };
    assert_eq!(promise, Promise::Term(LOWERED_TTL));
}

#[tokio::test]
async fn the_old_session_lasts_until_its_holders_and_waiters_have_finished() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    token(send(&store, &lock, enqueue(1)).await.unwrap());
    assert_eq!(send(&store, &lock, enqueue(2)).await.unwrap(), enqueued(2));
    let old = owners(&client).await[0];

    // Force a reconnect. The next two attempts then share a new session.
    let connections = proxy.connections();
    proxy.cut();
    while proxy.connections() == connections {
        send_until_answered(&store, &lock, renew(1)).await;
    }
    for attempt in [3, 4] {
        assert_eq!(send_until_answered(&store, &lock, enqueue(attempt)).await, enqueued(attempt));
    }
    let mut new = owners(&client).await;
    new.retain(|&owner| owner != old);
    assert!(matches!(new[..], [third, fourth] if third == fourth), "{new:?}");

    // Attempts 1 and 2 keep working in the old session.
    assert_eq!(send_until_answered(&store, &lock, renew(1)).await, RENEWED);
    send_until_answered(&store, &lock, release(1)).await;
    token(send_until_answered(&store, &lock, claim(2)).await);
    assert_eq!(send_until_answered(&store, &lock, renew(2)).await, RENEWED);
    assert!(is_connected(&server, old).await);

    // Once both have released, the old session's connection is closed.
    send_until_answered(&store, &lock, release(2)).await;
    token(send_until_answered(&store, &lock, claim(3)).await);
    let closed = async {
        while is_connected(&server, old).await {
            sleep(PAUSE).await;
        }
    };
    timeout(LONG_TIMEOUT, closed).await.expect("the old session is still kept alive");
}

#[tokio::test]
async fn an_attempt_that_a_reconnect_interrupts_moves_to_a_new_session() {
    let server = server(&[]);
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = store(proxy.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    token(send(&store, &lock, enqueue(1)).await.unwrap());
    let old = owners(&client).await[0];

    // Cut the connection after the entry of attempt 2 was created, but before the reply arrives.
    proxy.hold(true);
    let created = async {
        while owners(&client).await.len() < 2 {
            sleep(PAUSE).await;
        }
    };
    // The request stays unanswered, even if it fails before the entry is seen.
    let unanswered = async {
        send(&store, &lock, enqueue(2)).await.unwrap_err();
        std::future::pending().await
    };
    tokio::select! {
        () = unanswered => {}
        created = timeout(LONG_TIMEOUT, created) => created.unwrap(),
    }
    proxy.cut();
    proxy.hold(false);

    // The retry replaces that entry with one in a new session.
    assert_eq!(send_until_answered(&store, &lock, enqueue(2)).await, enqueued(2));
    let owners = owners(&client).await;
    assert_eq!(owners.len(), 2, "its first entry must be removed");
    assert_eq!(owners.iter().filter(|&&owner| owner == old).count(), 1);
}

#[tokio::test]
async fn each_new_session_creates_a_missing_chroot() {
    let mut server = server(&[]);
    let store = ZooKeeperStore::connect(&format!("{}/a/b", url(server.port()))).await.unwrap();
    let lock = name("nightly");
    token(send(&store, &lock, enqueue(1)).await.unwrap());

    server.kill();
    until_disconnected(&store, &lock).await;
    fs::remove_dir_all(server.folder().join("data/version-2")).unwrap();
    server.restart().unwrap();
    token(send_until_answered(&store, &lock, enqueue(2)).await);
    let client = client(server.port()).await;
    assert_eq!(client.list_children("/a/b/nightly").await.unwrap().len(), 1);
}
