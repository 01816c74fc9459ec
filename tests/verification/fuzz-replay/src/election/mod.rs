//! Fuzzes `Election` and `QuorumElection` with any sequence of inputs.
//!
//! The `lease` and `quorum` targets check the lock. This one checks what an election adds.

mod machines;
mod oracle;

use tenure_core::{ElectionInput, Input, Leader, Nonce, OpId};

use self::{
    machines::{Machine, OnLease, OnQuorum, Step},
    oracle::Oracle,
};
use crate::source::Source;

/// A machine must return `Wait` within this many polls.
const MAX_POLLS: usize = 120;

/// The first byte chooses between an election on a single store and one on a quorum.
pub(crate) fn target(bytes: &[u8]) {
    match bytes.split_first() {
        Some((kind, rest)) if kind % 2 == 0 => walk::<OnLease>(rest),
        Some((_, rest)) => walk::<OnQuorum>(rest),
        None => {}
    }
}

/// Drives an election with the inputs that `bytes` encodes, and checks each output.
fn walk<M: Machine>(bytes: &[u8]) {
    let mut source = Source::new(bytes);
    let (config, deductions) = source.config();
    let mut now = source.origin();
    let mut machine = M::new(config, deductions.settings(&config));
    let mut oracle = Oracle::new(config, deductions);
    while !source.is_empty() {
        now = source.instant(now, oracle.timer());
        oracle.advance(now);

        // A third of the inputs concern the election itself, and the rest its lock.
        if source.one_in(3) {
            let input = election_input(&mut source, oracle.requests());
            oracle.input(input);
            machine.handle(now, input);
        } else if let Some(op) = machine.handle_lock_input(now, &mut source) {
            oracle.failed(op);
        }

        // Sometimes stop polling before `Wait`, so that the next input finds outputs pending.
        let polls = if source.one_in(10) { usize::from(source.below(3)) } else { MAX_POLLS };
        for polled in 1..=polls {
            let step = machine.poll(now);
            oracle.output(&machine, step);
            if matches!(step, Step::Wait(_)) {
                break;
            }
            assert!(polled < MAX_POLLS, "poll never waits");
        }
    }
}

/// Generates a command of the application, or the result of one of `requests`.
fn election_input(source: &mut Source<'_>, requests: &[OpId]) -> ElectionInput {
    // Usually refer to one of the last three requests, and sometimes to another instance's.
    let recent = &requests[requests.len().saturating_sub(3)..];
    let mut op = OpId { instance: source.any(), generation: 1, sequence: 1 };
    if !recent.is_empty() {
        let own = source.pick(recent);
        op = if source.one_in(8) { OpId { instance: op.instance, ..own } } else { own };
    }

    match source.below(8) {
        0 => ElectionInput::Proclaim,
        1 => ElectionInput::Observe,
        2 => Input::Failed { op, failure: source.failure() }.into(),
        3 | 4 => ElectionInput::Proclaimed { op },
        _ => {
            let leader = (!source.one_in(4)).then(|| Leader {
                nonce: Nonce::from_bytes(source.nonce_bytes()),
                token: source.token(),
                edition: source.below(3).into(),
            });
            ElectionInput::Seen { op, leader, remaining: source.maybe_duration() }
        }
    }
}
