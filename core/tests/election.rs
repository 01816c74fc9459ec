//! Who leads, with which value, and who may know it.

use crate::common::{TERM, config, granted, ms, refused, span, token};
use tenure_core::{
    Drift, Election, ElectionInput, ElectionOutput, Event, Failure, Input, Leader, LossReason,
    NodeReply, NodeRequest, Nonce, OpId, Output, QuorumElection, QuorumElectionInput,
    QuorumElectionOutput, QuorumInput, QuorumOutput, Reply, RequestKind, Wait,
};

/// How long after an answer an observer looks again, by the configuration of these tests.
const PAUSE: u64 = 1_000;

struct Machine(Election);

impl Machine {
    fn new() -> Self {
        Self(Election::new(config().build().unwrap(), 7))
    }

    /// One `handle`, drained; the last output is the `Wait`.
    fn at(&mut self, millis: u64, input: impl Into<ElectionInput>) -> Vec<ElectionOutput> {
        self.0.handle(ms(millis), input.into());
        let mut said = Vec::new();
        loop {
            said.push(self.0.poll());
            if let Some(ElectionOutput::Lease(Output::Wait(wait))) = said.last() {
                assert!(wait.is_none_or(|wait| wait > ms(millis)), "{said:?}");
                return said;
            }
            assert!(said.len() < 10, "poll never waits: {said:?}");
        }
    }

    /// Elected at `millis`; what it has to show.
    fn elect(&mut self, millis: u64, value: u64) -> (OpId, Leader) {
        let acquire = Input::Acquire { entropy: [millis as u8; 16], wait: Wait::Forever };
        let (op, kind) = requested(&self.at(millis, acquire));
        let reply = granted(kind.nonce(), value, TERM);
        let said = self.at(millis, Input::Reply { op, reply, as_of: None });
        let event =
            Event::Acquired { token: token(value), basis: self.0.held(ms(millis)).unwrap().basis };
        assert_eq!(
            said[0],
            ElectionOutput::Lease(Output::Event { generation: op.generation, event })
        );
        proclaims(&said).expect("a leader shows its value")
    }

    fn observe(&mut self, millis: u64) -> OpId {
        looks(&self.at(millis, ElectionInput::Observe)).expect("an observer looks")
    }

    fn see(&mut self, millis: u64, op: OpId, leader: Option<Leader>) -> Vec<ElectionOutput> {
        self.at(millis, ElectionInput::Seen { op, leader, remaining: Some(span(TERM)) })
    }
}

fn requested(said: &[ElectionOutput]) -> (OpId, RequestKind) {
    let request = said.iter().find_map(|output| match *output {
        ElectionOutput::Lease(Output::Request { op, kind, .. }) => Some((op, kind)),
        _ => None,
    });
    request.unwrap_or_else(|| panic!("no request: {said:?}"))
}

fn proclaims(said: &[ElectionOutput]) -> Option<(OpId, Leader)> {
    said.iter().find_map(|output| match *output {
        ElectionOutput::Proclaim { op, leader, .. } => Some((op, leader)),
        _ => None,
    })
}

fn looks(said: &[ElectionOutput]) -> Option<OpId> {
    said.iter().find_map(|output| match *output {
        ElectionOutput::Look { op, .. } => Some(op),
        _ => None,
    })
}

/// What the application is told of the leader.
fn changes(said: &[ElectionOutput]) -> Vec<Option<Leader>> {
    let changes = said.iter().filter_map(|output| match *output {
        ElectionOutput::LeaderChanged(leader) => Some(leader),
        _ => None,
    });
    changes.collect()
}

fn wait(said: &[ElectionOutput]) -> Option<u64> {
    let Some(ElectionOutput::Lease(Output::Wait(wait))) = said.last() else { panic!("{said:?}") };
    wait.map(|wait| wait.as_micros() / 1_000)
}

fn leader(nonce: u8, value: u64, edition: u32) -> Leader {
    Leader { nonce: Nonce::from_bytes([nonce; 16]), token: token(value), edition }
}

#[test]
fn who_is_elected_shows_its_value_until_the_store_has_it() {
    let mut machine = Machine::new();
    let (op, leader) = machine.elect(1_000, 33);
    assert_eq!((leader.token, leader.edition), (token(33), 1));

    let said = machine.at(1_010, Input::Failed { op, failure: Failure::Unknown });
    assert_eq!((proclaims(&said), wait(&said)), (None, Some(1_010 + PAUSE)));
    let (op, again) = proclaims(&machine.at(1_010 + PAUSE, Input::Tick)).unwrap();
    assert_eq!(again, leader);

    let retry_after = Some(span(2_500));
    let failure = Failure::Refused { permanent: false, retry_after };
    assert_eq!(wait(&machine.at(2_100, Input::Failed { op, failure })), Some(4_600));
    assert_eq!(proclaims(&machine.at(4_600, Input::Tick)).unwrap().1, leader);
    let overdue = 4_600 + TERM / 6;
    assert_eq!(proclaims(&machine.at(overdue, Input::Tick)), None);
    let (op, again) = proclaims(&machine.at(overdue + PAUSE, Input::Tick)).unwrap();
    assert_eq!(again, leader);

    machine.at(7_700, ElectionInput::Proclaimed { op });
    for millis in [7_800, 8_700, 9_700] {
        assert_eq!(proclaims(&machine.at(millis, Input::Tick)), None);
    }
}

#[test]
fn a_new_value_is_a_later_edition_and_waits_for_the_one_under_way() {
    let mut machine = Machine::new();
    assert_eq!(proclaims(&machine.at(0, ElectionInput::Proclaim)), None, "nobody was elected");
    let (op, first) = machine.elect(1_000, 33);
    assert_eq!(first.edition, 2);
    assert_eq!(proclaims(&machine.at(1_001, ElectionInput::Proclaim)), None);
    assert_eq!(proclaims(&machine.at(1_002, ElectionInput::Proclaim)), None);
    let (op, last) = proclaims(&machine.at(1_010, ElectionInput::Proclaimed { op })).unwrap();
    assert_eq!(last, Leader { edition: 4, ..first });
    assert_eq!(proclaims(&machine.at(1_020, ElectionInput::Proclaimed { op })), None);
    let (_, next) = proclaims(&machine.at(1_030, ElectionInput::Proclaim)).unwrap();
    assert_eq!(next.edition, 5);
}

#[test]
fn who_resigns_leads_no_more_before_the_store_hears_of_it() {
    let mut machine = Machine::new();
    let (op, leader) = machine.elect(1_000, 33);
    machine.at(1_010, ElectionInput::Proclaim);
    let said = machine.at(1_020, Input::Release);
    assert_eq!(machine.0.held(ms(1_020)), None);
    assert_eq!(requested(&said).1, RequestKind::Release { nonce: leader.nonce });
    assert_eq!(proclaims(&machine.at(1_030, ElectionInput::Proclaimed { op })), None);
}

#[test]
fn who_is_deposed_is_silent_until_elected_anew_under_another_token() {
    let mut machine = Machine::new();
    let (lost, first) = machine.elect(0, 33);
    let said = machine.at(TERM, Input::Tick);
    let event = Event::Lost { reason: LossReason::Expired };
    assert_eq!(said[0], ElectionOutput::Lease(Output::Event { generation: 1, event }));
    let (release, _) = requested(&said);
    assert_eq!(proclaims(&machine.at(TERM + PAUSE, ElectionInput::Proclaim)), None);

    machine.at(13_500, Input::Reply { op: release, reply: Reply::Gone, as_of: None });
    let (op, second) = machine.elect(13_501, 34);
    assert!(second.nonce != first.nonce && second.edition == 2, "{second:?}");
    let said = machine.at(13_502, ElectionInput::Proclaimed { op: lost });
    assert_eq!(proclaims(&said), None);
    let said = machine.at(13_503, ElectionInput::Proclaimed { op });
    assert_eq!(proclaims(&said), None);
}

#[test]
fn an_observer_is_told_each_change_once() {
    let mut machine = Machine::new();
    let mut op = machine.observe(0);
    let (old, new) = (leader(1, 33, 1), leader(2, 34, 1));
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
    for (millis, (leader, told)) in (10..).step_by(1_010).zip(seen) {
        let said = machine.see(millis, op, leader);
        assert_eq!((changes(&said), looks(&said)), (told, None));
        assert_eq!(machine.0.leader(ms(millis)), leader);
        assert_eq!(wait(&said), Some(millis + PAUSE));
        op = looks(&machine.at(millis + PAUSE, Input::Tick)).unwrap();
    }
}

#[test]
fn a_leader_is_believed_for_what_was_left_of_its_term_when_the_look_was_sent() {
    let config = config().drift(Drift::from_ppm(10_000)).quantum(span(5)).build().unwrap();
    let mut machine = Machine(Election::new(config, 7));
    let op = machine.observe(1_000);
    let named = Some(leader(1, 33, 1));
    let seen = ElectionInput::Seen { op, leader: named, remaining: Some(span(3_000)) };
    machine.at(1_900, seen);
    let end = 1_000 + 3_000 - 30 - 5;
    let said = machine.at(1_900 + PAUSE, Input::Tick);
    let op = looks(&said).unwrap();
    assert_eq!(wait(&said), Some(end));

    assert_eq!(machine.0.leader(ms(end - 1)), named);
    assert_eq!(machine.0.leader(ms(end)), None);
    assert_eq!(machine.0.leader(ms(1_899)), None, "before the last input");
    assert_eq!(changes(&machine.at(end, Input::Tick)), [None]);

    let late = ElectionInput::Seen { op, leader: named, remaining: Some(span(500)) };
    assert_eq!(changes(&machine.at(end + 10, late)), [], "over before it was read");
}

#[test]
fn without_a_remaining_term_the_configured_one_is_the_limit() {
    let mut machine = Machine::new();
    let op = machine.observe(0);
    let named = Some(leader(1, 33, 1));
    machine.at(10, ElectionInput::Seen { op, leader: named, remaining: None });
    assert_eq!(machine.0.leader(ms(TERM - 1)), named);
    assert_eq!(machine.0.leader(ms(TERM)), None);
}

#[test]
fn an_answer_to_an_earlier_look_names_nobody() {
    let mut machine = Machine::new();
    let first = machine.observe(0);
    assert_eq!(looks(&machine.at(1, ElectionInput::Observe)), None, "one look at a time");
    let overdue = wait(&machine.at(1, Input::Tick)).unwrap();
    machine.at(overdue, Input::Tick);
    let second = looks(&machine.at(overdue + PAUSE, Input::Tick)).unwrap();
    let (old, new) = (leader(1, 33, 1), leader(2, 34, 1));
    assert_eq!(changes(&machine.see(4_000, first, Some(old))), []);
    let stranger = OpId { instance: 8, ..second };
    assert_eq!(changes(&machine.see(4_001, stranger, Some(old))), []);
    assert_eq!(changes(&machine.see(4_002, second, Some(new))), [Some(new)]);
    assert_eq!(changes(&machine.see(4_003, second, Some(old))), []);
}

#[test]
fn a_hint_makes_an_observer_look_and_nobody_else() {
    let mut machine = Machine::new();
    assert_eq!(looks(&machine.at(0, Input::Hint)), None);
    let op = machine.observe(1);
    machine.see(2, op, None);
    let op = looks(&machine.at(3, Input::Hint)).expect("it looks at once");
    let said = machine.at(4, Input::Failed { op, failure: refused(true) });
    assert_eq!(wait(&said), Some(4 + PAUSE), "an observer never gives up");
}

#[test]
fn a_clock_that_goes_back_makes_an_observer_forget_and_look() {
    let mut machine = Machine::new();
    let op = machine.observe(5_000);
    machine.see(5_001, op, Some(leader(1, 33, 1)));
    let said = machine.at(4_000, Input::Tick);
    assert_eq!(changes(&said), [None]);
    assert!(looks(&said).is_some());
}

#[test]
fn much_may_happen_at_one_instant() {
    let mut machine = Machine::new();
    let (op, named) = (machine.observe(5_000), Some(leader(1, 33, 1)));
    machine.see(5_000, op, named);
    machine.at(5_000, Input::Tick);
    assert_eq!(machine.0.leader(ms(5_000)), named);
}

#[test]
fn an_election_remembers_tokens() {
    let mut machine = Machine::new();
    machine.0.remember(token(33));
    assert_eq!(machine.0.highest_token(), Some(token(33)));
}

#[test]
fn whoever_leads_until_now_is_not_named() {
    let mut machine = Machine::new();
    let op = machine.observe(0);
    let seen =
        ElectionInput::Seen { op, leader: Some(leader(1, 33, 1)), remaining: Some(span(100)) };
    assert_eq!(changes(&machine.at(100, seen)), []);
}

#[test]
fn equal_futures_are_equal_states() {
    let state = |start: u64, earlier: usize| {
        let mut machine = Machine::new();
        let mut op = machine.observe(start);
        for _ in 0..earlier {
            machine.see(start, op, None);
            op = looks(&machine.at(start, Input::Hint)).unwrap();
        }
        machine.elect(start, 33);
        machine.see(start, op, Some(leader(1, 33, 1)));
        machine.at(start, Input::Hint);
        machine.0.canonical(ms(start + 1))
    };
    // The entropy of these tests is the instant, modulo 256.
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
    assert_eq!(sequences.len(), 4, "one look, and one request to each node");
}

#[test]
fn resigning_shows_whether_the_lease_was_already_lost() {
    for (reply, lost) in [(Reply::Released, false), (Reply::Gone, true)] {
        let mut machine = Machine::new();
        machine.elect(0, 33);
        let (op, _) = requested(&machine.at(10, Input::Release));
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
    let waits = |it: &_| matches!(it, QuorumElectionOutput::Quorum(QuorumOutput::Wait(_)));
    core::iter::repeat_with(|| election.poll()).take(10).take_while(|it| !waits(it)).collect()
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
        let mut election = QuorumElection::new(config().build().unwrap(), 7);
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
        assert_eq!(proclaimed, leader(1, 33, 1));
        assert_eq!(election.held(ms(1)).map(|held| held.token), Some(token(33)));
        drive(&mut election, QuorumElectionInput::Proclaimed { op });

        let outputs = drive(&mut election, QuorumInput::Release);
        answer(&mut election, &outputs, |_| released);
        assert_eq!(election.release_found_gone(), lost);
    }
}

#[test]
fn an_observer_of_a_quorum_reports_the_leader_that_it_saw() {
    let mut election = QuorumElection::new(config().build().unwrap(), 7);
    let outputs = drive(&mut election, QuorumElectionInput::Observe);
    let [QuorumElectionOutput::Look { op, .. }] = outputs[..] else { panic!("{outputs:?}") };
    let (leader, remaining) = (Some(leader(1, 33, 1)), Some(span(TERM)));
    drive(&mut election, QuorumElectionInput::Seen { op, leader, remaining });
    assert_eq!(election.leader(ms(1)), leader);
}

#[test]
fn an_observer_looks_again_halfway_through_the_leaders_ttl_but_not_at_once() {
    for (remaining, next) in [(600, 300), (TERM, 4 + PAUSE), (16, 14)] {
        let mut machine = Machine::new();
        let (op, remaining) = (machine.observe(0), Some(span(remaining)));
        let seen = ElectionInput::Seen { op, leader: Some(leader(1, 1, 1)), remaining };
        assert_eq!(wait(&machine.at(4, seen)), Some(next));
        assert!(looks(&machine.at(next, Input::Tick)).is_some());
    }
}

#[test]
fn a_leader_publishes_its_value_again_after_an_outage() {
    let mut machine = Machine::new();
    let (op, leader) = machine.elect(0, 33);
    machine.at(10, ElectionInput::Proclaimed { op });
    let (op, _) = requested(&machine.at(4_000, Input::Tick));
    machine.at(4_000, Input::Failed { op, failure: Failure::NotSent });
    let (op, _) = requested(&machine.at(4_500, Input::Tick));
    let renewed = Input::Reply { op, reply: Reply::Renewed { term: span(TERM) }, as_of: None };
    assert_eq!(proclaims(&machine.at(4_510, renewed)).map(|(_, again)| again), Some(leader));
}
