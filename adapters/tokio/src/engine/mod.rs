//! One machine together with its requests. The engine has no task and no timer of its own.

mod detach;
mod history;
mod in_flight;
mod local_queue;
mod metrics;
mod publisher;
mod telemetry;

use std::{
    future::ready,
    sync::Arc,
    task::Context,
    time::{Duration, SystemTime},
};

use tenure_core::{
    DenyReason, Event, Held, Input, Instant, LossReason, Nonce, OpId, Reply, RequestKind,
    TimeLimit, Token, Wait,
};
use tenure_store::{ErrorKind, Notices, StoreError};

use self::{
    history::History,
    in_flight::{Entry, InFlight},
    local_queue::Announced,
    publisher::StatusPublisher,
};
use crate::{
    context::{Contended, LockContext},
    error::AcquireError,
    local_queue::Mode,
    machine::{self, Machine, Output, Stopped},
    request::{self, Request, Response},
    sleep,
    status::{Released, Status, Stopping, TokenWentBack},
};

/// How often one step alternates between the machine and the store. It bounds the work of a step
/// when a store answers without ever waiting.
const MAX_ROUNDS: usize = 16;

/// One acquire, from its first request until the store has been cleaned up.
///
/// It reads the clock itself, under the mutex that guards it, so its readings are in order.
pub(crate) struct Engine {
    context: Arc<LockContext>,
    machine: Box<dyn Machine>,
    in_flight: InFlight,
    publisher: StatusPublisher,
    history: Option<Box<History>>,
    token: Option<Token>,
    phase: Phase,
    /// Whether the store acknowledged the release, once that is known.
    released: Option<bool>,
    /// When the last step asked for the next one, or `NEVER`.
    alarm: Instant,
    /// Whether a detach waits for a renewal.
    detaching: bool,
    /// Whether the lease is held for a job with a period, and so cannot be detached.
    pub(crate) has_period: bool,
    usage: Usage,
    announced: Announced,
    /// How the first step joins the local queue.
    joins_as: Option<Mode>,
}

/// What closing the store does to an active lease.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    /// No work relies on the lease yet, so it is released.
    Acquiring,
    /// Work may be running, so the lease is left to expire.
    InUse,
    /// The work has ended, and the lease is released once that is recorded. Closing waits for it.
    Recording,
    /// The store was closed before the caller had the lease.
    Cancelled,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// Waiting for the lease, or holding it.
    Active,
    /// The lease was released, lost or denied, and the store may need cleaning up.
    Ended,
    /// The cleanup is done, unless a late response requires more.
    Closed,
}

/// A point in an acquire that a caller can wait for.
#[derive(Clone, Copy)]
pub(crate) enum Milestone {
    /// As `Decided`, or the store reported another holder.
    Answered,
    /// The lease was granted or denied.
    Decided,
    /// The store acknowledged the release, or the lease has expired.
    Released,
    /// As `Released`, but without waiting for a store whose failures have already cost the lease.
    /// If the lease was never granted, no late grant can arrive any more.
    CleanedUp,
}

/// The source of what a store reports between responses: wake-ups and ended sessions.
pub(crate) trait Inbox {
    /// Returns the channel to give to the store.
    fn notices(&self) -> Notices;

    /// Returns the notices that have arrived. Repeated notices count once.
    fn take_notices(&self) -> impl Iterator<Item = Input>;
}

/// What the caller of [`Engine::step`] must do next.
#[derive(Default)]
pub(crate) struct Step {
    /// Step again after this long, at the latest.
    pub(crate) sleep: Option<Duration>,
    /// Send this renewal, and pass its result to [`Engine::renewed`].
    pub(crate) renewal: Option<DueRenewal>,
}

/// A renewal to be sent in a batch.
pub(crate) struct DueRenewal {
    pub(crate) op: OpId,
    pub(crate) nonce: Nonce,
    pub(crate) term: Duration,
    pub(crate) time_left: Duration,
}

/// Inputs.
impl Engine {
    /// Starts an acquire, or a campaign if there is a `value`. Nothing is sent before the first step.
    pub(crate) fn new(
        context: Arc<LockContext>,
        entropy: [u8; 16],
        wait: Wait,
        value: Option<Arc<[u8]>>,
    ) -> Self {
        let mut machine = machine::new(&context, value);
        let now = context.now();
        machine.handle(now, Input::Acquire { entropy, wait });
        let history = match wait {
            Wait::Until(end) if end > now => {
                Some(Box::new(History { until: Some(end), ..History::default() }))
            }
            Wait::Until(_) | Wait::Once | Wait::Forever | _ => None,
        };
        Self {
            context,
            machine,
            in_flight: InFlight::default(),
            publisher: StatusPublisher::new(),
            history,
            token: None,
            phase: Phase::Active,
            released: None,
            alarm: Instant::NEVER,
            detaching: false,
            has_period: false,
            usage: Usage::Acquiring,
            announced: Announced::Never,
            joins_as: None,
        }
    }

    /// Continues a wait in which the store has reported another holder.
    pub(crate) fn assume_busy(&mut self) {
        let history = self.history.get_or_insert_default();
        history.found_busy = history.last_error.is_none();
    }

    /// Does what can be done now. `cx` is woken when the store has a response. With `batch`,
    /// renewals are returned instead of sent, if the store can renew many leases at once.
    pub(crate) fn step(&mut self, cx: &mut Context<'_>, inbox: &impl Inbox, batch: bool) -> Step {
        let mut step = Step::default();
        if self.context.store.is_closed() {
            self.close();
        }
        if let Some(waiting) = self.wait_for_turn(cx) {
            return waiting;
        }
        self.receive(cx, inbox);
        for round in 1..=MAX_ROUNDS {
            let now = self.context.now();
            self.count_late_tick(now);
            self.machine.handle(now, Input::Tick);
            self.time_out(now);
            let mut sent = false;
            let due = loop {
                match self.machine.poll() {
                    Output::Event(event) => self.apply(event),
                    Output::Request { op, request, respond_by } => {
                        let entry = self.entry(now, op, request, respond_by);
                        sent |= self.send(now, entry, inbox, batch.then_some(&mut step.renewal));
                    }
                    Output::Wait(due) => break due,
                }
            };
            self.in_flight.drop_useless(self.phase >= Phase::Ended, self.phase == Phase::Closed);
            if !sent || !self.receive(cx, inbox) {
                step.sleep = self.plan_sleep(now, due);
                break;
            }
            if round == MAX_ROUNDS {
                self.alarm = now;
                cx.waker().wake_by_ref();
            }
        }
        self.wake_detach();
        self.announce_end();
        step
    }

    /// Stops holding or waiting. The work is told at once, and the release is sent by the next step
    /// (S28).
    pub(crate) fn give_up(&mut self) {
        self.machine.handle(self.context.now(), Input::Release);
        self.phase = self.phase.max(Phase::Ended);
        self.publisher.end_work();
    }

    /// Gives the stop signal if it is due by the clock, even if a step is overdue, and returns it.
    pub(crate) fn signal_stop_if_due(&mut self) -> Option<Stopping> {
        self.stopping().inspect(|_| self.publisher.signal_stop())
    }

    /// Ends an active lease or wait, because its store is being closed.
    pub(crate) fn close(&mut self) {
        const LOST: LossReason = LossReason::Closed;
        if self.phase != Phase::Active || self.usage == Usage::Recording {
            return;
        }
        if self.usage == Usage::InUse {
            self.stop_machine();
            self.apply(Event::Lost { reason: LOST });
        } else {
            self.usage = Usage::Cancelled;
            self.publisher.publish(Status::Lost { reason: LOST });
            self.give_up();
        }
    }

    /// Like [`close`](Self::close), and leaves whatever is unfinished to expire.
    pub(crate) fn disconnect(&mut self) {
        if self.usage == Usage::Recording {
            self.usage = Usage::InUse;
        }
        self.close();
        self.stop_machine();
        self.publisher.publish(Status::Released);
    }

    /// Returns `false`, and changes nothing, if closing the store has already cancelled the acquire.
    pub(crate) fn set_usage(&mut self, usage: Usage) -> bool {
        if self.usage != Usage::Cancelled {
            self.usage = usage;
        }
        self.usage == usage
    }

    /// Replaces a leader's value. The next step sends it.
    pub(crate) fn proclaim(&mut self, value: Arc<[u8]>) {
        self.machine.proclaim(self.context.now(), value);
    }

    /// Starts or pauses the time limit, if there is one.
    pub(crate) fn adjust_time_limit(&mut self, adjust: fn(&mut TimeLimit, Instant)) {
        let now = self.context.now();
        if let Some(limit) = self.machine.time_limit() {
            adjust(limit, now);
        }
        if let Some(held) = self.machine.held(now) {
            self.publisher.publish_basis(held.basis);
        }
    }

    /// Passes notices to the machine, and returns whether there were any.
    pub(crate) fn receive_notices(&mut self, inbox: &impl Inbox) -> bool {
        let mut received = false;
        for notice in inbox.take_notices() {
            self.machine.handle(self.context.now(), notice);
            if let Some(waiter) = self.waiter() {
                waiter.woken();
            }
            received = true;
        }
        received
    }

    /// Applies the result of a batched renewal, unless it has timed out.
    pub(crate) fn renewed(&mut self, op: OpId, result: Result<Reply, StoreError>) {
        if let Some(entry) = self.in_flight.remove(op) {
            self.respond(&entry, result.map(|reply| Response::Store(reply.into())));
        }
    }
}

/// Queries. Those about validity read the clock, so they are correct even if a step is overdue.
impl Engine {
    pub(crate) fn held(&self) -> Option<Held> {
        self.machine.held(self.context.now())
    }

    pub(crate) fn remaining(&self) -> Option<Duration> {
        let now = self.context.now();
        Some(self.machine.deadline(now)?.saturating_since(now))
    }

    /// Returns why the lease was lost, or `None` if it is held or was released.
    pub(crate) fn loss(&self) -> Option<LossReason> {
        if let Status::Lost { reason } = self.publisher.status() {
            return Some(reason);
        }
        let now = self.context.now();
        if self.machine.held(now).is_some() {
            return None;
        }
        let unexplained = (self.phase == Phase::Active).then_some(LossReason::Expired);
        self.machine.pending_loss(now).or(unexplained)
    }

    /// Returns the time left if the grace period has begun or the lease is lost.
    fn stopping(&self) -> Option<Stopping> {
        // Read first, so that a deadline that passes in between is seen as a loss.
        let remaining = self.remaining();
        if self.loss().is_some() {
            return Some(Stopping { remaining: Duration::ZERO });
        }
        // A session lock has no deadline until it is warned.
        if let Status::Stopping { until } = self.publisher.status() {
            return Some(Stopping { remaining: until.saturating_since(self.context.now()) });
        }
        let remaining = remaining.filter(|remaining| *remaining <= self.context.config.grace())?;
        Some(Stopping { remaining })
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.phase >= Phase::Ended
    }

    pub(crate) fn has_reached(&self, milestone: Milestone) -> bool {
        let released = self.released.is_some() || self.phase == Phase::Closed;
        match milestone {
            Milestone::Answered => {
                let refused = self.history.as_ref().is_some_and(|it| it.was_refused);
                refused || self.has_reached(Milestone::Decided)
            }
            Milestone::Decided => {
                self.token.is_some() || self.denial().is_some() || self.usage == Usage::Cancelled
            }
            Milestone::Released => released,
            Milestone::CleanedUp if self.token.is_none() => self.is_finished(),
            Milestone::CleanedUp => {
                // At the time limit the store still has the lease, whatever has failed.
                let lost = matches!(
                    self.publisher.status(),
                    Status::Lost { reason } if reason != LossReason::TimeLimit
                );
                released || lost && self.last_error().is_some()
            }
        }
    }

    /// Returns whether no further step is needed.
    pub(crate) fn is_finished(&self) -> bool {
        self.phase == Phase::Closed && self.alarm == Instant::NEVER && self.in_flight.is_empty()
    }

    /// Returns the grant or the denial, after [`Milestone::Decided`].
    pub(crate) fn take_outcome(&mut self) -> Option<Result<Token, AcquireError>> {
        if self.usage == Usage::Cancelled {
            return Some(Err(AcquireError::Failed(request::closed())));
        }
        self.token.map(Ok).or_else(|| self.history.as_mut()?.take_denial().map(Err))
    }

    pub(crate) fn release_outcome(&self) -> Released {
        let found_gone = self.machine.release_found_gone();
        Released { confirmed: self.released == Some(true) && !found_gone, found_gone }
    }

    pub(crate) fn token_went_back(&self) -> Option<TokenWentBack> {
        self.history.as_ref()?.token_went_back
    }

    pub(crate) fn grant(&mut self, now: SystemTime) -> Option<(Nonce, Token, SystemTime)> {
        let history = self.history.as_mut()?;
        Some((history.nonce?, self.token?, *history.since.get_or_insert(now)))
    }

    pub(crate) const fn publisher(&mut self) -> &mut StatusPublisher {
        &mut self.publisher
    }

    fn denial(&self) -> Option<DenyReason> {
        self.history.as_ref()?.denial
    }

    fn last_error(&self) -> Option<&StoreError> {
        self.history.as_ref()?.last_error.as_ref()
    }
}

/// The parts of a step.
impl Engine {
    /// Passes notices and responses to the machine, and returns whether there were any.
    fn receive(&mut self, cx: &mut Context<'_>, inbox: &impl Inbox) -> bool {
        let mut received = self.receive_notices(inbox);
        let mut next = 0;
        while let Some((entry, response)) = self.in_flight.poll_next(&mut next, cx) {
            self.respond(&entry, response);
            received = true;
        }
        received
    }

    fn entry(&self, now: Instant, op: OpId, request: Request, respond_by: Instant) -> Entry {
        let full_timeout = request.full_timeout(self.context.config.attempt_timeout());
        let listen_until = full_timeout.and_then(|timeout| now.checked_add(timeout));
        Entry { op, request, sent: now, respond_by, listen_until, future: None }
    }

    /// Starts a request, or puts a renewal into `batch`. Returns whether there is a future to poll.
    fn send(
        &mut self,
        now: Instant,
        mut entry: Entry,
        inbox: &impl Inbox,
        batch: Option<&mut Option<DueRenewal>>,
    ) -> bool {
        if let Some(answer) = self.waiter().and_then(|it| it.answer(&entry.request)) {
            self.in_flight.add(Entry { future: Some(Box::pin(ready(answer))), ..entry });
            return true;
        }
        let Entry { op, respond_by, .. } = entry;
        telemetry::request_sent(&self.context.name, entry.request.name());
        let time_left = (respond_by != Instant::NEVER).then(|| respond_by.saturating_since(now));
        if let (Request::Store(RequestKind::Renew { nonce, term }), Some(batch), Some(time_left)) =
            (&entry.request, batch, time_left)
            // A waiter renews its queue entry, which a batch cannot do.
            && self.token.is_some()
            && self.context.store.renewals().is_some()
        {
            *batch = Some(DueRenewal { op, nonce: *nonce, term: *term, time_left });
        } else {
            let send = entry.request.send(&self.context, inbox.notices(), time_left);
            entry.future = Some(match self.waiter() {
                Some(waiter) => waiter.pace(&entry.request, send),
                None => send,
            });
        }
        let has_future = entry.future.is_some();
        self.in_flight.add(entry);
        has_future
    }

    /// Tells the machine first and calls the lock's callbacks last, because they may panic.
    fn respond(&mut self, entry: &Entry, response: Result<Response, StoreError>) {
        let (now, op) = (self.context.now(), entry.op);
        match response.and_then(|response| response.check_clock(now)) {
            Ok(response) => {
                let contended = response.contended();
                let before = self.machine.deadline(now);
                self.note_nonce(now, &entry.request, &response);
                self.machine.respond(now, op, response);
                if let Some(before) = before.filter(|it| Some(*it) < self.machine.deadline(now)) {
                    metrics::renewed(before.saturating_since(now));
                }
                if let Some(held) = self.machine.held(now) {
                    self.publisher.publish_basis(held.basis);
                }
                if let Some(waiter) = self.waiter().filter(|_| entry.request.acquires_or_renews()) {
                    waiter.replied(&entry.request, &response, now.saturating_since(entry.sent));
                }
                self.note_contention(&entry.request, contended);
                telemetry::replied(&self.context.name, entry.request.name(), &response);
            }
            // No retry can succeed.
            Err(error) if error.kind() == ErrorKind::Closed => self.disconnect(),
            Err(error) => {
                self.machine.handle(now, Input::Failed { op, failure: error.failure() });
                self.note_failure(now, entry, error);
            }
        }
    }

    /// Leaves whatever the store has to expire.
    fn stop_machine(&mut self) {
        self.machine = Box::new(Stopped { release_found_gone: self.machine.release_found_gone() });
        self.phase = Phase::Closed;
        self.in_flight.drop_useless(true, true);
    }

    /// Records the requests that the machine has just timed out, and drops them unless a late grant
    /// may still arrive.
    fn time_out(&mut self, now: Instant) {
        while let Some(entry) = self.in_flight.take_overdue(now) {
            let listen_until = entry.listen_until.filter(|until| *until > now);
            // A request that the caller's timeout cut short must not hide an overload.
            if listen_until.is_none() || !self.last_error().is_some_and(is_overload) {
                self.note_failure(now, &entry, request::timed_out());
            }
            if let Some(respond_by) = listen_until {
                self.in_flight.add(Entry { respond_by, ..entry });
            }
        }
    }

    /// Keeps the nonce of the last grant before the lease is held, which is the lease's own.
    fn note_nonce(&mut self, now: Instant, request: &Request, response: &Response) {
        if self.context.identity().is_some()
            && self.machine.held(now).is_none()
            && let Some(nonce) = response.granted_nonce().or_else(|| request.quorum_attempt())
        {
            self.history.get_or_insert_default().nonce = Some(nonce);
        }
    }

    fn note_failure(&mut self, now: Instant, entry: &Entry, error: StoreError) {
        let (active, request) = (self.phase == Phase::Active, &entry.request);
        let (times, until) =
            ((entry.sent, entry.respond_by), self.until().unwrap_or(Instant::NEVER));
        let is_cut_short = self.context.config.is_cut_short(error.failure(), times, until, now);
        if request.acquires_or_renews()
            && let Some(waiter) = self.waiter()
        {
            waiter.failed(request, &error, is_cut_short);
        }
        if let Some(history) = self.history.as_mut().filter(|it| active && it.found_busy) {
            if is_cut_short {
                return telemetry::request_failed(
                    &self.context.name,
                    request.name(),
                    &error,
                    false,
                );
            }
            history.found_busy = false;
        }
        let releasing = !active && self.token.is_some() && request.releases();
        let warn = self.is_news(request, &error);
        let error = &*self.history.get_or_insert_default().last_error.insert(error);
        telemetry::request_failed(&self.context.name, request.name(), error, warn);
        if active && request.acquires_or_renews() {
            self.context.notify_failure(error);
        } else if releasing {
            self.context.notify_release_failure(error);
        }
    }

    /// Returns whether a failure should be logged as a warning.
    fn is_news(&self, request: &Request, error: &StoreError) -> bool {
        let last = self.last_error().map(StoreError::kind);
        if self.phase != Phase::Active {
            // A loss has been logged with its cause.
            let lost = matches!(self.publisher.status(), Status::Lost { .. });
            return self.token.is_some() && !lost && last != Some(error.kind());
        }
        if self.token.is_some() && !matches!(request, Request::Proclaim { .. }) {
            // The first failed renewal is logged with the event `AtRisk`.
            let at_risk = self.publisher.status() == Status::AtRisk;
            return at_risk && last.is_some_and(|last| last != error.kind());
        }
        // An overload fails every waiter.
        last.is_none() && !is_overload(error)
    }

    fn note_contention(&mut self, request: &Request, contended: Option<Contended>) {
        // After the grant, one node of a quorum may still name another holder, who has no majority.
        let waiting = self.token.is_none() && self.phase == Phase::Active;
        let Some(contended) = contended.filter(|_| waiting) else { return };
        let history = self.history.get_or_insert_default();
        history.was_refused |=
            history.waiter.as_ref().is_none_or(|it| it.is_active() || it.needs_turnstile());
        // One node's answer says nothing about a majority.
        history.found_busy |= self.context.store.nodes().is_none();
        if history.contended.replace(contended).is_none() {
            metrics::contended();
        }
        // Several nodes may answer the same attempt.
        let attempt = request.quorum_attempt();
        if attempt.is_none() || history.contended_attempt != attempt {
            history.contended_attempt = attempt;
            self.context.notify_contended(contended);
        }
    }

    /// Updates the state first and logs afterwards, because a subscriber or a recorder may panic.
    fn apply(&mut self, event: Event) {
        let token = self.token;
        if matches!(event, Event::Lost { .. } | Event::Denied { .. }) {
            self.phase = self.phase.max(Phase::Ended);
        }
        match event {
            Event::Acquired { token, basis } => {
                self.context.remember(token);
                self.token = Some(token);
                self.publisher.publish(Status::Held { basis });
                self.announce_grant(token);
                self.forget_failures();
            }
            Event::AtRisk => self.publisher.publish(Status::AtRisk),
            Event::Recovered { basis } => {
                self.forget_failures();
                self.publisher.publish(Status::Held { basis });
            }
            Event::Stopping { until } => self.publisher.publish(Status::Stopping { until }),
            // The lease was granted and lost between two steps, so the caller never had it.
            Event::Lost { reason } if token.is_none() => {
                self.history.get_or_insert_default().denial = Some(denial(reason));
            }
            Event::Lost { reason } => self.publisher.publish(Status::Lost { reason }),
            Event::Released { confirmed } => {
                self.released = Some(confirmed);
                self.publisher.publish(Status::Released);
                // At the time limit, the loss has been recorded already.
                if self.machine.release_found_gone() && self.publisher.status() == Status::Released
                {
                    let loss = Event::Lost { reason: LossReason::Gone };
                    return telemetry::record(loss, &self.context.name, token, None);
                }
            }
            Event::Denied { reason } => self.history.get_or_insert_default().denial = Some(reason),
            Event::TokenWentBack { seen, got } => {
                let history = self.history.get_or_insert_default();
                history.token_went_back.get_or_insert(TokenWentBack { seen, got });
            }
            Event::Closed => self.phase = Phase::Closed,
            _ => {}
        }
        telemetry::record(event, &self.context.name, token, self.last_error());
    }

    fn forget_failures(&mut self) {
        self.history = self.history.take().and_then(|history| {
            let History { token_went_back, nonce, since, .. } = *history;
            (token_went_back.is_some() || nonce.is_some())
                .then(|| Box::new(History { token_went_back, nonce, since, ..History::default() }))
        });
    }

    /// Sets the alarm for the machine's next `due` time, and returns the time until then.
    fn plan_sleep(&mut self, now: Instant, due: Option<Instant>) -> Option<Duration> {
        self.alarm = Instant::NEVER;
        // A closed machine no longer times the requests that are still awaited.
        let late = self.in_flight.first_timeout().filter(|_| self.phase == Phase::Closed);
        let wait = due.into_iter().chain(late).min()?.saturating_since(now);
        let deadline = self.machine.deadline(now);
        let remaining = deadline.map(|deadline| deadline.saturating_since(now));
        // The scheduler notices when the system clock jumps ahead of its timers, but it does not
        // read other clocks.
        let wait = match self.context.custom_clock() {
            Some(_) => sleep::capped(wait, remaining),
            None => wait.min(sleep::near_deadline(remaining).unwrap_or(wait)),
        };
        let alarm = now.checked_add(wait)?;
        let slack = deadline.map_or(Duration::ZERO, |deadline| {
            deadline.saturating_since(alarm).saturating_sub(self.context.config.grace())
        });
        self.alarm = sleep::coalesce(alarm, slack);
        Some(self.alarm.saturating_since(now))
    }

    fn count_late_tick(&mut self, now: Instant) {
        const LATE: Duration = Duration::from_millis(100);
        if now.saturating_since(self.alarm) > LATE {
            self.alarm = now;
            metrics::late_tick();
        }
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.publisher.end_work();
        if !self.is_finished() && self.denial() != Some(DenyReason::Busy) {
            telemetry::abandoned(&self.context.name, self.token);
        }
    }
}

fn is_overload(error: &StoreError) -> bool {
    error.kind() == ErrorKind::Overloaded
}

/// Translates a loss for a caller who was never told of the grant.
const fn denial(reason: LossReason) -> DenyReason {
    match reason {
        LossReason::SessionLost | LossReason::SessionUnknown => DenyReason::SessionLost,
        LossReason::ClockWentBack => DenyReason::ClockWentBack,
        LossReason::Expired
        | LossReason::Gone
        | LossReason::TimeLimit
        | LossReason::Forked
        | LossReason::Closed
        | _ => DenyReason::TooLate,
    }
}
