//! Tests that a late poll loses no renewal that the store has answered (L21).
//!
//! The work runs in *steps*, during which it blocks and its call is not polled.

use std::{cell::Cell, future::poll_fn, pin::pin, task::Poll};

use tenure_lite::{Guard, Store};
use tokio::task::yield_now;

use crate::{
    Open, stores,
    world::{Fault, Kind, TTL, World, ms, sleep},
};

/// The longest step in ms, which is longer than the attempt timeout.
const LONGEST_STEP: u64 = 6_400;

on_both_stores! {
    a_reply_that_arrived_during_a_step_counts,
    a_loss_names_the_late_poll,
}

/// Simulates steps. The store and the network go on during a step, but the call is not polled.
#[derive(Default)]
pub(crate) struct Steps {
    /// The length of the step that the work has asked for, or 0.
    current: Cell<u64>,
}

impl Steps {
    /// Takes steps of random lengths for five TTLs, and checks the lease after each.
    pub(crate) async fn work(&self, world: &World, guard: Guard<World>) {
        let end = world.millis() + 5 * TTL;
        while world.millis() < end {
            self.take([LONGEST_STEP, 1 + world.below(LONGEST_STEP)][world.below(2) as usize]).await;
            assert!(!guard.should_stop());
            assert_eq!(world.holder("a"), Some(guard.token().get()));
        }
    }

    /// Asks [`run`](Self::run) to stop polling the call for `millis`.
    async fn take(&self, millis: u64) {
        self.current.set(millis);
        yield_now().await;
    }

    /// Polls `call` to its end, except during the steps that its work takes.
    pub(crate) async fn run<T>(&self, call: impl Future<Output = T>) -> T {
        let mut call = pin!(call);
        loop {
            let until_a_step = poll_fn(|cx| match call.as_mut().poll(cx) {
                Poll::Pending if self.current.get() > 0 => Poll::Ready(None),
                Poll::Pending => Poll::Pending,
                Poll::Ready(output) => Poll::Ready(Some(output)),
            });
            if let Some(output) = until_a_step.await {
                return output;
            }
            sleep(self.current.take()).await;
        }
    }
}

/// Makes each renewal take too long for the work to wait for it, but not so long that it times out.
fn delay_renewals(world: &World) {
    for _ in 0..20 {
        let delay = Fault::DelayReply(600 + world.below(400));
        world.state().faults.push((Kind::Renew, delay));
    }
}

async fn a_reply_that_arrived_during_a_step_counts<S: Store>(_: &World, open: Open<S>) {
    for seed in 0..100 {
        let world = &World::new(seed);
        world.state().has_large_buffers = true;
        delay_renewals(world);

        let steps = Steps::default();
        let result = steps.run(open(world).with("a", |guard| steps.work(world, guard))).await;

        assert_eq!(result, Ok(()), "seed {seed}");
        assert_eq!(world.state().warnings, [""; 0], "seed {seed}");
    }
}

async fn a_loss_names_the_late_poll<S: Store>(world: &World, open: Open<S>) {
    let steps = Steps::default();
    let error =
        steps.run(open(world).with("a", |_| steps.take(TTL))).await.expect_err("it is lost");
    assert!(error.to_string().contains("polled late, after 30000 ms"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_renewal_that_must_reconnect_goes_before_the_work() {
    let world = &World::new(0);
    let steps = Steps::default();
    let mut locks =
        stores::redis(world).configure(|lease| lease.ttl(ms(8 * TTL))).expect("it is valid");

    // The server closes the socket between two renewals.
    let call = locks.with("a", async |guard| {
        while world.millis() < 20 * TTL {
            steps.take(LONGEST_STEP).await;
            assert!(!guard.should_stop());
        }
    });
    assert_eq!(steps.run(call).await, Ok(()));
    assert!(world.state().connects > 2);
}
