//! Leader election: campaigning, publishing the leader's value, and observing the leader.
//!
//! A leader publishes its value with a `Proclaim` request, and each new value has a higher
//! *edition*. An observer reads the current leader with a `Look` request. Times are in
//! milliseconds.

use crate::common::{INSTANCE, TTL, config, granted, ms, refused, span, token};
use tenure_core::{
    Drift, Election, ElectionInput, ElectionOutput, Event, Failure, Input, Leader, LossReason,
    NodeReply, NodeRequest, Nonce, OpId, Output, QuorumElection, QuorumElectionInput,
    QuorumElectionOutput, QuorumInput, QuorumOutput, Reply, RequestKind, Wait,
};

/// The pause in milliseconds between two reads of the leader, or before a failed request's retry.
const PAUSE: u64 = 1_000;

/// The token of the elected leader.
const TOKEN: u64 = 33;

/// An `Election` with methods that take the current time first.
struct Machine(Election);

impl Machine {
    fn new() -> Self {
        Self(Election::new(config().build().unwrap(), INSTANCE))
    }

    /// Passes `input` to the election, and returns its outputs. The last one is the `Wait`.
    fn at(&mut self, millis: u64, input: impl Into<ElectionInput>) -> Vec<ElectionOutput> {
        self.0.handle(ms(millis), input.into());
        let mut outputs = Vec::new();
        loop {
            outputs.push(self.0.poll());
            if let Some(ElectionOutput::Lease(Output::Wait(wait))) = outputs.last() {
                assert!(wait.is_none_or(|wait| wait > ms(millis)), "{outputs:?}");
                return outputs;
            }
            assert!(outputs.len() < 10, "poll never waits: {outputs:?}");
        }
    }

    /// Wins the election at `millis` with the token `value`. Returns the `Proclaim` request's ID
    /// and leader.
    fn elect(&mut self, millis: u64, value: u64) -> (OpId, Leader) {
        let acquire = Input::Acquire { entropy: [millis as u8; 16], wait: Wait::Forever };
        let (op, kind) = lock_request(&self.at(millis, acquire));
        let reply = granted(kind.nonce(), value, TTL);
        let outputs = self.at(millis, Input::Reply { op, reply, as_of: None });

        let event =
            Event::Acquired { token: token(value), basis: self.0.held(ms(millis)).unwrap().basis };
        assert_eq!(
            outputs[0],
            ElectionOutput::Lease(Output::Event { generation: op.generation, event })
        );
        find_proclaim(&outputs).expect("a new leader publishes its value")
    }

    /// Starts observing, and returns the ID of the `Look` request.
    fn observe(&mut self, millis: u64) -> OpId {
        find_look(&self.at(millis, ElectionInput::Observe))
            .expect("a new observer reads the leader")
    }

    /// Answers the `Look` request `op` with `leader`, which has a full TTL left.
    fn see(&mut self, millis: u64, op: OpId, leader: Option<Leader>) -> Vec<ElectionOutput> {
        self.at(millis, ElectionInput::Seen { op, leader, remaining: Some(span(TTL)) })
    }
}

/// Returns the first request for the lock among `outputs`.
fn lock_request(outputs: &[ElectionOutput]) -> (OpId, RequestKind) {
    let request = outputs.iter().find_map(|output| match *output {
        ElectionOutput::Lease(Output::Request { op, kind, .. }) => Some((op, kind)),
        _ => None,
    });
    request.unwrap_or_else(|| panic!("no request: {outputs:?}"))
}

fn find_proclaim(outputs: &[ElectionOutput]) -> Option<(OpId, Leader)> {
    outputs.iter().find_map(|output| match *output {
        ElectionOutput::Proclaim { op, leader, .. } => Some((op, leader)),
        _ => None,
    })
}

fn find_look(outputs: &[ElectionOutput]) -> Option<OpId> {
    outputs.iter().find_map(|output| match *output {
        ElectionOutput::Look { op, .. } => Some(op),
        _ => None,
    })
}

/// Returns the leader of each `LeaderChanged` among `outputs`.
fn changes(outputs: &[ElectionOutput]) -> Vec<Option<Leader>> {
    let changes = outputs.iter().filter_map(|output| match *output {
        ElectionOutput::LeaderChanged(leader) => Some(leader),
        _ => None,
    });
    changes.collect()
}

/// Returns the time of the final `Wait`, in milliseconds.
fn wait(outputs: &[ElectionOutput]) -> Option<u64> {
    let Some(ElectionOutput::Lease(Output::Wait(wait))) = outputs.last() else {
        panic!("{outputs:?}")
    };
    wait.map(|wait| wait.as_micros() / 1_000)
}

/// Returns a leader whose nonce repeats the byte `nonce`, and whose token is `value`.
fn leader(nonce: u8, value: u64, edition: u32) -> Leader {
    Leader { nonce: Nonce::from_bytes([nonce; 16]), token: token(value), edition }
}

#[test]
fn leader_retries_publishing_until_acknowledged() {
    let mut machine = Machine::new();
    let (op, leader) = machine.elect(1_000, TOKEN);
    assert_eq!((leader.token, leader.edition), (token(TOKEN), 1));

    // A request with an unknown outcome is repeated after a pause.
    let outputs = machine.at(1_010, Input::Failed { op, failure: Failure::Unknown });
    assert_eq!((find_proclaim(&outputs), wait(&outputs)), (None, Some(1_010 + PAUSE)));
    let (op, again) = find_proclaim(&machine.at(1_010 + PAUSE, Input::Tick)).unwrap();
    assert_eq!(again, leader);

    // A refused request is repeated after the store's `retry_after`.
    let retry_after = Some(span(2_500));
    let failure = Failure::Refused { permanent: false, retry_after };
    assert_eq!(wait(&machine.at(2_100, Input::Failed { op, failure })), Some(4_600));
    assert_eq!(find_proclaim(&machine.at(4_600, Input::Tick)).unwrap().1, leader);

    // A request that times out is repeated after a pause.
    let overdue = 4_600 + TTL / 6;
    assert_eq!(find_proclaim(&machine.at(overdue, Input::Tick)), None);
    let (op, again) = find_proclaim(&machine.at(overdue + PAUSE, Input::Tick)).unwrap();
    assert_eq!(again, leader);

    // Nothing is repeated once the store has the value.
    machine.at(7_700, ElectionInput::Proclaimed { op });
    for millis in [7_800, 8_700, 9_700] {
        assert_eq!(find_proclaim(&machine.at(millis, Input::Tick)), None);
    }
}

#[test]
fn new_value_waits_for_the_publish_in_flight() {
    let mut machine = Machine::new();
    assert_eq!(find_proclaim(&machine.at(0, ElectionInput::Proclaim)), None, "not elected yet");
    let (op, first) = machine.elect(1_000, TOKEN);
    assert_eq!(first.edition, 2);

    // Two more values are set while edition 2 is in flight. Only the last, edition 4, is sent.
    assert_eq!(find_proclaim(&machine.at(1_001, ElectionInput::Proclaim)), None);
    assert_eq!(find_proclaim(&machine.at(1_002, ElectionInput::Proclaim)), None);
    let (op, last) = find_proclaim(&machine.at(1_010, ElectionInput::Proclaimed { op })).unwrap();
    assert_eq!(last, Leader { edition: 4, ..first });

    // With nothing in flight, the next value is sent at once.
    assert_eq!(find_proclaim(&machine.at(1_020, ElectionInput::Proclaimed { op })), None);
    let (_, next) = find_proclaim(&machine.at(1_030, ElectionInput::Proclaim)).unwrap();
    assert_eq!(next.edition, 5);
}

#[test]
fn resigning_ends_leadership_before_the_store_replies() {
    let mut machine = Machine::new();
    let (op, leader) = machine.elect(1_000, TOKEN);
    machine.at(1_010, ElectionInput::Proclaim);
    let outputs = machine.at(1_020, Input::Release);
    assert_eq!(machine.0.held(ms(1_020)), None);
    assert_eq!(lock_request(&outputs).1, RequestKind::Release { nonce: leader.nonce });
    assert_eq!(find_proclaim(&machine.at(1_030, ElectionInput::Proclaimed { op })), None);
}

#[test]
fn deposed_leader_publishes_nothing_until_reelected() {
    let mut machine = Machine::new();
    let (lost, first) = machine.elect(0, TOKEN);
    let outputs = machine.at(TTL, Input::Tick);
    let event = Event::Lost { reason: LossReason::Expired };
    assert_eq!(outputs[0], ElectionOutput::Lease(Output::Event { generation: 1, event }));
    let (release, _) = lock_request(&outputs);
    assert_eq!(find_proclaim(&machine.at(TTL + PAUSE, ElectionInput::Proclaim)), None);

    machine.at(13_500, Input::Reply { op: release, reply: Reply::Gone, as_of: None });
    let (op, second) = machine.elect(13_501, 34);
    assert!(second.nonce != first.nonce && second.edition == 2, "{second:?}");
    let outputs = machine.at(13_502, ElectionInput::Proclaimed { op: lost });
    assert_eq!(find_proclaim(&outputs), None);
    let outputs = machine.at(13_503, ElectionInput::Proclaimed { op });
    assert_eq!(find_proclaim(&outputs), None);
}

#[test]
fn observer_reports_each_change_once() {
    let mut machine = Machine::new();
    let mut op = machine.observe(0);
    let old = leader(1, TOKEN, 1);
    let new = leader(2, 34, 1);
    let edited = Leader { edition: 2, ..old };
    let seen = [
        (None, vec![]),
        (Some(old), vec![Some(old)]),
        (Some(old), vec![]),
        (Some(edited), vec![Some(edited)]),
        (Some(new), vec![Some(new)]),
        (None, vec![None]),
        (None, vec![]),
    ];
    for (millis, (leader, expected_changes)) in (10..).step_by(1_010).zip(seen) {
        let outputs = machine.see(millis, op, leader);
        assert_eq!((changes(&outputs), find_look(&outputs)), (expected_changes, None));
        assert_eq!(machine.0.leader(ms(millis)), leader);
        assert_eq!(wait(&outputs), Some(millis + PAUSE));
        op = find_look(&machine.at(millis + PAUSE, Input::Tick)).unwrap();
    }
}

#[test]
fn observation_expires_with_the_leaders_remaining_ttl() {
    let config = config().drift(Drift::from_ppm(10_000)).quantum(span(5)).build().unwrap();
    let mut machine = Machine(Election::new(config, 7));
    let op = machine.observe(1_000);
    let reported = Some(leader(1, TOKEN, 1));
    let seen = ElectionInput::Seen { op, leader: reported, remaining: Some(span(3_000)) };
    machine.at(1_900, seen);
    let end = 1_000 + 3_000 - 30 - 5;
    let outputs = machine.at(1_900 + PAUSE, Input::Tick);
    let op = find_look(&outputs).unwrap();
    assert_eq!(wait(&outputs), Some(end));

    assert_eq!(machine.0.leader(ms(end - 1)), reported);
    assert_eq!(machine.0.leader(ms(end)), None);
    assert_eq!(machine.0.leader(ms(1_899)), None, "before the last input");
    assert_eq!(changes(&machine.at(end, Input::Tick)), [None]);

    let late = ElectionInput::Seen { op, leader: reported, remaining: Some(span(500)) };
    assert_eq!(changes(&machine.at(end + 10, late)), [], "the TTL ended before the reply came");
}

#[test]
fn observation_without_a_remaining_ttl_uses_the_configured_one() {
    let mut machine = Machine::new();
    let op = machine.observe(0);
    let reported = Some(leader(1, TOKEN, 1));
    machine.at(10, ElectionInput::Seen { op, leader: reported, remaining: None });
    assert_eq!(machine.0.leader(ms(TTL - 1)), reported);
    assert_eq!(machine.0.leader(ms(TTL)), None);
}

#[test]
fn observer_ignores_stale_and_foreign_replies() {
    let mut machine = Machine::new();
    let first = machine.observe(0);
    assert_eq!(
        find_look(&machine.at(1, ElectionInput::Observe)),
        None,
        "a read is already in flight"
    );
    let overdue = wait(&machine.at(1, Input::Tick)).unwrap();
    machine.at(overdue, Input::Tick);
    let second = find_look(&machine.at(overdue + PAUSE, Input::Tick)).unwrap();

    let old = leader(1, TOKEN, 1);
    let new = leader(2, 34, 1);
    assert_eq!(changes(&machine.see(4_000, first, Some(old))), []);
    let other_instance = OpId { instance: 8, ..second };
    assert_eq!(changes(&machine.see(4_001, other_instance, Some(old))), []);
    assert_eq!(changes(&machine.see(4_002, second, Some(new))), [Some(new)]);
    assert_eq!(changes(&machine.see(4_003, second, Some(old))), []);
}

#[test]
fn hint_triggers_a_read_only_for_an_observer() {
    let mut machine = Machine::new();
    assert_eq!(find_look(&machine.at(0, Input::Hint)), None);
    let op = machine.observe(1);
    machine.see(2, op, None);
    let op = find_look(&machine.at(3, Input::Hint)).expect("a hint triggers a read");
    let outputs = machine.at(4, Input::Failed { op, failure: refused(true) });
    assert_eq!(wait(&outputs), Some(4 + PAUSE), "an observer never gives up");
}

#[test]
fn observer_forgets_the_leader_when_the_clock_goes_back() {
    let mut machine = Machine::new();
    let op = machine.observe(5_000);
    machine.see(5_001, op, Some(leader(1, TOKEN, 1)));
    let outputs = machine.at(4_000, Input::Tick);
    assert_eq!(changes(&outputs), [None]);
    assert!(find_look(&outputs).is_some());
}

#[test]
fn observation_survives_another_input_at_the_same_time() {
    let mut machine = Machine::new();
    let op = machine.observe(5_000);
    let reported = Some(leader(1, TOKEN, 1));
    machine.see(5_000, op, reported);
    machine.at(5_000, Input::Tick);
    assert_eq!(machine.0.leader(ms(5_000)), reported);
}

#[test]
fn an_election_remembers_tokens() {
    let mut machine = Machine::new();
    machine.0.remember(token(TOKEN));
    assert_eq!(machine.0.highest_token(), Some(token(TOKEN)));
}

#[test]
fn leader_whose_ttl_ends_now_is_not_reported() {
    let mut machine = Machine::new();
    let op = machine.observe(0);
    let seen =
        ElectionInput::Seen { op, leader: Some(leader(1, TOKEN, 1)), remaining: Some(span(100)) };
    assert_eq!(changes(&machine.at(100, seen)), []);
}

#[test]
fn equivalent_elections_have_equal_canonical_states() {
    let state = |start: u64, earlier: usize| {
        let mut machine = Machine::new();
        let mut op = machine.observe(start);
        for _ in 0..earlier {
            machine.see(start, op, None);
            op = find_look(&machine.at(start, Input::Hint)).unwrap();
        }
        machine.elect(start, TOKEN);
        machine.see(start, op, Some(leader(1, TOKEN, 1)));
        machine.at(start, Input::Hint);
        machine.0.canonical(ms(start + 1))
    };
    // `elect` uses the time modulo 256 as entropy, so both runs get the same nonce.
    assert_eq!(state(1_000, 0), state(1_000 + 256 * 300, 2));
}

#[test]
fn a_quorum_election_never_reuses_a_request_id() {
    let mut election = QuorumElection::<3>::new(config().build().unwrap(), 7);
    let acquire = QuorumInput::Acquire { entropy: [1; 16], wait: Wait::Forever };
    let mut sequences = Vec::new();
    for input in [QuorumElectionInput::Observe, acquire.into()] {
        election.handle(ms(1), input);
        while let QuorumElectionOutput::Look { op, .. }
        | QuorumElectionOutput::Quorum(QuorumOutput::Request { op, .. }) = election.poll()
        {
            assert!(!sequences.contains(&op.sequence), "{op} after {sequences:?}");
            sequences.push(op.sequence);
        }
    }
    assert_eq!(sequences.len(), 4, "one `Look`, and one request to each node");
}

#[test]
fn resigning_shows_whether_the_lease_was_already_lost() {
    for (reply, lost) in [(Reply::Released, false), (Reply::Gone, true)] {
        let mut machine = Machine::new();
        machine.elect(0, TOKEN);
        let (op, _) = lock_request(&machine.at(10, Input::Release));
        machine.at(20, Input::Reply { op, reply, as_of: None });
        assert_eq!(machine.0.release_found_gone(), lost);
    }
}

/// Passes `input` to the election, and returns its outputs up to the `Wait`.
fn drive(
    election: &mut QuorumElection<1>,
    input: impl Into<QuorumElectionInput>,
) -> Vec<QuorumElectionOutput> {
    election.handle(ms(1), input.into());
    let mut outputs = Vec::new();
    for _ in 0..10 {
        match election.poll() {
            QuorumElectionOutput::Quorum(QuorumOutput::Wait(_)) => break,
            output => outputs.push(output),
        }
    }
    outputs
}

/// Replies to the node's request, which must be the only one of `outputs`.
fn answer(
    election: &mut QuorumElection<1>,
    outputs: &[QuorumElectionOutput],
    reply: impl FnOnce(NodeRequest) -> NodeReply,
) -> Vec<QuorumElectionOutput> {
    let [QuorumElectionOutput::Quorum(QuorumOutput::Request { op, kind, .. })] = *outputs else {
        panic!("{outputs:?}");
    };
    drive(election, QuorumInput::Reply { op, reply: reply(kind) })
}

#[test]
fn the_leader_of_a_quorum_proclaims_its_grant_and_resigns() {
    for (released, lost) in [(NodeReply::Released, false), (NodeReply::Gone, true)] {
        let mut election = QuorumElection::new(config().build().unwrap(), INSTANCE);
        election.remember(token(32));
        assert_eq!(election.highest_token(), Some(token(32)));

        let acquire = QuorumInput::Acquire { entropy: [1; 16], wait: Wait::Forever };
        let outputs = drive(&mut election, acquire);
        let outputs = answer(&mut election, &outputs, |request| {
            let NodeRequest::Lock { nonce, term, guess } = request else { panic!("{request:?}") };
            NodeReply::Locked { nonce, term, accepted: true, counter: Some(guess) }
        });
        let [_, QuorumElectionOutput::Proclaim { op, leader: proclaimed, .. }] = outputs[..] else {
            panic!("{outputs:?}");
        };
        assert_eq!(proclaimed, leader(1, TOKEN, 1));
        assert_eq!(election.held(ms(1)).map(|held| held.token), Some(token(TOKEN)));
        drive(&mut election, QuorumElectionInput::Proclaimed { op });

        let outputs = drive(&mut election, QuorumInput::Release);
        answer(&mut election, &outputs, |_| released);
        assert_eq!(election.release_found_gone(), lost);
    }
}

#[test]
fn an_observer_of_a_quorum_reports_the_leader_that_it_saw() {
    let mut election = QuorumElection::new(config().build().unwrap(), INSTANCE);
    let outputs = drive(&mut election, QuorumElectionInput::Observe);
    let [QuorumElectionOutput::Look { op, .. }] = outputs[..] else { panic!("{outputs:?}") };
    let leader = Some(leader(1, TOKEN, 1));
    let remaining = Some(span(TTL));
    drive(&mut election, QuorumElectionInput::Seen { op, leader, remaining });
    assert_eq!(election.leader(ms(1)), leader);
}

#[test]
fn an_observer_looks_again_halfway_through_the_leaders_ttl_but_not_at_once() {
    for (remaining, next) in [(600, 300), (TTL, 4 + PAUSE), (16, 14)] {
        let mut machine = Machine::new();
        let op = machine.observe(0);
        let remaining = Some(span(remaining));
        let seen = ElectionInput::Seen { op, leader: Some(leader(1, 1, 1)), remaining };
        assert_eq!(wait(&machine.at(4, seen)), Some(next));
        assert!(find_look(&machine.at(next, Input::Tick)).is_some());
    }
}

#[test]
fn a_leader_publishes_its_value_again_after_an_outage() {
    let mut machine = Machine::new();
    let (op, leader) = machine.elect(0, TOKEN);
    machine.at(10, ElectionInput::Proclaimed { op });
    let (op, _) = lock_request(&machine.at(4_000, Input::Tick));
    machine.at(4_000, Input::Failed { op, failure: Failure::NotSent });
    let (op, _) = lock_request(&machine.at(4_500, Input::Tick));
    let renewed = Input::Reply { op, reply: Reply::Renewed { term: span(TTL) }, as_of: None };
    assert_eq!(find_proclaim(&machine.at(4_510, renewed)).map(|(_, again)| again), Some(leader));
}
