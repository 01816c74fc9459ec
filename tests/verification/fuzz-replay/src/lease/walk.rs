//! Drives a `Lease` with inputs that are decoded from the fuzzer's bytes.

use tenure_core::{
    Input, Instant, Lease, LeaseConfig, Nonce, OpId, Output, Promise, Reply, RequestKind,
};

use super::{oracle::Oracle, recovery};
use crate::source::Source;

const INSTANCE: u32 = 1;

/// A machine must return `Wait` within this many polls.
const MAX_POLLS: usize = 40;

/// One `handle` and the polls that followed it.
pub type Step = (Instant, Input, Vec<Output>);

/// Drives a lease with inputs decoded from `bytes`, checks each step, and passes it to `on_step`.
/// Returns the arguments of [`Lease::new`].
///
/// # Panics
///
/// Panics if an invariant is violated.
pub fn walk(bytes: &[u8], mut on_step: impl FnMut(Step)) -> (LeaseConfig, u32) {
    let mut source = Source::new(bytes);
    let (config, deductions) = source.config();
    let mut now = source.origin();
    let mut lease = Lease::new(config, INSTANCE);
    let mut oracle = Oracle::new(config, deductions);
    let mut generator = InputGenerator::new();

    while !source.is_empty() {
        now = source.instant(now, oracle.timer());
        let input = generator.input(&mut source, now);
        oracle.handle(&mut lease, now, input);

        // Sometimes stop polling before `Wait`, so that the next input finds outputs pending.
        let polls = if source.one_in(10) { usize::from(source.below(3)) } else { MAX_POLLS };
        let mut outputs = Vec::new();
        while outputs.len() < polls {
            let output = lease.poll();
            outputs.push(output);
            oracle.check_output(&lease, &output);
            match output {
                Output::Request { op, kind, .. } => generator.record(op, kind),
                Output::Event { .. } => {}
                Output::Wait(_) => break,
            }
            assert!(outputs.len() < MAX_POLLS, "poll never waits");
        }
        on_step((now, input, outputs));
    }

    recovery::check_recovery(lease, oracle, now);
    (config, INSTANCE)
}

/// Generates inputs for a lease, mostly replies to the requests that it has sent.
pub(crate) struct InputGenerator {
    requests: Vec<(OpId, RequestKind)>,
    nonces: Vec<Nonce>,
    /// The number of inputs so far, which makes each acquisition's entropy unique.
    inputs: u64,
}

impl InputGenerator {
    pub(crate) fn new() -> Self {
        // Start with a nonce that the lease never sent, so that there is always one to pick.
        Self { requests: Vec::new(), nonces: vec![Nonce::from_bytes([9; 16])], inputs: 0 }
    }

    /// Records a request of the lease, so that later inputs can refer to it.
    pub(crate) fn record(&mut self, op: OpId, kind: RequestKind) {
        self.requests.push((op, kind));
        // A store cannot grant a nonce that it has seen only in a `Watch`.
        if !matches!(kind, RequestKind::Watch { .. }) {
            self.nonces.push(kind.nonce());
        }
    }

    /// Generates the next input. The width of each range is that input's weight.
    pub(crate) fn input(&mut self, source: &mut Source<'_>, now: Instant) -> Input {
        self.inputs += 1;
        match source.below(32) {
            0..4 => Input::Acquire {
                entropy: source.fresh_entropy(self.inputs),
                wait: source.wait(now),
            },
            4 => Input::Release,
            5 => Input::Cancel,
            6 => Input::Hint,
            7 => Input::SessionLost { nonce: source.pick(&self.nonces) },
            8..12 => Input::Failed { op: self.op(source), failure: source.failure() },
            12..26 => {
                let (op, reply) = if source.one_in(6) {
                    (self.op(source), self.any_reply(source))
                } else {
                    self.matching_reply(source)
                };
                // Sometimes claim that the reply's TTL counts from an earlier time.
                let as_of = if source.one_in(9) {
                    let ago = u64::from(source.any::<u32>());
                    Some(Instant::from_micros(now.as_micros().saturating_sub(ago)))
                } else {
                    None
                };
                Input::Reply { op, reply, as_of }
            }
            _ => Input::Tick,
        }
    }

    /// Picks the ID of a recent request, that of an older one, or an arbitrary ID.
    fn op(&self, source: &mut Source<'_>) -> OpId {
        let recent = self.requests.len().saturating_sub(4);
        match source.below(8) {
            0 => OpId { instance: source.any(), generation: 1, sequence: 1 },
            1 => OpId { instance: INSTANCE, generation: source.any(), sequence: source.any() },
            2 if !self.requests.is_empty() => source.pick(&self.requests).0,
            _ if !self.requests.is_empty() => source.pick(&self.requests[recent..]).0,
            _ => OpId { instance: INSTANCE, generation: 1, sequence: 1 },
        }
    }

    /// Picks one of the last three requests, and generates a reply that a store could give to it.
    fn matching_reply(&self, source: &mut Source<'_>) -> (OpId, Reply) {
        let recent = self.requests.len().saturating_sub(3);
        let recent = &self.requests[recent..];
        if recent.is_empty() {
            return (self.op(source), Reply::Gone);
        }
        let (op, kind) = source.pick(recent);
        let nonce = kind.nonce();

        // The number from 0 to 7 chooses among the replies that fit the request.
        let reply = match (kind, source.below(8)) {
            (RequestKind::Acquire { .. } | RequestKind::Enqueue { .. }, 0) => {
                Reply::Busy { retry_after: source.maybe_duration(), holder: Some(source.token()) }
            }
            (RequestKind::Acquire { .. }, 1) | (RequestKind::Enqueue { .. }, 1..4) => {
                Reply::Enqueued { nonce, term: source.duration(), retry_after: None }
            }
            (RequestKind::Acquire { .. }, 2 | 3) | (RequestKind::Enqueue { .. }, 4) => {
                Reply::Granted { nonce, token: source.token(), promise: Promise::Session }
            }
            (
                RequestKind::Acquire { term: ttl, .. } | RequestKind::Enqueue { term: ttl, .. },
                4..7,
            ) => Reply::Granted { nonce, token: source.token(), promise: Promise::Term(ttl) },
            (RequestKind::Acquire { .. } | RequestKind::Enqueue { .. }, _) => {
                let promise = Promise::Term(source.duration());
                Reply::Granted { nonce, token: source.token(), promise }
            }
            (RequestKind::Claim { .. }, 0..3) => Reply::NotYet { retry_after: None },
            (RequestKind::Claim { .. }, 3) => Reply::Gone,
            (RequestKind::Claim { .. }, _) => {
                Reply::Granted { nonce, token: source.token(), promise: Promise::Place }
            }
            (RequestKind::Renew { .. }, 0) => Reply::Gone,
            (RequestKind::Renew { .. }, 1) => Reply::Renewed { term: source.duration() },
            (RequestKind::Renew { term: ttl, .. }, _) => Reply::Renewed { term: ttl },
            (RequestKind::Watch { .. }, _) => Reply::Watching,
            (_, 0) => Reply::Gone,
            _ => Reply::Released,
        };
        (op, reply)
    }

    fn any_reply(&self, source: &mut Source<'_>) -> Reply {
        let nonce = source.pick(&self.nonces);
        let token = source.token();
        let ttl = source.duration();
        let promise = source.pick(&[Promise::Term(ttl), Promise::Place, Promise::Session]);
        source.pick(&[
            Reply::Granted { nonce, token, promise },
            Reply::Busy { retry_after: Some(ttl), holder: None },
            Reply::Enqueued { nonce, term: ttl, retry_after: None },
            Reply::NotYet { retry_after: None },
            Reply::Renewed { term: ttl },
            Reply::Gone,
            Reply::Released,
            Reply::Watching,
        ])
    }
}
