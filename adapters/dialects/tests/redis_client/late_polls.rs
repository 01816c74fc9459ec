//! Checks that a renewal's reply still counts if the host's own work delays reading it (L21).

use super::*;

/// Returns a host that has sent its first renewal, at 4 s of a TTL of 12 s, and has no reply yet.
/// The renewal times out at 6 s, and the grace period begins at about 10.8 s.
fn renewing() -> Host<'static> {
    let mut host = Host::holding();
    host.wake();
    host.answer("EVAL ", "");
    host
}

#[test]
fn a_reply_that_is_read_late_keeps_the_lease_and_the_socket() {
    let mut host = renewing();
    host.now = ms(10_000);
    host.receive(&bulk("renewed"));

    // Nothing is logged, and the new TTL counts from 4 s, when the renewal was sent.
    host.expect(&[]);
    assert!(host.lock.held(ms(15_900)).is_some());
    assert!(host.lock.held(ms(16_000)).is_none());
}

#[test]
fn a_reply_that_is_read_in_the_grace_period_renews_nothing() {
    let mut host = renewing();
    host.now = ms(11_000);
    host.receive(&bulk("renewed"));

    assert!(host.log.contains("Stopping"), "{}", host.log);
    assert!(host.lock.held(ms(12_000)).is_none());
}

#[test]
fn a_part_of_a_reply_does_not_postpone_the_timeout() {
    let mut host = renewing();
    host.now = ms(7_000);
    host.receive("$7\r\nren");
    assert!(host.log.contains("close"), "{}", host.log);

    host.receive("ewed\r\n");
    assert!(host.lock.held(ms(12_000)).is_none());
}

#[test]
fn a_late_grant_does_not_count() {
    let mut host = Host::ready();
    // The acquire times out at 2 s.
    host.now = ms(2_000);
    host.receive(&bulk("granted 7"));
    host.expect(&["in time", "close"]);
}

#[test]
fn the_first_renewal_on_each_socket_includes_its_script() {
    let mut host = Host::holding();
    for _ in 0..2 {
        host.renew(&format!("EVAL {}", Script::RENEW.source));
        host.renew(&format!("EVALSHA {}", Script::RENEW.sha1));
        host.lock.closed(host.now, host.socket);
        host.drain();
    }
}

impl Host<'_> {
    /// Waits for a renewal that begins with `start`, connects if necessary, and confirms it.
    #[track_caller]
    fn renew(&mut self, start: &str) {
        let socket = self.socket;
        self.wake();
        if self.socket != socket {
            self.connect();
            self.check(SAFE);
        }
        self.answer(start, &bulk("renewed"));
    }
}
