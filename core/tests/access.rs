//! Which locks each kind of access acquires, and what they are named.
//!
//! The plans must keep an exclusive holder alone (S33), keep a semaphore within its limit (S38),
//! and not let writers starve (L10).

use tenure_core::{Access, Arrival, Hold, Role, Turnstile, Waiting};

const WAITING_MODES: [Waiting; 4] =
    [Waiting::Poll, Waiting::PollAndWatch, Waiting::Queue, Waiting::Block];

/// Returns the access of a semaphore with `limit` permits. With `slots_only`, a permit is only a
/// slot, without a shared hold on the name.
const fn permit(limit: u32, slots_only: bool) -> Access {
    Access::Permit { limit, slots_only }
}

#[test]
fn readers_and_writers_agree_on_the_turnstile() {
    // `needs_turnstile` says whether the store relies on a turnstile to keep readers from starving
    // writers.
    for (needs_turnstile, waiting) in
        WAITING_MODES.into_iter().flat_map(|mode| [(false, mode), (true, mode)])
    {
        let exclusive = |when| Some(Hold::Exclusive { turnstile: needs_turnstile.then_some(when) });
        let shared = Some(Hold::Shared { behind_turnstile: needs_turnstile });
        for (access, has_slots, hold) in [
            (Access::Exclusive, false, exclusive(Turnstile::WhenReadersHold)),
            (Access::Writer, false, exclusive(Turnstile::AtFirstRefusal)),
            (Access::Shared, false, shared),
            (permit(3, false), true, shared),
            (permit(3, true), true, None),
        ] {
            let plan = access.plan(needs_turnstile, waiting).unwrap();
            assert_eq!((plan.slots.is_some(), plan.hold), (has_slots, hold), "{access:?}");
        }
    }
}

#[test]
fn a_semaphore_has_from_1_to_128_slots() {
    for limit in (0..135).chain([u32::MAX]) {
        let plan = permit(limit, false).plan(true, Waiting::Poll);
        let slots = plan.map(|plan| plan.slots.unwrap().limit);
        assert_eq!(slots, (1..=128).contains(&limit).then_some(limit));
    }
}

#[test]
fn arrival_depends_on_waiting_mode_and_limit() {
    // `arrival` is what a new waiter does first, and `slot_waiting` is how it then waits for a
    // slot. Both may change above 8 slots.
    for (waiting, limit, arrival, slot_waiting) in [
        (Waiting::Poll, 8, Arrival::InspectQueue, Waiting::Poll),
        (Waiting::Poll, 9, Arrival::InspectQueue, Waiting::Poll),
        (Waiting::PollAndWatch, 8, Arrival::WaitBriefly, Waiting::PollAndWatch),
        (Waiting::PollAndWatch, 9, Arrival::TryEach, Waiting::PollAndWatch),
        (Waiting::Queue, 8, Arrival::WaitBriefly, Waiting::Queue),
        (Waiting::Queue, 9, Arrival::InspectQueue, Waiting::Queue),
        (Waiting::Block, 8, Arrival::InspectQueue, Waiting::Block),
        (Waiting::Block, 9, Arrival::InspectQueue, Waiting::Poll),
    ] {
        let slots = permit(limit, false).plan(true, waiting).unwrap().slots.unwrap();
        let planned = (slots.arrival, slots.waiting, slots.tries_before_waiting);
        assert_eq!(planned, (arrival, slot_waiting, limit > 8), "{waiting:?}, {limit} slots");
    }
}

#[test]
fn role_suffix_round_trips() {
    for (role, suffix) in [
        (Role::Turnstile, "~turnstile"),
        (Role::Done, "~done"),
        (Role::Slot(0), "~slot~0"),
        (Role::Slot(10), "~slot~10"),
        (Role::Queue(64), "~queue~64"),
        (Role::Queue(u32::MAX), "~queue~4294967295"),
    ] {
        assert_eq!(role.to_string(), suffix);
        for name in [&b"a"[..], b"7", b"\xff\0", b"a~done", b"a~slot~1"] {
            assert_eq!(Role::split(&[name, suffix.as_bytes()].concat()), (name, role));
        }
    }
    assert_eq!(Role::Lock.to_string(), "");
}

#[test]
fn name_without_a_valid_suffix_is_a_plain_lock() {
    let without_owner = ["", "12", "~done", "~slot~1"];
    let bad_numbers = ["a~slot~", "a~slot~01", "a~slot~+1", "a~queue~-1", "a~queue~4294967296"];
    let other_suffixes = ["a", "a1", "a~done1", "a~slot1", "a~Turnstile", "a~slot~1x"];
    for name in [&without_owner[..], &bad_numbers, &other_suffixes].concat() {
        assert_eq!(Role::split(name.as_bytes()), (name.as_bytes(), Role::Lock), "{name}");
    }
}
