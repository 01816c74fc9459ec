//! Short ways to ask a store.

use std::time::Duration;

use tenure_core::{Failure, Input, Nonce, Promise, Reply, RequestKind, Token};
use tenure_redis::RedisStore;
use tenure_store::{Call, LockName, Notices, Store as _, StoreError};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use crate::support::Server;

pub(crate) const TERM: Duration = Duration::from_secs(30);
pub(crate) const NOT_SENT: Failure = Failure::NotSent;
pub(crate) const UNKNOWN: Failure = Failure::Unknown;
pub(crate) const REFUSED: Failure = Failure::Refused { permanent: true, retry_after: None };
pub(crate) const REFUSED_FOR_NOW: Failure =
    Failure::Refused { permanent: false, retry_after: None };

pub(crate) fn name(name: impl AsRef<[u8]>) -> LockName {
    LockName::new(name).unwrap()
}

pub(crate) const fn nonce(byte: u8) -> Nonce {
    Nonce::from_bytes([byte; 16])
}

pub(crate) const fn acquire(byte: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(byte), term: TERM, block: false }
}

pub(crate) const fn renew(byte: u8) -> RequestKind {
    RequestKind::Renew { nonce: nonce(byte), term: TERM }
}

pub(crate) const fn release(byte: u8) -> RequestKind {
    RequestKind::Release { nonce: nonce(byte) }
}

pub(crate) const fn enqueue(byte: u8) -> RequestKind {
    RequestKind::Enqueue { nonce: nonce(byte), term: TERM }
}

pub(crate) const fn watch(byte: u8) -> RequestKind {
    RequestKind::Watch { nonce: nonce(byte) }
}

pub(crate) const fn unwatch(byte: u8) -> RequestKind {
    RequestKind::Unwatch { nonce: nonce(byte) }
}

pub(crate) fn granted(byte: u8, token: u64) -> Reply {
    let token = Token::new(token).unwrap();
    Reply::Granted { nonce: nonce(byte), token, promise: Promise::Term(TERM) }
}

pub(crate) fn deaf() -> Notices {
    Notices::new(|_| {})
}

/// Notices, and where the hints among them arrive.
pub(crate) fn hints() -> (Notices, UnboundedReceiver<()>) {
    let (sender, receiver) = unbounded_channel();
    let notices = Notices::new(move |input| {
        if input == Input::Hint {
            let _ = sender.send(());
        }
    });
    (notices, receiver)
}

/// The next hint, which must come.
pub(crate) async fn hinted(hints: &mut UnboundedReceiver<()>) {
    let hint = tokio::time::timeout(Duration::from_secs(20), hints.recv()).await;
    hint.expect("a hint must come").unwrap();
}

/// Where a user finds the server who may do there what the store page says, for locks under `lock:`.
pub(crate) async fn url_with_the_rights_of_the_readme(server: &Server) -> String {
    let page = include_str!("../../../../docs/stores/redis.md");
    for line in page.lines().filter(|line| line.starts_with("ACL SETUSER app ")) {
        server.raw::<()>(&line.split_whitespace().collect::<Vec<_>>()).await;
    }
    format!("redis://app:password@127.0.0.1:{}", server.port())
}

/// Sends a request whose wake-ups go to `notices`.
pub(crate) async fn ask_with(
    store: &RedisStore,
    lock: &LockName,
    request: RequestKind,
    notices: &Notices,
) -> Reply {
    store.execute(Call { lock, request, time_left: Some(TERM), notices }).await.unwrap().reply
}

/// Acquires and releases a free lock, and returns the token.
pub(crate) async fn next_token(store: &RedisStore, lock: &LockName) -> u64 {
    let reply = ask(store, lock, acquire(200)).await.unwrap();
    let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(ask(store, lock, release(200)).await.unwrap(), Reply::Released);
    token.get()
}

pub(crate) async fn connect(url: impl AsRef<str>) -> RedisStore {
    RedisStore::connect(url.as_ref()).await.unwrap()
}

/// Runs a command whose arguments contain no spaces.
pub(crate) async fn run(server: &Server, command: &str) {
    server.raw::<()>(&command.split_whitespace().collect::<Vec<_>>()).await;
}

/// One request, with a generous limit.
pub(crate) async fn ask(
    store: &RedisStore,
    lock: &LockName,
    request: RequestKind,
) -> Result<Reply, StoreError> {
    ask_within(store, lock, request, Duration::from_secs(20)).await
}

/// One request, dropped when its time is up, as a driver does.
pub(crate) async fn ask_within(
    store: &RedisStore,
    lock: &LockName,
    request: RequestKind,
    time_left: Duration,
) -> Result<Reply, StoreError> {
    let notices = deaf();
    let call = Call { lock, request, time_left: Some(time_left), notices: &notices };
    let answer = tokio::time::timeout(time_left, store.execute(call)).await;
    let answer = answer.unwrap_or_else(|_| Err(StoreError::unknown("dropped")));
    // It may come without waiting, and a loop around it must let others run.
    tokio::time::sleep(Duration::from_millis(1)).await;
    answer.map(|answer| answer.reply)
}

pub(crate) async fn failure(store: &RedisStore, lock: &LockName, request: RequestKind) -> Failure {
    ask(store, lock, request).await.unwrap_err().failure()
}
