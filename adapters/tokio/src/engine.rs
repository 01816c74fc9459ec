use std::{
    cell::Cell,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    task::{Context, Poll, Waker},
    time::Duration,
};

use tenure_core::{
    Basis, DenyReason, Event, Held, Input, Instant, LossReason, Nonce, OpId, Reply, RequestKind,
    Token, Wait,
};
use tenure_store::{Notices, StoreError};
use tokio::{
    runtime::{self, Handle},
    sync::watch,
    time,
};

use crate::{
    AcquireError, Contended, Status, TokenWentBack,
    inbox::Inbox,
    lock::Setup,
    machine::{Answered, Asking, Machine, Request, Said},
    metrics,
    nap::{nap, together},
    status::Voice,
};

/// One machine with its requests under way: one acquire, and all that comes of it.
///
/// Whoever calls it holds the lock that guards it, and it reads the clock itself, so no reading is
/// older than the one before it.
pub(crate) struct Engine {
    setup: Arc<Setup>,
    voice: Arc<Voice>,
    machine: Machine,
    exchanges: Vec<Exchange>,
    inbox: Arc<Inbox>,
    notices: Notices,
    timer: Option<Timer>,
    /// When to look again, on the lock's clock, and how long that was from when it was settled.
    alarm: Option<Instant>,
    nap: Option<Duration>,
    /// Counts who drives: of two drivers, only the latest does.
    shift: u64,
    /// Whoever drives sends renewals together with those of other leases.
    gathers: bool,
    /// One that is to be sent so.
    due: Option<Due>,
    /// Somebody wants to know of every renewal.
    watched: bool,
    outcome: Option<Result<Token, DenyReason>>,
    token: Option<Token>,
    released: Option<bool>,
    /// Neither held nor waited for any more.
    ended: bool,
    /// Somebody else has it, so nothing is left to end by its term.
    refused: bool,
    /// Nothing is owed to the store any more, but for what came late.
    closed: bool,
    /// The machine has something to do yet, if only after a pause.
    busy: bool,
    contended: Option<Contended>,
    /// The attempt that it was last heard of for, where many nodes tell.
    contended_attempt: Option<Nonce>,
    last_error: Option<StoreError>,
}

/// With the runtime that it was made in: in another it may never end.
type Timer = (runtime::Id, Pin<Box<time::Sleep>>);

thread_local! {
    /// Of an acquire that is over. To set a new one wakes the runtime's driver.
    static SPARE_TIMER: Cell<Option<Timer>> = const { Cell::new(None) };
}

/// A request under way.
struct Exchange {
    op: OpId,
    request: Request,
    respond_by: Instant,
    /// How long it is listened to where the caller's limit came first. The release may overtake it, and then only its
    /// answer tells that there is something to give back (S7).
    heard_until: Option<Instant>,
    /// `None`: whoever took it along [brings](Engine::bring) the answer.
    future: Option<Asking>,
}

/// A renewal to be taken along.
pub(crate) struct Due {
    pub(crate) op: OpId,
    pub(crate) nonce: Nonce,
    pub(crate) term: Duration,
    pub(crate) time_left: Duration,
}

impl Engine {
    /// An engine that acquires. Nothing is sent before it is polled.
    pub(crate) fn new(
        setup: Arc<Setup>,
        entropy: [u8; 16],
        wait: Wait,
        value: Option<Arc<[u8]>>,
    ) -> Self {
        let inbox = Arc::new(Inbox::default());
        let notices = Notices::new({
            let inbox = Arc::clone(&inbox);
            move |notice| inbox.deliver(notice)
        });
        let mut machine = Machine::new(&setup, next_instance(), value);
        machine.handle(setup.now(), Input::Acquire { entropy, wait });
        let timer = SPARE_TIMER.try_with(Cell::take).ok().flatten();
        Self {
            setup,
            voice: Arc::new(Voice::new()),
            machine,
            exchanges: Vec::new(),
            inbox,
            notices,
            timer,
            alarm: None,
            nap: None,
            shift: 0,
            gathers: false,
            due: None,
            watched: false,
            outcome: None,
            token: None,
            released: None,
            ended: false,
            refused: false,
            closed: false,
            busy: true,
            contended: None,
            contended_attempt: None,
            last_error: None,
        }
    }

    /// Does all that can be done now until `ready` finds something, or else has `cx` woken when there
    /// is more. What was found first may leave requests behind that only the next poll sends.
    pub(crate) fn poll<T>(
        &mut self,
        cx: &mut Context<'_>,
        mut ready: impl FnMut(&mut Self) -> Option<T>,
    ) -> Poll<T> {
        self.listen(cx.waker());
        loop {
            let found = self.poll_awake(cx, &mut ready);
            if found.is_ready() || !self.sleep(cx) {
                return found;
            }
        }
    }

    /// As [`poll`](Self::poll), but for whoever [listens](Self::listen), and minds the time
    /// [to look again](Self::nap) itself.
    pub(crate) fn poll_awake<T>(
        &mut self,
        cx: &mut Context<'_>,
        ready: &mut impl FnMut(&mut Self) -> Option<T>,
    ) -> Poll<T> {
        self.receive(cx);
        loop {
            let now = self.setup.now();
            self.notice_late_tick(now);
            let due = self.drain(now);
            if let Some(found) = ready(self) {
                return Poll::Ready(found);
            }
            if !self.receive(cx) {
                self.settle_down(now, self.outlived(due));
                return Poll::Pending;
            }
        }
    }

    /// Has `waker` woken when the store says something unasked.
    pub(crate) fn listen(&self, waker: &Waker) {
        self.inbox.listen(waker);
    }

    /// How long from the end of the last poll it is to look again.
    pub(crate) const fn nap(&self) -> Option<Duration> {
        self.nap
    }

    /// Gives up what is held or waited for. Held no more from here on; the release goes out with the
    /// next poll, after the work was told to end (S28).
    pub(crate) fn give_up(&mut self) {
        self.machine.handle(self.setup.now(), Input::Release);
        self.ended = true;
        self.voice.end_work();
    }

    /// Has a leader show another value. It goes out with the next poll.
    pub(crate) fn proclaim(&mut self, value: Arc<[u8]>) {
        self.machine.proclaim(self.setup.now(), value);
    }

    /// Wakes whoever drives.
    pub(crate) fn wake(&self) {
        self.inbox.wake();
    }

    pub(crate) fn held(&self) -> Option<Held> {
        self.machine.held(self.setup.now())
    }

    /// Why the lease is not held any more, where only the clock says so yet: the task that renews
    /// has not had its turn, or is gone with its runtime.
    pub(crate) fn loss(&self) -> Option<LossReason> {
        let now = self.setup.now();
        if self.machine.held(now).is_some() {
            return None;
        }
        match self.machine.foresee(now) {
            Said::Event(Event::Lost { reason }) => Some(reason),
            Said::Event(_) | Said::Request { .. } | Said::Wait(_) => Some(LossReason::Expired),
        }
    }

    /// What is left to the deadline, where there is one.
    pub(crate) fn remaining(&self) -> Option<Duration> {
        let now = self.setup.now();
        Some(self.deadline(now)?.saturating_since(now))
    }

    /// Whether the lease was granted, as soon as that is known; once.
    pub(crate) fn take_outcome(&mut self) -> Option<Result<Token, DenyReason>> {
        self.outcome.take()
    }

    /// Whether the store acknowledged the release, as soon as that is known.
    pub(crate) fn released(&self) -> Option<bool> {
        self.released.or_else(|| self.closed.then_some(false))
    }

    /// Nothing is owed to the store, and nothing is under way.
    pub(crate) fn finished(&self) -> bool {
        self.closed && !self.busy && self.exchanges.is_empty()
    }

    /// Puts a denial in words, with what the store said last.
    pub(crate) fn explain(&mut self, reason: DenyReason) -> AcquireError {
        match (reason, self.contended, self.last_error.take()) {
            (DenyReason::Busy, contended, _) => AcquireError::Busy(contended.unwrap_or_default()),
            (DenyReason::TooLate, ..) => AcquireError::TooLate,
            (DenyReason::SessionLost, ..) => AcquireError::SessionLost,
            (DenyReason::ClockWentBack, ..) => AcquireError::ClockWentBack,
            (DenyReason::Failed(_), _, Some(error)) => AcquireError::Failed(error),
            (DenyReason::Failed(failure), _, None) => {
                AcquireError::Failed(StoreError::new(failure, "it did not answer in time"))
            }
            (other, ..) => AcquireError::Failed(StoreError::not_sent(format!("denied: {other:?}"))),
        }
    }

    pub(crate) const fn setup(&self) -> &Arc<Setup> {
        &self.setup
    }

    pub(crate) fn shared(&self) -> (Arc<Setup>, Arc<Voice>) {
        (Arc::clone(&self.setup), Arc::clone(&self.voice))
    }

    pub(crate) const fn shift(&self) -> u64 {
        self.shift
    }

    /// Begins the next driver's shift, and ends the one before.
    pub(crate) fn next_shift(&mut self) -> u64 {
        self.gathers = false;
        self.shift = self.shift.wrapping_add(1);
        self.shift
    }

    /// From now on this driver takes renewals along, after each poll, where the store renews many at once.
    pub(crate) fn gather(&mut self) {
        self.gathers = self.setup.renewals.is_some();
    }

    /// The renewal to take along.
    pub(crate) fn take_due(&mut self) -> Option<Due> {
        self.due.take()
    }

    /// Brings the answer to a renewal that was taken along. The next poll sees what comes of it.
    pub(crate) fn bring(&mut self, op: OpId, answer: Result<Reply, StoreError>) {
        // Nobody waits for one that came too late.
        if let Some(index) = self.exchanges.iter().position(|exchange| exchange.op == op) {
            let Exchange { request, .. } = self.exchanges.remove(index);
            self.answer(op, &request, answer.map(|reply| Answered::Store(reply.into())));
        }
    }

    /// Whoever drives from now on has a timer of its own.
    pub(crate) fn forget_timer(&mut self) {
        self.timer = None;
    }

    /// The status, told anew after each renewal from now on.
    pub(crate) fn watch(&mut self) -> watch::Receiver<Status> {
        self.watched = true;
        self.tell_basis(self.setup.now());
        self.voice.subscribe()
    }
}

impl Engine {
    /// Takes everything out of the machine. Gives the instant at which it wants to be called again.
    fn drain(&mut self, now: Instant) -> Option<Instant> {
        self.machine.handle(now, Input::Tick);
        self.time_out(now);
        let due = loop {
            match self.machine.poll() {
                Said::Event(event) => self.tell(event),
                Said::Request { op, request, respond_by } => {
                    self.start(now, op, request, respond_by);
                }
                Said::Wait(due) => break due,
            }
        };
        if self.watched {
            self.tell_basis(now);
        }
        self.hang_up();
        self.busy = due.is_some();
        due
    }

    fn tell_basis(&self, now: Instant) {
        if let Some(held) = self.machine.held(now) {
            self.voice.tell_basis(held.basis);
        }
    }

    /// Drops the requests that the machine has just taken for unanswered, unless they are still listened to.
    fn time_out(&mut self, now: Instant) {
        let overdue = |exchange: &mut Exchange| exchange.respond_by <= now;
        let silent: Vec<Exchange> = self.exchanges.extract_if(.., overdue).collect();
        for exchange in silent {
            self.note_failure(&exchange.request, StoreError::unknown("it did not answer in time"));
            if let Some(respond_by) = exchange.heard_until.filter(|until| *until > now) {
                self.exchanges.push(Exchange { respond_by, ..exchange });
            }
        }
    }

    /// Drops the requests whose answers are of no use any more. A late renewal changes nothing, and
    /// may stand in the release's way. A late grant must be released, so its answer is waited for:
    /// without end (a request that blocks in the store) only as long as something is owed.
    fn hang_up(&mut self) {
        let (ended, closed) = (self.ended, self.closed);
        self.exchanges.retain(|Exchange { request, respond_by, .. }| {
            let endless = *respond_by == Instant::NEVER;
            !(request.grants_nothing() && ended || endless && closed)
        });
    }

    fn start(&mut self, now: Instant, op: OpId, request: Request, respond_by: Instant) {
        if let Request::Store(RequestKind::Unwatch { nonce }) = request {
            // A watch that is still being set up would stand after this, and nobody would end it.
            let watch = RequestKind::Watch { nonce };
            self.exchanges
                .retain(|other| !matches!(other.request, Request::Store(kind) if kind == watch));
        }
        let time_left = (respond_by != Instant::NEVER).then(|| respond_by.saturating_since(now));
        let future = match (&request, time_left) {
            (&Request::Store(RequestKind::Renew { nonce, term }), Some(time_left))
                if self.gathers =>
            {
                self.due = Some(Due { op, nonce, term, time_left });
                None
            }
            _ => Some(request.clone().send(&self.setup, &self.notices, time_left)),
        };
        let full_time = request.full_time(self.setup.config.attempt_timeout());
        let heard_until = full_time.and_then(|time| now.checked_add(time));
        self.exchanges.push(Exchange { op, request, respond_by, heard_until, future });
    }

    /// Hands the machine what has come in. Whether anything had.
    fn receive(&mut self, cx: &mut Context<'_>) -> bool {
        let mut received = false;
        while let Some(notice) = self.inbox.take() {
            self.machine.handle(self.setup.now(), notice);
            received = true;
        }
        for _ in 0..self.exchanges.len() {
            // Out of the list while it is polled: a future that panics is never polled again.
            let mut exchange = self.exchanges.remove(0);
            let polled = exchange.future.as_mut().map(|future| future.as_mut().poll(cx));
            if let Some(Poll::Ready(answer)) = polled {
                self.answer(exchange.op, &exchange.request, answer);
                received = true;
            } else {
                self.exchanges.push(exchange);
            }
        }
        received
    }

    fn answer(&mut self, op: OpId, request: &Request, answer: Result<Answered, StoreError>) {
        let now = self.setup.now();
        match answer.and_then(|answered| answered.on_the_clock(now)) {
            Ok(answered) => {
                self.note_contention(request, &answered);
                let before = self.deadline(now);
                self.machine.reply(now, op, answered);
                if let (Some(before), Some(after)) = (before, self.deadline(now))
                    && after > before
                {
                    metrics::renewed(before.saturating_since(now));
                }
            }
            Err(error) => {
                self.machine.handle(now, Input::Failed { op, failure: error.failure() });
                self.note_failure(request, error);
            }
        }
    }

    fn note_failure(&mut self, request: &Request, error: StoreError) {
        let lock = &self.setup.name;
        // Of a renewal that fails, `AtRisk` tells; of anything else, nothing would.
        let told = self.token.is_some() && !matches!(request, Request::Proclaim { .. });
        if request.asks_for_lease() && !self.ended {
            self.setup.failed(&error);
        }
        let request = request.verb();
        if self.last_error.is_none() && !told && !self.ended {
            tracing::warn!(%lock, request, %error, "the store gives no answer");
        } else {
            tracing::debug!(%lock, request, %error, "request failed");
        }
        self.last_error = Some(error);
    }

    fn note_contention(&mut self, request: &Request, answered: &Answered) {
        // A quorum's node that was away may have another holder, who has no majority.
        let wanted = self.token.is_none() && !self.ended;
        let Some(contended) = answered.contended().filter(|_| wanted) else { return };
        let again = self.contended.replace(contended).is_some();
        if !again {
            metrics::contended();
        }
        // Many nodes may say so of one attempt.
        let attempt = request.attempt();
        if attempt.is_none() || self.contended_attempt != attempt {
            self.contended_attempt = attempt;
            self.setup.contended(contended);
        }
    }

    /// The machine closes without the answers that it has no use for. They are waited for no longer than any.
    fn outlived(&self, due: Option<Instant>) -> Option<Instant> {
        if !self.closed {
            return due;
        }
        self.exchanges.iter().map(|exchange| exchange.respond_by).chain(due).min()
    }

    /// Decides when to look again: at `due`, or part of the way.
    fn settle_down(&mut self, now: Instant, due: Option<Instant>) {
        let Some(due) = due else {
            (self.alarm, self.nap) = (None, None);
            return;
        };
        let deadline = self.deadline(now);
        let remaining = deadline.map(|deadline| deadline.saturating_since(now));
        let nap = nap(due.saturating_since(now), remaining);
        let left = |alarm| match deadline {
            Some(deadline) => {
                deadline.saturating_since(alarm).saturating_sub(self.setup.config.grace())
            }
            None => due.saturating_since(alarm),
        };
        let alarm = now.checked_add(nap).map(|alarm| together(alarm, left(alarm)));
        self.nap = Some(alarm.map_or(nap, |alarm| alarm.saturating_since(now)));
        self.alarm = alarm;
    }

    /// Whether it is time to look again already.
    fn sleep(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(nap) = self.nap else { return false };
        let end = time::Instant::now() + nap;
        let here = Handle::current().id();
        self.timer.take_if(|(made_in, _)| *made_in != here);
        let (_, timer) = self.timer.get_or_insert_with(|| (here, Box::pin(time::sleep_until(end))));
        // One that ends too soon is left: that costs a turn of the task, and most leases are given back before.
        // Put off, it would have to be brought forward again, which wakes the runtime's driver.
        if end < timer.deadline() || timer.is_elapsed() {
            timer.as_mut().reset(end);
        }
        timer.as_mut().poll(cx).is_ready()
    }

    fn notice_late_tick(&mut self, now: Instant) {
        const LATE: Duration = Duration::from_millis(100);
        if let Some(alarm) = self.alarm.take_if(|alarm| *alarm <= now)
            && now.saturating_since(alarm) > LATE
        {
            metrics::late_tick();
        }
    }

    /// The deadline of the lease that is held, where there is one.
    fn deadline(&self, now: Instant) -> Option<Instant> {
        if let Basis::Term { until } = self.machine.held(now)?.basis { Some(until) } else { None }
    }

    fn tell(&mut self, event: Event) {
        let lock = &self.setup.name;
        let token = self.token.map(Token::get);
        let error = self.last_error.as_ref().map(tracing::field::display);
        self.ended |= matches!(event, Event::Lost { .. } | Event::Denied { .. });
        match event {
            Event::Acquired { token, basis } => {
                tracing::debug!(%lock, %token, "lease acquired");
                metrics::acquired();
                self.setup.remember(token);
                self.last_error = None;
                self.token = Some(token);
                self.outcome = Some(Ok(token));
                self.voice.tell(Status::Held { basis });
            }
            Event::AtRisk => {
                tracing::warn!(%lock, token, error, "renewal failed");
                self.voice.tell(Status::AtRisk);
            }
            Event::Recovered { basis } => {
                tracing::info!(%lock, token, "lease renewed after a failure");
                metrics::near_miss();
                self.last_error = None;
                self.voice.tell(Status::Held { basis });
            }
            Event::Stopping { until } => {
                tracing::warn!(%lock, token, error, "lease cannot be renewed, stopping");
                self.voice.tell(Status::Stopping { until });
            }
            Event::Lost { reason } if self.token.is_none() => {
                // It was granted and lost between two polls: nobody has seen it.
                self.outcome = Some(Err(denial(reason)));
            }
            Event::Lost { reason } => {
                let cause = cause(reason);
                tracing::error!(%lock, token, cause, error, "lease lost");
                metrics::lost(cause);
                self.voice.tell(Status::Lost { reason });
            }
            Event::Released { confirmed } => {
                tracing::debug!(%lock, token, confirmed, "lease released");
                self.released = Some(confirmed);
                self.voice.tell(Status::Released);
            }
            Event::Denied { reason } => {
                tracing::debug!(%lock, ?reason, error, "lease denied");
                self.refused = reason == DenyReason::Busy;
                self.outcome = Some(Err(reason));
            }
            Event::TokenWentBack { seen, got } => {
                tracing::warn!(%lock, %seen, %got, "token went back: the store lost its memory");
                self.voice.tell_token_went_back(TokenWentBack { seen, got });
            }
            Event::Closed => self.closed = true,
            other => tracing::debug!(%lock, token, event = ?other, "event"),
        }
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.voice.end_work();
        if let Some(timer) = self.timer.take() {
            // Unless the thread ends.
            let _ = SPARE_TIMER.try_with(|spare| spare.set(Some(timer)));
        }
        if !self.finished() && !self.refused {
            let (lock, token) = (&self.setup.name, self.token.map(Token::get));
            tracing::warn!(%lock, token, "no runtime to release the lease: it ends by its term");
        }
    }
}

/// A number that no other machine of this process has.
pub(crate) fn next_instance() -> u32 {
    static NEXT: AtomicU32 = AtomicU32::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// A loss, to someone who was never told of the grant.
const fn denial(reason: LossReason) -> DenyReason {
    match reason {
        LossReason::SessionLost | LossReason::SessionUnknown => DenyReason::SessionLost,
        LossReason::ClockWentBack => DenyReason::ClockWentBack,
        LossReason::Expired | LossReason::Gone | _ => DenyReason::TooLate,
    }
}

const fn cause(reason: LossReason) -> &'static str {
    match reason {
        LossReason::Expired => "expired",
        LossReason::Gone => "gone",
        LossReason::SessionLost => "session_lost",
        LossReason::SessionUnknown => "session_unknown",
        LossReason::ClockWentBack => "clock_went_back",
        _ => "other",
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;
    use crate::{Lock, background::tests::Silent};

    #[tokio::test]
    async fn the_next_acquire_takes_over_the_timer_of_the_last() {
        let lock = Lock::new(Silent::new(), "lock").unwrap();
        let mut engine = lock.engine([0; 16], Wait::Forever, None);
        assert!(engine.timer.is_none());
        let polled = engine.poll(&mut Context::from_waker(Waker::noop()), |_| None::<()>);
        assert!(polled.is_pending() && engine.timer.is_some());
        drop(engine);
        assert!(lock.engine([1; 16], Wait::Forever, None).timer.is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_timer_is_moved_only_where_it_would_be_late_or_has_ended() {
        let lock = Lock::new(Silent::new(), "lock").unwrap();
        let (mut engine, begun) = (lock.engine([0; 16], Wait::Forever, None), time::Instant::now());
        let mut ends = |nap: Option<u64>| {
            engine.nap = nap.map(Duration::from_millis);
            assert!(!engine.sleep(&mut Context::from_waker(Waker::noop())));
            (engine.timer.as_ref().unwrap().1.deadline() - begun).as_millis()
        };
        assert_eq!([Some(500), Some(900), None, Some(200)].map(&mut ends), [500, 500, 500, 200]);
        time::sleep(Duration::from_millis(300)).await;
        assert_eq!(ends(Some(900)), 1_200);
    }
}
