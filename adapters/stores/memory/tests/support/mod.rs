//! A manual clock, and a client with a shorthand for each request.

#![allow(dead_code, reason = "each test file uses its part")]
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

use std::{
    pin::Pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll, Waker},
    time::Duration,
};

use tenure_core::{Input, Instant, Nonce, Reply, RequestKind};
use tenure_memory::MemoryStore;
use tenure_store::{Call, Clock, LockName, Notices, Store as _, StoreError};

pub(crate) const TTL: Duration = Duration::from_secs(12);

#[derive(Clone, Default)]
pub(crate) struct TestClock(Arc<AtomicU64>);

impl TestClock {
    pub(crate) fn advance(&self, by: Duration) {
        self.0.fetch_add(by.as_micros().try_into().unwrap(), Ordering::Relaxed);
    }
}

impl Clock for TestClock {
    fn now(&self) -> Instant {
        Instant::from_micros(self.0.load(Ordering::Relaxed))
    }
}

/// A client of the lock "nightly". It sends requests and records the notices that it receives.
#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) store: MemoryStore,
    pub(crate) nonce: Nonce,
    received: Arc<Mutex<Vec<Input>>>,
}

impl Client {
    /// Returns a client whose nonce is filled with `number`.
    pub(crate) fn new(store: &MemoryStore, number: u8) -> Self {
        let nonce = Nonce::from_bytes([number; 16]);
        Self { store: store.clone(), nonce, received: Arc::default() }
    }

    pub(crate) async fn execute(self, request: RequestKind) -> Result<Reply, StoreError> {
        let received = Arc::clone(&self.received);
        let notices = Notices::new(move |input| received.lock().unwrap().push(input));
        let call = Call { lock: &nightly(), request, time_left: None, notices: &notices };
        Ok(self.store.execute(call).await?.reply)
    }

    /// Sends a request that must not complete at once, and returns its future.
    pub(crate) fn begin(&self, request: RequestKind) -> PendingReply {
        let mut pending: PendingReply = Box::pin(self.clone().execute(request));
        assert!(poll(&mut pending).is_none(), "answered already");
        pending
    }

    pub(crate) fn send(&self, request: RequestKind) -> Result<Reply, StoreError> {
        futures_lite::future::block_on(self.clone().execute(request))
    }

    pub(crate) fn acquire(&self) -> Result<Reply, StoreError> {
        self.send(self.acquire_request())
    }

    pub(crate) const fn acquire_request(&self) -> RequestKind {
        RequestKind::Acquire { nonce: self.nonce, term: TTL, block: true }
    }

    pub(crate) fn enqueue(&self) -> Result<Reply, StoreError> {
        self.send(RequestKind::Enqueue { nonce: self.nonce, term: TTL })
    }

    pub(crate) fn claim(&self) -> Result<Reply, StoreError> {
        self.send(RequestKind::Claim { nonce: self.nonce, term: TTL })
    }

    pub(crate) fn renew(&self) -> Result<Reply, StoreError> {
        self.send(RequestKind::Renew { nonce: self.nonce, term: TTL })
    }

    pub(crate) fn release(&self) -> Result<Reply, StoreError> {
        self.send(RequestKind::Release { nonce: self.nonce })
    }

    pub(crate) fn disconnect(&self) -> Result<Reply, StoreError> {
        self.send(RequestKind::Disconnect { nonce: self.nonce })
    }

    pub(crate) fn watch(&self) -> Result<Reply, StoreError> {
        self.send(RequestKind::Watch { nonce: self.nonce })
    }

    pub(crate) fn unwatch(&self) -> Result<Reply, StoreError> {
        self.send(RequestKind::Unwatch { nonce: self.nonce })
    }

    /// Returns the notices received since the last call.
    pub(crate) fn take_notices(&self) -> Vec<Input> {
        std::mem::take(&mut self.received.lock().unwrap())
    }
}

pub(crate) type PendingReply = Pin<Box<dyn Future<Output = Result<Reply, StoreError>>>>;

/// Polls a request once, and returns its result if it has completed.
pub(crate) fn poll(pending: &mut PendingReply) -> Option<Result<Reply, StoreError>> {
    match pending.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(reply) => Some(reply),
        Poll::Pending => None,
    }
}

pub(crate) fn nightly() -> LockName {
    LockName::new("nightly").unwrap()
}

/// Returns the token of a grant, and panics on any other result.
#[track_caller]
pub(crate) fn token(reply: Result<Reply, StoreError>) -> u64 {
    match reply {
        Ok(Reply::Granted { token, .. }) => token.get(),
        other => panic!("not granted: {other:?}"),
    }
}

#[track_caller]
pub(crate) fn assert_busy(reply: Result<Reply, StoreError>) {
    assert!(matches!(reply, Ok(Reply::Busy { .. })), "{reply:?}");
}

#[track_caller]
pub(crate) fn assert_reply(reply: Result<Reply, StoreError>, expected: Reply) {
    assert!(matches!(reply, Ok(reply) if reply == expected), "{reply:?}, not {expected:?}");
}
