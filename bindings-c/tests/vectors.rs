//! Checks that the recorded traces produce the same bytes through the C functions (S30).
//!
//! The inputs are filled in and the outputs are read field by field, as a C program would, so the
//! test fails if a conversion loses anything. The literal numbers are the values of the header's
//! enums, which must never change.
#![allow(
    missing_docs,
    clippy::undocumented_unsafe_blocks,
    clippy::unwrap_used,
    clippy::wildcard_enum_match_arm,
    reason = "a test may panic, and is its own documentation"
)]

use std::{fs, mem::MaybeUninit, path::Path, time::Duration};

use tenure_c::*;
use tenure_core::{
    Assurance, Basis, DenyReason, Event, Failure, Held, Input, Instant, LeaseConfig, LossReason,
    NodeReply, NodeRequest, Nonce, OpId, Output, Promise, QuorumInput, QuorumOutput, Reply,
    RequestKind, Token, Wait, Waiting,
};
use tenure_vectors::{Machine, replay_by};

#[test]
fn traces_replay_identically_through_c() {
    let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/vectors");

    // Each folder must have at least this many traces, so that the test cannot pass on nothing.
    for (folder, min_traces) in [("lease", 50), ("quorum", 20)] {
        let traces: Vec<_> = fs::read_dir(vectors.join(folder)).unwrap().collect();
        assert!(traces.len() >= min_traces, "{} traces in {folder}", traces.len());
        for trace in traces {
            let file = trace.unwrap().path();
            let replayed =
                replay_by::<CLease, CQuorum<3>, CQuorum<5>>(&fs::read(&file).unwrap(), |_| {});
            let replayed = replayed.unwrap_or_else(|error| panic!("{}: {error}", file.display()));
            assert!(replayed.outputs >= 20, "{}: {replayed:?}", file.display());
        }
    }
}

struct CLease(tenure_lease);

impl Machine for CLease {
    type Input = Input;
    type Output = Output;

    fn new(config: LeaseConfig, instance: u32) -> Self {
        let mut lease = MaybeUninit::uninit();
        let result = unsafe { tenure_lease_init(lease.as_mut_ptr(), &config_of(config), instance) };
        assert_eq!(result, tenure_result::TENURE_OK);
        Self(unsafe { lease.assume_init() })
    }

    fn handle(&mut self, now: Instant, input: Input) {
        let result = unsafe { tenure_lease_handle(&mut self.0, now.as_micros(), &input_of(input)) };
        assert_eq!(result, tenure_result::TENURE_OK, "{input:?}");
    }

    fn poll(&mut self) -> Output {
        let mut output = tenure_output::default();
        let result = unsafe { tenure_lease_poll(&mut self.0, &mut output) };
        assert_eq!(result, tenure_result::TENURE_OK);
        let request = output.request;

        // The kinds are TENURE_OUTPUT_WAIT (1), _EVENT (2) and _REQUEST (3).
        match output.kind {
            1 => Output::Wait(instant(output.until)),
            2 => Output::Event { generation: output.event.generation, event: event(output.event) },
            3 => Output::Request {
                op: op(request.op),
                kind: request_kind(request),
                respond_by: Instant::from_micros(request.respond_by),
            },
            other => panic!("an output of kind {other}"),
        }
    }

    fn held(&self, _: Instant) -> Option<Held> {
        unreachable!("a replay never calls `held`")
    }
}

struct CQuorum<const N: u32>(tenure_quorum);

impl<const N: u32> Machine for CQuorum<N> {
    type Input = QuorumInput;
    type Output = QuorumOutput;

    fn new(config: LeaseConfig, instance: u32) -> Self {
        let mut quorum = MaybeUninit::uninit();
        let config = config_of(config);
        let result = unsafe { tenure_quorum_init(quorum.as_mut_ptr(), &config, instance, N) };
        assert_eq!(result, tenure_result::TENURE_OK);
        Self(unsafe { quorum.assume_init() })
    }

    fn handle(&mut self, now: Instant, input: QuorumInput) {
        let given = quorum_input_of(input);
        let result = unsafe { tenure_quorum_handle(&mut self.0, now.as_micros(), &given) };
        assert_eq!(result, tenure_result::TENURE_OK, "{input:?}");
    }

    fn poll(&mut self) -> QuorumOutput {
        let mut output = tenure_output::default();
        let result = unsafe { tenure_quorum_poll(&mut self.0, &mut output) };
        assert_eq!(result, tenure_result::TENURE_OK);
        let request = output.request;

        // The kinds are the same as for a lease.
        match output.kind {
            1 => QuorumOutput::Wait(instant(output.until)),
            2 => QuorumOutput::Event {
                generation: output.event.generation,
                event: event(output.event),
            },
            3 => QuorumOutput::Request {
                node: request.node.try_into().unwrap(),
                op: op(request.op),
                kind: node_request(request),
                respond_by: Instant::from_micros(request.respond_by),
            },
            other => panic!("an output of kind {other}"),
        }
    }

    fn held(&self, _: Instant) -> Option<Held> {
        unreachable!("a replay never calls `held`")
    }
}

/// Converts a duration for C. Some traces have durations that overflow, and these saturate just
/// below `TENURE_NEVER`.
fn micros(span: Duration) -> u64 {
    span.as_micros().min(u128::from(TENURE_NEVER - 1)) as u64
}

fn maybe_micros(span: Option<Duration>) -> u64 {
    span.map_or(TENURE_NEVER, micros)
}

fn instant(micros: u64) -> Option<Instant> {
    (micros != TENURE_NEVER).then(|| Instant::from_micros(micros))
}

/// A `LeaseConfig` as postcard serialises it. Only this form shows the quantum and the margin
/// apart.
type Settings = (
    Duration,
    Option<Duration>,
    u32,
    Duration,
    Duration,
    Option<Duration>,
    Duration,
    Duration,
    Waiting,
    Assurance,
);

fn config_of(config: LeaseConfig) -> tenure_config {
    let bytes = postcard::to_vec(&config).unwrap();
    let (term, grace, drift, quantum, margin, attempt_timeout, floor, ceiling, waiting, assurance): Settings =
        postcard::from_bytes(&bytes).unwrap();
    tenure_config {
        term: micros(term),
        grace: maybe_micros(grace),
        attempt_timeout: maybe_micros(attempt_timeout),
        poll_floor: micros(floor),
        poll_ceiling: micros(ceiling),
        quantum: micros(quantum),
        margin: micros(margin),
        drift,
        waiting: match waiting {
            Waiting::Poll => 1,
            Waiting::PollAndWatch => 2,
            Waiting::Queue => 3,
            Waiting::Block => 4,
            other => panic!("{other:?}"),
        },
        assurance: if assurance == Assurance::Term { 1 } else { 2 },
    }
}

fn input_of(input: Input) -> tenure_input {
    let empty = tenure_input::default();
    match input {
        Input::Acquire { entropy, wait } => acquire(entropy, wait),
        Input::Release | Input::Cancel => tenure_input { kind: 2, ..empty },
        Input::Reply { op, reply, as_of } => {
            let as_of = as_of.map_or(TENURE_NEVER, Instant::as_micros);
            let reply = tenure_reply { as_of, ..reply_of(reply) };
            tenure_input { kind: 3, op: c_op(op), reply, ..empty }
        }
        Input::Failed { op, failure } => failed(op, failure),
        Input::Hint => tenure_input { kind: 5, ..empty },
        Input::SessionLost { nonce } => tenure_input { kind: 6, nonce: nonce.to_bytes(), ..empty },
        Input::Tick => tenure_input { kind: 7, ..empty },
    }
}

fn quorum_input_of(input: QuorumInput) -> tenure_input {
    let empty = tenure_input::default();
    match input {
        QuorumInput::Acquire { entropy, wait } => acquire(entropy, wait),
        QuorumInput::Release | QuorumInput::Cancel => tenure_input { kind: 2, ..empty },
        QuorumInput::Reply { op, reply } => {
            tenure_input { kind: 3, op: c_op(op), reply: node_reply_of(reply), ..empty }
        }
        QuorumInput::Failed { op, failure } => failed(op, failure),
        QuorumInput::Hint => tenure_input { kind: 5, ..empty },
        QuorumInput::Tick => tenure_input { kind: 7, ..empty },
    }
}

fn acquire(entropy: [u8; 16], wait: Wait) -> tenure_input {
    let until = match wait {
        Wait::Once => 0,
        Wait::Until(until) => until.as_micros(),
        Wait::Forever => TENURE_NEVER,
        other => panic!("{other:?}"),
    };
    tenure_input { kind: 1, entropy, until, ..tenure_input::default() }
}

fn failed(op: OpId, failure: Failure) -> tenure_input {
    let (kind, permanent, retry_after) = match failure {
        Failure::NotSent => (1, false, None),
        Failure::Unknown => (2, false, None),
        Failure::Refused { permanent, retry_after } => (3, permanent, retry_after),
        other => panic!("{other:?}"),
    };
    let failure = tenure_failure {
        kind,
        permanent: permanent.into(),
        retry_after: maybe_micros(retry_after),
    };
    tenure_input { kind: 4, op: c_op(op), failure, ..tenure_input::default() }
}

fn reply_of(reply: Reply) -> tenure_reply {
    let of = |kind| tenure_reply { kind, ..tenure_reply::default() };
    match reply {
        Reply::Granted { nonce, token, promise } => {
            let (promise, term) = match promise {
                Promise::Term(term) => (1, micros(term)),
                Promise::Session => (2, 0),
                Promise::Place => (3, 0),
                other => panic!("{other:?}"),
            };
            tenure_reply { nonce: nonce.to_bytes(), token: token.get(), promise, term, ..of(1) }
        }
        Reply::Busy { retry_after, holder } => tenure_reply {
            retry_after: maybe_micros(retry_after),
            token: holder.map_or(0, Token::get),
            ..of(2)
        },
        Reply::Enqueued { nonce, term, retry_after } => tenure_reply {
            nonce: nonce.to_bytes(),
            term: micros(term),
            retry_after: maybe_micros(retry_after),
            ..of(3)
        },
        Reply::NotYet { retry_after } => {
            tenure_reply { retry_after: maybe_micros(retry_after), ..of(4) }
        }
        Reply::Renewed { term } => tenure_reply { term: micros(term), ..of(5) },
        Reply::Gone => of(6),
        Reply::Released => of(7),
        Reply::Watching => of(8),
        other => panic!("{other:?}"),
    }
}

fn node_reply_of(reply: NodeReply) -> tenure_reply {
    let of = |kind| tenure_reply { kind, ..tenure_reply::default() };
    let number = |counter: Option<Token>| counter.map_or(0, Token::get);
    match reply {
        NodeReply::Locked { nonce, term, accepted, counter } => tenure_reply {
            nonce: nonce.to_bytes(),
            term: micros(term),
            accepted: accepted.into(),
            token: number(counter),
            ..of(9)
        },
        NodeReply::Busy { retry_after, counter } => {
            tenure_reply { retry_after: maybe_micros(retry_after), token: number(counter), ..of(2) }
        }
        NodeReply::Raised => of(10),
        NodeReply::Higher { counter } => tenure_reply { token: counter.get(), ..of(11) },
        NodeReply::Renewed { term } => tenure_reply { term: micros(term), ..of(5) },
        NodeReply::Gone => of(6),
        NodeReply::Released => of(7),
        other => panic!("{other:?}"),
    }
}

fn c_op(op: OpId) -> tenure_op {
    tenure_op { instance: op.instance, generation: op.generation, sequence: op.sequence }
}

fn op(op: tenure_op) -> OpId {
    OpId { instance: op.instance, generation: op.generation, sequence: op.sequence }
}

fn event(event: tenure_event) -> Event {
    let token = |number| Token::new(number).unwrap();
    let until = Instant::from_micros(event.until);
    let basis = match event.basis {
        2 => Basis::Session { last_ok: Instant::from_micros(event.last_ok) },
        _ => Basis::Term { until },
    };
    match event.kind {
        1 => Event::Acquired { token: token(event.token), basis },
        2 => Event::AtRisk,
        3 => Event::Recovered { basis },
        4 => Event::Stopping { until },
        5 => Event::Lost {
            reason: match event.reason {
                1 => LossReason::Expired,
                2 => LossReason::Gone,
                3 => LossReason::SessionLost,
                4 => LossReason::SessionUnknown,
                5 => LossReason::ClockWentBack,
                other => panic!("lost because of {other}"),
            },
        },
        6 => Event::Released { confirmed: event.confirmed == 1 },
        7 => Event::Denied {
            reason: match event.reason {
                1 => DenyReason::InUse,
                2 => DenyReason::Busy,
                3 => DenyReason::Failed(failure(event.failure)),
                4 => DenyReason::TooLate,
                5 => DenyReason::Cancelled,
                6 => DenyReason::SessionLost,
                7 => DenyReason::ClockWentBack,
                other => panic!("denied because of {other}"),
            },
        },
        8 => Event::TokenWentBack { seen: token(event.seen), got: token(event.token) },
        9 => Event::Closed,
        other => panic!("an event of kind {other}"),
    }
}

fn failure(failure: tenure_failure) -> Failure {
    match failure.kind {
        1 => Failure::NotSent,
        2 => Failure::Unknown,
        3 => Failure::Refused {
            permanent: failure.permanent == 1,
            retry_after: instant(failure.retry_after)
                .map(|at| Duration::from_micros(at.as_micros())),
        },
        other => panic!("a failure of kind {other}"),
    }
}

fn request_kind(request: tenure_request) -> RequestKind {
    let nonce = Nonce::from_bytes(request.nonce);
    let term = Duration::from_micros(request.term);
    match request.kind {
        1 => RequestKind::Acquire { nonce, term, block: request.block == 1 },
        2 => RequestKind::Enqueue { nonce, term },
        3 => RequestKind::Claim { nonce, term },
        4 => RequestKind::Renew { nonce, term },
        5 => RequestKind::Release { nonce },
        6 => RequestKind::Disconnect { nonce },
        7 => RequestKind::Watch { nonce },
        8 => RequestKind::Unwatch { nonce },
        other => panic!("a request of kind {other}"),
    }
}

fn node_request(request: tenure_request) -> NodeRequest {
    let nonce = Nonce::from_bytes(request.nonce);
    let term = Duration::from_micros(request.term);
    let token = Token::new(request.token);
    match request.kind {
        4 => NodeRequest::Renew { nonce, term },
        5 => NodeRequest::Release { nonce },
        9 => NodeRequest::Lock { nonce, term, guess: token.unwrap() },
        10 => NodeRequest::Raise { nonce, token: token.unwrap() },
        other => panic!("a request to a node of kind {other}"),
    }
}
