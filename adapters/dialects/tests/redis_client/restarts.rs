//! The check for a restart, and the acquires that it holds back. The TTL is 12 s.

use super::*;

/// A server that restarted 2 s ago, and may have lost writes.
const RESTARTED: Server =
    Server { run: "restarted 00000000000000bb 2000", has_aof: false, ..Server::SAFE };

/// Returns a host that has sent the check, to a server that may lose writes.
fn checking() -> Host<'static> {
    let mut host = Host::new("job", Options::new());
    host.connect();
    host.self_check(&format!("{SAFE}aof_enabled:0"));
    host.expect(&["NoAppendOnlyFile"]);
    host
}

impl Host<'_> {
    /// Gives `reply` to the check, and returns the command's words after the script.
    #[track_caller]
    fn answer_check(&mut self, reply: &str) -> String {
        let start = format!("EVAL {} ", Script::RESTART.source);
        self.answer(&start, reply).replace(&start, "")
    }

    /// Cancels the acquire or releases the lock, and tries once more with `ttl` seconds.
    fn try_again(&mut self, ttl: u64) {
        self.lock.release(self.now);
        self.drain();
        if !self.sent.is_empty() {
            self.answer("EVALSHA", &bulk("released"));
        }
        self.log.clear();

        let ttl = Duration::from_secs(ttl);
        self.lock.reconfigure(|_| LeaseConfig::builder().ttl(ttl)).unwrap();
        self.lock.acquire(self.now, [2; 16], Wait::Once).unwrap();
        self.drain();
    }
}

#[test]
fn a_wait_goes_on_until_the_uptime_reaches_its_ttl() {
    let mut host = Host::new("job", Options::new());
    host.now = ms(500);
    host.handshake(RESTARTED);
    host.expect(&["NoAppendOnlyFile", "has restarted"]);
    assert!(host.sent.is_empty());

    host.wake();
    assert_eq!(host.now, ms(10_500));
    host.answer("EVALSHA", &bulk("granted 7"));
    host.expect(&["Acquired"]);
}

#[test]
fn a_try_fails_with_the_time_left_for_its_own_ttl_and_is_not_busy() {
    let mut host = Host::new("job", Options::new());
    host.handshake(RESTARTED);
    host.now = ms(3_000);
    for (ttl, left) in [(3_600, 25), (6, 1)] {
        host.try_again(ttl);
        let failure = format!("Failed(Refused {{ permanent: false, retry_after: Some({left}s) }})");
        host.expect(&["has restarted", &failure, "Closed"]);
        assert!(host.sent.is_empty());
    }

    host.try_again(5);
    host.answer("EVALSHA", &bulk("granted 7"));
    host.expect(&["Acquired"]);
}

#[test]
fn a_wait_that_ends_while_it_is_held_back_is_not_busy() {
    let mut host = Host::new("job", Options::new());
    host.lock.release(host.now);
    host.drain();
    host.lock.acquire(host.now, [2; 16], Wait::Until(ms(4_000))).unwrap();
    host.drain();
    host.handshake(RESTARTED);
    host.log.clear();

    host.wake();
    host.expect(&["Failed(Refused { permanent: false", "Closed"]);
}

#[test]
fn a_server_that_keeps_every_write_holds_nothing_back() {
    let mut host = Host::new("job", Options::new());
    host.handshake(Server { has_aof: true, ..RESTARTED });
    host.answer("EVALSHA", &bulk("granted 7"));
    host.expect(&["Acquired"]);
}

#[test]
fn a_holder_renews_soon_after_its_socket_ends_and_needs_no_check() {
    let mut host = Host::holding();
    host.now = ms(1_000);
    host.lock.closed(host.now, host.socket);
    host.drain();
    assert_eq!(host.socket, 2, "it waited for the renewal at 4 s");

    assert_eq!(host.handshake(RESTARTED), 1);
    host.answer(&format!("EVAL {}", Script::RENEW.source), &bulk("renewed"));
    host.lock.release(host.now);
    host.drain();
    host.answer(&format!("EVALSHA {}", Script::RELEASE.sha1), &bulk("released"));

    // The socket's first acquire has the check, with the run of the first socket.
    host.try_again(12);
    assert_eq!(host.answer_check(&bulk(RESTARTED.run)), "1 __tenure:1:run 00000000000000aa");
    host.expect(&["has restarted", "Failed(Refused", "Closed"]);
}

#[test]
fn a_restart_is_remembered_although_the_server_cannot_store_its_mark() {
    let mut host = Host::new("job", Options::new());
    host.handshake(RESTARTED);
    host.lock.closed(host.now, host.socket);
    host.try_again(12);

    host.handshake(Server { run: "running 00000000000000bb 2000", ..RESTARTED });
    host.expect(&["has restarted", "Failed(Refused", "Closed"]);
}

#[test]
fn a_check_that_is_not_allowed_is_skipped() {
    for reply in [&*bulk("skipped"), "-NOPERM no\r\n", "-ERR something else\r\n"] {
        let mut host = checking();
        assert_eq!(host.answer_check(reply), "1 __tenure:1:run");
        host.answer("EVALSHA", &bulk("granted 7"));
        host.expect(&["Acquired"]);
    }
}

#[test]
fn a_check_that_fails_is_repeated_before_the_acquire() {
    for (reply, error) in [
        ("-LOADING the dataset\r\n", "LOADING"),
        ("-BUSY running a script\r\n", "BUSY"),
        ("+granted 7\r\n", "not a reply"),
    ] {
        let mut host = checking();
        host.answer_check(reply);
        host.expect(&[error, "close"]);

        host.wake();
        host.handshake(RESTARTED);
        assert!(host.log.contains("has restarted") && host.sent.is_empty(), "{}", host.log);
    }
}

#[test]
fn an_unanswered_check_leaves_nothing_to_release() {
    let mut host = checking();
    host.answer_check("");
    host.try_again(12);
    while !host.log.contains("Closed") {
        host.wake();
    }
    assert!(host.log.contains("Failed(NotSent)") && host.sent.is_empty(), "{}", host.log);
}
