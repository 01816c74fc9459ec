//! Decides whether a request is sent at once, queued for a batch, or refused.

use std::{
    fmt, mem,
    pin::pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::{Either, join_all, select};
use tenure_core::{Failure, Reply, RequestKind};
use tenure_store::{
    Admission, Call, ErrorKind, Renewal, Renewals, Renewing, StoreError, Unanswered,
};
use tokio::{
    runtime::Handle,
    sync::{Notify, oneshot},
    task::yield_now,
    time::{Instant, timeout, timeout_at},
};

use super::{
    capacity::{Capacity, load_of},
    connection::{LeaseConnection, Operation, ROW_TIMEOUT, Request},
    overload::TOO_MANY_REQUESTS,
    queue::{Batch, Lane, Pending, Queue, Refusal},
};
use crate::{
    mutex::locked,
    reconnect::{Connector, Reconnecting},
    timeouts,
};

/// The most requests that callers send themselves, before further ones are batched.
const MAX_DIRECT: usize = 2;

/// Caps a queued request's timeout, so that the arithmetic on instants cannot overflow.
const MAX_TIME_LEFT: Duration = Duration::from_secs(24 * 60 * 60);

type Outcome = Result<Reply, StoreError>;

/// Sends acquires, renewals and releases over one connection, and pushes back when it is saturated.
pub struct Scheduler<C: Connector>(Arc<Shared<C>>);

struct Shared<C: Connector> {
    connection: Reconnecting<C>,
    state: Mutex<State>,
    /// Signalled when `State::overdue` becomes earlier.
    hurried: Notify,
}

#[derive(Default)]
struct State {
    queue: Queue,
    capacity: Capacity,
    /// The number of requests that their callers are sending.
    direct: usize,
    /// A task is sending the queue.
    draining: bool,
    /// When the batch in flight will have kept some request waiting for nearly its whole timeout.
    overdue: Option<Instant>,
}

/// The time limit and the admission state that a caller passes along with its request.
#[derive(Clone, Copy)]
struct Caller<'a> {
    time_left: Duration,
    admission: &'a Admission,
}

/// How a request is handled: sent by its caller, queued for a batch, or refused.
enum Route {
    Direct,
    Queued(oneshot::Receiver<Outcome>),
    Refused(Refusal),
}

impl<C: Connector<Connection: LeaseConnection>> Scheduler<C> {
    /// Creates the scheduler, without connecting.
    pub fn new(connector: C) -> Self {
        let connection = Reconnecting::new(connector);
        Self(Arc::new(Shared { connection, state: Mutex::default(), hurried: Notify::new() }))
    }

    /// Returns the connection, for requests that are not scheduled.
    #[must_use]
    pub fn connection(&self) -> &Reconnecting<C> {
        &self.0.connection
    }

    /// Executes a request. If the future is dropped while the request is queued, it is never sent.
    ///
    /// # Errors
    ///
    /// The connection's error, or one of the kind [`ErrorKind::Overloaded`].
    pub async fn execute(&self, call: Call<'_>) -> Outcome {
        let time_left = call.time_left.unwrap_or(timeouts::DEFAULT);
        let caller = Caller { time_left, admission: call.notices.admission() };
        let seniority = call.notices.seniority();
        self.send(Request { lock: call.lock, kind: call.request, seniority }, caller).await
    }

    async fn send(&self, request: Request<'_>, caller: Caller<'_>) -> Outcome {
        match self.route(request, caller) {
            Route::Direct => self.0.send_direct(request, caller.time_left).await,
            Route::Queued(reply) => self.0.received(reply).await,
            Route::Refused(refusal) => Err(self.0.refusal(refusal, request.kind)),
        }
    }

    fn route(&self, request: Request<'_>, caller: Caller<'_>) -> Route {
        let now = Instant::now();
        let operation = Operation::of(request.kind);
        let mut state = locked(&self.0.state);
        state.capacity.sweep(now);
        if let RequestKind::Acquire { term, .. } = request.kind {
            if !state.capacity.admits(load_of(term)) {
                return Route::Refused(Refusal::AtCapacity { held: state.capacity.held() });
            }
            if state.queue.is_full() {
                return Route::Refused(Refusal::QueueFull);
            }
        }

        // The release of a lease that is not known to be held may have to cancel a queued acquire.
        let mut cancels = false;
        if operation == Some(Operation::Release) {
            let was_held = state.capacity.forget(request);
            cancels = !was_held;
        }

        let is_busy = state.draining || state.direct >= MAX_DIRECT;
        let operation = match operation {
            Some(operation) if is_busy => operation,
            _ => {
                state.direct += 1;
                return Route::Direct;
            }
        };
        let reply = self.0.enqueue(&mut state, operation, request, cancels, caller, now);
        drop(state);
        self.start_draining();
        Route::Queued(reply)
    }

    fn start_draining(&self) {
        if mem::replace(&mut locked(&self.0.state).draining, true) {
            return;
        }
        // The caller's runtime may stop running while other runtimes still use the connection.
        let current = self.0.connection.current();
        let runtime = current.map_or_else(Handle::current, |open| open.runtime().clone());
        runtime.spawn(Drain { shared: Arc::clone(&self.0), finished: false }.run());
    }
}

impl<C: Connector<Connection: LeaseConnection>> Renewals for Scheduler<C> {
    fn renew<'a>(&'a self, renewals: &'a [Renewal<'a>], time_left: Duration) -> Renewing<'a> {
        let request = |&Renewal { lock, nonce, term }| Request {
            lock,
            kind: RequestKind::Renew { nonce, term },
            seniority: None,
        };
        Box::pin(async move {
            let caller = Caller { time_left, admission: &Admission::default() };
            if let [only] = renewals {
                return vec![self.send(request(only), caller).await];
            }
            let replies: Vec<_> = {
                let now = Instant::now();
                let mut state = locked(&self.0.state);
                let enqueue = |request| {
                    self.0.enqueue(&mut state, Operation::Renew, request, false, caller, now)
                };
                renewals.iter().map(request).map(enqueue).collect()
            };
            self.start_draining();
            let mut outcomes = Vec::with_capacity(replies.len());
            for reply in replies {
                outcomes.push(self.0.received(reply).await);
            }
            outcomes
        })
    }
}

impl<C: Connector<Connection: LeaseConnection>> Shared<C> {
    /// Sends a request in the caller's task.
    async fn send_direct(&self, request: Request<'_>, time_left: Duration) -> Outcome {
        let _counted = Direct(&self.state);
        let connection = self.connection.get(Some(time_left)).await?;
        let unanswered = Unanswered::new(time_left, || connection.discard());
        // Less than the state machine waits, so that it learns of a locked row.
        let outcome = connection.execute(request, time_left.mul_f32(0.8).min(ROW_TIMEOUT)).await;
        unanswered.over();
        if let Ok(reply) = outcome {
            locked(&self.state).capacity.observe(request, reply, Instant::now());
        }
        outcome
    }

    fn enqueue(
        &self,
        state: &mut State,
        operation: Operation,
        Request { lock, kind, seniority }: Request<'_>,
        cancels: bool,
        caller: Caller<'_>,
        now: Instant,
    ) -> oneshot::Receiver<Outcome> {
        let admission = caller.admission.clone();
        admission.hold_back();

        let time_left = caller.time_left.min(MAX_TIME_LEFT);
        let (reply, receiver) = oneshot::channel();
        let lock = lock.clone();
        let deadline = now + time_left;
        let pending =
            Pending { lock, kind, seniority, time_left, deadline, cancels, admission, reply };
        state.queue.push(Lane { operation, alone: false }, pending);

        let overdue = now + reply_timeout(time_left);
        if state.overdue.is_some_and(|known| overdue < known) {
            state.overdue = Some(overdue);
            self.hurried.notify_one();
        }
        receiver
    }

    async fn received(&self, reply: oneshot::Receiver<Outcome>) -> Outcome {
        reply.await.unwrap_or_else(|_| {
            let server = self.connection.connector();
            Err(StoreError::unknown(format!("{server}: no reply; it may have been executed")))
        })
    }

    /// Sends a batch, and returns when it is answered or overdue.
    async fn send_batch(self: &Arc<Self>, mut batch: Batch) {
        let time_left = batch.members.iter().map(|pending| pending.time_left);
        let shortest = time_left.clone().min();
        let longest = time_left.max();
        let connection = match self.connection.get(shortest).await {
            Ok(connection) => connection,
            Err(error) => return fail(batch.members, &error),
        };

        batch.members.retain(|pending| !pending.reply.is_closed());
        let overdue = Instant::now() + reply_timeout(shortest.unwrap_or_default());
        locked(&self.state).overdue = Some(overdue);
        let mut exchange = Box::pin(Arc::clone(self).exchange(Arc::clone(&connection), batch));
        loop {
            let overdue = locked(&self.state).overdue.unwrap_or(overdue);
            let hurried = pin!(self.hurried.notified());
            match timeout_at(overdue, select(&mut exchange, hurried)).await {
                Ok(Either::Left(_)) => return,
                Ok(Either::Right(_)) => {}
                Err(_) => break,
            }
        }

        // The connection may be half open. Its callers still get a late reply, because a late grant
        // must be released.
        connection.discard();
        tokio::spawn(timeout(longest.unwrap_or_default().max(timeouts::DEFAULT), exchange));
    }

    /// Executes a batch, and answers its callers. Requests that it has skipped are queued again.
    async fn exchange(self: Arc<Self>, connection: Arc<C::Connection>, batch: Batch) {
        let Batch { lane, members, row_timeout } = batch;
        let requests: Vec<_> = members.iter().map(Pending::request).collect();
        let sent = Instant::now();
        let outcomes: Vec<_> = if lane.alone || requests.len() <= 1 {
            let alone = requests.iter().map(|request| connection.execute(*request, row_timeout));
            join_all(alone).await.into_iter().map(Some).collect()
        } else {
            match connection.execute_batch(lane.operation, &requests, row_timeout).await {
                Ok(replies) => replies.into_iter().map(|reply| reply.map(Ok)).collect(),
                Err(error) => return fail(members, &error),
            }
        };

        let now = Instant::now();
        let mut written = 0;
        let mut answered = Vec::with_capacity(members.len());
        let mut state = locked(&self.state);
        for (pending, outcome) in members.into_iter().zip(outcomes) {
            if let Some(Ok(reply)) = outcome {
                written += usize::from(state.capacity.observe(pending.request(), reply, now));
            }
            match outcome {
                Some(outcome) => answered.push((pending.reply, outcome)),
                None => state.queue.push(Lane { alone: true, ..lane }, pending),
            }
        }
        // A release costs more than a renewal, because it also notifies.
        if !lane.alone && lane.operation != Operation::Release {
            state.capacity.measure(answered.len(), written, now - sent, now);
        }
        drop(state);

        for (reply, outcome) in answered {
            let _ = reply.send(outcome);
        }
    }

    fn refusal(&self, refusal: Refusal, kind: RequestKind) -> StoreError {
        let server = self.connection.connector();
        let cause = match refusal {
            Refusal::Released => {
                return StoreError::not_sent(format!("{server}: released before it was sent"));
            }
            Refusal::AtCapacity { held } => &format!(
                "this client holds {held} leases, and could not renew more in time; release some, \
                 use a longer TTL, or use a faster server"
            ),
            Refusal::QueueFull | Refusal::WaitedTooLong => TOO_MANY_REQUESTS,
        };
        // A crowd of waiters must neither retry often nor all at once.
        let retry_after = if let RequestKind::Acquire { nonce, term, .. } = kind {
            let jitter = nonce.to_bytes().iter().fold(0, |all, byte| all ^ byte);
            // From 0.5 to just under 1.
            let factor = 0.5 + f32::from(jitter) / 512.0;
            Some((term / 3).min(timeouts::DEFAULT).mul_f32(factor))
        } else {
            None
        };
        let failure = Failure::Refused { permanent: false, retry_after };
        StoreError::new(failure, format!("{server}: overloaded: {cause}"))
            .with_kind(ErrorKind::Overloaded)
    }
}

/// Counts a request that its caller sends, until it is answered or dropped.
struct Direct<'a>(&'a Mutex<State>);

impl Drop for Direct<'_> {
    fn drop(&mut self) {
        locked(self.0).direct -= 1;
    }
}

/// The task that sends the queue, one batch at a time, so that no request overtakes one that has
/// left the queue.
struct Drain<C: Connector> {
    shared: Arc<Shared<C>>,
    finished: bool,
}

impl<C: Connector<Connection: LeaseConnection>> Drain<C> {
    async fn run(mut self) {
        while !self.finished {
            let mut refused = Vec::new();
            let batch = {
                let now = Instant::now();
                let state = &mut *locked(&self.shared.state);
                state.capacity.sweep(now);
                state.overdue = None;
                let batch = state.queue.take(&state.capacity, now, &mut refused);
                state.draining = batch.is_some();
                batch
            };
            self.finished = batch.is_none();
            for (pending, refusal) in refused {
                if !pending.reply.is_closed() {
                    let _ = pending.reply.send(Err(self.shared.refusal(refusal, pending.kind)));
                }
            }
            if let Some(batch) = batch {
                self.shared.send_batch(batch).await;
                // Lets the callers that were just answered join the next batch.
                yield_now().await;
            }
        }
    }
}

/// If the runtime shuts down, the queued requests fail, and the next one starts another task.
impl<C: Connector> Drop for Drain<C> {
    fn drop(&mut self) {
        if !self.finished {
            let mut state = locked(&self.shared.state);
            state.draining = false;
            let _abandoned = mem::take(&mut state.queue);
            drop(state);
        }
    }
}

/// Returns how long a connection may be silent while a request with `time_left` waits for it. The
/// rule is that of [`Unanswered`].
fn reply_timeout(time_left: Duration) -> Duration {
    time_left.mul_f32(0.9).max(Duration::from_millis(50))
}

fn fail(members: Vec<Pending>, error: &StoreError) {
    for pending in members {
        let _ = pending.reply.send(Err(error.clone()));
    }
}

impl<C: Connector> fmt::Debug for Scheduler<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Scheduler").field(&self.0.connection).finish()
    }
}
