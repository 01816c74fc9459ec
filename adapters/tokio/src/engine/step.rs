//! One step: passes responses to the machine, sends its requests, and plans the next step.

use std::{future::ready, task::Context, time::Duration};

use tenure_core::{Input, Instant, OpId, Reply, RequestKind};
use tenure_store::{Admission, ErrorKind, StoreError};

use super::{DueRenewal, Engine, Inbox, Phase, Step, in_flight::Entry, metrics, telemetry};
use crate::{
    contention::Epoch,
    machine::Output,
    sleep,
    store_call::{Request, Response},
};

/// How often one step alternates between the machine and the store. It bounds the work of a step
/// when a store answers without ever waiting.
const MAX_ROUNDS: usize = 16;

/// The result of [`Engine::drain_machine`].
struct Drained {
    /// Whether there is a new request to poll.
    has_sent: bool,
    /// When the machine needs its next tick.
    due: Option<Instant>,
}

impl Engine {
    /// Does what can be done now. `cx` is woken when the store has a response. With `batch`,
    /// renewals are returned instead of sent, if the store can renew many leases at once.
    pub(crate) fn step(&mut self, cx: &mut Context<'_>, inbox: &impl Inbox, batch: bool) -> Step {
        if self.context.store.is_closed() {
            self.close();
        }
        if let Some(waiting) = self.wait_in_queue(cx) {
            return waiting;
        }

        let mut step = Step::default();
        self.receive(cx, inbox);
        for round in 1..=MAX_ROUNDS {
            let now = self.context.now();
            self.count_late_tick(now);
            self.machine.handle(now, Input::Tick);
            self.time_out(now);

            let renewal = if batch { Some(&mut step.renewal) } else { None };
            let Drained { has_sent, due } = self.drain_machine(now, inbox, renewal);
            self.in_flight.drop_useless(self.phase >= Phase::Ended, self.phase == Phase::Closed);

            // A request starts when it is first polled, and the store may answer at once.
            let has_received = if has_sent { self.receive(cx, inbox) } else { false };
            if !has_received {
                step.sleep = self.plan_sleep(now, due);
                break;
            }
            if round == MAX_ROUNDS {
                // There is more to do, but other tasks run first.
                self.alarm = now;
                cx.waker().wake_by_ref();
            }
        }

        self.share_admission();
        self.wake_detach();
        self.announce_end();
        // The release has been started by now, so erasing the record does not get ahead of it.
        if self.has_ended() {
            self.publisher.drop_record();
        }
        step
    }

    /// Applies the machine's events and starts its requests, until it waits.
    fn drain_machine(
        &mut self,
        now: Instant,
        inbox: &impl Inbox,
        mut batch: Option<&mut Option<DueRenewal>>,
    ) -> Drained {
        let mut has_sent = false;
        loop {
            match self.machine.poll() {
                Output::Event(event) => self.apply(event),
                Output::Request { op, request, respond_by } => {
                    // A quorum can only be won by its latest attempt, whichever node answers last.
                    if let Some(attempt) = request.quorum_attempt() {
                        self.nonce = Some(attempt);
                    }
                    let entry = self.entry(now, op, request, respond_by);
                    let has_future = self.send(now, entry, inbox, batch.as_deref_mut());
                    if has_future {
                        has_sent = true;
                    }
                }
                Output::Wait(due) => return Drained { has_sent, due },
            }
        }
    }

    /// Passes notices to the machine, and returns whether there were any.
    pub(crate) fn receive_notices(&mut self, inbox: &impl Inbox) -> bool {
        let mut received = false;
        while let Some(notice) = inbox.take_notice() {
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

    /// Passes notices and responses to the machine, and returns whether there were any.
    fn receive(&mut self, cx: &mut Context<'_>, inbox: &impl Inbox) -> bool {
        let mut received = self.receive_notices(inbox);
        let mut next = 0;
        while let Some((entry, response)) = self.in_flight.poll_next(&mut next, cx) {
            self.note_progress();
            self.respond(&entry, response);
            received = true;
        }
        self.note_progress();
        received
    }

    fn entry(&self, now: Instant, op: OpId, request: Request, respond_by: Instant) -> Entry {
        let full_timeout = request.full_timeout(self.context.config.attempt_timeout());
        let listen_until = full_timeout.and_then(|timeout| now.checked_add(timeout));
        let admission =
            if request.needs_admission() { Admission::tracked() } else { Admission::default() };
        Entry {
            op,
            request,
            sent: now,
            epoch: Epoch::current(),
            respond_by,
            listen_until,
            admission,
            is_shared: false,
            future: None,
        }
    }

    /// Starts a request, or puts a renewal into `batch`. Returns whether there is a future to poll.
    fn send(
        &mut self,
        now: Instant,
        mut entry: Entry,
        inbox: &impl Inbox,
        batch: Option<&mut Option<DueRenewal>>,
    ) -> bool {
        if let Some(waiter) = self.waiter()
            && let Some(answer) = waiter.answer(&entry.request)
        {
            self.in_flight.add(Entry { future: Some(Box::pin(ready(answer))), ..entry });
            return true;
        }

        let Entry { op, respond_by, .. } = entry;
        telemetry::request_sent(&self.context.name, entry.request.name());
        let time_left = (respond_by != Instant::NEVER).then(|| respond_by.saturating_since(now));

        // A waiter renews its queue entry, which a batch cannot do.
        let is_granted = self.token.is_some();
        if let Request::Store(RequestKind::Renew { nonce, term }) = &entry.request
            && let Some(batch) = batch
            && let Some(time_left) = time_left
            && is_granted
            && self.context.store.renewals().is_some()
        {
            *batch = Some(DueRenewal { op, nonce: *nonce, term: *term, time_left });
        } else {
            let seniority = self.reserver.map(|reserver| reserver.seniority(now));
            let notices = inbox
                .notices()
                .with_admission(entry.admission.clone())
                .with_seniority(seniority)
                .with_wait_progress(self.begin_blocking(&entry));
            let send = entry.request.send(&self.context, notices, time_left);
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
        let now = self.context.now();
        let op = entry.op;
        match response.and_then(|response| response.check_clock(now)) {
            Ok(response) => {
                let contended = response.contended();
                let old_deadline = self.machine.deadline(now);
                self.note_nonce(now, &response);
                self.machine.respond(now, op, response);

                if let Some(old_deadline) = old_deadline
                    && let Some(new_deadline) = self.machine.deadline(now)
                    && new_deadline > old_deadline
                {
                    self.keep_record(now, &entry.request);
                    metrics::renewed(old_deadline.saturating_since(now));
                }
                if let Some(held) = self.machine.held(now) {
                    self.publisher.publish_basis(held.basis);
                }

                self.share_reply(now, entry, &response);
                self.note_refusal(entry, &response);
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

    /// Keeps the nonce of the last grant before the lease is held, which is the lease's own.
    fn note_nonce(&mut self, now: Instant, response: &Response) {
        if self.machine.held(now).is_none()
            && let Some(nonce) = response.granted_nonce()
        {
            self.nonce = Some(nonce);
        }
    }

    /// Sets the alarm for the machine's next `due` time, and returns the time until then.
    pub(super) fn plan_sleep(&mut self, now: Instant, due: Option<Instant>) -> Option<Duration> {
        self.alarm = Instant::NEVER;

        // A closed machine no longer times the requests that are still awaited.
        let first_timeout =
            if self.phase == Phase::Closed { self.in_flight.first_timeout() } else { None };
        let wait = [due, first_timeout].into_iter().flatten().min()?.saturating_since(now);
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
