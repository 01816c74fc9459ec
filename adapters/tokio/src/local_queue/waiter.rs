//! One acquire among the others of its process for the same lock.
//!
//! If the store has no queue, the first waiter asks it, as [`HandOffs`] allows. If it has one, every
//! waiter needs an entry there, to keep the order among processes. They enqueue a few at a time, and
//! [`Entries`] decides which of them watch and poll.

use std::{
    future::poll_fn,
    mem,
    pin::pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
    time::Duration,
};

use futures_util::future::{Either, select};
use tenure_core::{Access, Failure, Nonce, Reply, RequestKind, Turnstile, Waiting};
use tenure_store::{Answer, ErrorKind, StoreError};
use tenure_support::locked;
use tokio::{sync::Semaphore, time::Instant};

use super::{
    entries::Entries,
    hand_offs::HandOffs,
    holders,
    outcomes::{Obstacle, Outcomes},
    registry::{Key, Registered, Registry},
    window::Window,
};
use crate::{
    context::{Contended, LockContext},
    request::{Request, Response, ResponseFuture},
};

/// How many waiters enqueue in the store at the same time.
const ENQUEUING: usize = 8;

/// How many dormant entries are renewed at the same time. Holders and active entries never wait for them.
const RENEWING: usize = 32;

static QUEUES: Registry<Mutex<Queue>> = Registry::new();

/// What a waiter asks for. Readers have a queue of their own.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Plain,
    Writer(Turnstile),
    Reader,
}

struct Queue {
    window: Window,
    hand_offs: HandOffs,
    entries: Entries,
    outcomes: Outcomes,
    renewing: Option<Arc<Semaphore>>,
    /// Whether the store has refused a first waiter that does not hold off readers.
    has_refused_plain: bool,
    /// Until when the others rely on those in the window, and on the active entries. A waiter that is
    /// stepped by its caller may never be polled again.
    window_deadline: Instant,
    entries_deadline: Instant,
    /// When a dormant entry was last activated as a precaution.
    activated_at: Instant,
}

/// A place in the queue. Dropping it admits the next waiter.
pub(crate) struct Waiter {
    lock: Arc<LockContext>,
    queue: Arc<Registered<Mutex<Queue>>>,
    mode: Mode,
    since: Instant,
    waker: Waker,
    stage: Stage,
    /// The nonce of its latest enqueue.
    nonce: Option<Nonce>,
    /// Whether the lock would come to it from another local caller.
    follows: bool,
    /// Whether a claim was answered in the store's place.
    missed_claim: bool,
    reported_version: u64,
}

#[derive(Clone, Copy)]
enum Stage {
    Outside,
    /// It has too little time left for a request, and has made way for the next.
    Expiring,
    /// It has this ID in the window, and is not admitted yet.
    Behind(u64),
    /// It was admitted at the event `since` of [`Entries`].
    Asking {
        id: u64,
        since: u64,
    },
    /// It has an entry in the store's queue.
    Enqueued {
        id: u64,
        is_dormant: bool,
    },
}

/// What a waiter may do in this step.
pub(crate) enum Turn {
    Ask,
    /// Ask without waiting for the next poll.
    AskNow,
    /// Send nothing for this long, or until it is woken.
    Wait(Duration),
}

/// Tells the waiters for `lock` that a local holder's release has begun or ended.
pub(crate) fn report_release(lock: &LockContext, has_ended: bool) {
    if let Some(queue) = QUEUES.find(&Key::new(lock, Access::Exclusive)) {
        let first = locked(&queue).hand_offs.release(&lock.config, has_ended);
        first.into_iter().for_each(Waker::wake);
    }
}

impl Waiter {
    pub(crate) fn new(lock: &Arc<LockContext>, mode: Mode) -> Self {
        let access = if mode == Mode::Reader { Access::Shared } else { Access::Exclusive };
        let now = Instant::now();
        let queue = QUEUES.open(Key::new(lock, access), || {
            Mutex::new(Queue {
                window: Window::of(if has_queue(lock) { ENQUEUING } else { 1 }),
                hand_offs: HandOffs::default(),
                entries: Entries::default(),
                outcomes: Outcomes::default(),
                renewing: None,
                has_refused_plain: false,
                window_deadline: now,
                entries_deadline: now,
                activated_at: now,
            })
        });
        Self {
            lock: Arc::clone(lock),
            queue,
            mode,
            since: now,
            waker: Waker::noop().clone(),
            stage: Stage::Outside,
            nonce: None,
            follows: false,
            missed_claim: false,
            reported_version: 0,
        }
    }

    /// Begins a step of a waiter whose caller has `time_left`. It `is_idle` without a request in flight.
    pub(crate) fn turn(&mut self, cx: &Context<'_>, time_left: Duration, is_idle: bool) -> Turn {
        self.waker.clone_from(cx.waker());
        if let Stage::Enqueued { id, .. } = self.stage {
            return self.turn_of_entry(id);
        }
        if let Some(delay) = self.delay_of_admission() {
            self.follows = true;
            return Turn::Wait(self.delay_of_refresh(time_left).min(delay));
        }
        if has_queue(&self.lock) {
            return Turn::Ask;
        }
        if is_idle && self.is_too_late(time_left) {
            self.leave();
            self.stage = Stage::Expiring;
        }
        if self.is_active() { self.turn_of_first(time_left) } else { Turn::Wait(time_left) }
    }

    /// Returns whether its requests reach the store.
    pub(crate) const fn is_active(&self) -> bool {
        matches!(self.stage, Stage::Asking { .. } | Stage::Enqueued { is_dormant: false, .. })
    }

    /// Returns whether it is a writer that cannot leave it to the first waiter to hold off readers (L10).
    pub(crate) fn needs_turnstile(&self) -> bool {
        match self.mode {
            Mode::Writer(Turnstile::WhenReadersHold) => locked(&self.queue).has_refused_plain,
            Mode::Writer(_) => true,
            Mode::Plain | Mode::Reader => false,
        }
    }

    /// Returns what keeps the waiters from the lock, and whether that is new to this one.
    pub(crate) fn obstacle(&mut self) -> Option<(Obstacle, bool)> {
        let outcomes = &locked(&self.queue).outcomes;
        let reported = mem::replace(&mut self.reported_version, outcomes.version);
        Some((outcomes.obstacle()?, reported != outcomes.version))
    }

    /// Answers `request` in the store's place, if it must not be sent now.
    pub(crate) fn answer(&mut self, request: &Request) -> Option<Result<Response, StoreError>> {
        match request {
            Request::Store(RequestKind::Claim { .. }) if !self.is_active() => {
                self.missed_claim = true;
                self.activate_one_per_ttl();
                if let Some((Err(error), _)) = self.obstacle() {
                    return Some(Err(error.with_failure(Failure::NotSent)));
                }
                let retry_after = Some(self.lock.config.term() / 2);
                Some(Ok(Response::Store(Reply::NotYet { retry_after }.into())))
            }
            Request::Store(RequestKind::Enqueue { nonce, .. }) => {
                let is_repeated = self.nonce.replace(*nonce) == Some(*nonce);
                if let Stage::Enqueued { .. } = self.stage {
                    // The reply came too late for the machine, but the entry keeps its position. If it
                    // counted as the last one here, it could stay dormant at the head of the queue.
                    if is_repeated {
                        return None;
                    }
                    self.leave();
                }
                self.delay_of_admission()?;
                let text =
                    "the entry in the store's queue was lost, and other waiters enqueue first";
                Some(Err(StoreError::not_sent(text).with_kind(ErrorKind::Overloaded)))
            }
            Request::Store(_) | Request::Node { .. } | Request::Proclaim { .. } => None,
        }
    }

    /// Makes the renewal of a dormant entry wait for its turn. If it times out first, it is never sent.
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

    /// Records the response to an acquire, a claim or a renewal.
    pub(crate) fn replied(&mut self, request: &Request, response: &Response, took: Duration) {
        if !self.is_active() {
            return;
        }
        let is_enqueued =
            matches!(response, Response::Store(Answer { reply: Reply::Enqueued { .. }, .. }));
        let contended = response.contended().or_else(|| is_enqueued.then(Contended::default));
        let is_plain = self.mode == Mode::Plain && !has_queue(&self.lock);
        self.reported_version = self.share(|queue| {
            queue.outcomes.replied(&self.lock, request, contended, took);
            if contended.is_some() {
                queue.hand_offs.refused();
                queue.entries.granted_readers = 0;
                let is_new = is_plain && !mem::replace(&mut queue.has_refused_plain, true);
                queue.outcomes.version += u64::from(is_new);
            }
        });
        // Another process has had its turn. One node's answer does not show that.
        if contended.is_some() && self.lock.store.nodes().is_none() {
            self.follows = holders::find(&self.lock).is_some();
        }
        if is_enqueued && let Stage::Asking { id, since } = self.stage {
            let mut queue = locked(&self.queue);
            queue.window.refuse(id);
            let id = queue.entries.add(since, &self.waker);
            drop(queue);
            self.leave();
            self.turn_of_entry(id);
        }
    }

    /// Records the failure of such a request.
    pub(crate) fn failed(&mut self, request: &Request, error: &StoreError, is_cut_short: bool) {
        if self.is_active() {
            self.reported_version =
                self.share(|queue| queue.outcomes.failed(&self.lock, request, error, is_cut_short));
        }
    }

    /// Leaves with a grant. Returns what the holder must keep, so that the hand-offs are remembered while
    /// nobody waits.
    pub(crate) fn granted(self) -> Option<Box<dyn Send>> {
        let mut queue = locked(&self.queue);
        if self.mode == Mode::Reader {
            queue.window.grant(false);
            queue.entries.granted_readers += 1;
        }
        if has_queue(&self.lock) {
            return None;
        }
        queue.hand_offs.grant(self.follows);
        self.follows.then(|| Box::new(Arc::clone(&self.queue)) as _)
    }

    /// Joins the window if necessary. Returns `None` once the waiter is admitted, and until then the
    /// time after which to try again.
    fn delay_of_admission(&mut self) -> Option<Duration> {
        let has_deadline = !self.lock.store.uses_background_thread();
        if self.is_active() && !has_deadline {
            return None;
        }
        let mut queue = locked(&self.queue);
        if matches!(self.stage, Stage::Outside) {
            self.stage = Stage::Behind(queue.window.join());
        }
        if let Stage::Behind(id) = self.stage {
            if queue.window.poll_turn(id, &Context::from_waker(&self.waker)).is_pending()
                && let Some(delay) = self.time_until(queue.window_deadline)
            {
                return Some(delay);
            }
            self.stage = Stage::Asking { id, since: queue.entries.next_event() };
        }
        if let Stage::Asking { id, .. } = self.stage
            && has_deadline
            && queue.window.admits(id)
        {
            self.extend(&mut queue.window_deadline);
        }
        None
    }

    /// A waiter must not time out on an answer that is older than its call. At half of its timeout, it has
    /// the first waiter ask again if necessary. Returns the time until then.
    fn delay_of_refresh(&self, time_left: Duration) -> Duration {
        if time_left == Duration::MAX || has_queue(&self.lock) {
            return time_left;
        }
        let until_half = time_left.saturating_sub(self.since.elapsed()) / 2;
        if !until_half.is_zero() {
            return until_half;
        }
        let first = locked(&self.queue).hand_offs.refresh(self.since);
        first.into_iter().for_each(Waker::wake);
        time_left
    }

    /// If callers come faster than grants, the first waiter is always about to time out. Its grant would
    /// come too late, and so would that of each one after it.
    fn is_too_late(&self, time_left: Duration) -> bool {
        let queue = locked(&self.queue);
        queue.window.has_others()
            && time_left < queue.outcomes.round_trip.saturating_mul(3).min(self.since.elapsed())
    }

    fn turn_of_first(&mut self, time_left: Duration) -> Turn {
        let is_about_to_ask = locked(&self.queue).hand_offs.is_about_to_ask();
        if is_about_to_ask && let holder @ Some(_) = holders::find(&self.lock) {
            self.follows = true;
            self.share(|queue| queue.outcomes.busy(Contended { holder, remaining: None }));
            locked(&self.queue).hand_offs.wait_for_holder();
        }
        let Queue { hand_offs, window, .. } = &mut *locked(&self.queue);
        let times = (self.since, time_left);
        match hand_offs.delay(&self.lock.config, times, !window.has_others(), &self.waker) {
            Duration::ZERO if hand_offs.take_prompt() => Turn::AskNow,
            Duration::ZERO => Turn::Ask,
            delay => Turn::Wait(delay),
        }
    }

    fn turn_of_entry(&mut self, id: u64) -> Turn {
        let mut queue = locked(&self.queue);
        let mut is_dormant = queue.entries.is_dormant(id);
        if is_dormant {
            is_dormant = self.time_until(queue.entries_deadline).is_some();
        } else {
            self.extend(&mut queue.entries_deadline);
        }
        self.stage = Stage::Enqueued { id, is_dormant };
        if !is_dormant && mem::take(&mut self.missed_claim) { Turn::AskNow } else { Turn::Ask }
    }

    /// The store may have lost or moved the active entries. A dormant one at the head of its queue would
    /// then block every process, so none stays dormant indefinitely.
    fn activate_one_per_ttl(&self) {
        let mut queue = locked(&self.queue);
        if queue.activated_at.elapsed() >= self.lock.config.term() {
            queue.activated_at = Instant::now();
            let oldest = queue.entries.activate_oldest();
            drop(queue);
            oldest.into_iter().for_each(Waker::wake);
        }
    }

    /// Makes the others rely on this waiter for longer than it takes between two steps.
    fn extend(&self, deadline: &mut Instant) {
        *deadline = (Instant::now() + self.lock.config.term() / 2).max(*deadline);
    }

    /// Returns how much longer to rely on the others. Tenure's thread never stops stepping them.
    fn time_until(&self, deadline: Instant) -> Option<Duration> {
        if self.lock.store.uses_background_thread() {
            return Some(Duration::MAX);
        }
        Some(deadline.saturating_duration_since(Instant::now())).filter(|left| !left.is_zero())
    }

    /// Updates the outcomes, wakes those who do not ask if there is news, and returns the version.
    fn share(&self, update: impl FnOnce(&mut Queue)) -> u64 {
        let mut queue = locked(&self.queue);
        let before = queue.outcomes.version;
        update(&mut queue);
        let version = queue.outcomes.version;
        let waiting = if version == before { Vec::new() } else { queue.window.waiting() };
        drop(queue);
        waiting.into_iter().for_each(Waker::wake);
        version
    }

    fn leave(&mut self) {
        let mut queue = locked(&self.queue);
        let next = match mem::replace(&mut self.stage, Stage::Outside) {
            Stage::Outside | Stage::Expiring => return,
            Stage::Behind(id) => queue.window.leave(id),
            Stage::Asking { id, .. } => {
                queue.hand_offs.first_left();
                queue.window.leave(id)
            }
            Stage::Enqueued { id, .. } => queue.entries.remove(id),
        };
        drop(queue);
        self.missed_claim = false;
        next.into_iter().for_each(Waker::wake);
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        if !self.queue.generation.is_inherited() {
            self.leave();
        }
    }
}

fn has_queue(lock: &LockContext) -> bool {
    lock.config.waiting() == Waiting::Queue
}
