//! Fuzzes the deserialisation of the core's types.

use std::fmt::Debug;

use serde::{Serialize, de::DeserializeOwned};
use tenure_core::{
    Event, Failure, Fence, Held, Input, Instant, Lease, LeaseConfig, NodeReply, NodeRequest, Nonce,
    OpId, Output, Quorum, QuorumInput, QuorumOutput, Reply, RequestKind, StaleToken, Token,
};
use tenure_vectors::replay;

use crate::config::check_config;

// A machine must return `Wait` within this many polls.
const MAX_LEASE_POLLS: usize = 40;
const MAX_QUORUM_POLLS: usize = 120;

/// Deserialises untrusted bytes as the type that the first byte chooses. The result must be an
/// error or a valid value.
pub(crate) fn target(bytes: &[u8]) {
    let Some((&kind, stored)) = bytes.split_first() else { return };
    match kind % 16 {
        0 => {
            let _ = replay(stored, |_| {});
        }
        1 => {
            if let Some(config) = read::<LeaseConfig>(stored) {
                check_config(&config);
            }
        }
        2 => inputs(stored),
        3 => quorum_inputs(stored),
        4 => {
            if let Some(token) = read::<Token>(stored) {
                assert_eq!(Token::new(token.get()), Some(token));
            }
        }
        5 => {
            if let Some(mut fence) = read::<Fence>(stored) {
                let highest = fence.highest();
                let _ = fence.admit_in_order(Token::MIN, 0);
                assert_eq!(fence.highest(), highest.max(Some(Token::MIN)));
            }
        }
        // The remaining types only have to round-trip.
        6 => drop(read::<Output>(stored)),
        7 => drop(read::<QuorumOutput>(stored)),
        8 => drop(read::<Event>(stored)),
        9 => drop((read::<Reply>(stored), read::<NodeReply>(stored))),
        10 => drop((read::<RequestKind>(stored), read::<NodeRequest>(stored))),
        11 => drop((read::<Nonce>(stored), read::<OpId>(stored))),
        12 => drop((read::<Held>(stored), read::<StaleToken>(stored))),
        13 => drop(read::<Failure>(stored)),
        14 => drop(read::<Vec<(Instant, Input, Vec<Output>)>>(stored)),
        _ => drop(read::<(LeaseConfig, Vec<(Instant, QuorumInput, Vec<QuorumOutput>)>)>(stored)),
    }
}

/// Deserialises a value, and checks that it round-trips.
fn read<T: Serialize + DeserializeOwned + PartialEq + Debug>(stored: &[u8]) -> Option<T> {
    let value: T = postcard::from_bytes(stored).ok()?;
    let again = postcard::to_vec(&value).expect("the value serialises");
    assert_eq!(postcard::from_bytes::<T>(&again).as_ref(), Ok(&value));
    Some(value)
}

/// Checks that a lease reaches `Wait` after each deserialised input.
fn inputs(stored: &[u8]) {
    let Some(inputs) = read::<Vec<(Instant, Input)>>(stored) else { return };
    let mut lease = Lease::new(LeaseConfig::default(), 0);
    for (now, input) in inputs {
        lease.handle(now, input);
        let waits = (0..MAX_LEASE_POLLS).any(|_| matches!(lease.poll(), Output::Wait(_)));
        assert!(waits, "poll never waits");
    }
}

/// Checks that a quorum reaches `Wait` after each deserialised input.
fn quorum_inputs(stored: &[u8]) {
    let Some(inputs) = read::<Vec<(Instant, QuorumInput)>>(stored) else { return };
    let mut quorum = Quorum::<3>::new(LeaseConfig::default(), 0);
    for (now, input) in inputs {
        quorum.handle(now, input);
        let waits = (0..MAX_QUORUM_POLLS).any(|_| matches!(quorum.poll(), QuorumOutput::Wait(_)));
        assert!(waits, "poll never waits");
    }
}
