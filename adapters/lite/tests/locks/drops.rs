//! Calls of `Locks` that are dropped or leaked, and the release that the next call makes for them.

use std::{
    future::{pending, poll_fn},
    mem,
    pin::pin,
    task::Poll,
};

use tenure_lite::{Error, Store};
use tokio::{join, time::timeout};

use crate::{
    Open,
    world::{ATTEMPT, Fault, Kind, TTL, World, ms, sleep},
};

on_both_stores! {
    a_call_can_be_dropped_at_every_await,
    a_release_that_fails_delays_only_one_call,
    calls_for_the_same_name_keep_trying_the_release,
    a_leaked_call_stops_its_guards_before_its_release,
}

/// Drops `future` once it has been pending `polls` times.
async fn drop_after<T>(mut polls: u32, future: impl Future<Output = T>) -> Option<T> {
    let mut future = pin!(future);
    poll_fn(|cx| {
        polls -= 1;
        let poll = future.as_mut().poll(cx).map(Some);
        if polls == 0 && poll.is_pending() { Poll::Ready(None) } else { poll }
    })
    .await
}

/// Drops a call after each possible number of polls, while it connects, waits for a rival, renews
/// and releases. The next call, which cleans up after it, is dropped too, after `next_polls` polls.
async fn a_call_can_be_dropped_at_every_await<S: Store>(_: &World, open: Open<S>) {
    for polls in 1.. {
        for next_polls in 0..15 {
            let world = &World::new(0);
            let mut locks = open(world);
            let mut rival = open(world);
            let mut guard = None;
            let call = locks.with("a", async |granted| {
                guard = Some(granted);
                sleep(TTL / 3 + 500).await;
            });
            let (_, result) = join!(rival.with("a", |_| sleep(500)), async {
                sleep(100).await;
                drop_after(polls, call).await
            });
            if let Some(result) = result {
                // The call has ended before it could be dropped, so every await has been covered.
                assert!(result.is_ok() && polls > 15, "{result:?} after {polls} polls");
                return;
            }

            let context = format!("dropped after {polls} and {next_polls} polls");
            drop(rival);
            assert_eq!(world.state().open, 0, "{context}");
            assert!(guard.is_none_or(|guard| guard.should_stop()), "{context}");
            if next_polls > 0 {
                drop_after(next_polls, locks.with("b", async |_| ())).await;
            }

            // No reply to an earlier call may grant this lock.
            let held = world.request(Kind::Acquire, ["c", "", "rival"], TTL);
            let (_, busy) = join!(biased; held, locks.try_with("c", async |_| ()));
            assert_eq!(busy, Err(Error::Busy), "{context}");
            assert_eq!([world.holder("a"), world.holder("b")], [None; 2], "{context}");
            assert_eq!(locks.try_with("a", async |_| ()).await, Ok(()), "{context}");
            assert_eq!(world.state().warnings, [""; 0], "{context}");
        }
    }
}

async fn a_release_that_fails_delays_only_one_call<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    // The next call waits for the lost release for one attempt timeout, or half its own `limit`.
    for (name, limit, delay) in [("a", TTL, ATTEMPT), ("b", 1_000, 500)] {
        assert!(timeout(ms(500), locks.with(name, |_| pending::<()>())).await.is_err());
        world.state().faults.push((Kind::Release, Fault::LoseRequest));
        let start = world.millis();
        assert_eq!(locks.with_timeout("c", ms(limit), async |_| ()).await, Ok(()));
        assert_eq!(locks.try_with(name, async |_| ()).await, Err(Error::Busy));
        assert!((delay..delay + 100).contains(&(world.millis() - start)));
    }
}

async fn calls_for_the_same_name_keep_trying_the_release<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    assert!(timeout(ms(500), locks.with("a", |_| pending::<()>())).await.is_err());

    // The first two calls each lose a release and are denied.
    world.state().faults = vec![(Kind::Release, Fault::LoseRequest); 3];
    let results = [
        locks.with_timeout("a", ms(100), async |_| ()).await,
        locks.try_with("a", async |_| ()).await,
    ];
    assert!(
        results.iter().all(|result| matches!(result, Err(Error::Denied { .. }))),
        "{results:?}"
    );
    assert_eq!(world.millis(), 600 + ATTEMPT);

    // The third gets the lock long before the old lease would have expired.
    assert_eq!(locks.with("a", async |_| world.millis() < TTL / 2).await, Ok(true));
}

async fn a_leaked_call_stops_its_guards_before_its_release<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    let mut guard = None;
    let mut call = Box::pin(locks.with("a", async |granted| {
        guard = Some(granted);
        pending::<()>().await;
    }));
    assert!(timeout(ms(500), &mut call).await.is_err());
    mem::forget(call);
    assert_eq!(
        locks.try_with("a", async |_| guard.map(|guard| guard.should_stop())).await,
        Ok(Some(true))
    );
}
