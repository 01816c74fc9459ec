//! Helpers that build requests and send them to a store.
//!
//! The tests number their attempts to acquire. An attempt's number is the byte that fills its
//! nonce, so `acquire(1)` and `release(1)` belong to one attempt, and `acquire(2)` is a rival's.

use std::time::Duration;

use tenure_core::{Failure, Input, Nonce, Promise, Reply, RequestKind, Token};
use tenure_redis::RedisStore;
use tenure_store::{Call, LockName, Notices, Store as _, StoreError};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use crate::support::Server;

pub(crate) const TTL: Duration = Duration::from_secs(30);
pub(crate) const NOT_SENT: Failure = Failure::NotSent;
pub(crate) const UNKNOWN: Failure = Failure::Unknown;
pub(crate) const REFUSED: Failure = Failure::Refused { permanent: true, retry_after: None };
pub(crate) const REFUSED_FOR_NOW: Failure =
    Failure::Refused { permanent: false, retry_after: None };

pub(crate) fn name(name: impl AsRef<[u8]>) -> LockName {
    LockName::new(name).unwrap()
}

pub(crate) const fn nonce(attempt: u8) -> Nonce {
    Nonce::from_bytes([attempt; 16])
}

pub(crate) const fn acquire(attempt: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(attempt), term: TTL, block: false }
}

pub(crate) const fn renew(attempt: u8) -> RequestKind {
    RequestKind::Renew { nonce: nonce(attempt), term: TTL }
}

pub(crate) const fn release(attempt: u8) -> RequestKind {
    RequestKind::Release { nonce: nonce(attempt) }
}

pub(crate) const fn enqueue(attempt: u8) -> RequestKind {
    RequestKind::Enqueue { nonce: nonce(attempt), term: TTL }
}

pub(crate) const fn watch(attempt: u8) -> RequestKind {
    RequestKind::Watch { nonce: nonce(attempt) }
}

pub(crate) const fn unwatch(attempt: u8) -> RequestKind {
    RequestKind::Unwatch { nonce: nonce(attempt) }
}

/// Returns the reply that grants the lock to `attempt`, with `token` and for the whole [`TTL`].
pub(crate) fn granted(attempt: u8, token: u64) -> Reply {
    let token = Token::new(token).unwrap();
    Reply::Granted { nonce: nonce(attempt), token, promise: Promise::Term(TTL) }
}

pub(crate) fn ignore_notices() -> Notices {
    Notices::new(|_| {})
}

/// Returns a `Notices` and the channel on which its wake-ups (`Input::Hint`) arrive.
pub(crate) fn hints() -> (Notices, UnboundedReceiver<()>) {
    let (sender, receiver) = unbounded_channel();
    let notices = Notices::new(move |input| {
        if input == Input::Hint {
            let _ = sender.send(());
        }
    });
    (notices, receiver)
}

/// Waits for the next wake-up, and panics if none arrives.
pub(crate) async fn next_hint(hints: &mut UnboundedReceiver<()>) {
    let hint = tokio::time::timeout(Duration::from_secs(20), hints.recv()).await;
    hint.expect("a hint must come").unwrap();
}

/// Creates a user with the ACL of `docs/stores/redis.md`, for locks under `lock:`. Returns its URL.
pub(crate) async fn url_with_documented_acl(server: &Server) -> String {
    let page = include_str!("../../../../../docs/stores/redis.md");
    for line in page.lines().filter(|line| line.starts_with("ACL SETUSER app ")) {
        server.raw::<()>(&line.split_whitespace().collect::<Vec<_>>()).await;
    }
    format!("redis://app:password@127.0.0.1:{}", server.port())
}

/// Sends a request whose wake-ups go to `notices`.
pub(crate) async fn send_with_notices(
    store: &RedisStore,
    lock: &LockName,
    request: RequestKind,
    notices: &Notices,
) -> Reply {
    store.execute(Call { lock, request, time_left: Some(TTL), notices }).await.unwrap().reply
}

/// Acquires and releases a free lock, and returns the token.
pub(crate) async fn next_token(store: &RedisStore, lock: &LockName) -> u64 {
    const ATTEMPT: u8 = 200;

    let reply = send(store, lock, acquire(ATTEMPT)).await.unwrap();
    let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(send(store, lock, release(ATTEMPT)).await.unwrap(), Reply::Released);
    token.get()
}

pub(crate) async fn connect(url: impl AsRef<str>) -> RedisStore {
    RedisStore::connect(url.as_ref()).await.unwrap()
}

/// Connects with tokens that count from 1.
pub(crate) async fn connect_counting(url: impl AsRef<str>) -> RedisStore {
    let url = url.as_ref();
    let separator = if url.contains('?') { '&' } else { '?' };
    connect(format!("{url}{separator}tokens=counter")).await
}

/// Runs a command whose arguments contain no spaces.
pub(crate) async fn run(server: &Server, command: &str) {
    server.raw::<()>(&command.split_whitespace().collect::<Vec<_>>()).await;
}

/// Sends one request with a long timeout.
pub(crate) async fn send(
    store: &RedisStore,
    lock: &LockName,
    request: RequestKind,
) -> Result<Reply, StoreError> {
    send_with_timeout(store, lock, request, Duration::from_secs(20)).await
}

/// Sends one request, and drops it after `time_left` as a driver does.
pub(crate) async fn send_with_timeout(
    store: &RedisStore,
    lock: &LockName,
    request: RequestKind,
    time_left: Duration,
) -> Result<Reply, StoreError> {
    let notices = ignore_notices();
    let call = Call { lock, request, time_left: Some(time_left), notices: &notices };
    let answer = tokio::time::timeout(time_left, store.execute(call)).await;
    let answer = answer.unwrap_or_else(|_| Err(StoreError::unknown("dropped")));
    // The answer may be ready at once, and a loop around this function must let other tasks run.
    tokio::time::sleep(Duration::from_millis(1)).await;
    answer.map(|answer| answer.reply)
}

/// Sends a request that must fail, and returns how it failed.
pub(crate) async fn failure(store: &RedisStore, lock: &LockName, request: RequestKind) -> Failure {
    send(store, lock, request).await.unwrap_err().failure()
}
