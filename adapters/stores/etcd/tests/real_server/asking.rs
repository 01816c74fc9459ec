//! Helpers that start servers and send requests to a store.
//!
//! The tests number their attempts to acquire. An attempt's number is the byte that fills its
//! nonce, so `enqueue(1)` and `release(1)` belong to one attempt. Unless an attempt reuses an etcd
//! lease, its lease ID comes from its nonce: attempt 1 has the lease `101010101010101` and the key
//! `LOCK/101010101010101`.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
    process::Command,
    time::Duration,
};

use tenure_core::{Failure, Input, Nonce, Promise, Reply, RequestKind, Token};
use tenure_etcd::EtcdStore;
use tenure_servers::{Server, etcd};
use tenure_store::{Answer, Call, LockName, Notices, Store as _, StoreError};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

pub(crate) const TTL: Duration = Duration::from_secs(30);
pub(crate) const REFUSED: Failure = Failure::Refused { permanent: true, retry_after: None };
pub(crate) const REFUSED_FOR_NOW: Failure =
    Failure::Refused { permanent: false, retry_after: None };

pub(crate) fn name(name: impl AsRef<[u8]>) -> LockName {
    LockName::new(name).unwrap()
}

pub(crate) const fn nonce(attempt: u8) -> Nonce {
    Nonce::from_bytes([attempt; 16])
}

pub(crate) const fn enqueue(attempt: u8) -> RequestKind {
    RequestKind::Enqueue { nonce: nonce(attempt), term: TTL }
}

pub(crate) const fn enqueue_for(attempt: u8, term: Duration) -> RequestKind {
    RequestKind::Enqueue { nonce: nonce(attempt), term }
}

pub(crate) const fn acquire(attempt: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(attempt), term: TTL, block: false }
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

pub(crate) const fn unwatch(attempt: u8) -> RequestKind {
    RequestKind::Unwatch { nonce: nonce(attempt) }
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

/// Sends one request, and returns the whole answer.
pub(crate) async fn execute(
    store: &EtcdStore,
    lock: &LockName,
    request: RequestKind,
    notices: &Notices,
    time_left: Duration,
) -> Result<Answer, StoreError> {
    let answer = store.execute(Call { lock, request, time_left: Some(time_left), notices }).await;
    // The answer may be ready at once, and a loop around this function must let other tasks run.
    tokio::time::sleep(Duration::from_millis(1)).await;
    answer
}

/// Sends one request with a long timeout.
pub(crate) async fn send(
    store: &EtcdStore,
    lock: &LockName,
    request: RequestKind,
) -> Result<Reply, Failure> {
    send_with_timeout(store, lock, request, Duration::from_secs(60)).await
}

pub(crate) async fn send_with_timeout(
    store: &EtcdStore,
    lock: &LockName,
    request: RequestKind,
    time_left: Duration,
) -> Result<Reply, Failure> {
    let answer = execute(store, lock, request, &ignore_notices(), time_left).await;
    answer.map(|answer| answer.reply).map_err(|error| error.failure())
}

/// Returns the token and promise of a grant, and panics on any other result.
pub(crate) fn grant(reply: Result<Reply, Failure>) -> (Token, Promise) {
    match reply {
        Ok(Reply::Granted { token, promise, .. }) => (token, promise),
        other => panic!("not granted: {other:?}"),
    }
}

pub(crate) fn server() -> Server {
    etcd::start(&[]).unwrap()
}

pub(crate) fn url(port: u16) -> String {
    format!("etcd://127.0.0.1:{port}")
}

pub(crate) async fn store(server: &Server) -> EtcdStore {
    EtcdStore::connect(&url(server.port())).await.unwrap()
}

/// Runs `etcdctl`, and returns its output.
pub(crate) fn etcdctl(port: u16, args: &[&str]) -> String {
    stdout_of(etcd::etcdctl(port).args(args))
}

/// Runs a command that must succeed, and returns its standard output.
pub(crate) fn stdout_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {text}{stderr}");
    text
}

/// Returns the keys in a lock's queue.
pub(crate) fn keys(server: &Server, lock: &str) -> Vec<String> {
    let prefix = format!("{lock}/");
    let output = etcdctl(server.port(), &["get", "--prefix", "--keys-only", &prefix]);
    output.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect()
}

/// Reads one of the server's Prometheus metrics.
pub(crate) fn metric(server: &Server, name: &str) -> f64 {
    let mut stream = TcpStream::connect(("127.0.0.1", server.port())).unwrap();
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    line.unwrap().parse().unwrap()
}
