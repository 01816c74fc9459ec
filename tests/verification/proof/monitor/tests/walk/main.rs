//! Gives the shipped machines random inputs, including replies that no store would send, and checks
//! each step with the monitor.
//!
//! A *walk* is the run of one seed. A *guard* is the precondition of a step in the proved model.

mod host;
#[path = "../../../../sim/src/random.rs"]
mod random;

use std::collections::BTreeSet;

use tenure_core::{
    Input, Lease, NodeReply, NodeRequest, Output, Promise, Quorum, QuorumInput, QuorumOutput,
    Reply, RequestKind,
};
use tenure_monitor::{GUARDS, HOLDER_RULES, Monitor, Violation};

use crate::host::{Action, Host};

/// The number of inputs for each seed.
const INPUTS: u32 = 1_000;

#[test]
fn a_lease_takes_only_steps_of_the_model() {
    // Many seeds are needed: only one in hundreds hands the lock off with a short TTL while a queue
    // entry with a longer TTL is being renewed.
    let seeds = 4_000;
    let quorum_only_guards = ["take_token"];
    run(walk_lease, seeds, &quorum_only_guards);
}

#[test]
fn a_quorum_takes_only_steps_of_the_model() {
    let seeds = 500;
    let lease_only_guards = ["join_queue", "send_claim", "acquire_from_queue", "detach"];
    for walk in [walk_quorum::<1>, walk_quorum::<3>, walk_quorum::<4>] {
        run(walk, seeds, &lease_only_guards);
    }
}

#[test]
fn each_guard_is_defined_in_the_model() {
    let model = concat!(
        include_str!("../../../protocol/leases.py"),
        include_str!("../../../protocol/queues.py"),
        include_str!("../../../protocol/tickets.py"),
        include_str!("../../../protocol/tokens.py"),
    );
    for guard in GUARDS {
        assert!(model.contains(&format!("def {guard}(")), "the model has no `{guard}`");
    }
}

/// Runs the seeds, which must exercise every guard that applies to the machine.
fn run(walk: fn(u64) -> Result<Monitor, Violation>, seeds: u64, inapplicable: &[&str]) {
    let mut passed = BTreeSet::<&str>::new();
    for seed in 0..seeds {
        let monitor = walk(seed).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        passed.extend(monitor.passed());
        assert!(nonces_differ_in_both_halves(&monitor), "seed {seed}: a nonce has lost entropy");
    }
    let guards = GUARDS.into_iter().chain(HOLDER_RULES);
    assert_eq!(passed, guards.filter(|guard| !inapplicable.contains(guard)).collect());
}

/// Returns whether no 64-bit half of any nonce repeats. The model assumes unique nonces (S12). The
/// walk's entropy is random, so a half repeats only if the machine has dropped or copied bits.
fn nonces_differ_in_both_halves(monitor: &Monitor) -> bool {
    let mut seen = BTreeSet::new();
    let mut is_new = |half: &[u8]| seen.insert(half.to_vec());
    monitor.nonces().all(|nonce| nonce.to_bytes().chunks(8).all(&mut is_new))
}

/// Gives a `Lease` the random inputs of one seed, and returns its monitor.
fn walk_lease(seed: u64) -> Result<Monitor, Violation> {
    let mut host = Host::new(seed);
    let mut lease = Lease::new(host.config, 1);
    let mut monitor = Monitor::lease(host.settings);
    for _ in 0..INPUTS {
        let now = host.advance();
        let input = match host.action() {
            Action::Acquire { entropy, wait } => Input::Acquire { entropy, wait },
            Action::Release => Input::Release,
            Action::Hint => Input::Hint,
            Action::Tick => Input::Tick,
            Action::Fail { op, failure } => Input::Failed { op, failure },
            Action::Answer { op, request } => {
                Input::Reply { op, reply: store_reply(&mut host, request), as_of: host.as_of() }
            }
        };

        monitor.queried(now, lease.held(now))?;
        if seed.is_multiple_of(2) {
            lease.handle(now, input);
        } else {
            lease.handle_reply_first(now, input);
        }
        monitor.handled(now, input, lease.held(now))?;

        // One detach changes how a machine treats late grants, so some walks have none.
        if seed.is_multiple_of(3) && host.one_in(30) {
            monitor.detached(now, lease.detach(now), lease.held(now))?;
        }

        while host.polls_again() {
            let output = lease.poll();
            monitor.polled(output, lease.held(now))?;
            match output {
                Output::Request { op, kind, .. } => host.record(op, kind),
                Output::Event { .. } => {}
                Output::Wait(_) => break,
            }
        }
    }
    Ok(monitor)
}

/// Gives a quorum of `N` nodes the random inputs of one seed, and returns its monitor.
fn walk_quorum<const N: usize>(seed: u64) -> Result<Monitor, Violation> {
    let mut host = Host::new(seed);
    let mut quorum = Quorum::<N>::new(host.config, 1);
    let mut monitor = Monitor::quorum(host.settings, N);
    for _ in 0..INPUTS {
        let now = host.advance();
        let input = match host.action() {
            Action::Acquire { entropy, wait } => QuorumInput::Acquire { entropy, wait },
            Action::Release => QuorumInput::Release,
            Action::Hint => QuorumInput::Hint,
            Action::Tick => QuorumInput::Tick,
            Action::Fail { op, failure } => QuorumInput::Failed { op, failure },
            Action::Answer { op, request } => {
                QuorumInput::Reply { op, reply: node_reply(&mut host, request) }
            }
        };

        monitor.queried(now, quorum.held(now))?;
        quorum.handle(now, input);
        monitor.handled(now, input, quorum.held(now))?;

        while host.polls_again() {
            let output = quorum.poll();
            monitor.polled(output, quorum.held(now))?;
            match output {
                QuorumOutput::Request { op, kind, .. } => host.record(op, kind),
                QuorumOutput::Event { .. } => {}
                QuorumOutput::Wait(_) => break,
            }
        }
    }
    Ok(monitor)
}

/// Picks a random reply to `request`, which is occasionally of the wrong kind.
fn store_reply(host: &mut Host<RequestKind>, request: RequestKind) -> Reply {
    let nonce = request.nonce();
    let token = host.token();
    let term = host.ttl();
    let granted = |promise| Reply::Granted { nonce, token, promise };
    let enqueued = Reply::Enqueued { nonce, term, retry_after: None };
    let not_yet = Reply::NotYet { retry_after: None };
    let busy = Reply::Busy { retry_after: None, holder: None };
    let replies: &[Reply] = match request {
        _ if host.one_in(12) => &[Reply::Gone, busy, granted(Promise::Session)],
        RequestKind::Acquire { .. } => &[granted(Promise::Term(term))],
        RequestKind::Enqueue { .. } => &[granted(Promise::Term(term)), enqueued, enqueued],
        RequestKind::Claim { .. } => {
            &[granted(Promise::Term(term)), granted(Promise::Place), not_yet, not_yet]
        }
        RequestKind::Renew { .. } => &[Reply::Renewed { term }],
        RequestKind::Release { .. } | RequestKind::Disconnect { .. } => &[Reply::Released],
        RequestKind::Watch { .. } | RequestKind::Unwatch { .. } => &[Reply::Watching],
        _ => unreachable!("the walk does not know {request:?}"),
    };
    host.random.pick(replies)
}

fn node_reply(host: &mut Host<NodeRequest>, request: NodeRequest) -> NodeReply {
    let (counter, term) = (host.token(), host.ttl());
    match request {
        _ if host.one_in(12) => NodeReply::Gone,
        _ if host.one_in(30) => NodeReply::Busy { retry_after: None, counter: Some(counter) },
        NodeRequest::Lock { nonce, .. } => {
            NodeReply::Locked { nonce, term, accepted: !host.one_in(3), counter: Some(counter) }
        }
        NodeRequest::Raise { .. } if host.one_in(4) => NodeReply::Higher { counter },
        NodeRequest::Raise { .. } => NodeReply::Raised,
        NodeRequest::Renew { .. } => NodeReply::Renewed { term },
        NodeRequest::Release { .. } => NodeReply::Released,
        _ => unreachable!("the walk does not know {request:?}"),
    }
}
