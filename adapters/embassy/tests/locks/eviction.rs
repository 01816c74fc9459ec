//! A server that evicts held locks at its memory limit.

use embassy_futures::select::select;
use embassy_time::Timer;
use tenure_embassy::{DenyReason, ErrorKind, Failure, Leases, Options};

use crate::{TTL, config, redis::Redis, time::simulate, with_options};

const EVICTING: &str = "maxmemory:1000000\r\nmaxmemory_policy:volatile-lru";

#[test]
fn a_wait_is_refused_until_the_policy_is_corrected() {
    let redis = Redis::default();
    redis.server().info = EVICTING.into();
    with_options(&redis, Options::new(), async |mut valve| {
        let denied = valve.acquire([1; 16]).await.unwrap_err();
        let refused = Failure::Refused { permanent: true, retry_after: None };
        assert_eq!(denied.reason, DenyReason::Failed(refused));
        assert_eq!(denied.cause.map(|error| error.kind()), Some(ErrorKind::UnsafeServer));
        assert!(denied.to_string().contains("option allow_eviction"), "{denied}");
        assert_eq!(redis.count("valve"), 0);

        redis.server().info.clear();
        assert!(valve.try_acquire([2; 16]).await.is_ok());
    });
}

#[test]
fn the_option_accepts_it() {
    let redis = Redis::default();
    redis.server().info = EVICTING.into();
    with_options(&redis, Options::new().allow_eviction(), async |mut valve| {
        assert!(valve.try_acquire([1; 16]).await.is_ok());
    });
}

#[test]
fn a_holder_keeps_its_lease_and_mostly_its_socket_while_another_lock_is_refused() {
    let redis = Redis::default();
    let mut leases = Leases::new(config(), ["valve", "pump"]).unwrap();
    let ([mut valve, mut pump], mut runner) = leases.split();
    let test = async {
        let guard = valve.acquire([1; 16]).await.unwrap();

        // The next renewal finds the policy on a second connection.
        redis.server().info = EVICTING.into();
        redis.server().next_reply = Some("-READONLY no\r\n".into());
        Timer::after(TTL).await;
        assert_eq!(redis.connections(), 2);

        // Only the first refusal in 30 s ends the connection.
        for entropy in 2..22 {
            let denied = pump.acquire([entropy; 16]).await.unwrap_err();
            assert_eq!(denied.cause.map(|error| error.kind()), Some(ErrorKind::UnsafeServer));
            Timer::after_secs(1).await;
        }
        assert_eq!(redis.connections(), 3);
        assert!(guard.held().is_some() && guard.release().await.confirmed);
    };
    simulate(async {
        select(test, runner.run_with(redis.clone(), Options::new())).await;
    });
}
