//! The tests of the fenced call's machine, in one binary.
#![allow(
    clippy::arithmetic_side_effects,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::std_instead_of_alloc,
    clippy::std_instead_of_core,
    clippy::unwrap_used,
    reason = "a test fails by its panic"
)]

mod model;

use std::collections::BTreeSet;

const SEEDS: u64 = 20_000;
const INPUT_LENGTH: usize = 160;

/// Returns bytes from a linear congruential generator.
fn input(mut state: u64) -> Vec<u8> {
    let next = |_| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33) as u8
    };
    (0..INPUT_LENGTH).map(next).collect()
}

#[test]
fn each_outcome_tells_what_the_database_holds() {
    let outcomes = (0..SEEDS).flat_map(|seed| model::run(&input(seed)));
    let name = |outcome| format!("{outcome:?}").split('(').take(1).collect();

    let expected = [
        "BlockFailed",
        "Cancelled",
        "ClientFailed",
        "CommitUnknown",
        "Committed",
        "Lost",
        "NotCommitted",
        "NotInitialised",
        "Refused",
        "Stale",
        "TimeLimit",
        "Timeout",
    ];
    assert_eq!(outcomes.map(name).collect::<BTreeSet<String>>(), expected.map(String::from).into());
}
