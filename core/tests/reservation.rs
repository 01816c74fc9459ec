//! Which waiters reserve the next grant of a lock, and after how long. A reservation ensures that a
//! long waiter gets the lock in a store without a queue (L20).

use tenure_core::{Instant, Reserver, Wait, Waiting};

use crate::common::ms;

/// When the wait begins, in milliseconds.
const START: u64 = 7_000;

/// Returns the reserver of a wait that begins at `START`, or `None` if it never reserves.
fn reserver(lock: &str, waiting: Waiting, wait: Wait) -> Option<Reserver> {
    let entropy = [7; 16];
    Reserver::new(ms(START), lock.as_bytes(), waiting, entropy, wait)
}

#[test]
fn only_woken_waiters_for_a_lock_or_a_semaphore_queue_reserve() {
    let with_wake_ups = Waiting::PollAndWatch;
    for (lock, waiting, wait, can_reserve) in [
        ("job", with_wake_ups, Wait::Forever, true),
        ("job", with_wake_ups, Wait::Until(ms(START + 1)), true),
        ("job~queue~3", with_wake_ups, Wait::Forever, true),
        ("job", with_wake_ups, Wait::Until(ms(START)), false),
        ("job", with_wake_ups, Wait::Once, false),
        ("job", Waiting::Poll, Wait::Forever, false),
        ("job", Waiting::Queue, Wait::Forever, false),
        ("job~slot~0", with_wake_ups, Wait::Forever, false),
        ("job~turnstile", with_wake_ups, Wait::Forever, false),
    ] {
        let found = reserver(lock, waiting, wait).is_some();
        assert_eq!(found, can_reserve, "{lock}, {waiting:?}, {wait:?}");
    }
}

#[test]
fn a_waiter_keeps_its_id_and_reserves_after_400_ms() {
    let reserver = reserver("job", Waiting::PollAndWatch, Wait::Forever).unwrap();
    // A waiter's seniority is what it sends with each acquire: its ID and how long it has waited.
    let id = reserver.seniority(ms(START)).id;
    for (now, age_ms, reservation_ms) in [
        (Instant::ZERO, 0, 0),
        (ms(START + 399), 399, 0),
        (ms(START + 400), 400, 2_000),
        (Instant::NEVER, u32::MAX, 2_000),
    ] {
        let sent = reserver.seniority(now);
        assert_eq!((sent.id, sent.age_ms, sent.reservation_ms()), (id, age_ms, reservation_ms));
        assert_eq!(sent.has_waited_long(), sent.reserves);
    }
}
