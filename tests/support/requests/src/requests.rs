use std::time::Duration;

use tenure_core::{Input, Nonce, Promise, Reply, RequestKind, Token};
use tenure_store::{Call, LockName, Notices, Store, StoreError};
use tokio::sync::mpsc;

/// The TTL of every requested lease.
pub const TTL: Duration = Duration::from_secs(30);

/// The timeout for a reply. It is far longer than any reply takes.
pub const TIME_LEFT: Duration = Duration::from_secs(60);

/// Returns the lock name for `name`.
#[must_use]
pub fn name(name: &str) -> LockName {
    LockName::new(name).unwrap()
}

/// Returns the nonce of attempt `number`.
#[must_use]
pub const fn nonce(number: u8) -> Nonce {
    Nonce::from_bytes([number; 16])
}

/// Returns an acquire request that does not wait.
#[must_use]
pub const fn acquire(number: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(number), term: TTL, block: false }
}

/// Returns an acquire request that waits until the lock is free.
#[must_use]
pub const fn wait(number: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(number), term: TTL, block: true }
}

/// Returns a renew request.
#[must_use]
pub const fn renew(number: u8) -> RequestKind {
    RequestKind::Renew { nonce: nonce(number), term: TTL }
}

/// Returns a release request.
#[must_use]
pub const fn release(number: u8) -> RequestKind {
    RequestKind::Release { nonce: nonce(number) }
}

/// A token far ahead of any clock in microseconds. A store with clock tokens counts on from it.
pub const AHEAD: u64 = 1 << 60;

/// Returns the token with this number.
#[must_use]
pub fn token(number: u64) -> Token {
    Token::new(number).unwrap()
}

/// Returns the reply that grants attempt `number` a lease for the full TTL, with this token.
#[must_use]
pub fn granted(number: u8, token_number: u64) -> Reply {
    Reply::Granted { nonce: nonce(number), token: token(token_number), promise: Promise::Term(TTL) }
}

/// Checks that `reply` grants attempt `number` a lease for the full TTL, and returns its token.
#[track_caller]
pub fn leased(number: u8, reply: Reply) -> Token {
    let Reply::Granted { token, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(reply, granted(number, token.get()));
    token
}

/// Acquires a lease as attempt `number`, which must be granted, and returns its token.
pub async fn acquired(store: &impl Store, lock: &LockName, number: u8) -> Token {
    leased(number, execute(store, lock, acquire(number)).await.unwrap())
}

/// Sends a request and returns the reply.
pub async fn execute(
    store: &impl Store,
    lock: &LockName,
    request: RequestKind,
) -> Result<Reply, StoreError> {
    in_time(execute_within(store, lock, request, Some(TIME_LEFT))).await
}

/// Sends a request with the timeout `time_left`, and returns the reply.
pub async fn execute_within(
    store: &impl Store,
    lock: &LockName,
    request: RequestKind,
    time_left: Option<Duration>,
) -> Result<Reply, StoreError> {
    execute_with_notices(store, lock, request, time_left, &Notices::new(|_| {})).await
}

/// Works like [`execute_within`], and delivers the store's notifications to `notices`.
pub async fn execute_with_notices(
    store: &impl Store,
    lock: &LockName,
    request: RequestKind,
    time_left: Option<Duration>,
    notices: &Notices,
) -> Result<Reply, StoreError> {
    let call = Call { lock, request, time_left, notices };
    let answer = store.execute(call).await;
    // The reply may be ready at once, and a loop around this call must let other tasks run.
    tokio::time::sleep(Duration::from_millis(1)).await;
    answer.map(|answer| answer.reply)
}

/// Returns a sink for a store's notifications, and the channel on which they arrive.
#[must_use]
pub fn notices() -> (Notices, mpsc::UnboundedReceiver<Input>) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let notices = Notices::new(move |input| {
        let _ = sender.send(input);
    });
    (notices, receiver)
}

/// Awaits `future`, and panics if it takes longer than [`TIME_LEFT`].
pub async fn in_time<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(TIME_LEFT, future).await.expect("timed out")
}
