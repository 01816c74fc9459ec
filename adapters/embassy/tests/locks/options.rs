//! What `run_with` sends, and what `run` does not.

use embassy_futures::select::select;
use embassy_time::{Duration, Instant, Timer};
use tenure_embassy::{ErrorKind, InvalidPrefix, Leases, Options};

use crate::{TTL, config, redis::Redis, time::simulate, with_locks, with_options};

#[test]
fn every_option_reaches_the_server_on_every_connection() {
    let redis = Redis::default();
    redis.server().password = "secret";
    let options = Options::new().login("app", "secret").database(2).counter_tokens();
    assert!(!format!("{options:?}").contains("secret"));
    assert_eq!(options.prefix("{").unwrap_err(), InvalidPrefix::Brace);
    with_options(&redis, options.prefix("shop:").unwrap(), async |mut valve| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        let acquire = redis.server().commands.pop().unwrap();
        assert!(
            acquire.contains("}:valve shop:__tenure:1:token ") && acquire.ends_with(" counter")
        );

        // The server forgets the login, which forces a second connection.
        redis.server().is_logged_in = false;
        Timer::after(TTL * 2).await;
        assert!(guard.release().await.confirmed);
    });

    // Each of the two connections sent each of these commands.
    assert_eq!(["AUTH app secret", "SELECT 2", "INFO"].map(|command| redis.count(command)), [2; 3]);
}

#[test]
fn run_sends_only_scripts_and_skips_the_replies_to_the_programs_commands() {
    let redis = Redis::default();
    // These stand for the replies to commands that the program sent before the runner's own.
    redis
        .server()
        .answers
        .extend(b"+OK\r\n-WRONGPASS no\r\n-ERR AUTH called without any password configured\r\n");
    with_locks(&redis, ["valve"], async |[mut valve]| {
        assert!(valve.try_acquire([1; 16]).await.unwrap().release().await.confirmed);
    });
    assert!(redis.server().commands.iter().all(|command| command.starts_with("EVAL")));
}

#[test]
fn old_replies_do_not_answer_the_login_or_the_request() {
    let long = "z".repeat(900);
    let check = "-NOPERM no permissions to run the 'config|get' command\r\n".repeat(3);
    // Each is something that an earlier connection could have left unread on the line.
    for old in [
        &check,
        "ted 7\r\n",
        "\n$9\r\ngranted 7\r\n+O",
        "+OK\r\n+OK\r\n",
        "-NOSCRIPT no\r\n",
        &long,
    ] {
        for (password, cause) in [("secret", None), ("wrong", Some(ErrorKind::Login))] {
            let redis = Redis::default();
            redis.server().password = "secret";
            redis.server().answers.extend(old.bytes());
            with_options(&redis, Options::new().login("", password), async |mut valve| {
                redis.take("valve");
                let denied = valve.try_acquire([1; 16]).await.unwrap_err();
                assert_eq!(denied.cause.map(|error| error.kind()), cause, "{old:?}");
            });
        }
    }
}

#[test]
fn the_self_check_may_take_longer_than_a_request_but_not_for_ever() {
    // Each case is the number of lines in `INFO`, and whether the check finishes in time.
    for (lines, passes) in [(500, true), (3_500, false)] {
        let redis = Redis::default();
        redis.server().info = "name:val\r\n".repeat(lines);
        redis.server().read_time = Duration::from_millis(133); // 9600 baud
        with_options(&redis, Options::new(), async |mut valve| {
            assert_eq!(
                select(valve.acquire([1; 16]), Timer::after_secs(35)).await.is_first(),
                passes
            );
            assert!(Instant::now().as_secs() >= 5);
            assert_eq!(redis.connections() == 1, passes);
        });
    }
}

#[test]
fn only_a_prefix_limits_the_length_of_a_name() {
    for (prefix, length, works) in [("", 2_000, true), ("p", 191, true), ("p", 192, false)] {
        let name = "n".repeat(length);
        let mut leases = Leases::new(config(), [&name]).unwrap();
        let ([mut lock], mut runner) = leases.split();
        simulate(async {
            let options = Options::new().prefix(prefix).unwrap();
            select(lock.acquire([1; 16]), runner.run_with(Redis::default(), options)).await;
        });
        let expected = if works { None } else { Some(ErrorKind::InvalidName) };
        assert_eq!(lock.last_error().map(|error| error.kind()), expected);
    }
    with_locks(&Redis::default(), ["", &"n".repeat(2_000)], async |locks| {
        for mut lock in locks {
            assert!(lock.acquire([1; 16]).await.unwrap().release().await.confirmed);
        }
    });
}
