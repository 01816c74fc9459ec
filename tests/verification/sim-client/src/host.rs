//! A client's process and its clock.

use std::sync::{Arc, Mutex};

use tenure::{Clock, Instant};
use tenure_support::locked;

use crate::{
    random::Random,
    scenario::Plan,
    time::{Micros, RealTime, SECONDS},
};

/// One client's process, which also serves as its drifting clock.
///
/// A process is paused by holding back its application, its requests and their replies, while its
/// clock stands still. It therefore does and learns nothing until the clock jumps forward.
#[derive(Clone, Debug)]
pub(crate) struct Host {
    pub(crate) id: usize,
    pub(crate) plan: Arc<Plan>,
    pub(crate) time: RealTime,
    /// The clock's reading at the start.
    origin: u64,
    random: Arc<Mutex<Random>>,
}

impl Host {
    pub(crate) fn new(id: usize, plan: Plan, time: RealTime) -> Self {
        let mut random = Random::new(plan.seed);
        let origin = random.between(0, 1_000 * SECONDS);
        Self { id, plan: Arc::new(plan), time, origin, random: Arc::new(Mutex::new(random)) }
    }

    /// Calls `draw` with this process's random number generator.
    pub(crate) fn draw<T>(&self, draw: impl FnOnce(&mut Random) -> T) -> T {
        draw(&mut locked(&self.random))
    }

    /// Waits until the process is not paused.
    pub(crate) async fn running(&self) {
        for pause in &self.plan.pauses {
            if pause.contains(&self.time.now()) {
                self.time.sleep_until(pause.end).await;
            }
        }
    }

    /// Sleeps for a random time of up to `longest`.
    pub(crate) async fn idle(&self, longest: Micros) {
        self.time.sleep(self.draw(|random| random.between(0, longest))).await;
        self.running().await;
    }

    /// Returns whether the process was paused at any moment between `time` and now.
    pub(crate) fn was_paused_since(&self, time: Micros) -> bool {
        self.plan.pauses.iter().any(|pause| pause.end >= time && pause.start <= self.time.now())
    }

    /// Returns the real time at which the running clock reaches `reading`.
    pub(crate) fn real_time_of(&self, reading: Instant) -> Micros {
        ((reading.as_micros() - self.origin) * SECONDS).div_ceil(self.plan.speed)
    }
}

impl Clock for Host {
    fn now(&self) -> Instant {
        // During a pause, the clock shows the time at which the pause began.
        let now = self.time.now();
        let pause = self.plan.pauses.iter().find(|pause| pause.contains(&now));
        let now = pause.map_or(now, |pause| pause.start);
        Instant::from_micros(self.origin + now * self.plan.speed / SECONDS)
    }
}
