//! A renewal's reply that the driver reads only after the request's timeout.
//!
//! If the driver was late but the store was not, the lease should not be lost (L21). For this,
//! `handle_reply_first` applies the reply before the timeout.

use tenure_core::{Assurance, Basis, Event, Input, LossReason, OpId, Promise, Reply, Wait};

use crate::common::*;

// Times in milliseconds, for a lease that was granted at 0.
const RENEWAL: u64 = 4_000;
const TIMEOUT: u64 = 6_000;
const GRACE_START: u64 = 10_000;
const RENEWED: Reply = Reply::Renewed { term: span(TTL) };

/// Returns a holder, and its renewal in flight.
fn renewing() -> (Machine, OpId) {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);

    let renewal = machine.tick(RENEWAL).request();
    assert_eq!(renewal.respond_by, ms(TIMEOUT));
    (machine, renewal.op)
}

/// Passes `reply` to `handle_reply_first` at `millis`, and returns the outputs.
fn reply_first(machine: &mut Machine, millis: u64, op: OpId, reply: Reply) -> Outputs {
    machine.lease.handle_reply_first(ms(millis), Input::Reply { op, reply, as_of: None });
    machine.drain()
}

#[track_caller]
fn assert_deadline(machine: &Machine, deadline: u64) {
    let held = machine.lease.held(ms(deadline - 1)).expect("the lease is held");
    assert_eq!(held.basis, Basis::Term { until: ms(deadline) });
}

#[test]
fn late_reply_extends_the_lease_until_the_grace_period() {
    for now in [TIMEOUT, GRACE_START - 1] {
        let (mut machine, op) = renewing();
        reply_first(&mut machine, now, op, RENEWED).assert_empty();
        assert_deadline(&machine, RENEWAL + TTL);
    }
}

#[test]
fn late_reply_is_ignored_from_the_grace_period_on() {
    let (mut machine, op) = renewing();
    let outputs = reply_first(&mut machine, GRACE_START, op, RENEWED);
    assert!(outputs.events.contains(&Event::Stopping { until: ms(TTL) }), "{outputs:?}");
    assert_deadline(&machine, TTL);

    // At the deadline, the reply cannot prevent the loss.
    let (mut machine, op) = renewing();
    let outputs = reply_first(&mut machine, TTL, op, RENEWED);
    outputs.assert_events(&[Event::Lost { reason: LossReason::Expired }]);
}

#[test]
fn late_reply_can_report_a_loss() {
    let (mut machine, op) = renewing();
    let outputs = reply_first(&mut machine, TIMEOUT, op, Reply::Gone);
    outputs.assert_events(&[Event::Lost { reason: LossReason::Gone }, Event::Closed]);
}

#[test]
fn another_reply_does_not_postpone_the_timeout() {
    let (_, op) = renewing();
    for other in
        [OpId { sequence: op.sequence - 1, ..op }, OpId { instance: op.instance + 1, ..op }]
    {
        let (mut machine, _) = renewing();
        reply_first(&mut machine, TIMEOUT, other, RENEWED).assert_events(&[Event::AtRisk]);
        assert_deadline(&machine, TTL);
    }
}

#[test]
fn plain_handle_applies_the_timeout_first() {
    let (mut machine, op) = renewing();
    machine.reply(TIMEOUT, op, RENEWED).assert_events(&[Event::AtRisk]);
    assert_deadline(&machine, TTL);
}

#[test]
fn late_reply_does_not_revive_a_session_lock() {
    let mut machine = Machine::new(config().assurance(Assurance::Session));
    let acquire = machine.acquire(0, Wait::Once).request();
    let grant =
        Reply::Granted { nonce: acquire.nonce(), token: token(TOKEN), promise: Promise::Session };
    machine.reply(0, acquire.op, grant);

    let op = machine.tick(RENEWAL).request().op;
    assert!(!machine.held(TIMEOUT));
    reply_first(&mut machine, TIMEOUT, op, RENEWED);
    assert!(!machine.held(TIMEOUT));
}
