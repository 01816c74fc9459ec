//! Short ways to ask a store.

use std::time::Duration;

use tenure_core::{Failure, Input, Nonce, Reply, RequestKind, Token};
use tenure_servers::{Server, zookeeper};
use tenure_store::{Answer, Call, ConnectError, LockName, Notices, Store as _, StoreError};
use tenure_zookeeper::ZooKeeperStore;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use zookeeper_client::{Acls, Client, CreateMode};

pub(crate) const TERM: Duration = Duration::from_secs(60);

/// Lets a server grant [`TERM`]. The default limit is 20 ticks, which is 10 s on the test servers.
pub(crate) const ALLOW_TERM: &str = "maxSessionTimeout=60000";

/// Longer than anything takes, however busy the machine is.
pub(crate) const GENEROUS: Duration = Duration::from_secs(60);

pub(crate) const REFUSED: Failure = Failure::Refused { permanent: true, retry_after: None };

/// A server that stands alone.
pub(crate) fn server(lines: &[&str]) -> Server {
    zookeeper::start(&[&[ALLOW_TERM], lines].concat()).unwrap()
}

pub(crate) fn url(port: u16) -> String {
    format!("zookeeper://127.0.0.1:{port}")
}

pub(crate) async fn store(port: u16) -> ZooKeeperStore {
    // On a busy machine a server may have no turn for as long as an attempt lasts.
    for _ in 0..10 {
        match ZooKeeperStore::connect(&url(port)).await {
            Err(ConnectError::Unreachable(_)) => {}
            connected => return connected.unwrap(),
        }
    }
    panic!("no answer for a minute")
}

/// Somebody else's client.
pub(crate) async fn client(port: u16) -> Client {
    Client::connect(&format!("127.0.0.1:{port}")).await.unwrap()
}

/// Makes a node as somebody else would, and gives its `czxid`.
pub(crate) async fn create(client: &Client, path: &str, mode: CreateMode) -> i64 {
    let options = mode.with_acls(Acls::anyone_all());
    client.create(path, b"", &options).await.unwrap().0.czxid
}

pub(crate) fn name(name: impl AsRef<[u8]>) -> LockName {
    LockName::new(name).unwrap()
}

pub(crate) const fn nonce(byte: u8) -> Nonce {
    Nonce::from_bytes([byte; 16])
}

pub(crate) const fn enqueue(byte: u8) -> RequestKind {
    RequestKind::Enqueue { nonce: nonce(byte), term: TERM }
}

pub(crate) const fn claim(byte: u8) -> RequestKind {
    RequestKind::Claim { nonce: nonce(byte), term: TERM }
}

pub(crate) const fn renew(byte: u8) -> RequestKind {
    RequestKind::Renew { nonce: nonce(byte), term: TERM }
}

pub(crate) const fn release(byte: u8) -> RequestKind {
    RequestKind::Release { nonce: nonce(byte) }
}

pub(crate) const fn watch(byte: u8) -> RequestKind {
    RequestKind::Watch { nonce: nonce(byte) }
}

pub(crate) const RENEWED: Reply = Reply::Renewed { term: TERM };

pub(crate) fn enqueued(byte: u8) -> Reply {
    Reply::Enqueued { nonce: nonce(byte), term: TERM, retry_after: None }
}

/// The token of a grant.
pub(crate) fn token(reply: Reply) -> Token {
    let Reply::Granted { token, .. } = reply else { panic!("not granted: {reply:?}") };
    token
}

pub(crate) fn deaf() -> Notices {
    Notices::new(|_| {})
}

/// Notices, and where they arrive.
pub(crate) fn notices() -> (Notices, UnboundedReceiver<Input>) {
    let (sender, receiver) = unbounded_channel();
    let notices = Notices::new(move |input| {
        let _ = sender.send(input);
    });
    (notices, receiver)
}

/// The next notice, which must come.
pub(crate) async fn noticed(notices: &mut UnboundedReceiver<Input>) -> Input {
    let notice = tokio::time::timeout(GENEROUS, notices.recv()).await;
    notice.expect("a notice must come").unwrap()
}

/// One request, with a generous limit.
pub(crate) async fn ask(
    store: &ZooKeeperStore,
    lock: &LockName,
    request: RequestKind,
) -> Result<Reply, StoreError> {
    tell(store, lock, request, &deaf()).await.map(|answer| answer.reply)
}

/// The same, with notices, and with the instant that it counts from.
pub(crate) async fn tell(
    store: &ZooKeeperStore,
    lock: &LockName,
    request: RequestKind,
    notices: &Notices,
) -> Result<Answer, StoreError> {
    let answer = store.execute(Call { lock, request, time_left: Some(GENEROUS), notices }).await;
    // It may come without waiting, and a loop around it must let others run.
    tokio::time::sleep(Duration::from_millis(1)).await;
    answer
}
