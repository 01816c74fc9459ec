//! Calls that succeed, wait or are denied, on Redis and on the lock endpoint.
//!
//! Plain numbers for times are milliseconds, and `world.millis()` is the time since the start.

use std::{
    convert::Infallible,
    future::ready,
    rc::Rc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use tenure_lite::{Error, Locks, RedisOptions, Response, Store, Stream};
use tokio::join;

use crate::{
    Open, stores,
    world::{ATTEMPT, Fault, Kind, TTL, World, ms, sleep},
};

on_both_stores! {
    the_lease_is_renewed_and_released,
    a_caller_tries_or_waits,
    a_lost_reply_costs_no_work,
    an_unconfirmed_release_returns_the_value,
    a_denial_names_its_cause,
    an_unlimited_wait_outlasts_an_outage,
    invalid_input_changes_nothing,
    only_a_token_of_the_same_counter_goes_back,
}

async fn the_lease_is_renewed_and_released<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    let not_send = Rc::new(7);
    let result = locks.with("a", async |guard| {
        sleep(3 * TTL).await;
        assert!(!guard.should_stop() && world.holder("a") == Some(guard.token().get()));
        (guard, *not_send)
    });
    let (guard, value) = result.await.expect("the lease lasts");

    assert!(guard.should_stop() && value == 7 && world.holder("a").is_none());
    let state = world.state();
    assert!(state.warnings.is_empty(), "{:?}", state.warnings);
    // One acquire, a renewal every 10 s and one release, and about one timer a second.
    assert!(state.requests.len() <= 11 && state.sleeps <= 110, "{} sleeps", state.sleeps);
}

async fn a_caller_tries_or_waits<S: Store>(world: &World, open: Open<S>) {
    let mut first = open(world);
    let mut second = open(world);
    // The first client holds the lock for 10 s.
    let (held, ()) = join!(first.with("a", |_| sleep(10_000)), async {
        sleep(100).await;

        // A try and a zero timeout return at once.
        assert_eq!(second.try_with("a", async |_| ()).await, Err(Error::Busy));
        assert_eq!(second.with_timeout("a", ms(0), async |_| ()).await, Err(Error::Busy));
        assert!(world.millis() < 200);

        // A limited wait ends after its timeout.
        assert_eq!(second.with_timeout("a", ms(3_000), async |_| ()).await, Err(Error::Busy));
        assert!((3_100..3_300).contains(&world.millis()));

        // An unlimited wait gets the second token soon after the release.
        let token = second.with_timeout("a", Duration::MAX, async |guard| guard.token().get());
        assert_eq!(token.await, Ok(2));
        assert!((10_000..11_500).contains(&world.millis()));
    });
    assert_eq!(held, Ok(()));
}

async fn a_lost_reply_costs_no_work<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    for kind in [Kind::Acquire, Kind::Renew, Kind::Release] {
        for fault in [Fault::LoseReply, Fault::LoseRequest, Fault::DelayReply(ATTEMPT + 600)] {
            world.state().faults.push((kind, fault));
            let result = locks.with("a", async |guard| {
                sleep(2 * TTL + 5_000).await;
                !guard.should_stop() && world.holder("a") == Some(guard.token().get())
            });
            assert_eq!(result.await, Ok(true), "{kind:?}, {fault:?}");
            assert!(world.state().faults.is_empty());
        }
    }

    // Each of the nine calls used only one token.
    assert_eq!(locks.try_with("a", async |guard| guard.token().get()).await, Ok(10));
}

async fn an_unconfirmed_release_returns_the_value<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    let end = locks.with("a", async |_| {
        world.state().is_cut = true;
        world.millis()
    });
    // The call returns one attempt timeout after its work has ended, and keeps no connection.
    assert_eq!(end.await, Ok(world.millis() - ATTEMPT));
    assert_eq!(world.state().open, 0);

    // The next call first releases the old lease, and so gets the second token.
    world.state().is_cut = false;
    assert_eq!(locks.try_with("a", async |guard| guard.token().get()).await, Ok(2));
}

async fn a_denial_names_its_cause<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    world.state().faults.push((Kind::Acquire, Fault::Refuse));
    let error = locks.with("a", async |_| ()).await.expect_err("it is refused").to_string();
    assert!(error.contains("was refused") && error.contains("403"), "{error}");

    world.state().is_cut = true;
    let error = locks.try_with("a", async |_| ()).await.expect_err("it is cut off").to_string();
    assert!(error.ends_with("did not reply in time"), "{error}");
    assert!(world.millis() < TTL / 2 + 2 * ATTEMPT);
}

async fn an_unlimited_wait_outlasts_an_outage<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    world.state().is_cut = true;
    let (result, ()) = join!(locks.with("a", async |_| ()), async {
        sleep(5 * TTL).await;
        assert!(world.state().open <= 2);
        world.state().is_cut = false;
    });
    assert_eq!((result, world.state().warnings.len()), (Ok(()), 1));
}

async fn invalid_input_changes_nothing<S: Store>(world: &World, open: Open<S>) {
    let error = open(world).configure(|lease| lease.ttl(ms(100))).err();
    assert!(matches!(error, Some(Error::Invalid(why)) if why.contains("longer TTL")));

    // A name that is too long is refused, and one that needs escaping still works afterwards.
    let mut locks = open(world);
    for name in [&"n".repeat(5_000); 2] {
        let result = locks.with(name, async |_| ()).await;
        assert!(matches!(result, Err(Error::Invalid(why)) if why.contains("name")));
        assert_eq!(
            locks.try_with("\"\\\né", async |_| world.holder("\"\\\né").is_some()).await,
            Ok(true)
        );
    }
    // Only the two valid calls reached the store, with an acquire and a release each.
    assert_eq!(world.state().requests.len(), 4);
}

async fn only_a_token_of_the_same_counter_goes_back<S: Store>(world: &World, open: Open<S>) {
    let mut locks = open(world);
    for name in ["a", "a", "b"] {
        assert_eq!(locks.with(name, async |_| ()).await, Ok(()));
    }
    assert!(world.state().warnings.is_empty());

    // The store loses its counters. The client notices, even after it has been reconfigured.
    world.state().counters.clear();
    locks = locks.configure(|lease| lease).expect("it is valid");
    assert_eq!(locks.with("b", async |_| ()).await, Ok(()));
    let warning = world.state().warnings.concat();
    assert!(warning.contains("has lost data: a fence cannot tell two holders"), "{warning}");
}

#[tokio::test(start_paused = true)]
async fn a_release_wakes_a_waiter_on_redis() {
    let world = World::new(0);
    let mut first = stores::redis(&world);
    let mut second = stores::redis(&world);
    for hold in [7_000, 7_300, 7_600] {
        let start = world.millis();
        let (held, granted) = join!(first.with("a", |_| sleep(hold)), async {
            sleep(100).await;
            second.with("a", async |_| world.millis()).await
        });
        assert!(held.is_ok() && granted.unwrap() < start + hold + 100);
    }
    assert_eq!(world.state().connects, 2);
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_that_redis_closed_costs_no_retry() {
    let world = World::new(0);
    let mut locks = stores::redis(&world);
    for _ in 0..2 {
        let start = world.millis();
        assert_eq!(locks.try_with("a", async |_| world.millis() - start).await, Ok(40));
        sleep(100_000).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_is_always_ready_does_not_block_the_executor() {
    struct Flood(u32);

    impl Stream for Flood {
        type Error = Infallible;

        fn poll_read(
            &mut self,
            _: &mut Context<'_>,
            buffer: &mut [u8],
        ) -> Poll<Result<usize, Infallible>> {
            self.0 += 1;
            assert!(self.0 < 1_000);
            let push = crate::handshake::push("message", "__tenure:1:free:b", "+b\r\n");
            buffer[..push.len()].copy_from_slice(push.as_bytes());
            Poll::Ready(Ok(push.len()))
        }

        fn poll_write(&mut self, _: &mut Context<'_>, _: &[u8]) -> Poll<Result<usize, Infallible>> {
            Poll::Pending
        }

        fn poll_flush(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
            Poll::Pending
        }
    }

    let connect = || ready(Ok::<_, Infallible>(Flood(0)));
    let mut locks = Locks::redis(World::new(0), RedisOptions::new(), connect);
    let mut call = Box::pin(locks.with("a", async |_| ()));
    assert!(call.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
}

#[tokio::test(start_paused = true)]
async fn the_proof_names_the_grant_and_is_not_printed() {
    let world = World::new(0);
    let mut locks = stores::endpoint(&world);
    for token in 1..3 {
        let call = locks.with("a", async |guard| {
            let nonce = world.state().locks["a"].nonce.clone();
            assert_eq!(guard.proof(), Some(&*format!("{token}.{nonce}")));
            assert!(!format!("{guard:?}").contains(&nonce));
        });
        call.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_grant_that_its_release_overtook_is_released_again() {
    let world = World::new(0);
    world.state().faults.push((Kind::Acquire, Fault::DelayRequest(2_000)));
    stores::endpoint(&world).with_timeout("a", ms(1_000), async |_| ()).await.unwrap_err();
    sleep(2_000).await;
    assert_eq!(world.holder("a"), None);
    assert_eq!(world.state().counters["a"], 1);
}

#[tokio::test(start_paused = true)]
async fn a_waiter_honours_retry_after() {
    let mut requests = 0;
    let mut locks = Locks::endpoint(World::new(0), |_| {
        requests += 1;
        ready(Ok::<_, Infallible>(Response::new(429, "").retry_after(Some("20".into()))))
    });
    locks.with_timeout("a", ms(30_000), async |_| ()).await.unwrap_err();
    assert_eq!(requests, 2);
}
