//! Checks that a lock mixes the server's client ID into its nonces, and keeps to one ID for as long as
//! the server may know a nonce.

use std::collections::HashSet;

use super::*;

/// The nonce that `Host::new` draws.
const UNSALTED: &str = "01010101010101010101010101010101";

fn with_id(client_id: u64) -> Server {
    Server { client_id: Some(client_id), ..Server::SAFE }
}

impl Host<'_> {
    /// Gives `reply` to the next script, and returns the nonce that came with it.
    #[track_caller]
    fn nonce(&mut self, reply: &str) -> String {
        let command = self.answer("EVAL", reply);
        let is_nonce = |word: &&str| Nonce::from_hex(word.as_bytes()).is_some();
        command.split(' ').find(is_nonce).unwrap().to_owned()
    }

    /// Ends the socket, and waits until the lock has opened another to `server`.
    fn reconnect(&mut self, server: Server) {
        let old = self.socket;
        self.lock.closed(self.now, old);
        self.drain();
        while self.socket == old {
            self.wake();
        }
        self.handshake(server);
    }
}

#[test]
fn no_attempt_of_any_client_repeats_a_nonce() {
    let mut nonces = HashSet::new();
    for client_id in 1..=16 {
        for serial_number in 1..=8_u128 {
            for entropy in [serial_number.to_le_bytes(), serial_number.to_be_bytes()] {
                let mut host = Host::new("job", Options::new());
                host.lock.release(host.now);
                host.drain();
                host.lock.acquire(host.now, entropy, Wait::Forever).unwrap();
                host.drain();
                host.handshake(with_id(client_id));
                for _attempt in 0..4 {
                    assert!(nonces.insert(host.nonce(&bulk("busy 9000 1"))));
                    host.wake();
                }
            }
        }
    }
}

#[test]
fn a_retry_a_renewal_and_a_release_keep_the_nonce_on_new_sockets() {
    let mut host = Host::new("job", Options::new());
    host.handshake(with_id(5));
    let first = host.nonce("");
    assert_ne!(first, UNSALTED);

    host.reconnect(with_id(6));
    assert_eq!(host.nonce(&bulk("granted 7")), first);
    host.reconnect(Server::SAFE);
    assert_eq!(host.nonce(&bulk("renewed")), first);

    host.lock.release(host.now);
    host.drain();
    host.reconnect(with_id(8));
    assert_eq!(host.nonce(&bulk("released")), first);
    assert!(host.log.contains("confirmed: true"), "{}", host.log);
}

#[test]
fn a_cancelled_acquire_is_undone_with_its_nonce() {
    let mut host = Host::new("job", Options::new());
    host.handshake(with_id(5));
    let unanswered = host.nonce("");

    host.lock.release(host.now);
    host.reconnect(with_id(6));
    let release = host.answer(&format!("EVALSHA {}", Script::RELEASE.sha1), &bulk("released"));
    assert!(release.contains(&unanswered), "{release}");
}

#[test]
fn an_acquire_that_began_without_an_id_takes_none_later() {
    for server in [Server::SAFE, Server { hidden: &["HELLO"], ..with_id(5) }] {
        let mut host = Host::new("job", Options::new());
        host.handshake(server);
        assert_eq!(host.nonce(&bulk("granted 7")), UNSALTED);
        host.reconnect(with_id(6));
        assert_eq!(host.nonce(&bulk("renewed")), UNSALTED);
    }
}

/// After a restart of Redis, the ID of an old socket may belong to another client.
#[test]
fn each_acquire_takes_the_id_of_the_socket_that_carries_it() {
    let mut reused = Host::new("job", Options::new());
    reused.handshake(with_id(5));
    let first = reused.nonce(&bulk("granted 7"));
    reused.lock.release(reused.now);
    reused.drain();
    reused.nonce(&bulk("released"));
    reused.lock.closed(reused.now, reused.socket);
    reused.lock.acquire(reused.now, [1; 16], Wait::Forever).unwrap();
    reused.drain();
    reused.handshake(with_id(6));

    let mut fresh = Host::new("job", Options::new());
    fresh.handshake(with_id(6));
    let second = reused.nonce("");
    assert_ne!(second, first);
    assert_eq!(second, fresh.nonce(""));
}

#[test]
fn waiters_with_the_same_entropy_have_different_ids() {
    let [first, second] = [5, 6].map(|client_id| {
        let mut host = Host::with_wake_ups("job", "");
        host.handshake(with_id(client_id));
        let acquire = host.answer("EVALSHA", "");
        // The waiter's ID follows the script, its keys, the nonce and the TTL.
        acquire.split(' ').nth(7).unwrap().to_owned()
    });
    assert!(first.len() == 16 && first != second, "{first}, {second}");
}

#[test]
fn a_connection_sends_the_nonce_that_it_is_given() {
    let mut connection = Connection::new(Options::<&str>::new());
    let op = OpId { instance: 1, generation: 1, sequence: 1 };
    let release = RequestKind::Release { nonce: Nonce::from_bytes([1; 16]) };
    connection.request(ms(0), b"job", op, release, ms(1_000)).unwrap();

    let mut sent = Vec::new();
    for _turn in 0..10 {
        match connection.poll(ms(0)) {
            Action::Connect { connection: socket, .. } => connection.connected(ms(0), socket),
            Action::Send(bytes) => sent.extend(bytes),
            Action::Wait(_) => {
                connection.received(ms(0), 1, with_id(5).serve(&mut sent).as_bytes())
            }
            other @ (Action::Close | Action::Warning(_) | Action::Error(_) | Action::Event(_)) => {
                panic!("{other:?}")
            }
        }
    }
    let command = take_command(&mut sent).unwrap();
    assert!(command.ends_with(UNSALTED), "{command}");
}
