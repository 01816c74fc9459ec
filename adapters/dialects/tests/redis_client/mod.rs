//! The sans-IO Redis connection and lock, against scripted replies on a virtual clock.
#![allow(
    clippy::arithmetic_side_effects,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test may panic"
)]

mod contention;
mod eviction;
mod handshake;
mod late_polls;
mod restarts;
mod reuse;
mod salt;
mod server;
mod types;
mod wake_ups;

use core::{mem, time::Duration};

use tenure_core::{Failure, Input, Instant, LeaseConfig, Nonce, OpId, RequestKind, Wait};
use tenure_dialects::redis::{
    Script,
    client::{Action, Connection, Lock, Options, UsageError},
};

use self::server::{Server, bulk, take_command};

/// The reply to `INFO` from a server with safe settings.
const SAFE: &str =
    "role:master\r\nconnected_slaves:0\r\naof_enabled:1\r\nmaxmemory_policy:noeviction\r\n";

/// The channel of the lock `job`.
const CHANNEL: &str = "__tenure:1:free:job";

/// Plays the application and the socket for one lock. The TTL is 12 s, so requests time out after
/// 2 s and the first renewal is at 4 s.
struct Host<'a> {
    lock: Lock<&'a str>,
    now: Instant,
    /// The number of the current socket.
    socket: u32,
    /// The bytes that the lock has sent and the test has not answered yet.
    sent: Vec<u8>,
    /// One line for each event, warning, error and closed socket.
    log: String,
    /// When the lock next wants to be polled.
    alarm: Option<Instant>,
}

impl<'a> Host<'a> {
    /// Creates a host that has started to acquire `name`, and has no socket yet.
    fn new(name: &'a str, options: Options<&'a str>) -> Self {
        let config = LeaseConfig::builder().ttl(Duration::from_secs(12));
        let mut lock = Lock::new(name, config, options).unwrap();
        lock.acquire(ms(0), [1; 16], Wait::Forever).unwrap();
        let mut host =
            Self { lock, now: ms(0), socket: 0, sent: vec![], log: String::new(), alarm: None };
        host.drain();
        host
    }

    /// Like `new`, with wake-ups. They can be enabled only between acquires, so the first is
    /// cancelled.
    fn with_wake_ups(name: &'a str, prefix: &'a str) -> Self {
        let mut host = Self::new(name, Options::new().prefix(prefix).unwrap());
        host.lock.release(host.now);
        host.drain();
        host.lock.set_wake_ups(true).unwrap();
        host.lock.acquire(host.now, [2; 16], Wait::Forever).unwrap();
        host.expect(&["Cancelled", "Closed"]);
        host
    }

    /// Returns a host that has finished its handshake and sent its acquire.
    fn ready() -> Self {
        let mut host = Self::new("job", Options::new());
        host.connect();
        host.check(SAFE);
        host
    }

    /// Returns a host that holds the lock with the token 7.
    fn holding() -> Self {
        let mut host = Self::ready();
        host.answer("EVALSHA", &bulk("granted 7"));
        host.expect(&["Acquired"]);
        host
    }

    /// Polls the lock and records its actions, until it waits.
    fn drain(&mut self) {
        loop {
            match self.lock.poll(self.now) {
                Action::Connect { connection, .. } => self.socket = connection,
                Action::Send(bytes) => self.sent.extend(bytes),
                Action::Close => {
                    self.sent.clear();
                    self.log += "close\n";
                }
                Action::Warning(issue) => self.log += &format!("{issue:?}\n"),
                Action::Error(error) => self.log += &format!("{error}\n"),
                Action::Event(event) => self.log += &format!("{event:?}\n"),
                Action::Wait(until) => {
                    self.alarm = until;
                    return;
                }
            }
        }
    }

    /// Opens the socket of a lock without a login, and confirms database 0.
    fn connect(&mut self) {
        self.open();
        self.answer("SELECT 0", "+OK\r\n");
    }

    fn open(&mut self) {
        self.lock.connected(self.now, self.socket);
        self.drain();
    }

    /// Opens the socket and answers the whole handshake, and any check for a restart. Returns the
    /// round trips.
    fn handshake(&mut self, server: Server) -> usize {
        self.open();
        let mut round_trips = 0;
        loop {
            let replies = server.serve(&mut self.sent);
            if replies.is_empty() {
                return round_trips;
            }
            self.receive(&replies);
            round_trips += 1;
        }
    }

    fn receive(&mut self, bytes: &str) {
        self.lock.received(self.now, self.socket, bytes.as_bytes());
        self.drain();
    }

    /// Advances the clock to the alarm, and polls the lock.
    fn wake(&mut self) {
        self.now = self.alarm.unwrap();
        self.drain();
    }

    /// Checks that the first unanswered command begins with `start`, delivers `reply` byte by byte,
    /// and returns the command. An empty `reply` leaves the lock waiting for one.
    #[track_caller]
    fn answer(&mut self, start: &str, reply: &str) -> String {
        let command = take_command(&mut self.sent).unwrap();
        assert!(command.starts_with(start), "{command}");
        let is_alone = command.starts_with("EVAL") || command.contains("SUBSCRIBE");
        assert!(!is_alone || self.sent.is_empty(), "something was sent behind {command}");
        let socket = self.socket;
        for byte in reply.bytes() {
            self.lock.received(self.now, socket, &[byte]);
            self.drain();
        }
        command
    }

    /// Like `self_check`, and answers the check for a restart if that follows.
    fn check(&mut self, info: &str) {
        self.self_check(info);
        let reply = Server::SAFE.serve(&mut self.sent);
        self.receive(&reply);
    }

    /// Answers the self-check as a safe server would, but with `info` as the reply to `INFO`.
    fn self_check(&mut self, info: &str) {
        for start in ["CONFIG", "CONFIG", "CONFIG", "PUBSUB", "HELLO 2"] {
            let command = self.answer(start, "");
            self.receive(&Server::SAFE.reply(&command).unwrap());
        }
        self.answer("INFO replication", &bulk(info));
    }

    /// Checks that the log has gained one line with each of `parts`.
    #[track_caller]
    fn expect(&mut self, parts: &[&str]) {
        let log = mem::take(&mut self.log);
        let is_same = log.lines().zip(parts).all(|(line, part)| line.contains(part));
        assert!(is_same && log.lines().count() == parts.len(), "{log}");
    }
}

const fn ms(millis: u64) -> Instant {
    Instant::from_micros(millis * 1_000)
}

#[test]
fn every_option_is_applied_through_the_short_buffer() {
    let password = "p".repeat(2_000);
    for prefix_length in [1, 96, 191] {
        let prefix = "x".repeat(prefix_length);
        let name = "n".repeat(192 - prefix_length);
        let options = Options::new().login("", &password).database(3).counter_tokens();
        let mut host = Host::new(&name, options.prefix(&prefix).unwrap());
        host.open();
        host.answer(&format!("AUTH default {password}"), "+OK\r\n");
        host.answer("SELECT 3", "+OK\r\n");
        host.self_check(&format!("long:{}\r\n{SAFE}", "y".repeat(5_000)));
        let check = host.answer("EVAL ", &bulk(Server::SAFE.run));
        assert!(check.ends_with(&format!("{} 1 {prefix}__tenure:1:run", Script::RESTART.source)));
        host.answer("EVALSHA", "-NOSCRIPT No matching script\r\n");
        let start = format!("EVAL {} 2 {prefix}__tenure:1:lock:", Script::ACQUIRE.source);
        let acquire = host.answer(&start, &bulk("granted 7"));
        assert!(acquire.contains(&format!(":{name} {prefix}__tenure:1:token ")));
        assert!(acquire.ends_with(" 12000 counter"));
        host.lock.release(host.now);
        host.drain();
        let release = host.answer("EVALSHA", &bulk("released"));
        let [key, nonce] = [4, 2].map(|from_end| acquire.rsplit(' ').nth(from_end).unwrap());
        assert!(release.ends_with(&format!(" 1 {key} {nonce}")));
        host.expect(&["Acquired", "confirmed: true", "Closed"]);
    }
}

#[test]
fn bad_arguments_are_refused() {
    let long = "n".repeat(192);
    let new = |name| Lock::new(name, LeaseConfig::builder(), Options::new().prefix("p").unwrap());
    assert_eq!(new("").unwrap_err(), UsageError::NameLength);
    assert_eq!(new(&long).unwrap_err(), UsageError::NameLength);
    assert_eq!(new("__tenure:x").unwrap_err(), UsageError::ReservedName);
    let mut lock = new("job").unwrap();
    assert_eq!(lock.acquire(ms(0), [0; 16], Wait::Once), Err(UsageError::ZeroEntropy));
    assert_eq!(lock.poll(ms(0)), Action::Wait(None));
}

#[test]
fn a_refused_database_takes_no_lock() {
    let mut host = Host::new("job", Options::new().database(99));
    host.open();
    host.answer("SELECT 99", "-ERR DB index is out of range\r\n");
    host.expect(&["DB index is out of range", "close", "permanent: true", "Closed"]);
}

#[test]
fn only_database_0_does_without_select_and_only_if_the_command_is_unavailable() {
    for (line, is_unavailable) in [
        ("NOPERM this user has no permissions to run the 'select' command", true),
        ("ERR unknown command 'SELECT', with args beginning with: '0'", true),
        ("ERR SELECT is not allowed in cluster mode", true),
        ("ERR Command is not available: 'SELECT'", true),
        ("unsupported command 'SELECT'", true),
        ("NOAUTH Authentication required.", false),
        ("WRONGPASS invalid username-password pair or user is disabled.", false),
        ("OOM command not allowed when used memory > 'maxmemory'.", false),
        ("BUSY Redis is busy running a script.", false),
        ("ERR unknown error", false),
        ("upstream failure", false),
    ] {
        for database in [0, 3] {
            let mut host = Host::new("job", Options::new().database(database));
            host.open();
            host.answer(&format!("SELECT {database}"), &format!("-{line}\r\n"));
            if is_unavailable && database == 0 {
                host.check(SAFE);
                host.answer("EVALSHA", &bulk("granted 7"));
                host.expect(&["Acquired"]);
            } else {
                assert!(host.log.contains("close") && host.sent.is_empty(), "{line}");
            }
        }
    }
}

#[test]
fn an_error_has_the_servers_text_without_the_password_or_control_bytes() {
    let long = format!("-MISCONF {}\r\n", "z".repeat(900));
    for (reply, shown) in [
        ("-ERR unknown command 'AUTH', with args beginning with: 'hunt'\r\n", "command 'AUTH'\n"),
        ("-ERR hunter2-secret or hunter2-s\r\n", "ERR ************** or *********\n"),
        ("-WRONGPASS \x1b[2J\u{e9}\r\n", "WRONGPASS ?[2J??\n"),
        (&long, "MISCONF zzz"),
    ] {
        let mut host = Host::new("job", Options::new().login("app", "hunter2-secret"));
        host.open();
        assert!(!format!("{:?}", host.lock).contains("hunt"));
        host.answer("AUTH app", reply);
        assert!(host.log.contains(shown), "{}", host.log);
    }
}

#[test]
fn unsafe_servers_and_clusters_are_refused() {
    for (line, cause) in [
        ("maxmemory_policy:allkeys-lru", "allkeys-lru"),
        ("role:slave", "replica"),
        ("redis_mode:sentinel", "Sentinel"),
        ("cluster_enabled:1", "cluster"),
    ] {
        let mut host = Host::new("job", Options::new());
        host.connect();
        host.check(&format!("{SAFE}{line}"));
        host.expect(&[cause, "close", "permanent: true", "Closed"]);
    }
}

#[test]
fn a_late_reply_and_a_late_close_do_not_reach_the_next_socket() {
    let mut host = Host::ready();
    let old = host.socket;
    host.wake();
    host.expect(&["in time", "close"]);
    host.wake();
    host.lock.connected(host.now, old);
    host.drain();
    assert!(host.sent.is_empty());
    host.connect();
    host.check(SAFE);
    host.lock.received(host.now, old, bulk("granted 7").as_bytes());
    host.lock.closed(host.now, old);
    host.answer("EVALSHA", &bulk("busy 100 8"));
    host.expect(&[]);
}

#[test]
fn garbled_and_surplus_bytes_grant_nothing_and_end_the_socket() {
    let cut = format!("+granted {}77\r\n", "0".repeat(311));
    for reply in [
        "HTTP/1.1 400\r\n",
        "+granted 7\r\n+busy 1 1\r\n",
        "*1\r\n+granted 7\r\n",
        "$9\r\ngranted 77\r\n",
        "+renewed\r\n",
        &cut,
    ] {
        let mut host = Host::ready();
        host.lock.received(host.now, host.socket, reply.as_bytes());
        host.drain();
        host.expect(&["not a reply", "close"]);
    }
    let mut host = Host::holding();
    host.lock.received(host.now, host.socket, b"+renewed\r\n");
    host.drain();
    host.expect(&["not a reply", "close"]);
}

#[test]
fn a_refused_renewal_is_retried_on_a_new_socket_if_that_can_help() {
    for (code, reconnects) in [("READONLY", true), ("NOAUTH", true), ("NOPERM", false)] {
        let mut host = Host::holding();
        host.wake();
        host.answer("EVAL ", &format!("-{code} no\r\n"));
        assert_eq!(mem::take(&mut host.log).contains("close"), reconnects);
        host.wake();
        if reconnects {
            host.connect();
            host.check(SAFE);
        }
        host.answer(if reconnects { "EVAL " } else { "EVALSHA" }, &bulk("renewed"));
        host.expect(&["Recovered"]);
    }
}

#[test]
fn a_waiter_outlasts_a_failover_and_is_warned_once() {
    let mut host = Host::new("job", Options::new());
    let info = format!("{SAFE}connected_slaves:1");
    host.connect();
    host.check(&info);
    host.answer("EVALSHA", "-READONLY no\r\n");
    host.wake();
    host.connect();
    host.check("role:slave");
    host.wake();
    host.connect();
    host.check(&info);
    host.answer("EVALSHA", &bulk("granted 7"));
    host.expect(&["HasReplicas", "READONLY", "close", "replica", "close", "Acquired"]);
}

#[test]
fn a_release_waits_for_the_renewal_and_reports_a_loss() {
    let mut host = Host::holding();
    host.wake();
    host.lock.release(host.now);
    host.drain();
    host.answer(&format!("EVAL {}", Script::RENEW.source), &bulk("renewed"));
    host.answer(&format!("EVALSHA {}", Script::RELEASE.sha1), &bulk("gone"));
    host.expect(&["Lost { reason: Gone }", "Closed"]);
}

#[test]
fn the_warning_comes_while_a_connect_hangs_and_agrees_with_should_stop() {
    let mut host = Host::holding();
    host.lock.closed(host.now, host.socket);
    host.drain();
    host.expect(&["close"]);
    let unpolled = Host::holding().lock;
    while !host.log.contains("Stopping") {
        host.wake();
    }
    assert!(!unpolled.should_stop(Instant::from_micros(host.now.as_micros() - 1)));
    assert!(unpolled.should_stop(host.now) && unpolled.held(host.now).is_some());
    assert!(unpolled.should_stop(ms(12_000)) && unpolled.held(ms(12_000)).is_none());
}

#[test]
fn a_connect_that_is_slower_than_a_request_succeeds_and_a_silent_handshake_ends() {
    let mut host = Host::new("job", Options::new());
    let mut socket = host.socket;
    let mut connect_started = host.now;
    while host.now.saturating_since(connect_started) < Duration::from_secs(5) {
        assert!(host.now < ms(20_000));
        host.wake();
        if host.socket != socket {
            socket = host.socket;
            connect_started = host.now;
        }
    }
    host.open();
    let connected = host.now;
    assert!(!host.sent.is_empty());
    while !host.sent.is_empty() {
        host.wake();
        assert!(host.now.saturating_since(connected) <= Duration::from_secs(2));
    }
}

#[test]
fn every_round_trip_that_fits_a_request_gets_the_lock() {
    for round_trip in (10..1_990).step_by(10) {
        let mut host = Host::new("job", Options::new());
        host.open();
        while !host.log.contains("Acquired") {
            while host.sent.is_empty() {
                host.wake();
            }
            let arrival = host.now.checked_add(Duration::from_millis(round_trip)).unwrap();
            while host.alarm.unwrap() < arrival {
                host.wake();
            }
            host.now = arrival;
            host.drain();
            assert!(!host.log.contains("close"), "{round_trip} ms: {}", host.log);
            match &*Server::SAFE.serve(&mut host.sent) {
                "" => drop(host.answer("EVALSHA", &bulk("granted 7"))),
                replies => host.receive(replies),
            }
        }
    }
}

#[test]
fn a_loss_that_a_renewal_reveals_after_the_release_is_reported() {
    let mut host = Host::holding();
    host.wake();
    host.lock.release(host.now);
    host.answer("EVAL ", &bulk("gone"));
    while !host.log.contains("Closed") {
        host.wake();
    }
    assert!(host.log.contains("Lost { reason: Gone }"), "{}", host.log);
}

#[test]
fn a_cancelled_acquire_is_not_sent_and_the_next_must_wait_for_its_end() {
    let mut host = Host::new("job", Options::new());
    host.lock.release(host.now);
    assert_eq!(host.lock.acquire(host.now, [2; 16], Wait::Once), Err(UsageError::Busy));
    host.connect();
    host.expect(&["Cancelled", "Closed"]);
    host.check(SAFE);
    assert!(host.sent.is_empty());
    assert_eq!(host.lock.acquire(host.now, [2; 16], Wait::Once), Ok(()));
}

#[test]
fn a_refusal_that_comes_unasked_keeps_its_text() {
    for text in ["DENIED protected mode", "ERR anything"] {
        let mut host = Host::new("job", Options::new());
        host.lock.connected(host.now, host.socket);
        host.lock.received(host.now, host.socket, format!("-{text}\r\n").as_bytes());
        host.drain();
        assert!(host.log.contains(&format!("{text}\nclose")), "{}", host.log);
    }
}

#[test]
fn the_mask_does_not_reveal_a_password_that_is_in_a_fixed_text() {
    let text = "WRONGPASS invalid username-password pair or user is disabled.";
    let mut host = Host::new("job", Options::new().login("", "password"));
    host.open();
    host.answer("AUTH", &format!("-{text}\r\n"));
    assert!(host.log.contains(text), "{}", host.log);
}

#[test]
fn a_request_that_failed_as_not_sent_is_never_sent() {
    let mut connection = Connection::<&str>::new(Options::new());
    let op = OpId { instance: 1, generation: 1, sequence: 1 };
    let nonce = Nonce::from_bytes([1; 16]);
    let mut request = |kind| connection.request(ms(0), b"job", op, kind, ms(800));
    assert_eq!(request(RequestKind::Watch { nonce }), Err(UsageError::Unsupported));
    assert_eq!(request(RequestKind::Release { nonce }), Ok(()));
    assert_eq!(request(RequestKind::Release { nonce }), Err(UsageError::Busy));
    assert_eq!(connection.poll(ms(0)), Action::Connect { connection: 1, by: ms(700) });
    assert!(matches!(connection.poll(ms(700)), Action::Error(_)));
    let Action::Event(outcome) = connection.poll(ms(700)) else { panic!() };
    assert_eq!(outcome.input, Input::Failed { op, failure: Failure::NotSent });

    connection.connected(ms(750), 1);
    let Action::Send(pipeline) = connection.poll(ms(750)) else { panic!() };
    let replies = Server::SAFE.serve(&mut pipeline.to_vec());
    connection.received(ms(750), 1, replies.as_bytes());
    assert_eq!(connection.poll(ms(750)), Action::Wait(None));
}

#[test]
fn a_holder_cannot_acquire_again_and_its_release_after_a_renewal_is_confirmed() {
    let mut host = Host::holding();
    assert_eq!(host.lock.acquire(host.now, [2; 16], Wait::Once), Err(UsageError::Busy));
    host.wake();
    host.answer("EVAL ", &bulk("renewed"));
    host.log.clear();
    host.lock.release(host.now);
    host.drain();
    host.answer("EVALSHA", &bulk("released"));
    host.expect(&["confirmed: true", "Closed"]);
}

#[test]
fn only_ok_confirms_a_login_or_a_database() {
    for options in [Options::new().login("", "secret"), Options::new().database(3), Options::new()]
    {
        let mut host = Host::new("job", options);
        host.open();
        host.answer("", "+QUEUED\r\n");
        host.expect(&["not a reply", "close"]);
    }
}

#[test]
fn a_server_that_is_too_busy_for_the_check_does_not_pass_it() {
    let mut host = Host::new("job", Options::new());
    host.connect();
    host.answer("CONFIG", "-BUSY running a script\r\n");
    host.expect(&["BUSY", "close"]);
}

#[test]
fn a_reply_may_fill_the_buffer() {
    let mut host = Host::ready();
    host.answer("EVALSHA", &bulk(&format!("granted {}7", "0".repeat(311))));
    host.expect(&["Acquired"]);
}

#[test]
fn a_close_before_the_first_command_fails_the_request() {
    let mut host = Host::new("job", Options::new());
    host.lock.connected(host.now, host.socket);
    host.lock.closed(host.now, host.socket);
    host.drain();
    host.expect(&["connection", "close"]);
    assert_eq!(host.socket, 1, "it reconnected without a backoff");
}

#[test]
fn a_refusal_replaces_a_timeout_that_has_not_been_polled() {
    let mut host = Host::new("job", Options::new().login("", "secret"));
    host.open();
    host.now = ms(1_900);
    host.lock.received(host.now, host.socket, b"-WRONGPASS no\r\n");
    host.drain();
    host.expect(&["WRONGPASS", "close"]);
}

#[test]
fn a_reply_to_the_check_gets_no_more_time_after_30_seconds() {
    let mut host = Host::new("job", Options::new());
    host.connect();
    host.answer("CONFIG", "*9999\r\n");
    for second in 1..=31 {
        host.now = ms(second * 1_000);
        host.lock.received(host.now, host.socket, b"+a\r\n");
        host.drain();
        assert_eq!(host.log.contains("close"), second == 31, "at {second} s");
    }
}

#[test]
fn debug_output_has_the_options_without_the_login() {
    let mut host = Host::new("job", Options::new().login("app", "secret").database(3));
    host.lock.connected(host.now, host.socket);
    assert_eq!(format!("{:?}", host.lock.poll(host.now)), "Send(298 bytes)");
    let shown = format!("{:?}", host.lock);
    assert!(shown.contains("database: 3") && !shown.contains("secret"), "{shown}");
}

#[test]
fn a_single_try_that_is_cancelled_before_it_is_sent_is_not_a_failure() {
    let mut host = Host::new("job", Options::new());
    for entropy in [2, 3] {
        host.lock.release(host.now);
        host.drain();
        host.expect(&["Cancelled", "Closed"]);
        host.lock.acquire(host.now, [entropy; 16], Wait::Once).unwrap();
        host.drain();
    }
    host.lock.closed(host.now, host.socket);
    host.drain();
    assert!(host.log.contains("Failed(NotSent)"), "{}", host.log);
}

#[test]
fn a_request_without_a_timeout_does_not_end_the_timeouts_of_later_connects() {
    let mut connection = Connection::<&str>::new(Options::new());
    let op = OpId { instance: 1, generation: 1, sequence: 1 };
    let release = RequestKind::Release { nonce: Nonce::from_bytes([1; 16]) };
    let timer = |connection: &mut Connection<&str>, now| loop {
        if let Action::Wait(until) = connection.poll(now) {
            break until;
        }
    };
    connection.request(ms(0), b"job", op, release, Instant::NEVER).unwrap();
    timer(&mut connection, ms(0));
    connection.closed(ms(0), 1);
    timer(&mut connection, ms(0));
    connection.request(ms(0), b"job", op, release, ms(800)).unwrap();
    timer(&mut connection, ms(0));
    assert_eq!(timer(&mut connection, ms(800)), Some(ms(30_000)));
}
