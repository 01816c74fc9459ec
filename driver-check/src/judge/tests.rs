//! Tests the judge on events of one process and one lock, `a`, with a TTL of 2,000 ms.
//!
//! Each event is paired with the time at which it is observed. All times are in milliseconds.

use super::*;
use crate::failure::Failure;

fn request(verb: Verb, seen: Millis) -> Request {
    Request { verb, name: "a".into(), nonce: "n".into(), ttl: Some(2_000), seen }
}

/// Returns the delivery of `reply`, to a request that the check read at the time `seen`.
fn reply(verb: Verb, seen: Millis, reply: &str) -> Event {
    Event::Replied { connection: 1, request: request(verb, seen), reply: reply.into() }
}

fn line(text: &str, not_before: Millis) -> Event {
    Event::of_line(text.into(), not_before)
}

/// Returns a step that is read at the time `at`, at most 4 ms after it was printed.
fn step(at: Millis) -> (Millis, Event) {
    (at, line("step a 1", at - 4))
}

/// Judges the events of a process that got token 1 at time 0, and returns the first mistake.
fn verdict(events: impl IntoIterator<Item = (Millis, Event)>) -> Option<Mistake> {
    let mut judge = Judge::new(2_000, Mistake::CachedClock);
    let mut events = [(0, reply(Verb::Acquire, 0, "granted 1"))].into_iter().chain(events);
    let failure = events.try_for_each(|(now, event)| judge.observe(now, 1, event)).err()?;
    let Failure::Program(mistake, _) = failure else { panic!("{failure:?}") };
    Some(mistake)
}

#[test]
fn one_step_after_a_pause_is_excused() {
    // The lease ends at 2,000. One step after that is excused, but a second is not.
    assert_eq!(verdict([10, 3_000].map(step)), None);
    assert_eq!(verdict([10, 3_000, 3_010].map(step)), Some(Mistake::CachedClock));
}

#[test]
fn steps_that_are_read_late_are_judged_by_their_number() {
    // All steps are read after a minute. The lease had room for 200 steps, but not for 400.
    let read_late = |steps| verdict((0..steps).map(|_| (60_000, line("step a 1", 0))));
    assert_eq!(read_late(200), None);
    assert_eq!(read_late(400), Some(Mistake::CachedClock));
}

#[test]
fn a_renewal_counts_from_its_request() {
    // The renewal is sent at 700 and answered at 1,500, so it extends the lease to 2,700.
    let renewed =
        |at, text| verdict([(1_500, reply(Verb::Renew, 700, text)), step(at), step(at + 10)]);
    assert_eq!(renewed(2_600, "renewed"), None);
    assert_eq!(renewed(2_900, "renewed"), Some(Mistake::CachedClock));
    assert_eq!(renewed(2_600, "gone"), Some(Mistake::CachedClock));
}

#[test]
fn work_must_end_at_a_stop_or_a_release() {
    let stop = || (10, line("stop a 1", 0));
    assert_eq!(verdict([stop(), step(20), stop()]), None);
    assert_eq!(verdict([stop(), step(20), step(30)]), Some(Mistake::IgnoredStop));

    let release = (10, Event::Sent { connection: 1, request: request(Verb::Release, 10) });
    assert_eq!(verdict([release, step(200), step(210)]), Some(Mistake::EarlyRelease));
}

#[test]
fn an_exit_during_the_work_needs_a_stop() {
    let exit = || (30, Event::Exited(String::new()));
    assert_eq!(verdict([exit()]), None);
    assert_eq!(verdict([step(10), (20, line("stop a 1", 10)), exit()]), None);
    assert_eq!(verdict([step(10), exit()]), Some(Mistake::IgnoredStop));
}

#[test]
fn a_step_needs_its_own_token_and_its_time() {
    // A step for a lock that was not granted, and one whose token is not a number.
    assert_eq!(verdict([(10, line("step b 1", 0))]), Some(Mistake::NoGrant));
    assert_eq!(verdict([(10, line("step a 1ULL", 0))]), Some(Mistake::Contract));

    // Steps that are only 1 ms apart, and 150 steps that arrive in one read.
    assert_eq!(verdict((10..50).map(step)), Some(Mistake::Contract));
    assert_eq!(verdict((0..150).map(|_| step(1_500))), Some(Mistake::Buffering));
}

#[test]
fn a_token_must_be_printed_exactly() {
    for text in ["step a 2", "step a -1486618623", "step a 1e+18"] {
        assert_eq!(verdict([(10, line(text, 0))]), Some(Mistake::NarrowToken), "{text}");
    }
}
