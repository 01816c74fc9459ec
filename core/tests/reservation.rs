//! Which waits reserve, and from when. L20.

use tenure_core::{Instant, Reserver, Wait, Waiting};

use crate::common::ms;

const START: u64 = 7_000;

fn reserver(lock: &str, waiting: Waiting, wait: Wait) -> Option<Reserver> {
    Reserver::new(ms(START), lock.as_bytes(), waiting, [7; 16], wait)
}

#[test]
fn only_woken_waiters_for_a_lock_or_a_semaphore_queue_reserve() {
    let woken = Waiting::PollAndWatch;
    for (lock, waiting, wait, takes_part) in [
        ("job", woken, Wait::Forever, true),
        ("job", woken, Wait::Until(ms(START + 1)), true),
        ("job~queue~3", woken, Wait::Forever, true),
        ("job", woken, Wait::Until(ms(START)), false),
        ("job", woken, Wait::Once, false),
        ("job", Waiting::Poll, Wait::Forever, false),
        ("job", Waiting::Queue, Wait::Forever, false),
        ("job~slot~0", woken, Wait::Forever, false),
        ("job~turnstile", woken, Wait::Forever, false),
    ] {
        let found = reserver(lock, waiting, wait).is_some();
        assert_eq!(found, takes_part, "{lock}, {waiting:?}, {wait:?}");
    }
}

#[test]
fn a_waiter_keeps_its_id_and_reserves_after_400_ms() {
    let reserver = reserver("job", Waiting::PollAndWatch, Wait::Forever).unwrap();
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
