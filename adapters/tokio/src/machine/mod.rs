//! The core's state machines behind one trait.

mod election;
mod interface;
mod lease;
mod quorum;
mod stopped;
mod time_limit;

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use tenure_core::{Election, Lease, Quorum, QuorumElection};

use self::{election::Candidate, time_limit::TimeLimited};
pub(crate) use self::{
    interface::{Machine, Output},
    stopped::Stopped,
};
use crate::context::LockContext;

/// Creates the machine for one acquire. With a `value` to publish, it is a candidate in an
/// election.
pub(crate) fn new(context: &LockContext, value: Option<Arc<[u8]>>) -> Box<dyn Machine> {
    let config = context.config;
    let instance = next_instance();
    let node_count = context.store.nodes().map(|nodes| nodes.count());
    let mut machine: Box<dyn Machine> = match (node_count, value) {
        (None, None) => Box::new(Lease::new(config, instance)),
        (None, Some(value)) => {
            Box::new(Candidate { election: Election::new(config, instance), value })
        }
        (Some(0 | 1), value) => quorum::<1>(context, instance, value),
        (Some(2), value) => quorum::<2>(context, instance, value),
        (Some(3), value) => quorum::<3>(context, instance, value),
        (Some(4), value) => quorum::<4>(context, instance, value),
        (Some(5), value) => quorum::<5>(context, instance, value),
        (Some(6), value) => quorum::<6>(context, instance, value),
        (Some(7), value) => quorum::<7>(context, instance, value),
        (Some(8), value) => quorum::<8>(context, instance, value),
        // `Nodes::count` is at most 9.
        (Some(9..), value) => quorum::<9>(context, instance, value),
    };

    if let Some(token) = context.highest_token() {
        machine.remember(token);
    }
    match context.time_limit() {
        Some(limit) => Box::new(TimeLimited::new(machine, limit)),
        None => machine,
    }
}

/// Returns a number that no other machine of this process has.
pub(crate) fn next_instance() -> u32 {
    static NEXT: AtomicU32 = AtomicU32::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

fn quorum<const N: usize>(
    context: &LockContext,
    instance: u32,
    value: Option<Arc<[u8]>>,
) -> Box<dyn Machine> {
    match value {
        None => Box::new(Quorum::<N>::new(context.config, instance)),
        Some(value) => {
            let election = QuorumElection::<N>::new(context.config, instance);
            Box::new(Candidate { election, value })
        }
    }
}
