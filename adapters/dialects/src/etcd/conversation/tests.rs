//! Tests conversations against a small model of etcd, and against random responses.
#![allow(clippy::arithmetic_side_effects, reason = "helpers of tests are tests")]

mod late;
mod model;

use alloc::{vec, vec::Vec};

use tenure_core::Leader;

use self::model::{Entry, Etcd};
use super::*;
use crate::etcd::{fence, leader};

const TTL: Duration = Duration::from_secs(30);
const LOCK: &[u8] = b"jobs";

impl Etcd {
    /// Runs a conversation for at most `answers` operations. Returns its result if it ended, its
    /// lease, and the number of operations.
    fn run_up_to(
        &mut self,
        lock: &[u8],
        request: RequestKind,
        reusable: ReusableLease,
        answers: usize,
    ) -> (Option<Result<Reply, DialectError>>, ReusableLease, usize) {
        let (mut conversation, mut step) = start(lock, request, reusable);
        let mut count = 0;
        loop {
            match step {
                Step::Done(outcome) => {
                    return (Some(outcome), conversation.reusable_lease(), count);
                }
                Step::Send(_) if count == answers => {
                    return (None, conversation.reusable_lease(), count);
                }
                Step::Send(operation) => {
                    count += 1;
                    step = self.answer(&operation, |answer| conversation.next(answer));
                }
            }
        }
    }

    fn execute(&mut self, request: RequestKind) -> Result<Reply, DialectError> {
        self.execute_on(request, ReusableLease::own(request.nonce())).0
    }

    fn execute_on(
        &mut self,
        request: RequestKind,
        reusable: ReusableLease,
    ) -> (Result<Reply, DialectError>, ReusableLease) {
        let (outcome, reusable, _) = self.run_up_to(LOCK, request, reusable, usize::MAX);
        (outcome.unwrap(), reusable)
    }
}

const fn nonce(byte: u8) -> Nonce {
    Nonce::from_bytes([byte; 16])
}

/// Returns the key of an attempt that uses its own lease.
fn place(byte: u8) -> Bytes<'static> {
    key(LOCK, LeaseId::of(nonce(byte)))
}

const fn enqueue(byte: u8) -> RequestKind {
    RequestKind::Enqueue { nonce: nonce(byte), term: TTL }
}

const fn acquire(byte: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(byte), term: TTL, block: false }
}

const fn claim(byte: u8) -> RequestKind {
    RequestKind::Claim { nonce: nonce(byte), term: TTL }
}

const fn renew(byte: u8) -> RequestKind {
    RequestKind::Renew { nonce: nonce(byte), term: TTL }
}

const fn release(byte: u8) -> RequestKind {
    RequestKind::Release { nonce: nonce(byte) }
}

const fn watch(byte: u8) -> RequestKind {
    RequestKind::Watch { nonce: nonce(byte) }
}

fn granted(byte: u8, token: u64, promise: Promise) -> Result<Reply, DialectError> {
    Ok(Reply::Granted { nonce: nonce(byte), token: Token::new(token).unwrap(), promise })
}

fn enqueued(byte: u8) -> Result<Reply, DialectError> {
    Ok(Reply::Enqueued { nonce: nonce(byte), term: TTL, retry_after: None })
}

#[test]
fn first_key_holds_and_others_wait_in_order() {
    let mut etcd = Etcd::default();
    assert_eq!(etcd.execute(enqueue(3)), granted(3, 1, Promise::Term(TTL)));
    assert_eq!(etcd.execute(enqueue(1)), enqueued(1));
    assert_eq!(etcd.execute(enqueue(2)), enqueued(2));
    assert_eq!(etcd.execute(enqueue(3)), granted(3, 1, Promise::Term(TTL)), "asked again");
    assert_eq!(etcd.execute(enqueue(2)), enqueued(2), "asked again");
    assert_eq!(etcd.execute(claim(1)), Ok(Reply::NotYet { retry_after: None }));
    assert_eq!(etcd.execute(renew(1)), Ok(Reply::Renewed { term: TTL }));
    assert_eq!(etcd.execute(watch(2)), Ok(Reply::Watching));
    assert_eq!(etcd.watched.take(), Some(place(1).parts().concat()));
    assert_eq!(etcd.execute(release(3)), Ok(Reply::Released));
    assert_eq!(etcd.execute(release(3)), Ok(Reply::Gone));
    assert_eq!(etcd.execute(claim(2)), Ok(Reply::NotYet { retry_after: None }));
    assert_eq!(etcd.execute(claim(1)), granted(1, 2, Promise::Place));
    for request in [claim(3), renew(3)] {
        assert_eq!(etcd.execute(request), Ok(Reply::Gone));
    }
}

#[test]
fn first_key_sets_no_watch() {
    let mut etcd = Etcd::default();
    etcd.execute(enqueue(1)).unwrap();
    assert_eq!(etcd.execute(watch(1)), Ok(Reply::Watching));
    assert_eq!(etcd.execute(watch(2)), Ok(Reply::Watching), "it has no key");
    assert_eq!(etcd.watched, None);
}

/// The predecessor may leave between the read that finds it and the start of the watch.
#[test]
fn watch_moves_on_if_predecessor_left_during_setup() {
    let mut etcd = Etcd::default();
    for byte in 1..=3 {
        etcd.execute(enqueue(byte)).unwrap();
    }
    let (mut conversation, mut step) = start(LOCK, watch(3), ReusableLease::own(nonce(3)));
    let mut watched = Vec::new();
    let reply = loop {
        match step {
            Step::Done(reply) => break reply,
            Step::Send(operation) => {
                if let Operation::Watch { key } = &operation {
                    watched.push(key.parts().concat());
                    etcd.execute(release(2)).unwrap();
                }
                step = etcd.answer(&operation, |answer| conversation.next(answer));
            }
        }
    };
    assert_eq!(reply, Ok(Reply::Watching));
    assert_eq!(watched, [2, 1].map(|byte| place(byte).parts().concat()));
}

#[test]
fn foreign_keys_under_the_name_are_ignored() {
    for foreign_keys in [&[&b"jobs/config"[..]][..], &[b"jobs/ad/1", b"jobs/x", b"jobs/1/2"]] {
        let mut etcd = Etcd::default();
        for key in foreign_keys {
            etcd.put(key);
        }
        let first = etcd.revision.unsigned_abs() + 1;
        assert_eq!(etcd.execute(enqueue(1)), granted(1, first, Promise::Term(TTL)));
        etcd.put(b"jobs/later");
        assert_eq!(etcd.execute(enqueue(2)), enqueued(2));
        assert_eq!(etcd.execute(claim(2)), Ok(Reply::NotYet { retry_after: None }));
        assert_eq!(etcd.execute(watch(2)), Ok(Reply::Watching));
        assert_eq!(etcd.watched, Some(place(1).parts().concat()));
        etcd.execute(release(1)).unwrap();
        assert_eq!(etcd.execute(claim(2)), granted(2, first + 2, Promise::Place));
        assert_eq!(etcd.execute(watch(2)), Ok(Reply::Watching));
    }
}

#[test]
fn etcdctl_is_a_contender() {
    let mut etcd = Etcd::default();
    etcd.put(b"jobs/694d715f00000a01");
    assert_eq!(etcd.execute(enqueue(1)), enqueued(1));
    assert_eq!(etcd.execute(claim(1)), Ok(Reply::NotYet { retry_after: None }));
    etcd.keys.remove(&b"jobs/694d715f00000a01"[..]);
    assert_eq!(etcd.execute(claim(1)), granted(1, 2, Promise::Place));
}

#[test]
fn busy_acquire_leaves_no_key_or_lease() {
    let mut etcd = Etcd::default();
    assert_eq!(etcd.execute(acquire(1)), granted(1, 1, Promise::Term(TTL)));
    let keys = etcd.keys.len();
    let leases = etcd.leases.clone();
    let holder = Token::new(1);
    let busy = Ok(Reply::Busy { retry_after: None, holder });
    assert_eq!(etcd.execute(acquire(2)), busy);
    assert_eq!((etcd.keys.len(), etcd.leases), (keys, leases));
}

#[test]
fn lease_is_reused_by_later_attempts() {
    let mut etcd = Etcd::default();
    let (_, reusable) = etcd.execute_on(enqueue(1), ReusableLease::own(nonce(1)));
    assert_eq!(reusable, ReusableLease { term: Some(TTL), ..ReusableLease::own(nonce(1)) });
    assert_eq!(etcd.execute_on(release(1), reusable.keeping(true)).0, Ok(Reply::Released));
    assert_eq!((etcd.keys.len(), etcd.leases.len()), (0, 1));

    let kept = ReusableLease::on(reusable.lease, TTL);
    let (reply, _, operations) = etcd.run_up_to(LOCK, enqueue(2), kept, usize::MAX);
    assert_eq!((reply.unwrap(), operations), (granted(2, 3, Promise::Term(TTL)), 1));
    assert!(etcd.keys.contains_key(&place(1).parts().concat()), "the same key again");
    // A late release of the earlier attempt arrives.
    assert_eq!(etcd.execute_on(release(1), kept).0, Ok(Reply::Gone));
    assert_eq!(etcd.execute_on(renew(2), kept).0, Ok(Reply::Renewed { term: TTL }));
    assert_eq!(etcd.execute_on(release(2), kept).0, Ok(Reply::Released));

    etcd.leases.clear();
    let (reply, reusable) = etcd.execute_on(enqueue(3), kept);
    assert_eq!(reply, granted(3, 5, Promise::Term(TTL)));
    assert_eq!(
        reusable,
        ReusableLease { term: Some(TTL), ..ReusableLease::own(nonce(3)) },
        "an expired lease is replaced with the attempt's own"
    );
}

/// A release by nonce undoes an attempt that was interrupted after any number of operations.
#[test]
fn a_release_undoes_any_part_of_an_attempt() {
    for request in [enqueue(2), acquire(2)] {
        for is_held in [false, true] {
            for has_foreign_key in [false, true] {
                let mut before = Etcd::default();
                if has_foreign_key {
                    before.put(b"jobs/config");
                }
                if is_held {
                    before.execute(enqueue(1)).unwrap();
                }
                for answers in 0..8 {
                    let mut etcd = before.clone();
                    let _ = etcd.run_up_to(LOCK, request, ReusableLease::own(nonce(2)), answers);
                    let released = etcd.execute(release(2));
                    assert!(matches!(released, Ok(Reply::Released | Reply::Gone)), "{released:?}");
                    assert_eq!(etcd.leases, before.leases);
                    assert!(etcd.keys.keys().eq(before.keys.keys()));
                }
            }
        }
    }
}

#[test]
fn key_written_by_another_client_is_not_used() {
    let mut etcd = Etcd::default();
    etcd.put(&place(1).parts().concat());
    assert_eq!(etcd.execute(enqueue(1)), Err(DialectError::Disturbed));
    for request in [claim(1), renew(1)] {
        assert_eq!(etcd.execute(request), Ok(Reply::Gone));
    }
    let kept = ReusableLease::own(nonce(1)).keeping(true);
    assert_eq!(etcd.execute_on(release(1), kept).0, Ok(Reply::Gone));
    assert_eq!(etcd.keys.len(), 1);
}

/// The lease is alive, but its key was overwritten, moved to another lease or deleted.
#[test]
fn claim_and_renew_need_the_key_as_well_as_the_lease() {
    let own = place(1).parts().concat();
    let unchanged: fn(&mut Entry) = |_| {};
    let overwritten: fn(&mut Entry) = |entry| entry.value = vec![];
    let moved: fn(&mut Entry) = |entry| entry.lease = 7;
    for (change, is_ours) in [(unchanged, true), (overwritten, false), (moved, false)] {
        let mut etcd = Etcd::default();
        etcd.execute(enqueue(1)).unwrap();
        change(etcd.keys.get_mut(&own).unwrap());
        assert_eq!(etcd.execute(claim(1)) == Ok(Reply::Gone), !is_ours);
        assert_eq!(etcd.execute(renew(1)) == Ok(Reply::Gone), !is_ours);
        etcd.keys.clear();
        assert_eq!(etcd.execute(claim(1)), Ok(Reply::Gone));
        assert_eq!(etcd.execute(renew(1)), Ok(Reply::Gone));
    }
}

impl Etcd {
    /// Runs a conversation of any kind to its end.
    fn run<'a, R>(
        &mut self,
        mut step: Step<'a, R>,
        mut next: impl FnMut(Answer<'_>) -> Step<'a, R>,
    ) -> Result<R, DialectError> {
        loop {
            match step {
                Step::Done(outcome) => return outcome,
                Step::Send(operation) => step = self.answer(&operation, &mut next),
            }
        }
    }

    fn proclaim(&mut self, byte: u8, token: u64, value: &[u8]) -> Result<bool, DialectError> {
        let token = Token::new(token).unwrap();
        let by = Leader { nonce: nonce(byte), token, edition: 1 };
        let (mut proclaim, step) = leader::proclaim(LOCK, by, LeaseId::of(by.nonce), value);
        self.run(step, |answer| proclaim.next(answer))
    }

    /// Returns the leader's token and value.
    fn leader(&mut self) -> Option<(u64, Vec<u8>)> {
        let keep = |leader: Leader, value: &[u8]| (leader.token.get(), value.to_vec());
        let (mut look, step) = leader::look(LOCK, keep);
        let (seen, remaining) = self.run(step, |answer| look.next(answer)).unwrap()?;
        assert_eq!(remaining, Some(Duration::from_secs(7)));
        Some(seen)
    }
}

#[test]
fn leader_value_replaces_the_marker() {
    let mut etcd = Etcd::default();
    assert_eq!(etcd.leader(), None);
    etcd.execute(enqueue(1)).unwrap();
    etcd.execute(enqueue(2)).unwrap();
    assert_eq!(etcd.leader(), None, "the holder has published nothing");
    for value in [&b"one"[..], b"", b"tenure:1:02020202020202020202020202020202"] {
        assert_eq!(etcd.proclaim(1, 1, value), Ok(true));
        assert_eq!(etcd.leader(), Some((1, value.to_vec())));
        assert_eq!(etcd.execute(renew(1)), Ok(Reply::Renewed { term: TTL }));
        assert_eq!(etcd.execute(claim(1)), granted(1, 1, Promise::Place));
    }
    assert_eq!(etcd.proclaim(1, 2, b"wrong token"), Ok(false));
    etcd.execute(release(1)).unwrap();
    assert_eq!(etcd.leader(), None);
    assert_eq!(etcd.proclaim(1, 1, b"late"), Ok(false));
    assert_eq!(etcd.proclaim(2, 2, b"two"), Ok(true));
    assert_eq!(etcd.leader(), Some((2, b"two".to_vec())));
}

#[test]
fn delayed_proclamation_changes_nothing() {
    let mut etcd = Etcd::default();
    etcd.execute(enqueue(1)).unwrap();
    let by = Leader { nonce: nonce(1), token: Token::MIN, edition: 1 };
    let (mut early, Step::Send(look)) = leader::proclaim(LOCK, by, LeaseId::of(by.nonce), b"early")
    else {
        panic!()
    };
    let Step::Send(late) = etcd.answer(&look, |answer| early.next(answer)) else { panic!() };
    assert_eq!(etcd.proclaim(1, 1, b"newer"), Ok(true));
    let Step::Done(outcome) = etcd.answer(&late, |answer| early.next(answer)) else { panic!() };
    assert_eq!(outcome, Err(DialectError::Disturbed));
    assert_eq!(etcd.leader(), Some((1, b"newer".to_vec())));
}

#[test]
fn etcdctl_elect_is_a_leader_but_etcdctl_lock_is_not() {
    let mut etcd = Etcd::default();
    let own = b"jobs/694d715f00000a01";
    etcd.leases.insert(0x694d_715f_0000_0a01);
    etcd.put(own);
    etcd.keys.get_mut(&own[..]).unwrap().lease = 0x694d_715f_0000_0a01;
    assert_eq!(etcd.leader(), None, "`etcdctl lock`");
    etcd.keys.get_mut(&own[..]).unwrap().value = b"host 7".to_vec();
    assert_eq!(etcd.leader(), Some((1, b"host 7".to_vec())), "`etcdctl elect`");
    etcd.leases.clear();
    assert_eq!(etcd.leader(), None, "its lease has expired");
}

/// Checks the comparisons that users put into their own transactions.
#[test]
fn fence_comparisons_reject_stale_tokens() {
    let token = |number| Token::new(number).unwrap();
    let mut etcd = Etcd::default();
    assert!(!etcd.compare(&fence::admit(b"orders", token(9))), "it was never installed");
    for (installed, below) in [(9, 8), (10, 9), (100, 99), (i64::MAX.unsigned_abs(), 100)] {
        etcd.revision += 1;
        etcd.apply(&fence::raise(b"orders", token(installed)));
        assert!(etcd.compare(&fence::admit(b"orders", token(installed))));
        assert!(etcd.compare(&fence::admit(b"orders", Token::MAX)));
        assert!(!etcd.compare(&fence::admit(b"orders", token(below))));
    }

    let mut etcd = Etcd::default();
    etcd.put(b"before");
    etcd.execute(enqueue(1)).unwrap();
    let own = place(1).parts().concat();
    assert!(etcd.compare(&fence::held(&own, token(2))));
    assert!(!etcd.compare(&fence::held(&own, token(1))));
    etcd.execute(release(1)).unwrap();
    assert!(!etcd.compare(&fence::held(&own, token(2))));
}

fn done(step: Step<'_, Reply>) -> Result<Reply, DialectError> {
    match step {
        Step::Done(outcome) => outcome,
        Step::Send(operation) => panic!("not done: {operation:?}"),
    }
}

const DENIED: Answer<'_> = Answer::Error { code: 7, message: "etcdserver: permission denied" };
const TIMED_OUT: Answer<'_> = Answer::Error { code: 14, message: "etcdserver: request timed out" };

#[test]
fn a_refused_put_is_reported_at_once() {
    let (mut conversation, _) = start(LOCK, enqueue(1), ReusableLease::own(nonce(1)));
    let step = conversation.next(Answer::Granted { id: LeaseId::of(nonce(1)).get(), ttl: 30 });
    assert!(matches!(step, Step::Send(Operation::Txn(_))));
    assert_eq!(conversation.interrupted(Failure::NotSent), Failure::Unknown);
    assert_eq!(done(conversation.clone().next(DENIED)).unwrap_err().failure(), NEVER);
    assert_eq!(done(conversation.next(TIMED_OUT)).unwrap_err().failure(), Failure::Unknown);
}

#[test]
fn a_refusal_after_the_put_is_permanent_only_for_the_retry() {
    let mut etcd = Etcd::default();
    etcd.put(b"jobs/config");
    let (_, reusable) = etcd.execute_on(enqueue(1), ReusableLease::own(nonce(1)));
    etcd.execute_on(release(1), reusable.keeping(true)).0.unwrap();
    for expected in [Failure::Unknown, NEVER] {
        let (mut conversation, Step::Send(put)) = start(LOCK, enqueue(2), reusable) else {
            panic!()
        };
        let read = etcd.answer(&put, |answer| conversation.next(answer));
        assert!(matches!(read, Step::Send(Operation::Txn(_))));
        assert_eq!(done(conversation.next(DENIED)).unwrap_err().failure(), expected);
    }
}

#[test]
fn a_lease_is_not_kept_after_its_key_was_withdrawn() {
    let mut etcd = Etcd::default();
    let (_, reusable) = etcd.execute_on(enqueue(1), ReusableLease::own(nonce(1)));
    etcd.execute_on(release(1), reusable.keeping(true)).0.unwrap();
    etcd.execute(enqueue(2)).unwrap();
    let (reply, reusable) = etcd.execute_on(acquire(3), reusable.keeping(true));
    assert!(matches!(reply, Ok(Reply::Busy { .. })), "{reply:?}");
    assert_eq!((etcd.keys.len(), reusable.keep), (1, false));
}

#[test]
fn acquire_limits_its_withdrawals_from_a_moving_queue() {
    let mut etcd = Etcd::default();
    for byte in 1..=9 {
        etcd.execute(enqueue(byte)).unwrap();
    }
    let lease = LeaseId::of(nonce(10));
    etcd.leases.insert(lease.get());
    let (mut conversation, mut step) = start(LOCK, acquire(10), ReusableLease::on(lease, TTL));
    let mut holder = 0;
    while let Step::Send(operation) = step {
        holder += 1;
        etcd.execute(release(holder)).unwrap();
        step = etcd.answer(&operation, |answer| conversation.next(answer));
    }
    assert_eq!((done(step), holder), (Err(DialectError::Contended), 1 + MAX_WITHDRAWALS));
    assert_eq!(DialectError::Contended.failure(), Failure::Unknown);
}

const NEVER: Failure = Failure::Refused { permanent: true, retry_after: None };

#[test]
fn failure_before_any_change_is_reported_unchanged() {
    for request in [enqueue(1), claim(1), renew(1), release(1), watch(1)] {
        let (mut conversation, step) = start(LOCK, request, ReusableLease::own(nonce(1)));
        assert!(matches!(step, Step::Send(_)));
        assert_eq!(conversation.interrupted(Failure::NotSent), Failure::NotSent);
        assert_eq!(conversation.interrupted(Failure::Unknown), Failure::Unknown);
        assert_eq!(done(conversation.next(DENIED)).unwrap_err().failure(), NEVER);
        // A finished conversation accepts no further response.
        assert_eq!(done(conversation.next(Answer::Revoked)), Err(DialectError::Garbled));
    }
    let disconnect = RequestKind::Disconnect { nonce: nonce(1) };
    let (_, step) = start(LOCK, disconnect, ReusableLease::own(nonce(1)));
    assert_eq!(done(step), Err(DialectError::Unsupported));
}

#[test]
fn an_answer_about_another_lease_is_garbled() {
    let (mut conversation, _) = start(LOCK, enqueue(1), ReusableLease::own(nonce(1)));
    assert_eq!(
        done(conversation.next(Answer::Granted { id: 9, ttl: 30 })),
        Err(DialectError::Garbled)
    );
    let (mut conversation, _) = start(LOCK, renew(1), ReusableLease::own(nonce(1)));
    let kept = Answer::KeptAlive { id: 9, ttl: 30 };
    assert_eq!(done(conversation.next(kept)), Err(DialectError::Garbled));
}

/// Random responses cause no panic and no endless loop. Only a request for the lock is granted it.
#[test]
fn conversation_ends_on_random_responses() {
    let mut random = 0x9e37_79b9_7f4a_7c15_u64;
    let mut draw = move |below: u64| {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        random % below
    };
    let own = place(1).parts().concat();
    let mark = value(nonce(1)).parts().concat();
    let lease = LeaseId::of(nonce(1)).get();
    for _ in 0..50_000 {
        let request =
            [enqueue, acquire, claim, renew, release, watch][usize::try_from(draw(6)).unwrap()](1);
        let reusable = match draw(3) {
            0 => ReusableLease::own(nonce(1)),
            1 => ReusableLease::own(nonce(1)).keeping(true),
            _ => ReusableLease::on(LeaseId::new(7).unwrap(), TTL),
        };
        let (mut conversation, mut step) = start(LOCK, request, reusable);
        let mut answers = 0;
        while let Step::Send(_) = step {
            answers += 1;
            assert!(answers < 10_000, "{conversation:?} does not end");
            let number = |draw: &mut dyn FnMut(u64) -> u64| match draw(6) {
                0 => 0,
                1 => -1,
                2 => i64::MAX,
                3 => lease,
                4 => 7,
                _ => i64::try_from(draw(40)).unwrap(),
            };
            let keys: Vec<KeyValue<'_>> = (0..draw(3))
                .map(|_| KeyValue {
                    key: [&own[..], b"jobs/2", b"jobs/x/1", b""][usize::try_from(draw(4)).unwrap()],
                    value: [&mark[..], b""][usize::try_from(draw(2)).unwrap()],
                    create_revision: number(&mut draw),
                    mod_revision: number(&mut draw),
                    lease: number(&mut draw),
                })
                .collect();
            let found = [&keys[..], &keys[..], &[]];
            let from = usize::try_from(draw(2)).unwrap();
            let answer = match draw(9) {
                0 => Answer::Granted { id: number(&mut draw), ttl: number(&mut draw) },
                1 => Answer::Left { ttl: number(&mut draw), granted_ttl: number(&mut draw) },
                2 => Answer::KeptAlive { id: number(&mut draw), ttl: number(&mut draw) },
                3 => Answer::Revoked,
                4 => Answer::Watching,
                5 => Answer::Error {
                    code: u32::try_from(draw(18)).unwrap(),
                    message: [
                        "etcdserver: requested lease not found",
                        "etcdserver: lease already exists",
                        "",
                    ][usize::try_from(draw(3)).unwrap()],
                },
                _ => Answer::Txn {
                    succeeded: draw(2) == 0,
                    revision: number(&mut draw),
                    found: &found[from..from + usize::try_from(draw(3)).unwrap().min(3 - from)],
                },
            };
            step = conversation.next(answer);
        }
        if let Step::Done(Ok(Reply::Granted { nonce: granted_nonce, .. })) = step {
            assert_eq!(granted_nonce, nonce(1));
            assert!(matches!(
                request,
                RequestKind::Enqueue { .. }
                    | RequestKind::Acquire { .. }
                    | RequestKind::Claim { .. }
            ));
        }
    }
}
