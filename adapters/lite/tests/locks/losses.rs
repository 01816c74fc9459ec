//! How a call ends when its lease is lost.
//!
//! Times are in milliseconds. `USABLE` is the time from an acquire to its deadline, and
//! `world.pause` lets time pass without a poll, as a suspend does.

use std::{
    cell::Cell,
    future::{pending, poll_fn},
    task::Poll,
};

use tenure_lite::{Error, LossReason, Store};
use tokio::{join, select, sync::oneshot, task::yield_now};

use crate::{
    Open, stores,
    world::{Fault, GRACE, Kind, TTL, USABLE, World, ms, sleep},
};

on_both_stores! {
    a_cut_link_stops_the_work_and_then_drops_it,
    work_that_stops_in_the_grace_period_succeeds,
    the_work_is_not_polled_after_a_pause_past_the_deadline,
    a_suspend_is_noticed_within_a_second,
    a_lease_that_is_gone_is_a_loss,
    a_guard_stops_although_the_call_is_not_polled,
}

#[track_caller]
fn assert_lost(result: Result<(), Error>, expected: LossReason) {
    assert!(matches!(result, Err(Error::Lost { reason, .. }) if reason == expected), "{result:?}");
}

async fn a_cut_link_stops_the_work_and_then_drops_it<S: Store>(world: &World, open: Open<S>) {
    // The host's margin is 20 ms, and the larger one counts.
    for (margin, usable) in [(0, USABLE), (120, USABLE - 100)] {
        let locks = open(world).configure(|lease| lease.margin(ms(margin)));
        let mut locks = locks.expect("it is valid");
        let start = world.millis();
        let mut stop = 0;
        let result = locks.with("a", async |guard| {
            world.state().is_cut = true;
            guard.stopping().await;
            stop = world.millis() - start;
            pending().await
        });
        let result = result.await;

        // The work is told to stop when the grace period begins, and is dropped at the deadline.
        assert_eq!((stop, world.millis() - start), (usable - GRACE, usable));
        assert!(format!("{result:?}").contains("did not reply in time"));
        assert_lost(result, LossReason::Expired);

        // Let the lease expire before the next round.
        sleep(TTL).await;
        world.state().is_cut = false;
    }
}

async fn work_that_stops_in_the_grace_period_succeeds<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    let result = locks.with("a", async |guard| {
        // Go to the last millisecond before the grace period.
        world.pause(USABLE - GRACE - 1 - world.millis());
        assert!(!guard.should_stop());
        world.pause(1);
        assert!(guard.should_stop());
        sleep(GRACE - 1).await;
    });
    assert_eq!(result.await, Ok(()));
}

async fn the_work_is_not_polled_after_a_pause_past_the_deadline<S: Store>(
    world: &World,
    open: Open<S>,
) {
    let mut locks = open(world);
    let between_polls = locks.with("a", async |_| {
        world.pause(USABLE - world.millis());
        yield_now().await;
        panic!("the work went on");
    });
    assert_lost(between_polls.await, LossReason::Expired);

    let before_the_first_poll = locks.with("a", |_| {
        world.pause(TTL);
        async { panic!("the work went on") }
    });
    assert_lost(before_the_first_poll.await, LossReason::Expired);

    let in_the_last_poll = locks.with("a", async |_| world.pause(TTL));
    assert_lost(in_the_last_poll.await, LossReason::Expired);
    assert_eq!(locks.try_with("a", async |_| ()).await, Ok(()));
}

async fn a_suspend_is_noticed_within_a_second<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    let last_poll = Cell::new(0);
    let work = poll_fn(|_| {
        last_poll.set(world.millis());
        Poll::Pending
    });
    let (result, ()) = join!(biased; locks.with("a", |_| work), async {
        sleep(100).await;
        world.pause(TTL);
    });
    assert_lost(result, LossReason::Expired);
    assert!(last_poll.get() <= 100 && world.millis() <= TTL + 1_100);
}

async fn a_lease_that_is_gone_is_a_loss<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    let mut task = None;
    let at_a_renewal = locks.with("a", async |guard| {
        world.state().locks.clear();
        sleep(500).await;
        task = Some(tokio::spawn(async move { guard.stopping().await }));
        pending().await
    });
    assert_lost(at_a_renewal.await, LossReason::Gone);
    task.expect("the work ran").await.expect("the task ends");
    // The first renewal is sent after a third of the TTL, and takes a round trip of 20 ms.
    assert_eq!(world.millis(), TTL / 3 + 20);

    let at_the_release = locks.with("a", async |_| world.state().locks.clear());
    assert_lost(at_the_release.await, LossReason::Gone);
    assert_eq!(locks.try_with("a", async |_| ()).await, Ok(()));
}

async fn a_guard_stops_although_the_call_is_not_polled<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    let (sender, guard) = oneshot::channel();
    let mut call = Box::pin(locks.with("a", async |guard| {
        _ = sender.send(guard);
        pending().await
    }));
    select! {
        _ = &mut call => panic!("the call ended"),
        Ok(guard) = guard => guard.stopping().await,
    }
    assert_eq!(world.millis(), USABLE - GRACE);
    assert_lost(call.await, LossReason::Expired);
}

#[tokio::test(start_paused = true)]
async fn a_last_renewal_that_finds_the_lease_gone_needs_no_confirmed_release() {
    let world = World::new(0);
    world.state().faults =
        vec![(Kind::Renew, Fault::DelayReply(1_000)), (Kind::Release, Fault::LoseRequest)];
    let work = async |_| {
        world.state().locks.clear();
        sleep(TTL / 3).await;
    };
    assert_lost(stores::redis(&world).with("a", work).await, LossReason::Gone);
}
