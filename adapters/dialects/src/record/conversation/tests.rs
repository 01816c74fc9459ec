#![allow(clippy::arithmetic_side_effects, reason = "helpers of tests are tests")]

use alloc::{collections::BTreeSet, format, vec::Vec};

use proptest::prelude::*;

use super::*;

const TTL: Duration = Duration::from_secs(10);

/// Returns the nonce of the attempt `number`. The requests below take the same number.
const fn nonce(number: u8) -> Nonce {
    Nonce::from_bytes([number; 16])
}

const fn acquire(number: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(number), term: TTL, block: false }
}

const fn renew(number: u8) -> RequestKind {
    RequestKind::Renew { nonce: nonce(number), term: TTL }
}

const fn release(number: u8) -> RequestKind {
    RequestKind::Release { nonce: nonce(number) }
}

const fn at(millis: u64) -> Instant {
    Instant::from_micros(millis * 1_000)
}

/// An in-memory compare-and-swap store.
#[derive(Clone, Debug, Default)]
struct Store {
    record: Option<Record>,
    writes: u32,
    /// The store's current time, if it reports the age of records.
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

    /// Runs a whole conversation, and returns its reply and the number of operations that it sent.
    /// `seen` is the client's cached copy of the record, which the conversation updates.
    fn run(&mut self, request: RequestKind, seen: &mut Option<Seen>, now: Instant) -> (Reply, u32) {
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

/// Returns the reply that grants `token` to the attempt `number`.
fn grant(number: u8, token: u64) -> Reply {
    granted(nonce(number), Token::new(token).unwrap(), TTL)
}

#[test]
fn cached_record_needs_one_operation() {
    let mut store = Store::default();
    let mut seen = None;

    // The first acquire takes two operations: a read and a write.
    assert_eq!(store.run(acquire(1), &mut seen, at(0)), (grant(1, 1), 2));

    // With the record cached, each request takes only the write.
    assert_eq!(store.run(renew(1), &mut seen, at(1)), (Reply::Renewed { term: TTL }, 1));
    assert_eq!(store.run(release(1), &mut seen, at(2)), (Reply::Released, 1));
    assert_eq!(store.run(acquire(2), &mut seen, at(3)), (grant(2, 2), 1));
    assert_eq!(store.run(acquire(2), &mut seen, at(4)), (grant(2, 2), 1), "asked again");
}

#[test]
fn a_repeated_acquire_is_granted_only_by_a_write() {
    let (mut conversation, _) = start(acquire(1), None, at(0));
    let holder = Some(Holder { nonce: nonce(1), term: TTL });
    let record = Record { token: Token::new(7), holder };
    let version = Version::read("1").unwrap();
    let step = conversation.next(Answer::Found(record, version, Duration::ZERO), at(1));
    assert_eq!(step, Step::Send(Operation::Replace(record, version)));
    let step = conversation.next(Answer::Written(Version::read("2").unwrap()), at(2));
    assert_eq!(step, Step::Done(Ok(grant(1, 7))));
}

/// A waiter waits for the holder's recorded TTL rather than its own, plus an allowance for drift.
/// The wait counts from when the response arrived (D6).
#[test]
fn a_candidate_waits_the_recorded_term_by_its_own_clock() {
    let mut store = Store::default();
    let mut seen = None;
    store.run(acquire(1), &mut None, at(0));
    let shorter = RequestKind::Acquire { nonce: nonce(2), term: TTL / 10, block: false };
    let busy = |left| Reply::Busy {
        retry_after: Some(Duration::from_millis(left)),
        holder: Token::new(1),
    };
    // The waiter's clock has a different origin. The wait is 10,011 ms: the TTL, 10 ms for drift
    // and 1 ms for the clock's resolution.
    assert_eq!(store.run(shorter, &mut seen, at(70_000)).0, busy(10_011));
    assert_eq!(store.run(shorter, &mut seen, at(80_010)).0, busy(1));

    // Two waiters see the lease expire at the same time, and only the first gets the lock.
    let mut other = seen;
    assert!(matches!(store.run(shorter, &mut seen, at(80_011)).0, Reply::Granted { .. }));
    assert!(matches!(store.run(acquire(3), &mut other, at(80_011)).0, Reply::Busy { .. }));
}

#[test]
fn reported_age_counts_as_time_waited() {
    let mut store = Store { clock: Some(at(0)), ..Store::default() };
    store.run(acquire(1), &mut None, at(0));

    // By the store's clock, the record is 1 ms younger than the wait of 10,011 ms.
    store.clock = Some(at(10_010));
    let left = Some(Duration::from_millis(1));
    let busy = Reply::Busy { retry_after: left, holder: Token::new(1) };
    // The waiter's own clock has just started.
    assert_eq!(store.run(acquire(2), &mut None, at(0)).0, busy);

    // Once the record is old enough, a waiter gets the lock at its first attempt.
    store.clock = Some(at(10_011));
    assert_eq!(store.run(acquire(3), &mut None, at(0)).0, grant(3, 2));
}

#[test]
fn renewal_restarts_the_wait() {
    let mut store = Store::default();
    let mut holder = None;
    let mut seen = None;
    store.run(acquire(1), &mut holder, at(0));
    store.run(acquire(2), &mut seen, at(0));
    assert_eq!(store.run(renew(1), &mut holder, at(9_000)).0, Reply::Renewed { term: TTL });
    assert!(matches!(store.run(acquire(2), &mut seen, at(11_000)).0, Reply::Busy { .. }));
    assert!(matches!(store.run(acquire(2), &mut seen, at(21_011)).0, Reply::Granted { .. }));
    assert_eq!(store.run(renew(1), &mut holder, at(21_011)).0, Reply::Gone);
    assert_eq!(store.run(release(1), &mut holder, at(21_011)).0, Reply::Gone);
    assert_eq!(store.run(renew(2), &mut seen, at(21_012)).0, Reply::Renewed { term: TTL });
}

#[test]
fn a_request_that_comes_after_its_release_does_nothing() {
    for first in [None, Some(9)] {
        let mut store = Store::default();
        if let Some(earlier) = first {
            let mut seen = None;
            store.run(acquire(earlier), &mut seen, at(0));
            store.run(release(earlier), &mut seen, at(0));
        }
        let (mut conversation, _) = start(acquire(1), None, at(0));
        let answer = store.execute(Operation::Read);
        let Step::Send(late) = conversation.next(answer, at(0)) else { panic!() };
        assert_eq!(store.run(release(1), &mut None, at(0)).0, Reply::Gone);
        assert_eq!(store.execute(late), Answer::Changed);
    }
}

#[test]
fn only_a_failed_write_has_an_unknown_outcome() {
    let later = Failure::Refused { permanent: false, retry_after: None };
    let (mut conversation, _) = start(acquire(1), None, at(0));
    assert_eq!(conversation.interrupted(Failure::Unknown), later);
    assert_eq!(conversation.interrupted(Failure::NotSent), Failure::NotSent);
    let _ = conversation.next(Answer::Missing, at(0));
    let error = DialectError::Answered(503);
    assert_eq!(conversation.next(Answer::Failed(error), at(0)), Step::Done(Err(error)));
    assert_eq!(conversation.interrupted(error.failure()), Failure::Unknown);
}

#[test]
fn repeated_conflicts_end_as_contended() {
    let (mut conversation, mut step) = start(acquire(1), None, at(0));
    let free = Answer::Found(Record::default(), Version::read("7").unwrap(), Duration::ZERO);
    for _ in 0..100 {
        step = match step {
            Step::Send(Operation::Read) => conversation.next(free, at(0)),
            Step::Send(_) => conversation.next(Answer::Changed, at(0)),
            Step::Done(outcome) => return assert_eq!(outcome, Err(DialectError::Contended)),
        };
    }
    panic!("the conversation does not end");
}

/// A client that competes for the lock, and may stop waiting for a response at any time.
#[derive(Clone, Debug, Default)]
struct Client {
    seen: Option<Seen>,
    pending: Option<Pending>,
    nonce: u8,
    /// When the client's lease ends.
    until: Option<Instant>,
    /// Whether the client may hold the lock, and so must release it.
    must_release: bool,
}

/// A client's request in progress.
#[derive(Clone, Debug)]
struct Pending {
    conversation: Conversation,
    started: Instant,
    /// The ID of the message whose response the client waits for.
    awaited: usize,
}

/// An operation on its way to the store.
#[derive(Debug)]
struct Message {
    id: usize,
    sender: usize,
    operation: Operation,
}

/// Three clients and a store, on a network that reorders and delays messages and loses responses.
#[derive(Debug, Default)]
struct World {
    store: Store,
    now: Instant,
    clients: [Client; 3],
    in_flight: Vec<Message>,
    messages: usize,
    nonces: u8,
    last_token: u64,
    released: BTreeSet<Nonce>,
}

impl World {
    /// Starts a client's next request. A holder renews if `keep` is set, and otherwise releases.
    fn start_request(&mut self, who: usize, keep: bool) {
        let client = &mut self.clients[who];
        let request = if keep && client.until.is_some_and(|until| self.now < until) {
            renew(client.nonce)
        } else if client.must_release {
            client.until = None;
            release(client.nonce)
        } else {
            self.nonces += 1;
            client.nonce = self.nonces;
            client.must_release = true;
            acquire(client.nonce)
        };
        let (conversation, step) = start(request, client.seen, self.now);
        client.pending = Some(Pending { conversation, started: self.now, awaited: 0 });
        self.handle_step(who, step);
    }

    fn handle_step(&mut self, who: usize, step: Step) {
        let client = &mut self.clients[who];
        let Some(pending) = &mut client.pending else { return };
        let reply = match step {
            Step::Send(operation) => {
                self.messages += 1;
                pending.awaited = self.messages;
                self.in_flight.push(Message { id: self.messages, sender: who, operation });
                return;
            }
            Step::Done(reply) => reply,
        };

        // A TTL counts from before the request was sent (D1).
        let until = pending.started.checked_add(TTL);
        client.seen = pending.conversation.seen();
        let released = matches!(pending.conversation.request, RequestKind::Release { .. });
        client.pending = None;
        match reply {
            Ok(Reply::Granted { token, .. }) => {
                // A grant may arrive after it has expired and another client has the lock.
                let late = until.is_none_or(|until| self.now >= until);
                assert!(late || token.get() > self.last_token, "{token} after {}", self.last_token);
                self.last_token = self.last_token.max(token.get());
                client.until = until;
            }
            Ok(Reply::Renewed { .. }) => client.until = until,
            Ok(_) if released => {
                self.released.insert(nonce(client.nonce));
                client.must_release = false;
            }
            Ok(Reply::Busy { .. }) => client.must_release = false,
            _ => client.until = None,
        }
    }

    /// Executes one message in flight. Its response is lost unless `answered` is set.
    fn deliver(&mut self, which: usize, answered: bool) {
        if self.in_flight.is_empty() {
            return;
        }
        let message = self.in_flight.remove(which % self.in_flight.len());
        self.store.clock = Some(self.now);
        let answer = self.store.execute(message.operation);

        let holder = self.store.record.and_then(|record| record.holder);
        let is_revived = holder.is_some_and(|holder| self.released.contains(&holder.nonce));
        assert!(!is_revived, "a released attempt holds the lock again");

        if let Some(pending) = &mut self.clients[message.sender].pending
            && pending.awaited == message.id
            && answered
        {
            let step = pending.conversation.next(answer, self.now);
            self.handle_step(message.sender, step);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn exclusion_holds_and_releases_are_final(
        choices in prop::collection::vec((0_u8..12, 0_usize..4_000), 1..200),
    ) {
        let mut world = World::default();
        for (action, which) in choices {
            let who = which % 3;
            match action {
                0 | 1 => {
                    let passed = Duration::from_millis(which.try_into().unwrap());
                    world.now = world.now.checked_add(passed).unwrap();
                }
                2 => world.clients[who].pending = None,
                3..=6 if world.clients[who].pending.is_none() => {
                    let keep = action > 3;
                    world.start_request(who, keep);
                }
                _ => {
                    let answered = action != 11;
                    world.deliver(which / 3, answered);
                }
            }
            let now = world.now;
            let holds = |client: &&Client| client.until.is_some_and(|until| now < until);
            prop_assert!(world.clients.iter().filter(holds).count() <= 1, "two holders");
        }
    }
}
