use std::{
    collections::{HashMap, VecDeque},
    time::Duration,
};

use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind, Token};
use tenure_store::{Call, LockName, Notices, StoreError};
use tokio::{
    sync::{mpsc, oneshot},
    task::AbortHandle,
    time::{Instant, timeout},
};

use super::{error::connection_lost, session::Session};
use crate::timeouts;

/// The statements that take, check and release locks in one session.
pub trait LockSession: Send + 'static {
    /// Whether [`acquire`](Self::acquire) may be called for a lock that the session holds. If not,
    /// the store answers such a request itself.
    const DETECTS_REENTRY: bool;

    /// Returns the session.
    fn session(&self) -> &Session;

    /// Takes `lock` without waiting, and commits its token. The request was made at `queued`. After
    /// any error but an unknown outcome, the lock must not be held.
    fn acquire(
        &mut self,
        lock: &LockName,
        request: RequestKind,
        queued: Instant,
    ) -> impl Future<Output = Result<Reply, StoreError>> + Send;

    /// Checks that the session still holds a lock that it granted to `nonce`.
    fn probe(
        &mut self,
        lock: &LockName,
        nonce: Nonce,
        term: Duration,
    ) -> impl Future<Output = Result<Reply, StoreError>> + Send;

    /// Releases a lock that the session granted to `nonce`.
    fn release(
        &mut self,
        lock: &LockName,
        nonce: Nonce,
    ) -> impl Future<Output = Result<Reply, StoreError>> + Send;
}

/// The task that serves all lock requests of one session.
///
/// It runs each request to its end even if the caller has gone, so it always knows which locks the
/// session holds. When it cannot know, it closes the session, which frees them all.
pub(super) struct LockTask {
    requests: mpsc::UnboundedSender<Request>,
    task: AbortHandle,
}

struct Request {
    queued: Instant,
    lock: LockName,
    kind: RequestKind,
    notices: Notices,
    reply: oneshot::Sender<Result<Reply, StoreError>>,
}

impl LockTask {
    pub(super) fn start(session: impl LockSession) -> Self {
        let (requests, arrivals) = mpsc::unbounded_channel();
        let locks = Locks { session, held: HashMap::new() };
        Self { requests, task: tokio::spawn(serve(locks, arrivals)).abort_handle() }
    }

    pub(super) async fn execute(
        &self,
        server: &(impl std::fmt::Display + Sync),
        call: &Call<'_>,
    ) -> Result<Reply, StoreError> {
        let (reply, answer) = oneshot::channel();
        let (lock, notices) = (call.lock.clone(), call.notices.clone());
        let request = Request { queued: Instant::now(), lock, kind: call.request, notices, reply };
        if self.requests.send(request).is_err() {
            return Err(StoreError::not_sent(format!("{server}: the connection has ended")));
        }
        answer.await.unwrap_or_else(|_| Err(connection_lost(server, "the connection has ended")))
    }

    /// Closes the session at once, and notifies the holders of its locks.
    pub(super) fn close(&self) {
        self.task.abort();
    }

    pub(super) fn is_running(&self) -> bool {
        !self.requests.is_closed()
    }
}

impl Drop for LockTask {
    fn drop(&mut self) {
        self.close();
    }
}

async fn serve<S: LockSession>(
    mut locks: Locks<S>,
    mut arrivals: mpsc::UnboundedReceiver<Request>,
) {
    let mut queue = Queue::default();
    loop {
        while let Ok(request) = arrivals.try_recv() {
            queue.push(request);
        }
        let Some(request) = queue.pop() else {
            let request = tokio::select! {
                biased;
                () = locks.session.session().closed() => None,
                request = arrivals.recv() => request,
            };
            let Some(request) = request else { return };
            queue.push(request);
            continue;
        };
        // The session's lock timeout is much shorter, so only a stalled server takes this long.
        let certain = timeout(timeouts::DEFAULT, locks.serve(request)).await == Ok(true);
        if !certain || !locks.session.session().is_healthy() {
            return;
        }
    }
}

/// Serves holders before acquires, each of which takes a commit. Behind many acquires a holder's
/// probe would time out, and its disconnect would then close the session for everybody.
#[derive(Default)]
struct Queue {
    holders: VecDeque<Request>,
    acquires: VecDeque<Request>,
}

impl Queue {
    fn push(&mut self, request: Request) {
        if let RequestKind::Acquire { .. } = request.kind {
            return self.acquires.push_back(request);
        }
        // A release cancels the same attempt's queued acquire, which it would otherwise overtake.
        let own = |acquire: &Request| {
            acquire.kind.nonce() == request.kind.nonce() && acquire.lock == request.lock
        };
        let cancelled = self.acquires.iter().position(own);
        if let Some(acquire) = cancelled.and_then(|index| self.acquires.remove(index)) {
            let _ = acquire.reply.send(Err(StoreError::not_sent("the acquire was cancelled")));
        }
        self.holders.push_back(request);
    }

    fn pop(&mut self) -> Option<Request> {
        self.holders.pop_front().or_else(|| self.acquires.pop_front())
    }
}

/// A session and its locks. Dropping it notifies their holders, and then closes the session.
struct Locks<S> {
    session: S,
    held: HashMap<LockName, Held>,
}

struct Held {
    nonce: Nonce,
    token: Token,
    notices: Notices,
}

impl<S: LockSession> Locks<S> {
    /// Returns whether it is still certain which locks the session holds.
    async fn serve(&mut self, request: Request) -> bool {
        let Request { queued, lock, kind, notices, reply } = request;
        let result = match kind {
            RequestKind::Acquire { .. } if reply.is_closed() => return true,
            RequestKind::Acquire { .. } => self.acquire(&lock, kind, queued, notices).await,
            RequestKind::Renew { nonce, term } => self.probe(&lock, nonce, term).await,
            RequestKind::Release { nonce } | RequestKind::Disconnect { nonce } => {
                self.release(&lock, nonce).await
            }
            RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Unwatch { .. }
            | _ => Err(StoreError::refused(
                "session locks have no queue and no watch: configure the state machine from the \
                 store's profile",
            )),
        };
        let certain = !matches!(&result, Err(error) if error.failure() == Failure::Unknown);
        match reply.send(result) {
            Err(Ok(Reply::Granted { nonce, .. })) => self.release(&lock, nonce).await.is_ok(),
            Ok(()) | Err(_) => certain,
        }
    }

    async fn acquire(
        &mut self,
        lock: &LockName,
        request: RequestKind,
        queued: Instant,
        notices: Notices,
    ) -> Result<Reply, StoreError> {
        if let Some(&Held { nonce, token, .. }) = self.held.get(lock)
            && !S::DETECTS_REENTRY
        {
            return Ok(if nonce == request.nonce() {
                Reply::Granted { nonce, token, promise: Promise::Session }
            } else {
                Reply::Busy { retry_after: None, holder: Some(token) }
            });
        }
        let reply = self.session.acquire(lock, request, queued).await?;
        if let Reply::Granted { nonce, token, .. } = reply {
            self.held.insert(lock.clone(), Held { nonce, token, notices });
        }
        Ok(reply)
    }

    async fn probe(
        &mut self,
        lock: &LockName,
        nonce: Nonce,
        term: Duration,
    ) -> Result<Reply, StoreError> {
        if !self.holds(lock, nonce) {
            return Ok(Reply::Gone);
        }
        let reply = self.session.probe(lock, nonce, term).await?;
        if reply == Reply::Gone {
            // The session was reset or its server demoted, which concerns its other locks too.
            self.held.remove(lock);
            self.session.session().close();
        }
        Ok(reply)
    }

    async fn release(&mut self, lock: &LockName, nonce: Nonce) -> Result<Reply, StoreError> {
        if !self.holds(lock, nonce) {
            return Ok(Reply::Gone);
        }
        let reply = self.session.release(lock, nonce).await?;
        self.held.remove(lock);
        Ok(reply)
    }

    fn holds(&self, lock: &LockName, nonce: Nonce) -> bool {
        self.held.get(lock).is_some_and(|held| held.nonce == nonce)
    }
}

impl<S> Drop for Locks<S> {
    fn drop(&mut self) {
        self.held.values().for_each(|held| held.notices.session_lost(held.nonce));
    }
}
