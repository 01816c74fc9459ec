use std::time::Duration;

use tenure_core::{Input, Nonce, Promise, Reply, RequestKind, Token};
use tenure_store::{Call, LockName, Notices, Store, StoreError};
use tokio::sync::mpsc;

/// What every lease is asked for.
pub const TERM: Duration = Duration::from_secs(30);

/// What a machine allows for an answer, far above what any takes.
pub const TIME_LEFT: Duration = Duration::from_secs(60);

/// The lock of this name.
#[must_use]
pub fn name(name: &str) -> LockName {
    LockName::new(name).unwrap()
}

/// The nonce of an attempt.
#[must_use]
pub const fn nonce(number: u8) -> Nonce {
    Nonce::from_bytes([number; 16])
}

/// Takes the lease, if it is free.
#[must_use]
pub const fn acquire(number: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(number), term: TERM, block: false }
}

/// Takes it when it is free.
#[must_use]
pub const fn wait(number: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(number), term: TERM, block: true }
}

/// Keeps it.
#[must_use]
pub const fn renew(number: u8) -> RequestKind {
    RequestKind::Renew { nonce: nonce(number), term: TERM }
}

/// Gives it back.
#[must_use]
pub const fn release(number: u8) -> RequestKind {
    RequestKind::Release { nonce: nonce(number) }
}

/// The token of this number.
#[must_use]
pub fn token(number: u64) -> Token {
    Token::new(number).unwrap()
}

/// The attempt has the lease for a whole term, under the token `of`.
#[must_use]
pub fn granted(number: u8, of: u64) -> Reply {
    Reply::Granted { nonce: nonce(number), token: token(of), promise: Promise::Term(TERM) }
}

/// Asks, and waits for the answer.
pub async fn ask(
    store: &impl Store,
    lock: &LockName,
    request: RequestKind,
) -> Result<Reply, StoreError> {
    soon(ask_within(store, lock, request, Some(TIME_LEFT))).await
}

/// The same, for a machine that waits so long.
pub async fn ask_within(
    store: &impl Store,
    lock: &LockName,
    request: RequestKind,
    time_left: Option<Duration>,
) -> Result<Reply, StoreError> {
    tell(store, lock, request, time_left, &Notices::new(|_| {})).await
}

/// The same, for one that hears what the store says unasked.
pub async fn tell(
    store: &impl Store,
    lock: &LockName,
    request: RequestKind,
    time_left: Option<Duration>,
    notices: &Notices,
) -> Result<Reply, StoreError> {
    let call = Call { lock, request, time_left, notices };
    let answer = store.execute(call).await;
    // It may come without waiting, and a loop around it must let others run.
    tokio::time::sleep(Duration::from_millis(1)).await;
    answer.map(|answer| answer.reply)
}

/// Notices, and where they arrive.
#[must_use]
pub fn notices() -> (Notices, mpsc::UnboundedReceiver<Input>) {
    let (deliver, arrive) = mpsc::unbounded_channel();
    let notices = Notices::new(move |input| {
        let _ = deliver.send(input);
    });
    (notices, arrive)
}

/// What must come to pass, in far more time than it takes.
pub async fn soon<T>(coming: impl Future<Output = T>) -> T {
    tokio::time::timeout(TIME_LEFT, coming).await.expect("it must come to pass")
}
