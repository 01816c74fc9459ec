//! The task that takes, checks and releases the session locks of one SQL connection.

use std::{
    collections::{HashMap, VecDeque},
    future::ready,
    time::Duration,
};

use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind, Token};
use tenure_store::{Call, LockName, Notices, StoreError};
use tokio::{
    sync::{mpsc, oneshot},
    task::AbortHandle,
    time::{Instant, sleep, timeout},
};

use super::{error::connection_lost, session::Session, silence};
use crate::{
    admission::overload::{longest_wait, overloaded},
    timeouts,
};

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

    /// Sets how long the client may be silent before the server ends the session, if the server has
    /// such a setting.
    #[doc(hidden)]
    fn set_silence_limit(
        &mut self,
        _limit: Duration,
    ) -> impl Future<Output = Result<(), StoreError>> + Send {
        ready(Ok(()))
    }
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
    time_left: Option<Duration>,
    lock: LockName,
    kind: RequestKind,
    notices: Notices,
    reply: oneshot::Sender<Result<Reply, StoreError>>,
}

impl LockTask {
    pub(super) fn start(session: impl LockSession) -> Self {
        let (requests, arrivals) = mpsc::unbounded_channel();
        let locks = Locks {
            session,
            held: HashMap::new(),
            silence_limit: silence::DEFAULT_LIMIT,
            last_served: Instant::now(),
            requests: requests.downgrade(),
        };
        Self { requests, task: tokio::spawn(serve(locks, arrivals)).abort_handle() }
    }

    pub(super) async fn execute(
        &self,
        server: &(impl std::fmt::Display + Sync),
        call: &Call<'_>,
    ) -> Result<Reply, StoreError> {
        let (reply, answer) = oneshot::channel();
        let lock = call.lock.clone();
        let notices = call.notices.clone();
        notices.admission().hold_back();
        let Call { request: kind, time_left, .. } = *call;
        let request = Request { queued: Instant::now(), time_left, lock, kind, notices, reply };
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
        // `certain` means that the task still knows which locks the session holds.
        let certain = timeout(timeouts::DEFAULT, locks.serve(request)).await == Ok(true);
        if !certain || !locks.session.session().is_healthy() {
            return;
        }
    }
}

/// Serves probes first, and acquires last, as each takes a commit. Behind many requests a holder's
/// probe would time out, and its disconnect would then close the session for everybody.
#[derive(Default)]
struct Queue {
    probes: VecDeque<Request>,
    releases: VecDeque<Request>,
    acquires: VecDeque<Request>,
}

impl Queue {
    fn push(&mut self, request: Request) {
        if let RequestKind::Acquire { .. } = request.kind {
            return self.acquires.push_back(request);
        }
        if let RequestKind::Renew { .. } = request.kind {
            return self.probes.push_back(request);
        }

        // A release cancels the same attempt's queued acquire, which it would otherwise overtake.
        let own = |acquire: &Request| {
            acquire.kind.nonce() == request.kind.nonce() && acquire.lock == request.lock
        };
        let cancelled = self.acquires.iter().position(own);
        if let Some(acquire) = cancelled.and_then(|index| self.acquires.remove(index)) {
            let _ = acquire.reply.send(Err(StoreError::not_sent("the acquire was cancelled")));
        }
        self.releases.push_back(request);
    }

    fn pop(&mut self) -> Option<Request> {
        [&mut self.probes, &mut self.releases, &mut self.acquires]
            .into_iter()
            .find_map(VecDeque::pop_front)
    }
}

/// A session and its locks. Dropping it notifies their holders, and then closes the session: after
/// their grace periods, if it has failed or does not answer.
struct Locks<S: LockSession> {
    session: S,
    held: HashMap<LockName, Held>,
    silence_limit: Duration,
    /// When the latest request ended.
    last_served: Instant,
    requests: mpsc::WeakUnboundedSender<Request>,
}

struct Held {
    nonce: Nonce,
    token: Token,
    notices: Notices,
    /// The holder gave up on its last probe, so it counts the lock as lost and is stopping its work.
    stopping: bool,
}

impl<S: LockSession> Locks<S> {
    /// Returns whether it is still certain which locks the session holds.
    async fn serve(&mut self, request: Request) -> bool {
        let Request { queued, time_left, lock, kind, notices, reply } = request;
        // A request with a very short timeout is still sent if it found the session idle.
        let has_waited = queued < self.last_served;
        let result = match kind {
            RequestKind::Acquire { .. } if reply.is_closed() => return true,
            RequestKind::Acquire { .. }
                if has_waited && queued.elapsed() > longest_wait(time_left) =>
            {
                Err(overloaded(&self.session.session().channel(None)))
            }
            RequestKind::Acquire { .. } => {
                notices.admission().admit();
                self.acquire(&lock, kind, queued, notices).await
            }
            RequestKind::Renew { nonce, term } => {
                let probed = self.probe(&lock, nonce, term).await;
                if let Some(held) = self.held.get_mut(&lock).filter(|held| held.nonce == nonce) {
                    held.stopping = reply.is_closed();
                }
                probed
            }
            RequestKind::Disconnect { nonce } if self.defer_disconnect(&lock, nonce) => {
                Ok(Reply::Released)
            }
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
        self.last_served = Instant::now();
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
            let limit = self.limit_for(notices.grace()).max(self.silence_limit);
            self.set_silence_limit(limit).await?;
            self.held.insert(lock.clone(), Held { nonce, token, notices, stopping: false });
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
            // The session was reset or its server demoted, which affects its other locks too.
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
        if self.silence_limit > silence::DEFAULT_LIMIT {
            self.set_silence_limit(self.limit_for(self.longest_grace())).await?;
        }
        Ok(reply)
    }

    /// Queues the disconnect again after the grace period, and returns `true`, if the lock's holder
    /// is stopping its work.
    fn defer_disconnect(&mut self, lock: &LockName, nonce: Nonce) -> bool {
        let Some(held) = self.held.get_mut(lock) else { return false };
        if held.nonce != nonce || held.notices.grace().is_zero() || !held.stopping {
            return false;
        }
        held.stopping = false;

        let requests = self.requests.clone();
        let lock = lock.clone();
        let notices = held.notices.clone();
        tokio::spawn(async move {
            sleep(silence::linger(notices.grace())).await;
            let kind = RequestKind::Disconnect { nonce };
            let (reply, _) = oneshot::channel();
            if let Some(requests) = requests.upgrade() {
                let queued = Instant::now();
                let _ =
                    requests.send(Request { queued, time_left: None, lock, kind, notices, reply });
            }
        });
        true
    }

    /// Any failure counts as an unknown outcome, which closes the session.
    async fn set_silence_limit(&mut self, limit: Duration) -> Result<(), StoreError> {
        if limit != self.silence_limit {
            self.session.set_silence_limit(limit).await.map_err(StoreError::unknown)?;
            self.silence_limit = limit;
        }
        Ok(())
    }

    fn limit_for(&self, grace: Duration) -> Duration {
        silence::limit(self.session.session().timing.detection(), grace)
    }

    fn longest_grace(&self) -> Duration {
        self.held.values().map(|held| held.notices.grace()).max().unwrap_or_default()
    }

    fn holds(&self, lock: &LockName, nonce: Nonce) -> bool {
        self.held.get(lock).is_some_and(|held| held.nonce == nonce)
    }
}

impl<S: LockSession> Drop for Locks<S> {
    fn drop(&mut self) {
        let session = self.session.session();
        if !session.is_healthy() || session.pending() > 0 {
            session.linger(silence::linger(self.longest_grace()));
        }
        for held in self.held.values() {
            held.notices.session_lost(held.nonce);
        }
    }
}
