//! Fuzzes `Lease::detach`, by calling it between any inputs and at any times.
//!
//! A detach turns a lease into a ticket. It may succeed only while the lease is held and its last
//! renewal has succeeded, and the machine must then never use that lease again (S45).

use std::task::Poll;

use tenure_core::{
    Basis, Detached, Event, Input, Instant, Lease, Nonce, OpId, Output, Promise, Reply, RequestKind,
};
use tenure_monitor::Monitor;

use crate::source::Source;

pub(crate) fn target(bytes: &[u8]) {
    let mut source = Source::new(bytes);
    let (config, deductions) = source.config();
    let mut host = Host {
        lease: Lease::new(config, 1),
        monitor: Monitor::lease(deductions.settings(&config)),
        now: source.origin(),
        timer: None,
        sent: Vec::new(),
        renewal: None,
        detached: Vec::new(),
    };
    for step in 0.. {
        if source.is_empty() {
            break;
        }
        host.now = source.instant(host.now, host.timer);

        // A step has a detach, an input and then a detach, or (half of the time) only an input.
        let choice = source.below(4);
        let has_input = choice != 0;
        let has_detach = choice < 2;
        if has_input {
            host.handle(&mut source, step);
        }
        if has_detach && let Some(grant) = host.detach() {
            // The time that a ticket reports as left must allow for drift and margins (D1).
            let remaining = source.duration().min(config.ttl() * 1_000);
            let elapsed = source.duration();
            let limit = deductions.usable(remaining).saturating_sub(elapsed.as_nanos());
            assert!(grant.time_left(remaining, elapsed).as_nanos() <= limit, "D1");
        }
        host.poll();
    }
}

/// Drives a lease, and records what the checks of a detach need.
struct Host {
    lease: Lease,
    monitor: Monitor,
    now: Instant,
    timer: Option<Instant>,
    /// The ID and the nonce of each request so far.
    sent: Vec<(OpId, Nonce)>,
    /// The last renewal of the held lease and its timeout, unless it succeeded.
    renewal: Option<(OpId, Instant)>,
    /// The generation and nonce of each detached lease.
    detached: Vec<(u32, Nonce)>,
}

impl Host {
    /// Passes an arbitrary input to the lease. `step` makes an acquisition's entropy unique.
    fn handle(&mut self, source: &mut Source<'_>, step: u64) {
        // Usually the input refers to the latest request.
        let age = if source.one_in(3) { source.any::<u8>() } else { 0 };
        let input = match (source.below(12), self.sent.iter().rev().nth(age.into())) {
            (0, _) | (_, None) => {
                Input::Acquire { entropy: source.fresh_entropy(step), wait: source.wait(self.now) }
            }
            (1, Some(&(_, nonce))) => source.pick(&[
                Input::Tick,
                Input::Hint,
                Input::Release,
                Input::SessionLost { nonce },
            ]),
            (2, Some(&(op, _))) => Input::Failed { op, failure: source.failure() },
            (_, Some(&(op, nonce))) => {
                Input::Reply { op, reply: self.reply(source, nonce), as_of: None }
            }
        };

        self.lease.handle(self.now, input);
        self.monitor.handled(self.now, input, self.lease.held(self.now)).expect("monitor");
        if let Input::Reply { op, reply: Reply::Renewed { .. }, .. } = input
            && self.renewal.is_some_and(|(sent, respond_by)| sent == op && self.now < respond_by)
        {
            self.renewal = None;
        }
    }

    /// Generates an arbitrary reply for `nonce`.
    fn reply(&self, source: &mut Source<'_>, nonce: Nonce) -> Reply {
        let ttl = source.maybe_duration().unwrap_or_else(|| self.lease.config().ttl());
        let promise = source.pick(&[Promise::Term(ttl), Promise::Place, Promise::Session]);
        let token = source.token();
        source.pick(&[
            Reply::Granted { nonce, token, promise },
            Reply::Renewed { term: ttl },
            Reply::Enqueued { nonce, term: ttl, retry_after: None },
            Reply::Busy { retry_after: None, holder: None },
            Reply::NotYet { retry_after: None },
            Reply::Gone,
            Reply::Released,
        ])
    }

    /// Calls `detach` and checks its result. Returns the grant if it succeeded.
    fn detach(&mut self) -> Option<Detached> {
        let before = self.lease.held(self.now);
        let result = self.lease.detach(self.now);
        self.monitor.detached(self.now, result, self.lease.held(self.now)).expect("monitor");
        let Poll::Ready(Ok(grant)) = result else {
            assert_eq!(self.lease.held(self.now), before, "S45: a failed detach changed the lease");
            return None;
        };

        let Some(held) = before else { panic!("S45: the lease was not held") };
        let Basis::Term { until } = held.basis else { panic!("S45: a session was detached") };
        assert!(until.saturating_since(self.now) > self.lease.config().grace(), "S45: too late");
        assert_eq!(
            (grant.token, self.renewal, self.lease.held(self.now)),
            (held.token, None, None),
            "S45"
        );

        let Some((op, _)) = self.sent.iter().find(|(_, nonce)| *nonce == grant.nonce) else {
            panic!("S45: unknown nonce")
        };
        self.detached.push((op.generation, grant.nonce));
        Some(grant)
    }

    /// Polls until `Wait`, and checks that no output continues a detached lease.
    fn poll(&mut self) {
        self.timer = loop {
            let output = self.lease.poll();
            self.monitor.polled(output, self.lease.held(self.now)).expect("monitor");
            match output {
                Output::Request { kind: RequestKind::Unwatch { .. }, .. } => {}
                Output::Request { op, kind, respond_by } => {
                    let is_detached = self.detached.iter().any(|(_, nonce)| *nonce == kind.nonce());
                    assert!(!is_detached, "S45: {kind:?}");
                    self.sent.push((op, kind.nonce()));
                    if let RequestKind::Renew { .. } = kind {
                        self.renewal = Some((op, respond_by));
                    }
                }
                Output::Event {
                    event: Event::Closed | Event::Denied { .. } | Event::TokenWentBack { .. },
                    ..
                } => {}
                Output::Event { generation, event } => {
                    let is_detached = self.detached.iter().any(|(old, _)| *old == generation);
                    assert!(!is_detached, "S45: {event:?}");
                }
                Output::Wait(timer) => break timer,
            }
        };
        if self.lease.held(self.now).is_none() {
            self.renewal = None;
        }
    }
}
