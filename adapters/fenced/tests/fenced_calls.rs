//! Runs the model on seeded inputs (S48).

use std::{collections::BTreeSet, time::Duration};

use tenure_core::{Instant, Token};
use tenure_fenced::{
    Action, Answer, Claim, Holder, LeaseState, Machine, Queue, Request, Server, Situation,
};

use crate::model;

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

#[test]
fn the_default_timeout_is_two_ttls_or_a_minute() {
    let seconds_waited = |holder| {
        let claims = vec![Claim { name: b"orders", token: Token::MIN }];
        let mut machine =
            Machine::new(Request::new(holder, claims, Server::Postgres), &[], Instant::ZERO);
        let queue = &mut Queue::default();
        let mut situation = Situation { now: Instant::ZERO, queue, lease: &|| LeaseState::Held };

        while let Action::Wait(slice) = machine.step(&mut situation, Answer::Failed("")) {
            situation.now = situation.now.checked_add(slice).unwrap();
        }
        situation.now.saturating_since(Instant::ZERO).as_secs()
    };

    let lease = Holder::Lease { ttl: Duration::from_secs(7), commits: Default::default() };
    assert_eq!([lease, Holder::Remote].map(seconds_waited), [14, 60]);
}
