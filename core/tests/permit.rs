//! A permit as one lease: which slots its requests name, and which grant it keeps.

use core::time::Duration;

use tenure_core::{Nonce, PermitLease, PermitReply, Promise, Reply, RequestKind, SlotGrant, Token};

const TTL: Duration = Duration::from_secs(30);
const BUSY: Reply = Reply::Busy { retry_after: None, holder: None };

const fn nonce(byte: u8) -> Nonce {
    Nonce::from_bytes([byte; 16])
}

const fn acquire(byte: u8) -> RequestKind {
    RequestKind::Acquire { nonce: nonce(byte), term: TTL, block: false }
}

/// Returns a grant for `nonce(byte)`: the shared grant's token, and the slot's number and token.
fn granted(byte: u8, shared: u64, number: u32, token: u64) -> PermitReply {
    let shared = Token::new(shared).unwrap();
    let token = Token::new(token).unwrap();
    let reply = Reply::Granted { nonce: nonce(byte), token: shared, promise: Promise::Term(TTL) };
    PermitReply { reply, slot: Some(SlotGrant { number, token }) }
}

fn slots(permit: &mut PermitLease, request: RequestKind) -> Vec<u32> {
    permit.request(request).slots().collect()
}

#[test]
fn request_names_one_slot_only_once_it_is_known() {
    let mut permit = PermitLease::new(3, 1, false);
    let release = |byte| RequestKind::Release { nonce: nonce(byte) };
    assert_eq!(slots(&mut permit, acquire(1)), [1, 2, 0]);
    assert_eq!(slots(&mut permit, release(1)), [1, 2, 0]);

    permit.request(acquire(2));
    permit.reply(granted(2, 7, 0, 3));
    assert_eq!(slots(&mut permit, RequestKind::Renew { nonce: nonce(2), term: TTL }), [0]);
    assert_eq!(slots(&mut permit, release(2)), [0]);
    assert_eq!(slots(&mut permit, release(1)), [1, 2, 0]);
    assert_eq!(slots(&mut permit, acquire(2)), [1, 2, 0]);
}

#[test]
fn late_grant_of_an_earlier_attempt_does_not_set_the_slot() {
    let mut permit = PermitLease::new(3, 0, false);
    permit.request(acquire(1));
    permit.reply(granted(1, 5, 0, 1));
    permit.request(acquire(2));
    assert_eq!(permit.slot(), None);

    let current = granted(2, 7, 1, 3);
    let late = granted(1, 5, 0, 1);
    for grant in [late, current, late] {
        assert_eq!(permit.reply(grant), grant.reply);
    }
    assert_eq!(permit.slot(), current.slot);
}

#[test]
fn repeated_grant_must_match_the_first() {
    let mut permit = PermitLease::new(3, 0, false);
    permit.request(acquire(1));
    let first = granted(1, 5, 0, 1);
    for invalid in [granted(1, 5, 3, 1), first.reply.into()] {
        assert_eq!(permit.reply(invalid), BUSY);
    }
    permit.reply(first);
    permit.request(acquire(1));
    for other in [granted(1, 6, 0, 1), granted(1, 5, 1, 1), granted(1, 5, 0, 2)] {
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
    let mut retried = PermitLease::new(3, 0, false);
    retried.request(acquire(1));
    retried.reply(granted(1, 5, 1, 1));
    let mut duplicated = retried;
    retried.request(acquire(1));
    duplicated.reply(granted(1, 6, 2, 1));
    for mut permit in [retried, duplicated] {
        assert_eq!(slots(&mut permit, RequestKind::Renew { nonce: nonce(1), term: TTL }), [1]);
        assert_eq!(slots(&mut permit, RequestKind::Release { nonce: nonce(1) }), [0, 1, 2]);
    }
}
