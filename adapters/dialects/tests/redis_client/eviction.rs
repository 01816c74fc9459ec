//! Servers that evict keys with a TTL, which includes held locks.

use super::*;

const EVICTING: Server = Server { policy: "volatile-lru", memory_limit: 1 << 30, ..Server::SAFE };

/// The log of an acquire that is refused.
const REFUSED: [&str; 4] = ["option allow_eviction", "close", "permanent: true", "Closed"];

#[test]
fn a_wait_is_refused_at_once_through_any_source() {
    for hidden in [&[][..], &["CONFIG"], &["CONFIG", "HELLO"]] {
        let mut host = Host::new("job", Options::new());
        host.handshake(Server { hidden, ..EVICTING });
        let warnings = usize::from(!hidden.is_empty());
        host.expect(&[&["SyncHidden"][..warnings], &REFUSED].concat());
    }
}

#[test]
fn a_hidden_memory_limit_counts_as_one() {
    let mut host = Host::new("job", Options::new());
    host.handshake(Server { hidden: &["INFO"], memory_limit: 0, ..EVICTING });
    host.expect(&[&["InfoHidden"][..], &REFUSED].concat());
}

#[test]
fn it_is_only_a_warning_with_the_option_or_without_a_limit() {
    for (options, server) in [
        (Options::new().allow_eviction(), EVICTING),
        (Options::new(), Server { memory_limit: 0, ..EVICTING }),
    ] {
        let mut host = Host::new("job", options);
        host.handshake(server);
        host.answer("EVALSHA", &bulk("granted 7"));
        host.expect(&["EvictsLocks", "Acquired"]);
    }
}

#[test]
fn the_option_does_not_accept_a_policy_that_evicts_the_counter() {
    let mut host = Host::new("job", Options::new().allow_eviction());
    host.handshake(Server { policy: "allkeys-lru", ..EVICTING });
    host.expect(&["allkeys-lru", "close", "permanent: true", "Closed"]);
}

#[test]
fn after_a_reconnection_only_acquires_are_refused_until_the_policy_is_corrected() {
    let mut host = Host::holding();
    host.lock.closed(host.now, host.socket);
    host.wake();
    host.handshake(EVICTING);
    host.answer("EVAL ", &bulk("renewed"));
    host.lock.release(host.now);
    host.drain();
    host.answer("EVALSHA", &bulk("released"));
    host.expect(&["close", "confirmed: true", "Closed"]);

    host.lock.acquire(host.now, [2; 16], Wait::Forever).unwrap();
    host.drain();
    host.expect(&REFUSED);

    host.lock.acquire(host.now, [3; 16], Wait::Once).unwrap();
    host.drain();
    host.handshake(Server::SAFE);
    host.answer("EVALSHA", &bulk("granted 8"));
    host.expect(&["Acquired"]);
}
