//! Helpers that start servers and send requests to a store.
//!
//! The tests number their attempts to acquire. An attempt's number is the byte that fills its
//! nonce, so `enqueue(1)` and `release(1)` belong to one attempt, and `enqueue(2)` is a rival's.

use std::time::Duration;

use tenure_core::{Failure, Input, Nonce, Reply, RequestKind, Token};
use tenure_servers::{Server, zookeeper};
use tenure_store::{Answer, Call, ConnectError, LockName, Notices, Store as _, StoreError};
use tenure_zookeeper::ZooKeeperStore;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use zookeeper_client::{Acls, Client, CreateMode};

pub(crate) const TTL: Duration = Duration::from_secs(60);

/// Lets a server grant [`TTL`]. The default limit is 20 ticks, which is 10 s on the test servers.
pub(crate) const ALLOW_TTL: &str = "maxSessionTimeout=60000";

/// A timeout that no step reaches, even on a busy machine.
pub(crate) const LONG_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) const REFUSED: Failure = Failure::Refused { permanent: true, retry_after: None };

/// Starts a standalone server with these extra lines in its configuration.
pub(crate) fn server(lines: &[&str]) -> Server {
    zookeeper::start(&[&[ALLOW_TTL], lines].concat()).unwrap()
}

pub(crate) fn url(port: u16) -> String {
    format!("zookeeper://127.0.0.1:{port}")
}

pub(crate) async fn store(port: u16) -> ZooKeeperStore {
    // On a busy machine, the server may not be scheduled during a whole connection attempt.
    for _ in 0..10 {
        match ZooKeeperStore::connect(&url(port)).await {
            Err(ConnectError::Unreachable(_)) => {}
            connected => return connected.unwrap(),
        }
    }
    panic!("no answer for a minute")
}

/// Connects a plain ZooKeeper client, which stands for another application.
pub(crate) async fn client(port: u16) -> Client {
    Client::connect(&format!("127.0.0.1:{port}")).await.unwrap()
}

/// Creates a node that is open to everyone, and returns its `czxid`: the ID of the transaction that
/// created it.
pub(crate) async fn create(client: &Client, path: &str, mode: CreateMode) -> i64 {
    let options = mode.with_acls(Acls::anyone_all());
    client.create(path, b"", &options).await.unwrap().0.czxid
}

pub(crate) fn name(name: impl AsRef<[u8]>) -> LockName {
    LockName::new(name).unwrap()
}

pub(crate) const fn nonce(attempt: u8) -> Nonce {
    Nonce::from_bytes([attempt; 16])
}

pub(crate) const fn enqueue(attempt: u8) -> RequestKind {
    RequestKind::Enqueue { nonce: nonce(attempt), term: TTL }
}

pub(crate) const fn claim(attempt: u8) -> RequestKind {
    RequestKind::Claim { nonce: nonce(attempt), term: TTL }
}

pub(crate) const fn renew(attempt: u8) -> RequestKind {
    RequestKind::Renew { nonce: nonce(attempt), term: TTL }
}

pub(crate) const fn release(attempt: u8) -> RequestKind {
    RequestKind::Release { nonce: nonce(attempt) }
}

pub(crate) const fn watch(attempt: u8) -> RequestKind {
    RequestKind::Watch { nonce: nonce(attempt) }
}

pub(crate) const RENEWED: Reply = Reply::Renewed { term: TTL };

pub(crate) fn enqueued(attempt: u8) -> Reply {
    Reply::Enqueued { nonce: nonce(attempt), term: TTL, retry_after: None }
}

/// Returns the token of a grant, and panics on any other reply.
pub(crate) fn token(reply: Reply) -> Token {
    let Reply::Granted { token, .. } = reply else { panic!("not granted: {reply:?}") };
    token
}

pub(crate) fn ignore_notices() -> Notices {
    Notices::new(|_| {})
}

/// Returns a `Notices` and the channel on which its notices arrive.
pub(crate) fn notices() -> (Notices, UnboundedReceiver<Input>) {
    let (sender, receiver) = unbounded_channel();
    let notices = Notices::new(move |input| {
        let _ = sender.send(input);
    });
    (notices, receiver)
}

/// Waits for the next notice, and panics if none arrives.
pub(crate) async fn next_notice(notices: &mut UnboundedReceiver<Input>) -> Input {
    let notice = tokio::time::timeout(LONG_TIMEOUT, notices.recv()).await;
    notice.expect("a notice must come").unwrap()
}

/// Sends one request with a long timeout, and ignores notices.
pub(crate) async fn send(
    store: &ZooKeeperStore,
    lock: &LockName,
    request: RequestKind,
) -> Result<Reply, StoreError> {
    send_with_notices(store, lock, request, &ignore_notices()).await.map(|answer| answer.reply)
}

/// Sends one request, and returns the whole answer, including the time from which its TTL counts.
pub(crate) async fn send_with_notices(
    store: &ZooKeeperStore,
    lock: &LockName,
    request: RequestKind,
    notices: &Notices,
) -> Result<Answer, StoreError> {
    let answer =
        store.execute(Call { lock, request, time_left: Some(LONG_TIMEOUT), notices }).await;
    // The answer may be ready at once, and a loop around this function must let other tasks run.
    tokio::time::sleep(Duration::from_millis(1)).await;
    answer
}
