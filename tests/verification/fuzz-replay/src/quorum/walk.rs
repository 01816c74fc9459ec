//! Drives a `Quorum` with inputs that are decoded from the fuzzer's bytes.

use std::time::Duration;

use tenure_core::{
    Instant, LeaseConfig, NodeReply, NodeRequest, OpId, Quorum, QuorumInput, QuorumOutput, Token,
    Wait,
};

use super::oracle::{Oracle, nonce_of};
use crate::source::Source;

const INSTANCE: u32 = 1;

/// A machine must return `Wait` within this many polls.
const MAX_POLLS: usize = 120;

/// One `handle` and the polls that followed it.
pub type Step = (Instant, QuorumInput, Vec<QuorumOutput>);

/// Like [`lease::walk`](crate::lease::walk), for a quorum of `N` nodes.
///
/// # Panics
///
/// Panics if an invariant is violated.
pub fn walk<const N: usize>(bytes: &[u8], mut on_step: impl FnMut(Step)) -> (LeaseConfig, u32) {
    let mut source = Source::new(bytes);
    let (config, deductions) = source.config();
    let mut now = source.origin();
    let mut quorum = Quorum::<N>::new(config, INSTANCE);
    let mut oracle = Oracle::<N>::new(&config, deductions);
    let mut requests: Vec<(OpId, NodeRequest)> = Vec::new();
    let mut inputs = 0;

    while !source.is_empty() {
        now = source.instant(now, oracle.timer());
        inputs += 1;
        let input = input::<N>(&requests, inputs, &mut source, now);
        oracle.handle(&mut quorum, now, input);

        // Sometimes stop polling before `Wait`, so that the next input finds outputs pending.
        let polls = if source.one_in(10) { usize::from(source.below(3)) } else { MAX_POLLS };
        let mut outputs = Vec::new();
        while outputs.len() < polls {
            let output = quorum.poll();
            outputs.push(output);
            oracle.check_output(&quorum, &output);
            match output {
                QuorumOutput::Request { op, kind, .. } => requests.push((op, kind)),
                QuorumOutput::Event { .. } => {}
                QuorumOutput::Wait(_) => break,
            }
            assert!(outputs.len() < MAX_POLLS, "poll never waits");
        }
        on_step((now, input, outputs));
    }

    check_recovery(quorum, oracle, now);
    (config, INSTANCE)
}

/// Generates the next input, usually a reply to one of `requests`. `number` must not repeat.
///
/// The width of each range below is that input's weight.
pub(crate) fn input<const N: usize>(
    requests: &[(OpId, NodeRequest)],
    number: u64,
    source: &mut Source<'_>,
    now: Instant,
) -> QuorumInput {
    match source.below(32) {
        0..4 => {
            QuorumInput::Acquire { entropy: source.fresh_entropy(number), wait: source.wait(now) }
        }
        4 if source.one_in(4) => QuorumInput::Release,
        5 if source.one_in(4) => QuorumInput::Cancel,
        6 => QuorumInput::Hint,
        7..10 => QuorumInput::Failed {
            op: recent::<N>(requests, source).map_or(UNSENT_OP, |(op, _)| op),
            failure: source.failure(),
        },
        10..28 => match recent::<N>(requests, source) {
            Some((op, kind)) => QuorumInput::Reply { op, reply: reply(kind, source) },
            None => QuorumInput::Reply { op: UNSENT_OP, reply: NodeReply::Gone },
        },
        _ => QuorumInput::Tick,
    }
}

/// The ID of replies and failures that are generated before the first request.
const UNSENT_OP: OpId = OpId { instance: INSTANCE, generation: 1, sequence: 1 };

/// Picks a request: usually one of the last `N + 1`, and sometimes any.
fn recent<const N: usize>(
    requests: &[(OpId, NodeRequest)],
    source: &mut Source<'_>,
) -> Option<(OpId, NodeRequest)> {
    let window = if source.one_in(10) { requests.len() } else { N + 1 };
    let recent = &requests[requests.len().saturating_sub(window)..];
    if recent.is_empty() { None } else { Some(source.pick(recent)) }
}

/// Generates a node's reply: usually one that fits the request, and sometimes an arbitrary one.
fn reply(kind: NodeRequest, source: &mut Source<'_>) -> NodeReply {
    let nonce = nonce_of(kind);
    let ttl = |source: &mut Source<'_>, requested: Duration| {
        if source.one_in(8) { source.duration() } else { requested }
    };

    // The number from 0 to 15 chooses the reply, so the width of each range is its weight.
    match (kind, source.below(16)) {
        (NodeRequest::Lock { term: requested, guess, .. }, 0..8) => NodeReply::Locked {
            nonce,
            term: ttl(source, requested),
            accepted: true,
            counter: Some(guess),
        },
        (NodeRequest::Lock { term: requested, .. }, 8..12) => NodeReply::Locked {
            nonce,
            term: ttl(source, requested),
            accepted: false,
            counter: Some(source.token()),
        },
        (NodeRequest::Lock { .. }, 12 | 13) => {
            NodeReply::Busy { retry_after: source.maybe_duration(), counter: Some(source.token()) }
        }
        (NodeRequest::Raise { .. }, 0..10) => NodeReply::Raised,
        (NodeRequest::Raise { .. }, 10..13) => NodeReply::Higher { counter: source.token() },
        (NodeRequest::Renew { term: requested, .. }, 0..=12) => {
            NodeReply::Renewed { term: ttl(source, requested) }
        }
        (NodeRequest::Release { .. }, 0..=12) => NodeReply::Released,
        (_, 13) => NodeReply::Gone,
        _ => {
            let nonce = tenure_core::Nonce::from_bytes(source.nonce_bytes());
            let ttl = source.duration();
            let counter = Some(source.token());
            source.pick(&[
                NodeReply::Locked { nonce, term: ttl, accepted: true, counter },
                NodeReply::Busy { retry_after: None, counter: None },
                NodeReply::Raised,
                NodeReply::Renewed { term: ttl },
                NodeReply::Gone,
                NodeReply::Released,
            ])
        }
    }
}

/// Checks liveness after the fuzzed inputs: with healthy nodes, the machine must close, acquire the
/// lock and close again.
fn check_recovery<const N: usize>(mut quorum: Quorum<N>, mut oracle: Oracle<N>, mut now: Instant) {
    let headroom = 3 * u64::try_from(LeaseConfig::MAX_TTL.as_micros()).unwrap_or(0);
    // Skip the check if the clock or the tokens are close to overflow.
    let exhausted = oracle.highest_counter() >= Token::MAX.get() - 8;
    if now.as_micros() > u64::MAX - headroom || exhausted {
        return;
    }

    let acquire = QuorumInput::Acquire { entropy: [5; 16], wait: Wait::Forever };
    for (input, to_hold) in
        [(QuorumInput::Cancel, false), (acquire, true), (QuorumInput::Release, false)]
    {
        let is_done = |oracle: &Oracle<N>| {
            let closed = oracle.order().is_closed() && oracle.timer().is_none();
            if to_hold { oracle.order().holds() } else { closed }
        };
        oracle.handle(&mut quorum, now, input);
        for polled in 0.. {
            assert!(polled < 1_000, "{input:?} does not complete");
            let output = quorum.poll();
            oracle.check_output(&quorum, &output);
            match output {
                QuorumOutput::Request { op, kind, .. } => {
                    let reply = healthy_reply(kind, oracle.highest_counter());
                    oracle.handle(&mut quorum, now, QuorumInput::Reply { op, reply });
                }
                QuorumOutput::Event { .. } => {}
                QuorumOutput::Wait(_) if is_done(&oracle) => break,
                QuorumOutput::Wait(timer) => {
                    now = timer.expect("a pending timer");
                    oracle.handle(&mut quorum, now, QuorumInput::Tick);
                }
            }
        }
    }
}

/// Returns the reply of a healthy node that has this counter and no other clients.
fn healthy_reply(kind: NodeRequest, counter: u64) -> NodeReply {
    match kind {
        NodeRequest::Lock { nonce, term: ttl, guess } => {
            let accepted = guess.get() > counter;
            let counter = Token::new(counter.max(guess.get()));
            NodeReply::Locked { nonce, term: ttl, accepted, counter }
        }
        NodeRequest::Renew { term: ttl, .. } => NodeReply::Renewed { term: ttl },
        NodeRequest::Raise { .. } => NodeReply::Raised,
        NodeRequest::Release { .. } => NodeReply::Released,
        other => panic!("unknown request: {other:?}"),
    }
}
