//! The work of a multi-lock grows linearly with its members. Every look at a lease reads its clock,
//! so the readings count that work.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use tenure::{Clock, Instant, Lock, MultiLock};
use tenure_core::Waiting;
use tokio::time::sleep;

use crate::{
    time::VirtualClock,
    world::{MS, TTL, World},
    wrapped::Wrapped,
};

#[derive(Clone)]
struct CountingClock {
    clock: VirtualClock,
    readings: Arc<AtomicUsize>,
}

impl Clock for CountingClock {
    fn now(&self) -> Instant {
        self.readings.fetch_add(1, Ordering::Relaxed);
        self.clock.now()
    }
}

/// Returns how often the clock is read for each of `members`, in each phase of a lease.
async fn readings_per_member(members: usize) -> [(&'static str, usize); 3] {
    let world = World::new(Waiting::PollAndWatch);
    let store = Wrapped::new(&world).with_delay(MS);
    let clock = CountingClock { clock: world.clock.clone(), readings: Arc::default() };
    let take_readings = || clock.readings.swap(0, Ordering::Relaxed) / members;

    let lock = |number| {
        let builder = Lock::builder(store.clone(), format!("order:{number}"));
        builder.ttl(TTL).clock(clock.clone()).build().unwrap()
    };
    let guard = MultiLock::new((0..members).map(lock)).unwrap().acquire().await.unwrap();
    let acquire = take_readings();

    tokio::select! {
        () = sleep(TTL + Duration::from_secs(5)) => {}
        reason = guard.lost() => panic!("lost: {reason:?}"),
        stopping = guard.stopping() => panic!("{stopping:?}"),
    }
    let hold = take_readings();

    assert!(guard.release().await.confirmed);
    [("acquire", acquire), ("hold", hold), ("release", take_readings())]
}

#[tokio::test(start_paused = true)]
async fn a_member_costs_the_same_among_ten_times_as_many() {
    let among_few = readings_per_member(30).await;
    let among_many = readings_per_member(300).await;

    for ((phase, few), (_, many)) in among_few.into_iter().zip(among_many) {
        assert!(0 < many && many <= 2 * few, "{phase}: {among_few:?}, then {among_many:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn every_member_is_found_by_its_name() {
    let world = World::new(Waiting::Poll);
    let names = ["m", "b", "z", "a", "mm", "c"];
    let locks = MultiLock::new(names.map(|name| world.lock(name))).unwrap();
    let guard = locks.acquire().await.unwrap();

    for name in names {
        assert_eq!(guard.get(name).unwrap().name().as_bytes(), name.as_bytes());
    }
    assert!(guard.get("d").is_none());
}
