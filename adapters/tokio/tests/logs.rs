//! The warning of a long wait and the event at a request's end, in virtual time. These tests have a
//! process of their own, because they set the global subscriber.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use std::{sync::Mutex, time::Duration};

use tenure::{
    Access, Clock, Election, Instant, Lock, LockBuilder, MultiLock, Period, Request, RwLock,
    Semaphore,
};
use tenure_memory::MemoryStore;
use tenure_support::events::{self, Record};
use tokio::time::{sleep, timeout};

const TTL: Duration = Duration::from_secs(30);
const SECOND: Duration = Duration::from_secs(1);

static RECORDS: Mutex<Vec<Record>> = Mutex::new(Vec::new());

#[tokio::test(start_paused = true)]
async fn each_request_ends_with_one_event() {
    let world = World::new();
    let lock = world.lock("ends");

    let first = lock.acquire().await.unwrap();
    lock.acquire_timeout(2 * SECOND).await.unwrap_err();
    timeout(3 * SECOND, lock.acquire()).await.unwrap_err();
    let release = async {
        sleep(4 * SECOND).await;
        first.release().await
    };
    let (second, _) = tokio::join!(lock.acquire(), release);
    world.store.break_lease(lock.name()).unwrap();
    assert!(second.unwrap().release().await.found_gone);

    let expected = [("busy", 2, 0), ("cancelled", 3, 0), ("released", 0, 9), ("lost", 4, 0)];
    assert_eq!(endings("ends"), expected.map(ending));
}

#[tokio::test(start_paused = true)]
async fn a_request_for_several_leases_has_one_event_with_the_worst_outcome() {
    let world = World::new();
    let both = MultiLock::new([world.lock("left"), world.lock("right")]).unwrap();
    let guard = both.acquire().await.unwrap();
    world.store.break_lease(both.members()[1].name()).unwrap();
    guard.lost().await;
    sleep(SECOND).await;
    guard.release().await;
    assert_eq!(endings("left"), [ending(("lost", 0, 10))]);

    let semaphore = Semaphore::from_lock(world.lock("permit"), 2).unwrap();
    semaphore.with(async |_| sleep(SECOND).await).await.unwrap();
    assert_eq!(endings("permit"), [ending(("released", 0, 1))]);
}

#[tokio::test(start_paused = true)]
async fn a_crowd_warns_once_after_one_ttl_and_a_later_one_again() {
    let world = World::new();
    let holder = world.builder("crowd").identify(Some("a\nb\u{2028}c\u{202e}")).build().unwrap();
    let _guard = holder.acquire().await.unwrap();
    let lock = RwLock::from_lock(world.lock("crowd")).unwrap();

    let crowd = async {
        let late = async {
            sleep(TTL / 2).await;
            lock.lock().acquire().await
        };
        tokio::join!(lock.read(), lock.write(), late)
    };
    let observe = async {
        sleep(29 * SECOND).await;
        assert_eq!(warnings("crowd").len(), 0);
        sleep(3 * TTL).await;
    };
    tokio::select! {
        _ = crowd => panic!("the lock is held"),
        () = observe => {}
    }
    let [holder] = &warnings("crowd")[..] else { panic!("{:?}", warnings("crowd")) };
    assert!(holder.starts_with(&format!("pid {} on ", std::process::id())), "{holder}");
    assert!(holder.contains(r#"label "a\nb\u{2028}c\u{202e}""#), "{holder}");

    lock.write_timeout(2 * TTL).await.unwrap_err();
    assert_eq!(warnings("crowd").len(), 2);
}

#[tokio::test(start_paused = true)]
async fn the_warning_names_the_member_in_the_way_and_the_holder_of_a_slot() {
    let world = World::new();
    let _guard = world.lock("member-b").acquire().await.unwrap();
    let both = MultiLock::new([world.lock("member-a"), world.lock("member-b")]).unwrap();
    both.acquire_timeout(2 * TTL).await.unwrap_err();
    assert_eq!((warnings("member-a").len(), warnings("member-b").len()), (0, 1));

    let semaphore = Semaphore::slots_only(world.lock("slots"), 1).unwrap();
    let permit = semaphore.acquire().await.unwrap();
    semaphore.acquire_timeout(2 * TTL).await.unwrap_err();
    assert_eq!(warnings("slots"), [format!("token {}", permit.token())]);
}

#[tokio::test(start_paused = true)]
async fn campaigns_and_periods_wait_in_silence() {
    let world = World::new();
    let lock = world.lock("silent");
    let _guard = lock.acquire().await.unwrap();

    Election::new(lock.clone()).unwrap().campaign_timeout("me", 2 * TTL).await.unwrap_err();
    let day = Period::of(86_400 * SECOND);
    lock.once_per_timeout(day, 2 * TTL).await.unwrap_err();
    let writer = Request::new([(lock, Access::Writer)]).unwrap().period(day).unwrap();
    writer.acquire(Some(2 * TTL)).await.unwrap_err();

    assert_eq!(warnings("silent").len(), 0);
    assert_eq!(endings("silent"), [("busy", 60, 0); 3].map(ending));
}

/// A memory store on tokio's paused time.
struct World {
    store: MemoryStore,
    clock: PausedClock,
}

#[derive(Clone, Copy)]
struct PausedClock(tokio::time::Instant);

impl World {
    fn new() -> Self {
        let wanted = |_, target: &str| ["tenure::request", "tenure::long_wait"].contains(&target);
        events::forward(wanted, |record| RECORDS.lock().unwrap().push(record));
        let clock = PausedClock(tokio::time::Instant::now());
        Self { store: MemoryStore::builder().clock(clock).build(), clock }
    }

    fn builder(&self, name: &str) -> LockBuilder {
        Lock::builder(self.store.clone(), name).ttl(TTL).clock(self.clock)
    }

    fn lock(&self, name: &str) -> Lock {
        self.builder(name).build().unwrap()
    }
}

impl Clock for PausedClock {
    fn now(&self) -> Instant {
        Instant::from_micros(self.0.elapsed().as_micros().try_into().unwrap())
    }
}

/// A request's outcome, with its times in whole seconds.
#[derive(Debug, PartialEq)]
struct Ending {
    outcome: String,
    waited: u64,
    held: u64,
}

fn ending((outcome, waited, held): (&str, u64, u64)) -> Ending {
    Ending { outcome: outcome.to_owned(), waited, held }
}

fn endings(lock: &str) -> Vec<Ending> {
    let seconds = |record: &Record, name| field(record, name).parse::<u64>().unwrap() / 1_000;
    read("tenure::request", lock, |record| Ending {
        outcome: field(record, "outcome"),
        waited: seconds(record, "waited_ms"),
        held: seconds(record, "held_ms"),
    })
}

/// Returns the holder that each warning names.
fn warnings(lock: &str) -> Vec<String> {
    read("tenure::long_wait", lock, |record| field(record, "holder"))
}

fn read<T>(target: &str, lock: &str, convert: impl Fn(&Record) -> T) -> Vec<T> {
    let records = RECORDS.lock().unwrap();
    let is_wanted = |record: &&Record| record.target == target && field(record, "lock") == lock;
    records.iter().filter(is_wanted).map(convert).collect()
}

fn field(record: &Record, name: &str) -> String {
    record.fields.iter().find(|(key, _)| *key == name).unwrap().1.clone()
}
