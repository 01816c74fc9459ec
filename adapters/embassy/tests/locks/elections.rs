//! Candidates and observers.

use embassy_futures::{join::join, select::select};
use embassy_time::{Duration, Timer, with_timeout};
use tenure_dialects::redis::Script;
use tenure_embassy::{Candidate, Elections, ErrorKind, Observer, Options};

use crate::{TTL, config, redis::Redis, time::simulate, with_locks};

/// A short delay for a read or a write, during which a test can intervene.
const MOMENT: Duration = Duration::from_millis(10);

/// Runs `test` with the candidate and the observer of one election, while their runner runs. Their
/// capacity for a value is 384 bytes, which is the maximum.
fn with_election(
    redis: &Redis,
    (prefix, name): (&str, &str),
    test: impl AsyncFnOnce(Candidate<'_, 384>, Observer<'_, 384>),
) {
    let mut elections = Elections::new(config(), [name]).unwrap();
    let ([(candidate, observer)], mut runner) = elections.split();
    let options = Options::new().prefix(prefix).unwrap();
    simulate(async {
        select(test(candidate, observer), runner.run_with(redis.clone(), options)).await;
    });
}

#[test]
fn a_candidate_follows_the_leader_and_then_replaces_it() {
    let redis = Redis::default();
    with_election(&redis, ("", "gate"), async |mut candidate, mut observer| {
        assert_eq!(observer.leader().await, Ok(None));

        // Another client leads while the candidate campaigns, and then resigns.
        redis.elect("gate", "a b\r\n");
        let follow = async {
            Timer::after(TTL).await;
            assert_eq!(
                format!("{:?}", observer.leader().await),
                r#"Ok(Some(Leader(1, "a b\r\n")))"#
            );
            redis.free("gate");
        };
        let guard = join(candidate.campaign([1; 16], b"me"), follow).await.0.unwrap();

        // The candidate is now the leader. It publishes its value once, however often it renews.
        let leader = observer.leader().await.unwrap().unwrap();
        assert_eq!((leader.token(), leader.value()), (guard.token(), &b"me"[..]));
        guard.run(Timer::after(TTL * 3)).await.unwrap();
        assert_eq!(redis.count(Script::PROCLAIM.sha1), 1);
        assert!(guard.release().await.confirmed);
        assert_eq!(observer.leader().await, Ok(None));

        // An empty value is still a value.
        let guard = candidate.campaign([2; 16], b"").await.unwrap();
        assert_eq!(observer.leader().await.unwrap().unwrap().value(), b"");
        redis.free("gate");
        assert!(guard.release().await.found_gone);
    });
}

#[test]
fn the_longest_names_and_values_fit() {
    // The prefix and the name may have 192 bytes together.
    for length in [0, 1, 191] {
        let redis = Redis::default();
        let prefix = "p".repeat(length);
        let name = "n".repeat(192 - length);
        with_election(&redis, (&prefix, &name), async |mut candidate, mut observer| {
            let _guard = candidate.campaign([1; 16], &[b'v'; 384]).await.unwrap();
            assert_eq!(observer.leader().await.unwrap().unwrap().value(), [b'v'; 384]);
        });
        assert_eq!(redis.count(&format!("{name} {prefix}__tenure:1:leader:")), 4);

        // One more byte is refused.
        with_election(&redis, (&prefix, &(name + "n")), async |mut candidate, mut observer| {
            let denied = candidate.campaign([2; 16], b"").await.unwrap_err();
            assert_eq!(denied.cause.unwrap().kind(), ErrorKind::InvalidName);
            assert_eq!(observer.leader().await.unwrap_err().kind(), ErrorKind::InvalidName);
        });
    }
}

#[test]
fn a_value_that_is_too_long_is_an_error_and_keeps_the_connection() {
    let redis = Redis::default();
    with_election(&redis, ("", "gate"), async |mut candidate, mut observer| {
        // Both this device's value and another leader's can exceed the capacity.
        candidate.campaign([1; 16], &[b'v'; 385]).await.unwrap_err();
        for length in [385, 5_000] {
            redis.elect("gate", &"v".repeat(length));
            assert_eq!(observer.leader().await.unwrap_err().kind(), ErrorKind::ValueTooLong);
        }
        assert_eq!(redis.connections(), 1);

        // The observer's errors do not replace the candidate's.
        redis.server().next_reply = Some("shown".into());
        assert_eq!(observer.leader().await.unwrap_err().kind(), ErrorKind::Protocol);
        assert_eq!(candidate.last_error().unwrap().kind(), ErrorKind::ValueTooLong);
    });
}

#[test]
fn a_value_is_published_again_after_a_failure() {
    let redis = Redis::default();
    redis.server().write_time = MOMENT;
    with_election(&redis, ("", "gate"), async |mut candidate, _| {
        let guard = candidate.campaign([1; 16], b"me").await.unwrap();
        redis.server().next_reply = Some("nonsense".into());
        guard.run(Timer::after(TTL)).await.unwrap();
        assert_eq!(redis.count(Script::PROCLAIM.sha1), 2);
    });
}

#[test]
fn a_new_value_is_not_mixed_into_the_command_for_the_old_one() {
    let redis = Redis::default();
    redis.server().write_time = MOMENT;
    with_election(&redis, ("", "gate"), async |mut candidate, mut observer| {
        drop(candidate.campaign([1; 16], &[b'1'; 384]).await.unwrap());
        let _guard = candidate.campaign([2; 16], &[b'z'; 384]).await.unwrap();
        assert_eq!(observer.leader().await.unwrap().unwrap().value(), [b'z'; 384]);
        // No command has the start of the old value followed by the new one.
        assert_eq!(redis.count("1z"), 0);
    });
}

#[test]
fn a_read_does_not_get_the_reply_to_a_cancelled_one() {
    let redis = Redis::default();
    with_election(&redis, ("", "gate"), async |_, mut observer| {
        observer.leader().await.unwrap();
        redis.server().read_time = MOMENT * 2;
        with_timeout(MOMENT, observer.leader()).await.unwrap_err();
        let token = redis.elect("gate", "new");
        assert_eq!(observer.leader().await.unwrap().unwrap().token(), token);
    });
}

#[test]
fn a_read_survives_a_restart_of_the_runner_and_a_lock_publishes_nothing() {
    let redis = Redis::default();
    redis.server().read_time = MOMENT;
    let mut elections = Elections::<1, 8>::new(config(), ["gate"]).unwrap();
    let ([(mut candidate, mut observer)], mut runner) = elections.split();

    // Drop the runner in the middle of a read, and start it again.
    let network = async {
        select(runner.run(redis.clone()), Timer::after(MOMENT * 3 / 2)).await;
        runner.run(redis.clone()).await
    };
    let test = async {
        assert_eq!(observer.leader().await, Ok(None));
        candidate.campaign([1; 16], b"me").await.unwrap().release().await;
        let mut lock = candidate.into_lock();
        let guard = lock.acquire([2; 16]).await.unwrap();
        assert_eq!((observer.leader().await, guard.last_error()), (Ok(None), None));
    };
    simulate(async {
        select(test, network).await;
    });
}

#[test]
fn zero_entropy_is_refused_for_locks_and_candidates_before_anything_is_sent() {
    let redis = Redis::default();
    with_election(&redis, ("", "gate"), async |mut candidate, _| {
        let denied = candidate.campaign([0; 16], b"me").await.unwrap_err();
        assert_eq!(denied.cause.unwrap().kind(), ErrorKind::ZeroEntropy);
    });
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let denied = valve.acquire([0; 16]).await.unwrap_err();
        assert!(denied.to_string().starts_with("the entropy is all zeros"), "{denied}");
        assert_eq!(valve.try_acquire([0; 16]).await.unwrap_err(), denied);
        assert_eq!(valve.last_error(), denied.cause);
        Timer::after(TTL).await;
        assert!(redis.server().commands.is_empty());
        assert!(valve.try_acquire([1; 16]).await.is_ok());
    });
}
