//! Coordinates one acquire with the others of its process, on a store that has its own queue.
//!
//! Every waiter needs an entry in that queue, to keep the order among processes. A [`Window`] lets
//! them enqueue a few at a time. [`Entries`] then decides which entries are *active*, and watch and
//! poll. The others are *dormant*, and are only renewed.

use std::{
    future::poll_fn,
    mem,
    pin::pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
    time::Duration,
};

use futures_util::future::{Either, select};
use tenure_core::{Access, Failure, Nonce, Reply, RequestKind};
use tenure_store::{Answer, ErrorKind, StoreError};
use tenure_support::locked;
use tokio::{sync::Semaphore, time::Instant};

use super::entries::Entries;
use crate::{
    contention::{Epoch, Key, Mode, Obstacle, Outcomes, Registered, Registry, Window},
    context::{Contended, LockContext},
    store_call::{Request, Response, ResponseFuture},
};

/// How many waiters enqueue in the store at the same time.
const ENQUEUING: usize = 8;

/// How many dormant entries are renewed at the same time. Holders and active entries never wait for
/// them.
const RENEWING: usize = 32;

static QUEUES: Registry<Mutex<Queue>> = Registry::new();

/// The state that this process's waiters for one lock share.
struct Queue {
    window: Window,
    entries: Entries,
    /// Whether the latest outcome was a refusal.
    was_refused: bool,
    /// Limits the renewals of dormant entries to [`RENEWING`].
    renewing: Option<Arc<Semaphore>>,
    /// Until when the waiters outside the window rely on those inside to make progress. There is a
    /// limit, because a waiter that is stepped by its caller may never be polled again.
    window_deadline: Instant,
    /// Likewise, until when the dormant entries rely on the active ones.
    entries_deadline: Instant,
    /// When a dormant entry was last activated as a precaution.
    activated_at: Instant,
}

/// A place in the queue. Dropping it admits the next waiter.
pub(crate) struct StoreWaiter {
    lock: Arc<LockContext>,
    queue: Arc<Registered<Mutex<Queue>>>,
    mode: Mode,
    outcomes: Outcomes,
    waker: Waker,
    stage: Stage,
    /// The nonce of its latest enqueue.
    nonce: Option<Nonce>,
    /// Whether a claim was answered locally while the entry was dormant, and so must be repeated.
    missed_claim: bool,
    reported_failures: u64,
}

#[derive(Clone, Copy)]
enum Stage {
    /// The waiter has neither a place in the window nor an entry.
    Outside,
    /// It has this ID in the window, and is not admitted yet.
    Behind(u64),
    /// It was admitted at the event `since` of [`Entries`].
    Asking { id: u64, since: u64 },
    /// It has an entry in the store's queue.
    Enqueued { id: u64, is_dormant: bool },
}

/// What a waiter may do in this step.
pub(crate) enum NextAction {
    Ask,
    /// Ask without waiting for the next poll.
    AskNow,
    /// Send nothing for this long, or until it is woken.
    Wait(Duration),
}

/// What a waiter that does not ask the store learns from the waiters that do.
pub(crate) struct Observation {
    pub(crate) obstacle: Obstacle,
    /// Whether a request has failed since its last observation.
    pub(crate) has_new_failure: bool,
}

impl StoreWaiter {
    pub(crate) fn new(lock: &Arc<LockContext>, mode: Mode, outcomes: Outcomes) -> Self {
        let access = if mode == Mode::Reader { Access::Shared } else { Access::Exclusive };
        let now = Instant::now();
        let queue = QUEUES.open(Key::new(lock, access), || {
            Mutex::new(Queue {
                window: Window::of(ENQUEUING),
                entries: Entries::default(),
                was_refused: false,
                renewing: None,
                window_deadline: now,
                entries_deadline: now,
                activated_at: now,
            })
        });

        Self {
            lock: Arc::clone(lock),
            queue,
            mode,
            outcomes,
            waker: Waker::noop().clone(),
            stage: Stage::Outside,
            nonce: None,
            missed_claim: false,
            reported_failures: 0,
        }
    }

    /// Begins a step.
    pub(crate) fn next_action(&mut self, cx: &Context<'_>) -> NextAction {
        self.waker.clone_from(cx.waker());
        let Stage::Enqueued { id, .. } = self.stage else { return self.seek_admission() };

        self.update_entry(id);
        if self.is_active() && self.missed_claim {
            self.missed_claim = false;
            return NextAction::AskNow;
        }
        NextAction::Ask
    }

    /// Returns whether its requests reach the store.
    pub(crate) const fn is_active(&self) -> bool {
        matches!(self.stage, Stage::Asking { .. } | Stage::Enqueued { is_dormant: false, .. })
    }

    /// Returns whether this is a writer that must take the turnstile itself, even while it waits
    /// behind others, so that readers cannot starve it (L10).
    pub(crate) fn needs_turnstile(&self) -> bool {
        self.mode.is_eager_writer()
    }

    /// Records that it waits behind others, and returns what keeps them from the lock.
    pub(crate) fn observe(&mut self) -> Option<Observation> {
        let failures = self.outcomes.failures();
        let has_new_failure = self.reported_failures != failures;
        self.reported_failures = failures;

        self.outcomes.queued();
        let obstacle = self.outcomes.obstacle(Epoch::default())?;
        Some(Observation { obstacle, has_new_failure })
    }

    /// Answers `request` in the store's place, if it must not be sent now.
    pub(crate) fn answer(&mut self, request: &Request) -> Option<Result<Response, StoreError>> {
        match request {
            Request::Store(RequestKind::Claim { .. }) if !self.is_active() => {
                Some(self.answer_dormant_claim())
            }
            Request::Store(RequestKind::Enqueue { nonce, .. }) => {
                match self.admit_enqueue(*nonce) {
                    Ok(()) => None,
                    Err(error) => Some(Err(error)),
                }
            }
            Request::Store(_) | Request::Node { .. } | Request::Proclaim { .. } => None,
        }
    }

    /// Limits how many dormant entries are renewed at once. A renewal that times out first is never
    /// sent.
    pub(crate) fn pace(&self, request: &Request, send: ResponseFuture) -> ResponseFuture {
        let renews = matches!(request, Request::Store(RequestKind::Renew { .. }));
        let Stage::Enqueued { id, is_dormant: true } = self.stage else { return send };
        // A future that its caller stops polling would keep its permit.
        if !renews || !self.lock.background {
            return send;
        }

        let new = || Arc::new(Semaphore::new(RENEWING));
        let renewing = Arc::clone(locked(&self.queue).renewing.get_or_insert_with(new));
        let queue = Arc::clone(&self.queue);
        // An activation wakes the engine, which polls all its requests.
        let activated = poll_fn(move |_| {
            if locked(&queue).entries.is_dormant(id) { Poll::Pending } else { Poll::Ready(()) }
        });

        Box::pin(async move {
            let _permit = match select(pin!(renewing.acquire()), activated).await {
                Either::Left((permit, _)) => permit.ok(),
                Either::Right(_) => None,
            };
            send.await
        })
    }

    /// Records a wake-up from the store, which knows best who is next.
    pub(crate) fn woken(&self) {
        if let Stage::Enqueued { id, is_dormant: true } = self.stage {
            locked(&self.queue).entries.activate(id);
            self.waker.wake_by_ref();
        }
    }

    /// Records the response to an active waiter's enqueue, claim or renewal.
    pub(crate) fn replied(&mut self, response: &Response) {
        let is_enqueued =
            matches!(response, Response::Store(Answer { reply: Reply::Enqueued { .. }, .. }));
        if is_enqueued {
            self.outcomes.held(Contended::default());
        }

        if is_enqueued || response.contended().is_some() {
            locked(&self.queue).entries.granted_readers = 0;
            self.share(true);
        }

        if is_enqueued && let Stage::Asking { since, .. } = self.stage {
            let mut queue = locked(&self.queue);
            queue.window.refuse();
            let id = queue.entries.add(since, &self.waker);
            drop(queue);

            self.leave();
            self.update_entry(id);
        }
    }

    /// Records the failure of such a request.
    pub(crate) fn failed(&mut self) {
        self.reported_failures = self.outcomes.failures();
        self.share(false);
    }

    /// Leaves with a grant.
    pub(crate) fn granted(self) {
        let mut queue = locked(&self.queue);
        // The store has lost or moved the entries before it, so a dormant one is probably next.
        let is_early =
            matches!(self.stage, Stage::Enqueued { id, .. } if queue.entries.is_far_back(id));
        let next = if is_early { queue.entries.activate_oldest() } else { None };

        if self.mode == Mode::Reader {
            queue.window.grant(false);
            queue.entries.granted_readers += 1;
        }
        drop(queue);

        if let Some(waker) = next {
            waker.wake();
        }
    }

    fn answer_dormant_claim(&mut self) -> Result<Response, StoreError> {
        self.missed_claim = true;
        self.activate_one_per_ttl();

        if let Some(Observation { obstacle: Err(error), .. }) = self.observe() {
            return Err(error.with_failure(Failure::NotSent));
        }
        let retry_after = Some(self.lock.config.ttl() / 2);
        Ok(Response::Store(Reply::NotYet { retry_after }.into()))
    }

    /// Fails if the waiter has lost its entry, and must wait for admission to enqueue again.
    fn admit_enqueue(&mut self, nonce: Nonce) -> Result<(), StoreError> {
        let is_repeated = self.nonce == Some(nonce);
        self.nonce = Some(nonce);

        if let Stage::Enqueued { .. } = self.stage {
            // The reply came too late for the machine, but the entry keeps its position. If it
            // counted as the last one here, it could stay dormant at the head of the queue.
            if is_repeated {
                return Ok(());
            }
            self.leave();
        }

        if let NextAction::Wait(_) = self.seek_admission() {
            let text = "the entry in the store's queue was lost, and other waiters enqueue first";
            return Err(StoreError::not_sent(text).with_kind(ErrorKind::Overloaded));
        }
        Ok(())
    }

    /// Joins the window if necessary. The waiter must wait until that admits it.
    fn seek_admission(&mut self) -> NextAction {
        let has_deadline = !self.lock.store.uses_background_thread();
        if self.is_active() && !has_deadline {
            return NextAction::Ask;
        }

        let mut queue = locked(&self.queue);
        if matches!(self.stage, Stage::Outside) {
            self.stage = Stage::Behind(queue.window.join());
        }

        if let Stage::Behind(id) = self.stage {
            let admitted = queue.window.poll_admitted(id, &Context::from_waker(&self.waker));
            if admitted.is_pending()
                && let Some(delay) = self.time_until(queue.window_deadline)
            {
                return NextAction::Wait(delay);
            }
            self.stage = Stage::Asking { id, since: queue.entries.next_event() };
        }

        if let Stage::Asking { id, .. } = self.stage
            && has_deadline
            && queue.window.admits(id)
        {
            self.extend(&mut queue.window_deadline);
        }
        NextAction::Ask
    }

    /// Finds out whether the entry is dormant now.
    fn update_entry(&mut self, id: u64) {
        let mut queue = locked(&self.queue);
        let mut is_dormant = queue.entries.is_dormant(id);
        if is_dormant {
            is_dormant = self.time_until(queue.entries_deadline).is_some();
        } else {
            self.extend(&mut queue.entries_deadline);
        }
        self.stage = Stage::Enqueued { id, is_dormant };
    }

    /// Activates the oldest dormant entry once per TTL. The store may have lost or moved the active
    /// entries. A dormant one at the head of its queue would then block every process, so none
    /// stays dormant indefinitely.
    fn activate_one_per_ttl(&self) {
        let mut queue = locked(&self.queue);
        if queue.activated_at.elapsed() >= self.lock.config.ttl() {
            queue.activated_at = Instant::now();
            let oldest = queue.entries.activate_oldest();
            drop(queue);

            if let Some(waker) = oldest {
                waker.wake();
            }
        }
    }

    /// Makes the others rely on this waiter for longer than it takes between two steps.
    fn extend(&self, deadline: &mut Instant) {
        *deadline = (Instant::now() + self.lock.config.ttl() / 2).max(*deadline);
    }

    /// Returns how much longer to rely on the others. Tenure's thread never stops stepping them.
    fn time_until(&self, deadline: Instant) -> Option<Duration> {
        if self.lock.store.uses_background_thread() {
            return Some(Duration::MAX);
        }

        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() { None } else { Some(left) }
    }

    /// Wakes the waiters that do not ask the store: at each failure, and at the first of many
    /// refusals.
    fn share(&self, is_refusal: bool) {
        let mut queue = locked(&self.queue);
        let is_known = queue.was_refused && is_refusal;
        queue.was_refused = is_refusal;
        if is_known {
            return;
        }

        let waiting = queue.window.waiting();
        drop(queue);
        for waker in waiting {
            waker.wake();
        }
    }

    fn leave(&mut self) {
        let mut queue = locked(&self.queue);
        let next = match mem::replace(&mut self.stage, Stage::Outside) {
            Stage::Outside => return,
            Stage::Behind(id) | Stage::Asking { id, .. } => queue.window.leave(id),
            Stage::Enqueued { id, .. } => queue.entries.remove(id),
        };
        drop(queue);

        self.missed_claim = false;
        for waker in next {
            waker.wake();
        }
    }
}

impl Drop for StoreWaiter {
    fn drop(&mut self) {
        if !self.queue.generation.is_inherited() {
            self.leave();
        }
    }
}
