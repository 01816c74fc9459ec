#![allow(clippy::arithmetic_side_effects, reason = "helpers of tests are tests")]

use alloc::{collections::BTreeSet, format, vec::Vec};

use proptest::prelude::*;

use super::*;

const TERM: Duration = Duration::from_secs(10);

const fn nonce(number: u8) -> Nonce {
    Nonce::from_bytes([number; 16])
}

const fn acquire(number: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(number), term: TERM, block: false }
}

const fn renew(number: u8) -> RequestKind {
    RequestKind::Renew { nonce: nonce(number), term: TERM }
}

const fn release(number: u8) -> RequestKind {
    RequestKind::Release { nonce: nonce(number) }
}

const fn at(millis: u64) -> Instant {
    Instant::from_micros(millis * 1_000)
}

/// A store that does what one must: it compares.
#[derive(Clone, Debug, Default)]
struct Store {
    record: Option<Record>,
    writes: u32,
    /// If it says how old a record is.
    clock: Option<Instant>,
    written: Instant,
}

impl Store {
    fn version(&self) -> Version {
        Version::read(&format!("{}", self.writes)).unwrap()
    }

    fn execute(&mut self, operation: Operation) -> Answer {
        let next = match (operation, self.record) {
            (Operation::Read, Some(record)) => {
                let age = self.clock.map(|now| now.saturating_since(self.written));
                return Answer::Found(record, self.version(), age.unwrap_or_default());
            }
            (Operation::Read, None) => return Answer::Missing,
            (Operation::Create(record), None) => record,
            (Operation::Replace(record, version), Some(_)) if version == self.version() => record,
            _ => return Answer::Changed,
        };
        self.record = Some(next);
        self.writes += 1;
        self.written = self.clock.unwrap_or_default();
        Answer::Written(self.version())
    }

    /// A whole conversation, and how many operations it took.
    fn ask(&mut self, request: RequestKind, seen: &mut Option<Seen>, now: Instant) -> (Reply, u32) {
        let (mut conversation, mut step) = start(request, *seen, now);
        let mut operations = 0;
        loop {
            match step {
                Step::Send(operation) => {
                    operations += 1;
                    step = conversation.next(self.execute(operation), now);
                }
                Step::Done(reply) => {
                    *seen = conversation.seen();
                    return (reply.unwrap(), operations);
                }
            }
        }
    }
}

fn grant(number: u8, token: u64) -> Reply {
    granted(nonce(number), Token::new(token).unwrap(), TERM)
}

#[test]
fn who_remembers_the_record_needs_one_request() {
    let (mut store, mut seen) = (Store::default(), None);
    assert_eq!(store.ask(acquire(1), &mut seen, at(0)), (grant(1, 1), 2));
    assert_eq!(store.ask(renew(1), &mut seen, at(1)), (Reply::Renewed { term: TERM }, 1));
    assert_eq!(store.ask(release(1), &mut seen, at(2)), (Reply::Released, 1));
    assert_eq!(store.ask(acquire(2), &mut seen, at(3)), (grant(2, 2), 1));
    assert_eq!(store.ask(acquire(2), &mut seen, at(4)), (grant(2, 2), 1), "asked again");
}

#[test]
fn a_repeated_acquire_is_granted_only_by_a_write() {
    let (mut conversation, _) = start(acquire(1), None, at(0));
    let holder = Some(Holder { nonce: nonce(1), term: TERM });
    let (record, version) = (Record { token: Token::new(7), holder }, Version::read("1").unwrap());
    let step = conversation.next(Answer::Found(record, version, Duration::ZERO), at(1));
    assert_eq!(step, Step::Send(Operation::Replace(record, version)));
    let step = conversation.next(Answer::Written(Version::read("2").unwrap()), at(2));
    assert_eq!(step, Step::Done(Ok(grant(1, 7))));
}

/// D6: the recorded term and not one's own, from after the answer, and lengthened.
#[test]
fn a_candidate_waits_the_recorded_term_by_its_own_clock() {
    let (mut store, mut seen) = (Store::default(), None);
    store.ask(acquire(1), &mut None, at(0));
    let shorter = RequestKind::Acquire { nonce: nonce(2), term: TERM / 10, block: false };
    let busy = |left| Reply::Busy {
        retry_after: Some(Duration::from_millis(left)),
        holder: Token::new(1),
    };
    // Its clock has another origin.
    assert_eq!(store.ask(shorter, &mut seen, at(70_000)).0, busy(10_011));
    assert_eq!(store.ask(shorter, &mut seen, at(80_010)).0, busy(1));
    let mut other = seen;
    assert!(matches!(store.ask(shorter, &mut seen, at(80_011)).0, Reply::Granted { .. }));
    assert!(matches!(store.ask(acquire(3), &mut other, at(80_011)).0, Reply::Busy { .. }));
}

#[test]
fn who_comes_late_need_not_have_watched() {
    let mut store = Store { clock: Some(at(0)), ..Store::default() };
    store.ask(acquire(1), &mut None, at(0));
    store.clock = Some(at(10_010));
    let left = Some(Duration::from_millis(1));
    let busy = Reply::Busy { retry_after: left, holder: Token::new(1) };
    // Its own clock has just begun.
    assert_eq!(store.ask(acquire(2), &mut None, at(0)).0, busy);
    store.clock = Some(at(10_011));
    assert_eq!(store.ask(acquire(3), &mut None, at(0)).0, grant(3, 2));
}

#[test]
fn a_renewal_makes_candidates_wait_anew() {
    let (mut store, mut holder, mut seen) = (Store::default(), None, None);
    store.ask(acquire(1), &mut holder, at(0));
    store.ask(acquire(2), &mut seen, at(0));
    assert_eq!(store.ask(renew(1), &mut holder, at(9_000)).0, Reply::Renewed { term: TERM });
    assert!(matches!(store.ask(acquire(2), &mut seen, at(11_000)).0, Reply::Busy { .. }));
    assert!(matches!(store.ask(acquire(2), &mut seen, at(21_011)).0, Reply::Granted { .. }));
    assert_eq!(store.ask(renew(1), &mut holder, at(21_011)).0, Reply::Gone);
    assert_eq!(store.ask(release(1), &mut holder, at(21_011)).0, Reply::Gone);
    assert_eq!(store.ask(renew(2), &mut seen, at(21_012)).0, Reply::Renewed { term: TERM });
}

#[test]
fn a_request_that_comes_after_its_release_does_nothing() {
    for first in [None, Some(9)] {
        let mut store = Store::default();
        if let Some(earlier) = first {
            let mut seen = None;
            store.ask(acquire(earlier), &mut seen, at(0));
            store.ask(release(earlier), &mut seen, at(0));
        }
        let (mut conversation, _) = start(acquire(1), None, at(0));
        let answer = store.execute(Operation::Read);
        let Step::Send(late) = conversation.next(answer, at(0)) else { panic!() };
        assert_eq!(store.ask(release(1), &mut None, at(0)).0, Reply::Gone);
        assert_eq!(store.execute(late), Answer::Changed);
    }
}

#[test]
fn only_a_write_leaves_a_doubt() {
    let later = Failure::Refused { permanent: false, retry_after: None };
    let (mut conversation, _) = start(acquire(1), None, at(0));
    assert_eq!(conversation.interrupted(Failure::Unknown), later);
    assert_eq!(conversation.interrupted(Failure::NotSent), Failure::NotSent);
    let _ = conversation.next(Answer::Missing, at(0));
    let trouble = DialectError::Answered(503);
    assert_eq!(conversation.next(Answer::Failed(trouble), at(0)), Step::Done(Err(trouble)));
    assert_eq!(conversation.interrupted(trouble.failure()), Failure::Unknown);
}

#[test]
fn who_always_loses_is_told_to_come_later() {
    let (mut conversation, mut step) = start(acquire(1), None, at(0));
    let free = Answer::Found(Record::default(), Version::read("7").unwrap(), Duration::ZERO);
    for _ in 0..100 {
        step = match step {
            Step::Send(Operation::Read) => conversation.next(free, at(0)),
            Step::Send(_) => conversation.next(Answer::Changed, at(0)),
            Step::Done(outcome) => return assert_eq!(outcome, Err(DialectError::Contended)),
        };
    }
    panic!("it never ends");
}

/// Somebody who wants the lock, and gives up waiting for answers.
#[derive(Clone, Debug, Default)]
struct Client {
    seen: Option<Seen>,
    /// The conversation, when it began, and which message it waits for.
    asking: Option<(Conversation, Instant, usize)>,
    nonce: u8,
    /// The end of its term.
    until: Option<Instant>,
    /// What it must give back, as far as it knows.
    owes: bool,
}

/// Messages overtake each other, are executed long after they were sent, and are answered or not.
#[derive(Debug, Default)]
struct World {
    store: Store,
    now: Instant,
    clients: [Client; 3],
    /// Who sent what.
    sent: Vec<(usize, Operation, usize)>,
    messages: usize,
    nonces: u8,
    last_token: u64,
    given_back: BTreeSet<Nonce>,
}

impl World {
    fn ask(&mut self, who: usize, keep: bool) {
        let client = &mut self.clients[who];
        let request = if keep && client.until.is_some_and(|until| self.now < until) {
            renew(client.nonce)
        } else if client.owes {
            client.until = None;
            release(client.nonce)
        } else {
            self.nonces += 1;
            (client.nonce, client.owes) = (self.nonces, true);
            acquire(client.nonce)
        };
        let (conversation, step) = start(request, client.seen, self.now);
        client.asking = Some((conversation, self.now, 0));
        self.take(who, step);
    }

    fn take(&mut self, who: usize, step: Step) {
        let client = &mut self.clients[who];
        let Some((conversation, began, waits)) = &mut client.asking else { return };
        let reply = match step {
            Step::Send(operation) => {
                self.messages += 1;
                *waits = self.messages;
                return self.sent.push((who, operation, self.messages));
            }
            Step::Done(reply) => reply,
        };
        // A term counts from before the request was sent (D1).
        let until = began.checked_add(TERM);
        client.seen = conversation.seen();
        let released = matches!(conversation.request, RequestKind::Release { .. });
        client.asking = None;
        match reply {
            Ok(Reply::Granted { token, .. }) => {
                // An answer may come when the term is over, and another has it.
                let late = until.is_none_or(|until| self.now >= until);
                assert!(late || token.get() > self.last_token, "{token} after {}", self.last_token);
                self.last_token = self.last_token.max(token.get());
                client.until = until;
            }
            Ok(Reply::Renewed { .. }) => client.until = until,
            Ok(_) if released => {
                self.given_back.insert(nonce(client.nonce));
                client.owes = false;
            }
            Ok(Reply::Busy { .. }) => client.owes = false,
            _ => client.until = None,
        }
    }

    /// A message arrives, and perhaps its answer.
    fn deliver(&mut self, which: usize, answered: bool) {
        if self.sent.is_empty() {
            return;
        }
        let (who, operation, message) = self.sent.remove(which % self.sent.len());
        self.store.clock = Some(self.now);
        let answer = self.store.execute(operation);
        let holder = self.store.record.and_then(|record| record.holder);
        let ghost = holder.is_some_and(|holder| self.given_back.contains(&holder.nonce));
        assert!(!ghost, "what was given back is held again");
        if let Some((conversation, _, waits)) = &mut self.clients[who].asking
            && *waits == message
            && answered
        {
            let step = conversation.next(answer, self.now);
            self.take(who, step);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn nobody_holds_it_beside_another_and_nothing_stays_behind(
        choices in prop::collection::vec((0_u8..12, 0_usize..4_000), 1..200),
    ) {
        let mut world = World::default();
        for (what, which) in choices {
            let who = which % 3;
            match what {
                0 | 1 => {
                    let passed = Duration::from_millis(which.try_into().unwrap());
                    world.now = world.now.checked_add(passed).unwrap();
                }
                2 => world.clients[who].asking = None,
                3..=6 if world.clients[who].asking.is_none() => world.ask(who, what > 3),
                _ => world.deliver(which / 3, what != 11),
            }
            let now = world.now;
            let holds = |client: &&Client| client.until.is_some_and(|until| now < until);
            prop_assert!(world.clients.iter().filter(holds).count() <= 1, "two holders");
        }
    }
}
