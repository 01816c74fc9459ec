//! Errors and log lines.

use std::cell::RefCell;

use embassy_time::{Duration, Timer, with_timeout};
use tenure_embassy::{Elections, ErrorKind, Leases, Options};

use crate::{TTL, config, redis::Redis, with_locks, with_options};

thread_local!(static LINES: RefCell<Vec<String>> = RefCell::default());

struct Logger;

impl log::Log for Logger {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        LINES.with_borrow_mut(|lines| lines.push(format!("{} {}", record.level(), record.args())));
    }

    fn flush(&self) {}
}

/// Checks that `test` logs exactly one line for each of `starts`, in order, and that each line
/// begins with that text.
#[track_caller]
fn assert_logs(starts: &[&str], test: impl FnOnce()) {
    let _ = log::set_logger(&Logger);
    log::set_max_level(log::LevelFilter::Trace);
    LINES.take();
    test();
    let lines = LINES.take();
    let is_same = lines.iter().zip(starts).all(|(line, start)| line.starts_with(start));
    assert!(is_same && lines.len() == starts.len(), "{lines:#?}");
}

#[test]
fn each_refusal_has_its_own_kind_and_text() {
    let login = Options::new().login("app", "secret");

    // Each case is the client's options, the server's `INFO` and error reply, and the expected kind
    // and text of the error.
    for (options, info, error, kind, text) in [
        (Options::new(), "", "", ErrorKind::Login, "the login is missing"),
        (login.login("app", "wrong"), "", "", ErrorKind::Login, "WRONGPASS"),
        (login, "", "NOPERM no", ErrorKind::Permission, "ACL LOG"),
        (login, "maxmemory_policy:allkeys-lru", "", ErrorKind::UnsafeServer, "allkeys-lru"),
        (login, "cluster_enabled:1", "", ErrorKind::UnsafeServer, "cluster"),
        (login.database(99), "", "", ErrorKind::Server, "no database"),
        (login, "", "ERR max number of clients reached", ErrorKind::Server, "maxclients"),
    ] {
        let redis = Redis::default();
        redis.server().password = "secret";
        redis.server().info = info.into();
        redis.fail(error);
        assert_logs(&["WARN connect failed: "], || {
            with_options(&redis, options, async |mut valve| {
                let denied = valve.try_acquire([1; 16]).await.unwrap_err();
                assert_eq!(denied.cause, valve.last_error());
                assert_eq!(format!("{:?}", denied.cause.unwrap()), format!("{kind:?}"));
                assert!(denied.to_string().contains(text), "{denied}");
            });
        });
        assert_eq!(redis.count("valve"), 0);
    }
}

#[test]
fn an_error_belongs_to_one_lock_and_lasts_until_the_server_answers() {
    let redis = Redis::default();
    with_locks(&redis, ["valve", "__tenure:x"], async |[mut valve, mut reserved]| {
        let guard = valve.acquire([1; 16]).await.unwrap();

        // The error of one lock does not show on another.
        let denied = reserved.acquire([2; 16]).await.unwrap_err();
        assert!(denied.to_string().starts_with("names that begin with"), "{denied}");
        assert_eq!(guard.last_error(), None);

        // A failed renewal sets the error, and a failed release does not replace it.
        redis.fail("ERR ACL failure in script: no");
        while guard.last_error().is_none() {
            Timer::after_millis(1).await;
        }
        assert_eq!(guard.last_error().unwrap().kind(), ErrorKind::Permission);
        redis.fail("");
        redis.server().next_reply = Some("nonsense".into());
        guard.release().await;
        assert_eq!(valve.last_error().unwrap().kind(), ErrorKind::Permission);

        // An answer clears the error, even if the lock is busy. A timeout sets a new one.
        redis.take("valve");
        with_timeout(TTL, valve.acquire([3; 16])).await.unwrap_err();
        assert_eq!(valve.last_error(), None);
        redis.cut(true);
        with_timeout(TTL, valve.acquire([4; 16])).await.unwrap_err();
        assert_eq!(valve.last_error().unwrap().kind(), ErrorKind::Timeout);
    });
}

#[test]
fn a_refusal_after_a_slow_connect_reaches_the_next_request() {
    let redis = Redis::default();
    redis.server().connect_time = Duration::from_secs(3);
    let refused = "WARN connect failed: Redis replied: WRONGPASS invalid";
    assert_logs(&[refused, refused], || {
        with_options(&redis, Options::new().login("", "wrong"), async |mut valve| {
            // The first request times out during the connect, so only the second learns of the
            // refusal.
            for (entropy, kind) in [(1, ErrorKind::Connection), (2, ErrorKind::Login)] {
                let denied = valve.try_acquire([entropy; 16]).await.unwrap_err();
                assert_eq!(denied.cause.unwrap().kind(), kind);
                assert_eq!(denied.to_string().contains("did not answer"), entropy == 1);
                Timer::after(TTL).await;
            }
        });
    });
}

#[test]
fn each_connect_refusal_and_loss_is_one_line_without_the_password() {
    let redis = Redis::default();
    redis.server().password = "secret";
    redis.server().info = "maxmemory:0\r\nmaxmemory_policy:volatile-lru".into();
    let lost = "WARN lock valve: lost: the server no longer has it";
    let lines = [
        "INFO connected to Redis",
        "WARN Redis: maxmemory-policy is volatile-lru",
        lost,
        "WARN lock valve: Redis replied: READONLY ****** ?[2J",
        "INFO connected to Redis",
        lost,
    ];
    assert_logs(&lines, || {
        with_options(&redis, Options::new().login("", "secret"), async |mut valve| {
            // Lose a lease, which a renewal detects.
            let guard = valve.acquire([1; 16]).await.unwrap();
            Timer::after(TTL).await;
            redis.free("valve");
            let lost = guard.run(Timer::after(TTL)).await.unwrap_err();
            assert!(lost.to_string().ends_with("stopped: the server no longer has it"));
            drop(guard);
            Timer::after(TTL).await;

            // The server's error contains the password and a terminal escape, which are both
            // masked.
            redis.fail("READONLY secret \x1b[2J");
            valve.try_acquire([2; 16]).await.unwrap_err();
            redis.fail("");

            // Lose a lease, which the release detects.
            let guard = valve.acquire([3; 16]).await.unwrap();
            redis.free("valve");
            guard.release().await;
        });
    });
}

#[test]
fn the_sockets_own_error_is_reported_until_another_follows() {
    let redis = Redis::default();
    redis.server().fails_writes = true;
    assert_logs(&["WARN the socket failed: BrokenPipe", "WARN connect failed: cannot"], || {
        with_options(&redis, Options::new(), async |mut valve| {
            for (entropy, text) in [(1, "BrokenPipe"), (2, "cannot connect")] {
                let error = valve.try_acquire([entropy; 16]).await.unwrap_err().cause.unwrap();
                assert!(error.kind() == ErrorKind::Connection && error.to_string().contains(text));
                redis.refuse(true);
            }
        });
    });
}

#[test]
fn debug_output_names_the_lock() {
    let mut elections = Elections::<1, 8>::new(config(), ["a"]).unwrap();
    assert_eq!(format!("{elections:?} {:?}", Leases::new(config(), ["b"])), r#"["a"] Ok(["b"])"#);
    assert_eq!(
        format!("{:?}", elections.split()),
        r#"([(Candidate("a"), Observer("a"))], Runner { .. })"#
    );
    with_locks(&Redis::default(), ["valve"], async |[mut valve]| {
        assert_eq!(format!("{valve:?}"), r#"Lock("valve")"#);
        assert!(format!("{:?}", valve.acquire([1; 16]).await).contains("valve"));
    });
}
