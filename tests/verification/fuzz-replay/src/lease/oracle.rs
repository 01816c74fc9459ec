//! The invariants that the fuzzer checks for a `Lease`.
//!
//! A *cleanup* is a `Release` or `Disconnect` request. A reply *justifies* a deadline: the lease
//! may be held until then, but no longer. IDs such as S3 refer to `docs/invariants.md`.

use tenure_core::{
    Basis, Failure, Held, Input, Instant, Lease, LeaseConfig, Nonce, OpId, Output, Promise, Reply,
    RequestKind,
};
use tenure_monitor::Monitor;

use crate::{
    order::EventOrder,
    source::{Deductions, is_near_overflow},
};

/// Records the inputs and outputs of a `Lease`, and checks its requests and validity against them.
pub(super) struct Oracle {
    config: LeaseConfig,
    deductions: Deductions,
    monitor: Monitor,
    now: Instant,
    timer: Option<Instant>,
    order: EventOrder,
    sequence: u32,
    in_flight: Vec<Sent>,
    /// Every request that may have set a TTL in the store, and every cleanup request.
    executed: Vec<Sent>,
    /// The nonce of the last `Acquire`, `Enqueue`, `Renew` or `Claim`.
    current_nonce: Option<Nonce>,
    /// The latest deadline that the replies for `current_nonce` justify, in nanoseconds (S3).
    justified: Option<u128>,
}

/// A request, with its send time and its timeout.
#[derive(Clone, Copy, Debug)]
struct Sent {
    op: OpId,
    kind: RequestKind,
    at: Instant,
    respond_by: Instant,
}

/// A class of requests. Except for `NoReply`, at most one of each class is in flight per nonce
/// (C2), and at most one cleanup overall.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    SetTtl,
    Claim,
    Watch,
    Cleanup,
    NoReply,
}

impl Oracle {
    pub(super) fn new(config: LeaseConfig, deductions: Deductions) -> Self {
        Self {
            config,
            deductions,
            monitor: Monitor::lease(deductions.settings(&config)),
            now: Instant::ZERO,
            timer: None,
            order: EventOrder::default(),
            sequence: 0,
            in_flight: Vec::new(),
            executed: Vec::new(),
            current_nonce: None,
            justified: None,
        }
    }

    pub(super) const fn timer(&self) -> Option<Instant> {
        self.timer
    }

    pub(super) const fn order(&self) -> &EventOrder {
        &self.order
    }

    /// Passes `input` to the lease, and checks its effect on `held`.
    pub(super) fn handle(&mut self, lease: &mut Lease, now: Instant, input: Input) {
        let went_back = now < self.now;
        let before = lease.held(now);
        let highest = lease.highest_token();

        // Update the record of requests for the new time and this input.
        if went_back {
            self.in_flight.clear();
            // The clock went back, so cleanups expire counting from the new time at the latest.
            self.executed.iter_mut().for_each(|sent| sent.at = sent.at.min(now));
        }
        self.in_flight.retain(|sent| sent.respond_by > now);
        let answered = self.take_request(&input);
        self.record_input(&input, answered);

        lease.handle(now, input);
        self.monitor.handled(now, input, lease.held(now)).expect("monitor");
        self.now = now;

        let after = lease.held(now);
        assert!(lease.highest_token() >= highest, "S13: the highest token went back");
        assert!(!went_back || after.is_none(), "S23: held after the clock went back");

        // Any input can end a session lease, because its renewal may have timed out.
        // Otherwise only a release or a lost session may end a lease, and only a reply to a request
        // in flight may change it.
        let on_session = |held: Held| matches!(held.basis, Basis::Session { .. });
        let mut may_end = before.is_some_and(on_session);
        let mut may_change = false;
        match input {
            Input::Release | Input::Cancel => {
                assert!(after.is_none(), "S5: held after a release");
                self.order.record_release();
                may_end = true;
            }
            Input::SessionLost { nonce } => {
                if Some(nonce) == self.current_nonce {
                    may_end = true;
                }
            }
            Input::Reply { .. } => may_change = answered.is_some(),
            Input::Acquire { .. } | Input::Failed { .. } | Input::Hint | Input::Tick => {}
        }

        let unchanged = before == after || (may_end && after.is_none());
        assert!(may_change || unchanged, "{input:?} turned {before:?} into {after:?}");
        self.check_held(after);
    }

    /// Checks an output. Call it directly after the `poll` that returned it.
    pub(super) fn check_output(&mut self, lease: &Lease, output: &Output) {
        let held = lease.held(self.now);
        self.monitor.polled(*output, held).expect("monitor");
        match *output {
            Output::Event { generation, event } => {
                self.order.check_event(generation, event, self.now, held);
            }
            Output::Request { op, kind, respond_by } => {
                self.check_request(op, kind, respond_by, held)
            }
            Output::Wait(timer) => {
                assert!(
                    timer.is_none_or(|timer| timer > self.now),
                    "C4: the timer is not in the future"
                );
                self.timer = timer;
                self.order.check_at_wait(held);
            }
        }
        self.check_held(held);
    }

    /// Checks a result of `held` against the events and replies so far.
    fn check_held(&self, held: Option<Held>) {
        self.order.check_held(held);
        let Some(Held { basis, .. }) = held else { return };
        let (Basis::Term { until: claimed } | Basis::Session { last_ok: claimed }) = basis else {
            panic!("an unknown basis: {basis:?}")
        };
        let justified = self.justified.unwrap_or(0);
        assert!(
            nanos(claimed) <= justified,
            "S3: {basis:?} where the replies justify {justified} ns"
        );
        if let Basis::Term { until } = basis {
            assert!(until > self.now, "S21: held after its deadline");
            let stopped = if self.order.holds() { self.order.stopping() } else { None };
            assert!(
                stopped.is_none_or(|announced| announced == until),
                "S4: the deadline moved after Stopping"
            );
        }
    }

    /// Removes and returns the request in flight that `input` completes, if any.
    fn take_request(&mut self, input: &Input) -> Option<Sent> {
        let (Input::Reply { op, .. } | Input::Failed { op, .. }) = *input else { return None };
        let same = |sent: &Sent| (sent.op.instance, sent.op.sequence) == (op.instance, op.sequence);
        let at = self.in_flight.iter().position(same)?;
        Some(self.in_flight.swap_remove(at))
    }

    fn record_input(&mut self, input: &Input, answered: Option<Sent>) {
        match (*input, answered) {
            (Input::Reply { reply, as_of, .. }, Some(sent)) => {
                let at = as_of.map_or(sent.at, |as_of| as_of.min(sent.at));
                self.record_reply(sent, reply, at);
            }
            (Input::Failed { failure, .. }, Some(sent)) if failure != Failure::Unknown => {
                // The request had no effect. A cleanup stays listed, because it expires counting
                // from its first attempt.
                let is_cleanup = |sent: &Sent| Class::of(sent.kind) == Class::Cleanup;
                self.executed.retain(|other| other.op != sent.op || is_cleanup(other));
            }
            (Input::SessionLost { nonce }, _) => {
                // Losing the current session also ends the watch, so a new `Watch` is allowed.
                let is_current = self.current_nonce == Some(nonce);
                let watched = |sent: &Sent| is_current && Class::of(sent.kind) == Class::Watch;
                self.in_flight.retain(|sent| sent.kind.nonce() != nonce && !watched(sent));
            }
            (Input::Release | Input::Cancel, _) => {
                // The application's release may replace a cleanup that is still in flight.
                self.in_flight.retain(|sent| Class::of(sent.kind) != Class::Cleanup);
            }
            _ => {}
        }
    }

    /// Extends `justified` by the TTL that `reply` grants, counted from the send time.
    fn record_reply(&mut self, sent: Sent, reply: Reply, at: Instant) {
        let requested = sent.kind.nonce();
        if self.current_nonce != Some(requested) {
            return;
        }
        let deadline = match reply {
            Reply::Granted { nonce, promise, .. } if nonce == requested => {
                // D2: the store may have executed the first copy.
                let copies = self.executed.iter().filter(|copy| {
                    Class::of(copy.kind) == Class::SetTtl && copy.kind.nonce() == nonce
                });
                let first = copies.map(|copy| copy.at).fold(at, Instant::min);
                match promise {
                    // `Place` carries no TTL, so the requested TTL applies.
                    Promise::Place if !matches!(sent.kind, RequestKind::Claim { .. }) => {
                        nanos(first) + self.deductions.usable(self.config.ttl())
                    }
                    Promise::Term(ttl) => nanos(first) + self.deductions.usable(ttl),
                    Promise::Session => nanos(at),
                    _ => return,
                }
            }
            Reply::Enqueued { nonce, term: ttl, .. } if nonce == requested => {
                nanos(at) + self.deductions.usable(ttl)
            }
            Reply::Renewed { term: ttl } => nanos(at) + self.deductions.usable(ttl),
            _ => return,
        };
        self.justified = self.justified.max(Some(deadline));
    }

    fn check_request(
        &mut self,
        op: OpId,
        kind: RequestKind,
        respond_by: Instant,
        held: Option<Held>,
    ) {
        assert!(op.sequence > self.sequence, "{op} after {}", self.sequence);
        self.sequence = op.sequence;
        let nonce = kind.nonce();
        let class = Class::of(kind);
        let is_held = held.is_some() && self.current_nonce == Some(nonce);
        let now = self.now;
        assert!(
            respond_by > now || class == Class::NoReply || is_near_overflow(now),
            "{kind:?} times out at {respond_by:?}, but is sent at {now:?}"
        );
        match class {
            Class::Cleanup => assert!(!is_held, "S29: {kind:?} while the lease is held"),
            Class::SetTtl | Class::Claim | Class::Watch => {
                if self.current_nonce != Some(nonce) && class != Class::Watch {
                    self.current_nonce = Some(nonce);
                    self.justified = None;
                }
                let is_active = self.order.is_closed() || !self.order.has_ended();
                assert!(is_active, "S5: {kind:?} after the generation ended");
            }
            Class::NoReply => {}
        }
        if let RequestKind::Renew { term: ttl, .. } = kind {
            assert!(
                self.order.stopping().is_none() || !self.order.holds(),
                "S5: {kind:?} after Stopping"
            );
            if is_held {
                // D4: the renewal may replace a longer TTL, even if its reply is lost.
                let limit = nanos(now) + self.deductions.usable(ttl);
                self.justified = self.justified.map(|justified| justified.min(limit));
            }
        }
        let second = self.in_flight.iter().find(|sent| {
            let same = class == Class::Cleanup || sent.kind.nonce() == nonce;
            Class::of(sent.kind) == class && same && !self.is_expired_cleanup(sent)
        });
        assert!(
            class == Class::NoReply || second.is_none(),
            "{kind:?} while {second:?} is in flight"
        );
        if let RequestKind::Unwatch { .. } = kind {
            self.in_flight.retain(|sent| Class::of(sent.kind) != Class::Watch);
        }
        let sent = Sent { op, kind, at: now, respond_by };
        self.in_flight.push(sent);
        if matches!(class, Class::SetTtl | Class::Cleanup) {
            self.executed.push(sent);
        }
    }

    /// Whether `sent` is a cleanup that the lease may abandon, because the record has expired by
    /// now.
    fn is_expired_cleanup(&self, sent: &Sent) -> bool {
        if Class::of(sent.kind) != Class::Cleanup {
            return false;
        }
        let nonce = sent.kind.nonce();
        let mut tries = self
            .executed
            .iter()
            .filter(|other| Class::of(other.kind) == Class::Cleanup && other.kind.nonce() == nonce);
        let first = tries.next().map_or(sent.at, |first| first.at);
        let ttl = self.config.ttl();
        let lifetime = ttl + self.config.drift().of(ttl) + self.deductions.quantum;
        self.now.saturating_since(first) >= lifetime
    }
}

impl Class {
    const fn of(kind: RequestKind) -> Self {
        match kind {
            RequestKind::Acquire { .. }
            | RequestKind::Enqueue { .. }
            | RequestKind::Renew { .. } => Self::SetTtl,
            RequestKind::Claim { .. } => Self::Claim,
            RequestKind::Watch { .. } => Self::Watch,
            RequestKind::Release { .. } | RequestKind::Disconnect { .. } => Self::Cleanup,
            _ => Self::NoReply,
        }
    }
}

fn nanos(instant: Instant) -> u128 {
    u128::from(instant.as_micros()) * 1_000
}
