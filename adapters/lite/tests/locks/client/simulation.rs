//! Two clients with several callers each, on two locks, with seeded delays, faults and drops.

use std::{
    cell::{Cell, RefCell},
    future::poll_fn,
    pin::pin,
    task::Poll,
};

use futures_util::future::join_all;
use tenure_lite::{Client, Error};
use tokio::{join, time::timeout};

use super::backend::{Simulated, with_jitter};
use crate::{
    simulation::{FAULTS_END, inject_faults},
    world::{TTL, World, ms, sleep},
};

const CALLERS: usize = 6;
const NAMES: [&str; 2] = ["a", "b"];

/// One client, and for each name the last of its callers that was served.
struct Process {
    world: World,
    locks: Client<World, Simulated>,
    /// How many calls have been made. It numbers them.
    arrivals: Cell<u32>,
    last_served: RefCell<[u32; NAMES.len()]>,
}

impl Process {
    fn new(world: &World) -> Self {
        let locks = with_jitter(world, 60);
        Self {
            world: world.clone(),
            locks,
            arrivals: Cell::new(0),
            last_served: RefCell::default(),
        }
    }

    /// Makes a call whose work checks the lease and the FIFO order.
    async fn call(&self, longest_work: u64) -> Result<(), Error> {
        let world = &self.world;
        // A quarter of the calls go to the second lock. Each is a try, a short wait or a long one.
        let index = usize::from(world.below(4) == 0);
        let limit = [0, world.below(1_000), 10 * TTL, 10 * TTL][world.below(4) as usize];
        let arrival = self.arrivals.get() + 1;
        self.arrivals.set(arrival);

        let call = self.locks.with_timeout(NAMES[index], ms(limit), async |guard| {
            assert!(self.last_served.borrow()[index] < arrival, "a caller was overtaken");
            self.last_served.borrow_mut()[index] = arrival;

            assert_eq!(world.holder(NAMES[index]), Some(guard.token().get()));
            sleep(world.below(longest_work)).await;
            assert_eq!(world.holder(NAMES[index]), Some(guard.token().get()));
        });
        call.await
    }
}

/// Drops `call` at the given `point`, and then returns `None`. Each poll has two points: an even
/// one just before it, and an odd one just after it.
async fn drop_at<T>(point: usize, call: impl Future<Output = T>) -> Option<T> {
    let mut call = pin!(call);
    let mut points = 0..;

    poll_fn(|cx| {
        if points.next() == Some(point) {
            return Poll::Ready(None);
        }
        let polled = call.as_mut().poll(cx).map(Some);
        if polled.is_pending() && points.next() == Some(point) { Poll::Ready(None) } else { polled }
    })
    .await
}

fn assert_nothing_is_left(world: &World) {
    assert_eq!(NAMES.map(|name| world.holder(name)), [None; 2]);
    assert_eq!(world.state().open, 0);
}

/// Runs all callers, and drops the first one, the *victim*, at `point`. Returns `false` if it had
/// ended before that.
async fn run_with_drop(seed: u64, point: usize) -> bool {
    let world = &World::new(seed);
    let processes = [Process::new(world), Process::new(world)];

    let caller = async |number: usize| {
        // Some victims work long enough to renew.
        let is_victim = number == 0;
        let longest_work = if is_victim && seed.is_multiple_of(3) { TTL / 2 } else { 600 };
        let point = if is_victim { point } else { usize::MAX };

        sleep(world.below(300)).await;
        drop_at(point, processes[number % 2].call(longest_work)).await
    };
    let results = join_all((0..CALLERS).map(caller)).await;

    sleep(500).await;
    assert!(world.millis() < TTL, "a caller waited for an expiry");
    assert!(world.state().reservations.is_empty());
    assert_nothing_is_left(world);
    for result in results.iter().flatten() {
        assert!(
            matches!(result, Ok(()) | Err(Error::Busy | Error::Denied { cause: None, .. })),
            "{result:?}"
        );
    }
    results[0].is_none()
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_dropped_at_any_await_leaves_no_lock() {
    let mut drops = 0;
    for seed in 0..24 {
        for point in 0.. {
            println!("seed {seed}, point {point}");
            if !run_with_drop(seed, point).await {
                break;
            }
            drops += 1;
        }
    }
    assert!(drops > 1_000, "only {drops} drops");
}

#[tokio::test(start_paused = true)]
async fn faults_break_neither_exclusion_nor_the_order() {
    let outcomes = RefCell::new(Vec::new());
    for seed in 0..40 {
        println!("seed {seed}");
        let world = &World::new(seed);
        let processes = [Process::new(world), Process::new(world)];

        let caller = async |number: usize| {
            while world.millis() < FAULTS_END {
                let limit = world.below([100, TTL, 9 * TTL][world.below(3) as usize]);
                let outcome = match timeout(ms(limit), processes[number % 2].call(TTL)).await {
                    Ok(Ok(())) => "done",
                    Ok(Err(Error::Busy)) => "busy",
                    Ok(Err(Error::Lost { .. })) => "lost",
                    Ok(Err(_)) => "denied",
                    Err(_) => "dropped",
                };
                outcomes.borrow_mut().push(outcome);
                sleep(world.below(2_000)).await;
            }
        };
        join!(join_all((0..CALLERS).map(caller)), inject_faults(world));

        sleep(2 * TTL).await;
        assert_nothing_is_left(world);
        for process in &processes {
            assert_eq!(process.locks.try_with("a", async |_| ()).await, Ok(()));
        }
    }

    for outcome in ["done", "busy", "denied", "lost", "dropped"] {
        let count = outcomes.borrow().iter().filter(|ended| **ended == outcome).count();
        assert!(count >= 10, "only {count} calls ended as {outcome}");
    }
}
