//! When the runner connects, and what a failed connection means for a request.
//!
//! Each connection starts with a *marker*: a unique command whose reply separates this connection's
//! replies from older ones on the same line.

use std::{collections::HashSet, net::SocketAddr, time::Duration as CoreDuration};

use embassy_futures::{join::join, select::select};
use embassy_time::{Duration, Instant, MockDriver, Timer, with_timeout};
use tenure_core::Nonce;
use tenure_dialects::redis::client::internal::{Bare, Marked, Setup as _};
use tenure_embassy::{Connect, DenyReason, ErrorKind, Failure, Leases, Options, Tcp};

use crate::{
    TTL, config,
    redis::{Connection, Redis},
    time::simulate,
    with_locks, with_options,
};

#[test]
fn a_connect_outlives_its_request_which_is_never_sent() {
    let redis = Redis::default();
    redis.server().connect_time = Duration::from_secs(29);
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let denied = valve.try_acquire([1; 16]).await.unwrap_err();
        assert_eq!(denied.reason, DenyReason::Failed(Failure::NotSent));

        // The connect finishes later, and the next request uses that connection.
        Timer::after_secs(40).await;
        assert_eq!(redis.server().commands.len(), 1, "only the marker");
        assert!(valve.try_acquire([2; 16]).await.is_ok());
        assert_eq!(redis.connections(), 1);
    });
}

#[test]
fn a_connect_is_dropped_at_its_timeout() {
    let limit = |seconds| Options::new().connect_timeout(CoreDuration::from_secs(seconds));
    // Each case is the options, how many seconds a connect takes, and whether the acquire succeeds.
    for (options, seconds, works) in [
        (Options::new(), 31, false),
        (limit(5), 4, true),
        (limit(5), 6, false),
        (limit(0), 1, false),
        (limit(u64::MAX), 60, true),
    ] {
        let redis = Redis::default();
        redis.server().connect_time = Duration::from_secs(seconds);
        with_options(&redis, options, async |mut valve| {
            assert_eq!(with_timeout(TTL * 10, valve.acquire([1; 16])).await.is_ok(), works);
            assert_eq!(redis.connections() == 1, works);
        });
    }
}

#[test]
fn a_holder_stops_in_time_while_a_connect_or_a_write_hangs() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        redis.server().write_time = TTL * 100;
        redis.server().connect_time = TTL * 100;
        guard.stopping().await;
        assert_eq!(Instant::now().as_secs(), 8);
        assert_eq!(redis.connections(), 2);
    });
}

#[test]
fn reconnects_only_after_errors_that_a_new_connection_can_cure() {
    // Each case is an error reply, and the total number of connections afterwards.
    for (error, connections) in
        [("READONLY no", 2), ("NOAUTH no", 2), ("NOPERM no", 2), ("OOM no", 1), ("WRONGTYPE no", 1)]
    {
        let redis = Redis::default();
        with_locks(&redis, ["valve"], async |[mut valve]| {
            valve.acquire([1; 16]).await.unwrap().release().await;
            redis.fail(error);
            valve.try_acquire([2; 16]).await.unwrap_err();
            redis.fail("");
            assert!(valve.try_acquire([3; 16]).await.is_ok());
            assert_eq!(redis.connections(), connections, "{error}");
        });
    }
}

#[test]
fn a_missing_permission_costs_one_connection_in_30_seconds() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        valve.acquire([1; 16]).await.unwrap().release().await;

        // Each step is a pause in seconds, and the total number of connections afterwards.
        for (pause, connections) in [(0, 2), (20, 2), (9, 2), (1, 3), (2, 3)] {
            Timer::after_secs(pause.into()).await;
            redis.fail("NOPERM no");
            valve.try_acquire([2 + pause; 16]).await.unwrap_err();
            redis.fail("");
            valve.try_acquire([100 + pause; 16]).await.unwrap().release().await;
            assert_eq!(redis.connections(), connections, "after {pause} s");
        }
    });
}

#[test]
fn a_waiter_outlasts_a_failover() {
    let redis = Redis::default();
    with_options(&redis, Options::new(), async |mut valve| {
        valve.acquire([1; 16]).await.unwrap().release().await;

        // The primary has become a replica.
        redis.fail("READONLY no");
        valve.try_acquire([2; 16]).await.unwrap_err();
        redis.fail("");
        redis.server().info = "role:slave".into();

        // It is promoted again while the acquire waits.
        let promote = async {
            Timer::after(TTL).await;
            redis.server().info.clear();
        };
        let (acquired, ()) = join(valve.acquire([3; 16]), promote).await;
        assert!(acquired.is_ok());
    });
}

#[test]
fn a_grant_whose_reply_is_lost_is_released() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        valve.acquire([1; 16]).await.unwrap().release().await;

        // The server grants the lock, but the connection ends before the reply.
        redis.refuse(true);
        valve.try_acquire([2; 16]).await.unwrap_err();
        assert!(redis.holder("valve").is_some());
        redis.refuse(false);
        with_timeout(TTL / 2, redis.until_free("valve")).await.unwrap();
    });
}

#[test]
fn a_broken_connection_fails_the_request_at_once() {
    let too_long_reply = format!("granted {}77", "0".repeat(503));
    // The connection ends, a write fails, the reply is impossible, or the reply is too long.
    for fault in ["end", "write", "renewed", &too_long_reply] {
        let redis = Redis::default();
        with_locks(&redis, ["valve"], async |[mut valve]| {
            valve.acquire([1; 16]).await.unwrap().release().await;
            match fault {
                "end" => redis.refuse(true),
                "write" => redis.server().fails_writes = true,
                reply => redis.server().next_reply = Some(reply.into()),
            }
            assert!(with_timeout(Duration::from_millis(1), valve.acquire([2; 16])).await.is_err());
            let is_bad_reply = !matches!(fault, "end" | "write");
            let kind = if is_bad_reply { ErrorKind::Protocol } else { ErrorKind::Connection };
            assert_eq!(valve.last_error().unwrap().kind(), kind);
        });
    }
}

#[test]
fn no_marker_is_sent_twice_even_if_the_entropy_is_a_counter() {
    let redis = Redis::default();
    redis.hold_back(true);
    for boot in 1..4_u128 {
        with_locks(&redis, ["valve"], async |[mut valve]| {
            with_timeout(TTL * 2, valve.acquire(boot.to_le_bytes())).await.unwrap_err();
        });
    }
    let markers = redis.server().commands.clone();
    assert!(markers.len() > 9);
    assert_eq!(markers.iter().collect::<HashSet<_>>().len(), markers.len());
}

#[test]
fn a_slow_marker_does_not_cost_a_first_attempt() {
    let redis = Redis::default();
    redis.hold_back(true);
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let wake_radio = async {
            Timer::after_millis(1_400).await;
            redis.hold_back(false);
        };
        let (acquired, ()) = join(valve.try_acquire([1; 16]), wake_radio).await;
        assert!(acquired.is_ok());
    });
}

#[test]
fn a_waiter_gets_the_lock_if_one_round_trip_fits_a_request() {
    let redis = Redis::default();
    for (entropy, millis) in [(1, 0), (2, 1_400)] {
        redis.server().read_time = Duration::from_millis(millis);
        with_locks(&redis, ["valve"], async |[mut valve]| {
            let guard = valve.acquire([entropy; 16]).await.unwrap();
            assert!(redis.connections() <= 3);
            guard.release().await;
        });
    }
}

#[test]
fn a_reply_that_waited_for_a_blocked_executor_keeps_the_connection() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        Timer::after_secs(4).await;
        redis.server().write_time = Duration::from_millis(5);
        redis.server().read_time = Duration::from_millis(5);
        while redis.server().answers.is_empty() {
            Timer::after_millis(1).await;
        }
        MockDriver::get().advance(Duration::from_secs(2));
        guard.run(Timer::after(TTL)).await.unwrap();
        assert_eq!(redis.connections(), 1);
    });
}

#[test]
fn busy_waiters_do_not_starve_a_renewal() {
    let redis = Redis::default();
    redis.server().read_time = Duration::from_millis(300);
    with_locks(&redis, ["a", "b", "valve"], async |[a, b, mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        let [a, b] = [(a, "a"), (b, "b")].map(async |(mut lock, name)| {
            redis.take(name);
            for entropy in 2..50 {
                lock.try_acquire([entropy; 16]).await.unwrap_err();
            }
        });
        guard.run(join(a, b)).await.unwrap();
    });
}

#[test]
fn a_lock_with_another_request_lets_the_next_lock_go_first() {
    let redis = Redis::default();
    with_locks(&redis, ["valve", "pump"], async |[mut valve, mut pump]| {
        valve.acquire([1; 16]).await.unwrap().release().await;
        redis.server().commands.clear();
        redis.hold_back(true);
        // The release of this grant is due as soon as the reply arrives.
        with_timeout(Duration::from_millis(10), valve.acquire([2; 16])).await.unwrap_err();
        redis.hold_back(false);
        pump.acquire([3; 16]).await.unwrap().release().await;
        assert!(redis.server().commands[1].contains("pump"));
    });
}

#[test]
fn a_replica_at_boot_fails_a_single_try_but_not_a_wait() {
    let redis = Redis::default();
    redis.server().info = "role:slave".into();
    with_options(&redis, Options::new(), async |mut valve| {
        let denied = valve.try_acquire([1; 16]).await.unwrap_err();
        assert!(denied.to_string().contains("is a replica"), "{denied}");
        let promote = async {
            Timer::after(TTL).await;
            assert_eq!(redis.count("valve"), 0);
            redis.server().info.clear();
        };
        let (acquired, ()) = join(valve.acquire([2; 16]), promote).await;
        assert!(acquired.is_ok());
    });
}

#[test]
fn the_marker_depends_on_the_request_and_on_the_number_of_connects() {
    let mut markers = HashSet::new();
    for sequence in 1..4 {
        let mut setup = Marked::new(Bare);
        let mut buffer = [0; 128];
        for _ in 0..3 {
            setup.seed(Nonce::from_bytes([1; 16]), sequence);
            setup.encode(0, &mut buffer);
            assert!(markers.insert(buffer));
        }
    }
}

impl embedded_nal_async::TcpConnect for Redis {
    type Error = embedded_io_async::ErrorKind;
    type Connection<'a> = Connection;

    async fn connect(&self, address: SocketAddr) -> Result<Connection, Self::Error> {
        let connection = Connect::connect(&mut self.clone()).await;
        match connection {
            Some(connection) if address.port() == 7 => Ok(connection),
            Some(_) | None => Err(Self::Error::ConnectionRefused),
        }
    }
}

#[test]
fn tcp_connects_to_its_address() {
    for port in [7, 8] {
        let redis = Redis::default();
        let tcp = Tcp::new(&redis, ([127, 0, 0, 1], port).into());
        assert_eq!(format!("{tcp:?}"), format!("Tcp(127.0.0.1:{port})"));
        assert_eq!(acquires_through(tcp), port == 7);
    }
}

#[test]
fn a_byte_stream_is_its_own_connector() {
    let line = embassy_futures::block_on(Connect::connect(&mut Redis::default()));
    assert!(acquires_through(line.unwrap()));
}

fn acquires_through(server: impl Connect) -> bool {
    let mut leases = Leases::new(config(), ["valve"]).unwrap();
    let ([mut valve], mut runner) = leases.split();
    let mut is_acquired = false;
    simulate(async {
        let acquire = async { is_acquired = valve.try_acquire([1; 16]).await.is_ok() };
        select(acquire, runner.run(server)).await;
    });
    is_acquired
}
