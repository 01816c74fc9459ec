//! A trace of inputs and outputs that is stored with postcard replays exactly.
#![cfg(feature = "serde")]

use crate::common::*;
use tenure_core::{Failure, Input, Instant, Lease, LeaseConfig, Nonce, Output, Reply, Token, Wait};

/// The time and the input of one `handle`, and the outputs that follow it.
type Step = (Instant, Input, Vec<Output>);

/// Polls until `Wait`, and returns every output.
fn outputs(lease: &mut Lease) -> Vec<Output> {
    let mut outputs = Vec::new();
    loop {
        let output = lease.poll();
        outputs.push(output);
        if let Output::Wait(_) = output {
            return outputs;
        }
    }
}

/// Passes each input to a new machine at its time in milliseconds, and returns the trace.
fn record(inputs: impl IntoIterator<Item = (u64, Input)>) -> (LeaseConfig, Vec<Step>) {
    let config = config().build().unwrap();
    let mut lease = Lease::new(config, INSTANCE);
    let mut steps = Vec::new();
    for (millis, input) in inputs {
        lease.handle(ms(millis), input);
        steps.push((ms(millis), input, outputs(&mut lease)));
    }
    (config, steps)
}

#[test]
fn a_stored_trace_replays() {
    let op = |sequence| tenure_core::OpId { instance: INSTANCE, generation: 1, sequence };
    // The same entropy gives the same nonce, so another machine reveals the one that will be used.
    let nonce = {
        let mut machine = Machine::new(config());
        machine.acquire(0, Wait::Forever).request().nonce()
    };
    let reply = |sequence, reply| Input::Reply { op: op(sequence), reply, as_of: None };

    // The trace has a grant, a failed and a repeated renewal, two irrelevant inputs and a release.
    let (config, recorded) = record([
        (0, Input::Acquire { entropy: [1; 16], wait: Wait::Forever }),
        (5, reply(1, granted(nonce, 41, TTL))),
        (4_000, Input::Tick),
        (4_001, Input::Failed { op: op(2), failure: Failure::Unknown }),
        (4_500, Input::Tick),
        (4_501, reply(3, Reply::Renewed { term: span(TTL) })),
        (4_600, Input::SessionLost { nonce: Nonce::from_bytes([3; 16]) }),
        (4_700, Input::Hint),
        (5_000, Input::Release),
        (5_010, reply(4, Reply::Released)),
    ]);
    let last = &recorded.last().unwrap().2;
    assert!(format!("{last:?}").contains("Closed"), "{recorded:#?}");

    // The trace survives serialisation.
    let bytes = postcard::to_vec(&(config, &recorded)).unwrap();
    let (config, stored): (LeaseConfig, Vec<Step>) = postcard::from_bytes(&bytes).unwrap();
    assert_eq!(stored, recorded);

    // A new machine gives the same outputs for the stored inputs.
    let mut lease = Lease::new(config, INSTANCE);
    for (now, input, expected) in stored {
        lease.handle(now, input);
        assert_eq!(outputs(&mut lease), expected);
    }
}

/// `retry_refusals` shares the last byte of a serialised configuration with `assurance`.
#[test]
fn retry_refusals_is_recorded_without_another_field() {
    use tenure_core::Assurance::{Session, Term};
    for (last_byte, assurance, retry) in
        [(0, Term, false), (1, Session, false), (2, Term, true), (3, Session, true)]
    {
        let config = config().retry_refusals(retry).assurance(assurance).build().unwrap();
        let bytes = postcard::to_vec(&config).unwrap();
        assert_eq!(bytes.last(), Some(&last_byte));
        let read: LeaseConfig = postcard::from_bytes(&bytes).unwrap();
        assert_eq!((read.assurance(), read.retry_refusals()), (assurance, retry));
    }
}

#[test]
fn deserialising_rejects_invalid_values() {
    let bytes = postcard::to_vec(&0_u64).unwrap();
    assert!(postcard::from_bytes::<Token>(&bytes).is_err());
    let bytes = postcard::to_vec(&LeaseConfig::builder().ttl(span(0))).unwrap();
    assert!(postcard::from_bytes::<LeaseConfig>(&bytes).is_err());
}
