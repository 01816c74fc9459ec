//! The machine's size in memory, and the equality of equivalent states.
//!
//! A state's *canonical* form leaves out absolute times and request numbers. The machine is
//! deterministic (S30), so a model checker can treat states with the same form as one.

use crate::common::*;
use tenure_core::{Failure, Input, Lease, Output, Reply, Wait, Waiting};

#[test]
#[cfg(target_pointer_width = "64")]
fn sizes_are_pinned() {
    assert!(size_of::<Lease>() <= 512, "{}", size_of::<Lease>());
    assert!(size_of::<Output>() <= 64, "{}", size_of::<Output>());
    assert!(size_of::<Input>() <= 88, "{}", size_of::<Input>());
}

#[test]
fn equivalent_leases_have_equal_canonical_states() {
    // Returns the canonical state 500 ms after a grant at `start`.
    let held_since = |start: u64, earlier_requests: bool| {
        let mut machine = Machine::new(config());
        if earlier_requests {
            let request = machine.acquire(start, Wait::Once).request();
            machine.fail(start, request.op, Failure::NotSent);
        }
        machine.hold(start, TOKEN);
        machine.lease.canonical(ms(start + 500))
    };
    assert_eq!(held_since(1_000, false), held_since(77_000, false));
    assert_eq!(held_since(1_000, false), held_since(1_000, true));

    let mut machine = Machine::new(config());
    machine.hold(1_000, TOKEN);
    let early = machine.lease.canonical(ms(1_500));
    let late = machine.lease.canonical(ms(2_500));
    assert_ne!(early, late, "the remaining TTL differs");
}

#[test]
fn canonical_states_do_not_depend_on_the_start_time() {
    // Returns the canonical state after each step of a wait in a queue that begins at `start`.
    let states = |start: u64| {
        let mut machine =
            Machine::new(config().waiting(Waiting::Queue).poll_pause(span(500), span(900)));
        let mut states = Vec::new();
        let mut record = |machine: &Machine, at| states.push(machine.lease.canonical(ms(at)));

        let enqueue = machine.acquire(start, Wait::Until(ms(start + 60_000))).request();
        let nonce = enqueue.nonce();
        record(&machine, start + 1);

        let entry = Reply::Enqueued { nonce, term: span(TTL), retry_after: None };
        let claim = machine.reply(start + 10, enqueue.op, entry).request();
        record(&machine, start + 11);
        machine.reply(start + 20, claim.op, Reply::NotYet { retry_after: None }).request();
        record(&machine, start + 21);

        // A grant for another nonce adds a cleanup to the state.
        let foreign_grant = granted(tenure_core::Nonce::from_bytes([9; 16]), 1, TTL);
        let release = machine.reply(start + 30, enqueue.op, foreign_grant).request();
        record(&machine, start + 31);
        machine.fail(start + 40, release.op, Failure::NotSent);
        record(&machine, start + 41);

        // A wake-up leads to a grant that lasts as long as the queue entry.
        let claim = machine.at(start + 50, Input::Hint).request();
        let promise = tenure_core::Promise::Place;
        let reply = Reply::Granted { nonce, token: token(TOKEN), promise };
        machine.push(start + 60, Input::Reply { op: claim.op, reply, as_of: None });
        record(&machine, start + 61);
        states
    };
    assert_eq!(states(1_000), states(77_000));
}
