//! Simulates one session's marks, its waiters and other sessions' releases, in random orders and with
//! statements that fail halfway.
//!
//! The waiters never poll. So at the end, each of them has been woken since its lock's release, or
//! it has missed a wake-up.

#![expect(clippy::indexing_slicing, clippy::unwrap_used, reason = "these are tests")]

use alloc::collections::BTreeSet;

use proptest::prelude::*;
use tenure_dialects::postgres::marks::{Bucket, Change, MAX_MARKS, Marks};

/// More than a session may mark. Each has a bucket of its own, with the same number.
const LOCKS: usize = MAX_MARKS + 16;

#[derive(Clone, Copy, Debug)]
enum Event {
    /// A waiter was refused, and starts to watch.
    Wait(usize),
    Leave(usize),
    /// A waiter that is awake asks for its lock.
    Ask(usize),
    /// The holder's release tries its bucket, or commits.
    Release(usize),
    /// The client plans a change, the server runs it, or the reply arrives. The server fails after
    /// this many of the statement's calls.
    Change(usize),
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Holder {
    #[default]
    Holding,
    /// Its release has found no mark, and keeps the bucket until it commits.
    Silent,
    Notifying,
    Gone,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Waiter {
    #[default]
    None,
    /// Its watch is answered by the next change that is planned.
    Watching,
    /// Its watch is answered by the change in flight.
    Served,
    Awake,
    Asleep,
}

struct World {
    holders: [Holder; LOCKS],
    waiters: [Waiter; LOCKS],
    /// The session's marks on the server.
    taken: BTreeSet<usize>,
    marks: Marks,
    /// Whether a wait has begun or ended, or the last change has asked for another one.
    is_due: bool,
    change: Option<Change>,
    /// The server's reply to `change`. It is empty after an error.
    reply: Option<Vec<u8>>,
}

impl World {
    fn new() -> Self {
        Self {
            holders: [Holder::Holding; LOCKS],
            waiters: [Waiter::None; LOCKS],
            taken: BTreeSet::new(),
            marks: Marks::default(),
            is_due: false,
            change: None,
            reply: None,
        }
    }

    fn apply(&mut self, event: Event) {
        match event {
            Event::Wait(lock) if self.waiters[lock] == Waiter::None => {
                if self.holders[lock] == Holder::Gone {
                    self.holders[lock] = Holder::Holding;
                }
                self.waiters[lock] = Waiter::Watching;
                self.is_due = true;
            }
            Event::Ask(lock) if self.waiters[lock] == Waiter::Awake => {
                self.waiters[lock] = Waiter::Asleep;
                if self.holders[lock] == Holder::Gone {
                    self.apply(Event::Leave(lock));
                }
            }
            Event::Wait(_) | Event::Ask(_) => {}
            Event::Leave(lock) => {
                self.waiters[lock] = Waiter::None;
                self.is_due = true;
            }
            Event::Release(lock) => self.release(lock),
            Event::Change(fails_after) => self.advance_change(fails_after),
        }
    }

    fn release(&mut self, lock: usize) {
        if self.holders[lock] == Holder::Notifying {
            self.wake(lock);
        }
        self.holders[lock] = match self.holders[lock] {
            Holder::Holding if self.taken.contains(&lock) => Holder::Notifying,
            Holder::Holding => Holder::Silent,
            Holder::Silent | Holder::Notifying | Holder::Gone => Holder::Gone,
        };
    }

    fn wake(&mut self, lock: usize) {
        if self.waiters[lock] == Waiter::Asleep {
            self.waiters[lock] = Waiter::Awake;
        }
    }

    fn advance_change(&mut self, fails_after: usize) {
        match (self.change, self.reply.take()) {
            (None, _) if self.is_due => self.plan(),
            (None, _) => {}
            (Some(change), None) => self.reply = Some(self.run(&change, fails_after)),
            (Some(change), Some(reply)) => self.settle(&change, &reply),
        }
    }

    fn plan(&mut self) {
        let waiting = (0..).zip(self.waiters).filter(|(_, waiter)| *waiter != Waiter::None);
        let wanted = waiting.map(|(lock, _)| Bucket::new(lock).unwrap()).collect();
        self.change = Some(self.marks.plan(wanted));
        self.is_due = false;
        self.promote(Waiter::Watching, Waiter::Served);
    }

    /// Runs the statement's text as the server would.
    fn run(&mut self, change: &Change, fails_after: usize) -> Vec<u8> {
        let mut reply = Vec::new();
        let text = change.to_string();
        let calls = text.split("(pg_").skip(1).flat_map(|call| {
            let locks = call.split(['{', '}']).nth(1).unwrap().split(',');
            locks.map(move |lock| (call, lock.parse().unwrap()))
        });
        for (call, lock) in calls {
            let succeeds = if call.starts_with("advisory_unlock_shared") {
                self.taken.remove(&lock)
            } else if self.holders[lock] == Holder::Silent {
                false
            } else {
                assert!(self.taken.insert(lock), "a mark that is taken twice is dropped only once");
                true
            };
            assert!(self.taken.len() <= MAX_MARKS);

            reply.push(if succeeds { b't' } else { b'f' });
            if reply.len() == fails_after {
                return Vec::new();
            }
        }
        reply
    }

    fn settle(&mut self, change: &Change, reply: &[u8]) {
        let settled = self.marks.settle(change, Some(reply).filter(|reply| !reply.is_empty()));
        for bucket in settled.late.iter() {
            self.wake(bucket.number().into());
        }
        self.change = None;
        self.is_due |= settled.retry_after.is_some();
        self.promote(Waiter::Served, Waiter::Awake);
    }

    fn promote(&mut self, from: Waiter, to: Waiter) {
        for waiter in self.waiters.iter_mut().filter(|waiter| **waiter == from) {
            *waiter = to;
        }
    }

    /// Lets every holder release, and the client run without a fault.
    fn finish(&mut self) {
        for _ in 0..30 {
            for lock in 0..LOCKS {
                self.apply(Event::Release(lock));
                self.apply(Event::Ask(lock));
            }
            self.apply(Event::Change(0));
        }
    }
}

fn any_event() -> impl Strategy<Value = Event> {
    // A few locks get most events, so that theirs interleave in every way.
    let lock = || prop_oneof![3 => 0..3_usize, 1 => 0..LOCKS];
    prop_oneof![
        2 => lock().prop_map(Event::Wait),
        1 => lock().prop_map(Event::Leave),
        3 => lock().prop_map(Event::Ask),
        2 => lock().prop_map(Event::Release),
        4 => Just(Event::Change(0)),
        1 => (1..4_usize).prop_map(Event::Change),
    ]
}

proptest! {
    #[test]
    fn no_wake_up_is_missed_and_no_mark_is_left(
        crowd in prop_oneof![Just(0), MAX_MARKS - 4..=LOCKS],
        events in proptest::collection::vec(any_event(), 0..200),
    ) {
        let mut world = World::new();
        for lock in (0..LOCKS).rev().take(crowd) {
            world.apply(Event::Wait(lock));
        }
        for event in events {
            world.apply(event);
        }

        world.finish();
        prop_assert_eq!(world.waiters, [Waiter::None; LOCKS]);
        prop_assert_eq!(world.taken, BTreeSet::new());
        prop_assert!(!world.is_due);
    }
}
