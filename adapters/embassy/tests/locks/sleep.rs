//! What a device on a battery needs: `Link`, and the backoff between connects.

use embassy_futures::{join::join, select::select};
use embassy_time::{Duration, Instant, Timer, with_timeout};
use tenure_embassy::{ErrorKind, Leases, Link, Lock, Options};

use crate::{TTL, config, redis::Redis, time::simulate};

fn with_link(redis: &Redis, test: impl AsyncFnOnce(Link<'_, 2>, [Lock<'_>; 2])) {
    let mut leases = Leases::new(config(), ["valve", "pump"]).unwrap();
    let (locks, mut runner) = leases.split();
    simulate(async {
        select(test(runner.link(), locks), runner.run_with(redis.clone(), Options::new())).await;
    });
}

/// Returns the milliseconds between the connects so far.
fn pauses(redis: &Redis) -> Vec<u64> {
    redis.server().connects.windows(2).map(|pair| (pair[1] - pair[0]).as_millis()).collect()
}

#[test]
fn a_single_try_succeeds_after_a_slow_connect_and_each_boot_has_its_own_marker() {
    let redis = Redis::default();
    redis.server().connect_time = Duration::from_secs(5);

    // Each boot returns its first command, which is the marker: the unique command that separates a
    // connection's replies from older ones.
    let markers = [1, 2].map(|boot| {
        with_link(&redis, async |link, [mut valve, _]| {
            // Three calls share one connection, even though one of them is cancelled.
            let cancelled = with_timeout(Duration::from_secs(1), link.connect([boot; 16]));
            join(link.connect([boot + 10; 16]), cancelled).await.0.unwrap();
            link.connect([boot + 20; 16]).await.unwrap();
            assert_eq!([redis.count("HELLO"), redis.count("valve")], [1, 0]);
            valve.try_acquire([boot + 30; 16]).await.unwrap().release().await;
        });
        redis.server().commands.drain(..).next()
    });
    assert_ne!(markers[0], markers[1]);
}

#[test]
fn connect_fails_only_if_waiting_cannot_help_and_stops_when_it_is_dropped() {
    // Each case is the entropy, the server's `INFO` and error reply, and the kind of the error.
    // `None` means that the connect keeps trying.
    for (entropy, info, error, kind) in [
        (0, "", "", Some(ErrorKind::ZeroEntropy)),
        (1, "", "NOAUTH no", Some(ErrorKind::Login)),
        (1, "maxmemory_policy:allkeys-lru", "", Some(ErrorKind::UnsafeServer)),
        (1, "role:slave", "", None),
        (1, "", "LOADING no", None),
    ] {
        let redis = Redis::default();
        redis.server().info = info.into();
        redis.fail(error);
        with_link(&redis, async |link, _| {
            let result = with_timeout(TTL, link.connect([entropy; 16])).await;
            assert_eq!(result.ok().map(|connected| connected.unwrap_err().kind()), kind);
            let connections = redis.connections();
            Timer::after(TTL * 4).await;
            assert_eq!(redis.connections(), connections);
        });
    }
}

#[test]
fn idle_waits_for_the_releases_of_a_dropped_guard_and_a_cancelled_acquire() {
    let redis = Redis::default();
    redis.server().read_time = Duration::from_millis(50);
    with_link(&redis, async |link, [mut valve, mut pump]| {
        link.idle().await;
        assert_eq!(redis.connections(), 0);

        // The link is not idle while a lease is held.
        let guard = valve.acquire([1; 16]).await.unwrap();
        with_timeout(TTL / 2, link.idle()).await.unwrap_err();

        // It becomes idle once the cancelled acquire and the dropped guard have both been released.
        with_timeout(Duration::from_millis(10), pump.acquire([2; 16])).await.unwrap_err();
        drop(guard);
        assert!(redis.holder("pump").is_some());
        with_timeout(TTL / 10, link.idle()).await.unwrap();
        assert_eq!([redis.holder("valve"), redis.holder("pump")], [None; 2]);
    });
}

#[test]
fn failing_connects_back_off_to_at_most_30_seconds_until_one_succeeds() {
    for seed in 1..=12 {
        let redis = Redis::default();
        // For 150 s, the server refuses connections, is silent or is loading, depending on the
        // seed.
        redis.refuse(seed % 3 == 0);
        redis.cut(seed % 3 == 1);
        redis.fail("LOADING no");
        with_link(&redis, async |link, [mut valve, _]| {
            let wait = async {
                if seed % 2 == 0 {
                    link.connect([seed + 100; 16]).await.unwrap();
                }
                valve.acquire([seed; 16]).await.unwrap().release().await;
            };
            let recover = async {
                Timer::after_secs(150).await;
                redis.refuse(false);
                redis.cut(false);
                redis.fail("");
            };
            join(wait, recover).await;

            // The pauses start short, and are long from the tenth on.
            let pauses = pauses(&redis);
            let is_long = |pause| (12_000..=30_000).contains(pause);
            assert!(pauses[0] < 2_500 && pauses[9..].iter().all(is_long), "{seed}: {pauses:?}");

            // The success has reset the backoff, so two more failures cause no pause.
            redis.fail("NOAUTH no");
            for entropy in [200, 201] {
                valve.try_acquire([entropy; 16]).await.unwrap_err();
            }
            redis.fail("");
            assert!(valve.try_acquire([202; 16]).await.is_ok());
        });
    }
}

#[test]
fn there_is_no_backoff_with_a_lease_or_a_pending_release() {
    for (seed, is_dropped) in (1..=8).map(|seed| (seed, seed % 2 == 0)) {
        let redis = Redis::default();
        with_link(&redis, async |_, [mut valve, mut pump]| {
            let mut guard = valve.acquire([seed; 16]).await.ok();
            redis.refuse(true);
            if is_dropped {
                drop(guard.take());
            }
            with_timeout(Duration::from_secs(6), pump.acquire([seed + 50; 16])).await.unwrap_err();
            redis.refuse(false);
            Timer::at(Instant::from_secs(if is_dropped { 7 } else { 20 })).await;
            assert_eq!(redis.holder("valve").is_none(), is_dropped);
            assert!(pauses(&redis).iter().all(|pause| *pause < 1_000), "{:?}", pauses(&redis));
        });
    }
}
