//! A semaphore's permit as a single lease: which slots its requests name, and which grant it keeps.
//!
//! One request acquires both parts of a permit: a shared grant on the name, and one free slot.
//! Attempts are numbered 1 and 2, and each has its own nonce.

use core::time::Duration;

use tenure_core::{Nonce, PermitLease, PermitReply, Promise, Reply, RequestKind, SlotGrant, Token};

const TTL: Duration = Duration::from_secs(30);
const BUSY: Reply = Reply::Busy { retry_after: None, holder: None };

/// How many slots the semaphore has.
const LIMIT: u32 = 3;

/// Returns a permit whose acquires try `first_slot` first.
fn new_permit(first_slot: u32) -> PermitLease {
    PermitLease::new(LIMIT, first_slot, false)
}

const fn nonce(attempt: u8) -> Nonce {
    Nonce::from_bytes([attempt; 16])
}

const fn acquire(attempt: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(attempt), term: TTL, block: false }
}

/// Returns a grant for `attempt`, which consists of a shared grant's token and `slot`.
fn granted(attempt: u8, shared_token: u64, slot: SlotGrant) -> PermitReply {
    let token = Token::new(shared_token).unwrap();
    let reply = Reply::Granted { nonce: nonce(attempt), token, promise: Promise::Term(TTL) };
    PermitReply { reply, slot: Some(slot) }
}

/// Returns the grant of the slot `number`, with that slot's own `token`.
fn slot(number: u32, token: u64) -> SlotGrant {
    SlotGrant { number, token: Token::new(token).unwrap() }
}

/// Passes `request` to `permit`, and returns the slots that the store should look at, in order.
fn slots(permit: &mut PermitLease, request: RequestKind) -> Vec<u32> {
    permit.request(request).slots().collect()
}

#[test]
fn request_names_one_slot_only_once_it_is_known() {
    let mut permit = new_permit(1);
    let release = |attempt| RequestKind::Release { nonce: nonce(attempt) };

    // Before a grant, any slot may be the attempt's.
    assert_eq!(slots(&mut permit, acquire(1)), [1, 2, 0]);
    assert_eq!(slots(&mut permit, release(1)), [1, 2, 0]);

    // Attempt 2 is granted slot 0. Only its own renewal and release are limited to that slot.
    permit.request(acquire(2));
    permit.reply(granted(2, 7, slot(0, 3)));
    assert_eq!(slots(&mut permit, RequestKind::Renew { nonce: nonce(2), term: TTL }), [0]);
    assert_eq!(slots(&mut permit, release(2)), [0]);
    assert_eq!(slots(&mut permit, release(1)), [1, 2, 0]);
    assert_eq!(slots(&mut permit, acquire(2)), [1, 2, 0]);
}

#[test]
fn late_grant_of_an_earlier_attempt_does_not_set_the_slot() {
    let mut permit = new_permit(0);
    permit.request(acquire(1));
    permit.reply(granted(1, 5, slot(0, 1)));
    permit.request(acquire(2));
    assert_eq!(permit.slot(), None);

    let current = granted(2, 7, slot(1, 3));
    let late = granted(1, 5, slot(0, 1));
    for grant in [late, current, late] {
        assert_eq!(permit.reply(grant), grant.reply);
    }
    assert_eq!(permit.slot(), current.slot);
}

#[test]
fn repeated_grant_must_match_the_first() {
    let mut permit = new_permit(0);
    permit.request(acquire(1));
    let first = granted(1, 5, slot(0, 1));

    // A grant is refused if its slot is out of range or missing.
    for invalid in [granted(1, 5, slot(3, 1)), first.reply.into()] {
        assert_eq!(permit.reply(invalid), BUSY);
    }

    // After the first grant, a repeat is refused if its shared token, slot or slot token differs.
    permit.reply(first);
    permit.request(acquire(1));
    for other in [granted(1, 6, slot(0, 1)), granted(1, 5, slot(1, 1)), granted(1, 5, slot(0, 2))] {
        assert_eq!(permit.reply(other), BUSY);
    }
    assert_eq!((permit.reply(first), permit.slot()), (first.reply, first.slot));
}

#[test]
fn slot_nonce_is_the_complement_of_the_lease_nonce() {
    assert_eq!(PermitLease::slot_nonce(nonce(0x0f)), nonce(0xf0));
}

#[test]
fn the_release_looks_at_every_slot_if_the_acquire_was_repeated() {
    let mut retried = new_permit(0);
    retried.request(acquire(1));
    retried.reply(granted(1, 5, slot(1, 1)));

    // The acquire is sent twice, or answered twice. Either may have taken a second slot.
    let mut duplicated = retried;
    retried.request(acquire(1));
    duplicated.reply(granted(1, 6, slot(2, 1)));
    for mut permit in [retried, duplicated] {
        assert_eq!(slots(&mut permit, RequestKind::Renew { nonce: nonce(1), term: TTL }), [1]);
        assert_eq!(slots(&mut permit, RequestKind::Release { nonce: nonce(1) }), [0, 1, 2]);
    }
}
