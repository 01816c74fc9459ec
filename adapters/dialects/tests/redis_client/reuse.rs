//! Tests one `Lock` value that is reused with another name, password or timeout.

use core::time::Duration;

use tenure_core::Wait;
use tenure_dialects::redis::client::{Options, UsageError};

use super::{Host, bulk, ms, server::Server};

#[test]
fn each_name_costs_two_requests_and_no_warning() {
    let mut host = Host::new("job", Options::new());
    host.handshake(Server { has_aof: false, ..Server::SAFE });
    host.expect(&["NoAppendOnlyFile"]);
    let names = ["job", &"n".repeat(192), "user:124", "job"];
    for (token, name) in (1..).zip(names) {
        // `Host::new` has already started the first acquire.
        match name {
            _ if token == 1 => {}
            "job" => host.lock.acquire(host.now, [token; 16], Wait::Once).unwrap(),
            _ => host.lock.acquire_named(host.now, name, [token; 16], Wait::Once).unwrap(),
        }
        host.drain();
        let acquire = host.answer("EVALSHA", &bulk(&format!("granted {token}")));

        // No new acquire may start until the release has ended.
        host.lock.release(host.now);
        let early = host.lock.acquire_named(host.now, "other", [9; 16], Wait::Once);
        assert_eq!(early, Err(UsageError::Busy));
        host.drain();
        let release = host.answer("EVALSHA", &bulk("released"));

        // Both commands name the lock, as their first key.
        assert_eq!([&acquire, &release].map(|it| it.split(' ').nth(3)), [Some(name); 2]);
        host.expect(&["Acquired", "confirmed: true", "Closed"]);
    }

    // A new name is checked too. The longest allowed one has 192 bytes.
    let mut acquire = |name: &str| host.lock.acquire_named(host.now, name, [9; 16], Wait::Once);
    assert_eq!(acquire(&"n".repeat(193)), Err(UsageError::NameLength));
    assert_eq!(acquire("__tenure:x"), Err(UsageError::ReservedName));
}

#[test]
fn a_new_password_restarts_a_handshake_and_keeps_a_ready_socket() {
    let mut host = Host::new("job", Options::new());
    host.lock.set_password("first");
    host.open();
    host.answer("AUTH default first", "-WRONG");

    // The password changes in the middle of the reply to the login, so the handshake restarts.
    host.lock.set_password("second");
    host.receive("PASS no\r\n");
    host.open();
    host.answer("AUTH default second", "+OK\r\n");
    host.handshake(Server::SAFE);

    // A socket that is ready stays in use after a change.
    host.lock.set_password("third");
    host.answer("EVALSHA", &bulk("granted 7"));
    host.expect(&["close", "Acquired"]);

    // The next socket logs in with the new password.
    host.lock.closed(host.now, host.socket);
    host.wake();
    host.open();
    host.answer("AUTH default third", "+OK\r\n");
}

#[test]
fn an_error_does_not_show_a_password_that_was_replaced_since() {
    let mut host = Host::new("job", Options::new().login("app", "hunter2"));
    host.open();
    host.lock.received(host.now, host.socket, b"-ERR not hunter2\r\n");
    host.lock.set_password("other");
    host.drain();
    host.expect(&["ERR not *******", "close"]);
}

#[test]
fn a_shorter_attempt_timeout_also_applies_to_the_handshake() {
    let mut host = Host::new("job", Options::new());
    assert_eq!(host.lock.reconfigure(|it| it), Err(UsageError::Busy));
    host.lock.release(host.now);
    host.drain();
    host.lock.reconfigure(|it| it.attempt_timeout(Duration::from_millis(300))).unwrap();
    host.open();
    assert_eq!(host.alarm, Some(ms(300)));
}
