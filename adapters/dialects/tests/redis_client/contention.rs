//! A seeded simulation of one client (the *host*) that competes with two rivals for a lock, with
//! random delays and socket resets.
//!
//! The rivals alternate. They are nearer to the server, so they win every race after a release
//! unless the host has reserved the next grant. This checks that a long waiter gets the lock (L20).

use core::mem;

use proptest::{
    prelude::Rng as _,
    test_runner::{RngAlgorithm, TestRng},
};
use tenure_core::Wait;
use tenure_dialects::redis::{Script, client::Options};

use super::{
    CHANNEL, Host, bulk, ms,
    server::{Server, push, take_command},
};

/// The server, the rivals and the network. Times are in milliseconds.
struct World {
    random: TestRng,
    now: u64,
    holder: Holder,
    token: u64,
    is_subscribed: bool,
    /// The rivals leave a free lock to the host until then.
    reserved_until: u64,
    /// The bytes that the server has sent and the host has not received yet.
    replies: String,
}

#[derive(Clone, Copy, PartialEq)]
enum Holder {
    Host,
    Rival {
        until: u64,
    },
    /// The lock is free. The request of the rival that was woken arrives at `until`.
    Nobody {
        until: u64,
    },
}

impl World {
    fn below(&mut self, bound: u64) -> u64 {
        self.random.next_u64() % bound
    }

    fn release(&mut self) {
        self.holder = Holder::Nobody { until: self.now + 1 };
        self.publish("job");
    }

    fn publish(&mut self, key: &str) {
        if self.is_subscribed {
            self.replies += &push("message", CHANNEL, &bulk(key));
        }
    }

    /// Executes one of the host's commands, and returns the encoded reply.
    fn execute(&mut self, command: &str) -> String {
        if let Some((verb @ ("SUBSCRIBE" | "UNSUBSCRIBE"), channel)) = command.split_once(' ') {
            assert_eq!(channel, CHANNEL);
            self.is_subscribed = verb == "SUBSCRIBE";
            return push(&verb.to_lowercase(), CHANNEL, ":1\r\n");
        }
        let is_waiter = command.contains(Script::WAITER.sha1);
        // The first value is whether the command is an acquire. The only other script is the
        // release.
        match (is_waiter || command.contains(Script::ACQUIRE.sha1), self.holder) {
            (true, Holder::Rival { .. }) => {
                if is_waiter {
                    // The last argument is the reservation's TTL, or 0 for no reservation.
                    let ttl: u64 = command.rsplit(' ').next().unwrap().parse().unwrap();
                    assert!(ttl == 0 || self.is_subscribed, "it reserves without wake-ups");
                    self.reserved_until = self.reserved_until.max(self.now + ttl);
                }
                bulk("busy 9000 -")
            }
            (true, _) => {
                self.reserved_until = 0;
                self.holder = Holder::Host;
                self.token += 1;
                bulk(&format!("granted {}", self.token))
            }
            (false, Holder::Host) => {
                self.release();
                bulk("released")
            }
            (false, _) => bulk("gone"),
        }
    }

    /// Runs one millisecond.
    fn step(&mut self, host: &mut Host<'_>) {
        self.now += 1;
        host.now = ms(self.now);
        if self.holder == (Holder::Rival { until: self.now }) {
            self.release();
        } else if let Holder::Nobody { until } = self.holder
            && self.now >= until.max(self.reserved_until)
        {
            self.holder = Holder::Rival { until: self.now + 1_000 };
        }

        // Of 10,000 steps, one resets the socket, 99 publish another key, and about half
        // serve the host's commands.
        match self.below(10_000) {
            0 if self.holder != Holder::Host => {
                host.lock.closed(host.now, host.socket);
                self.is_subscribed = false;
                self.replies.clear();
            }
            1..100 => self.publish("other"),
            100..5_000 => {
                self.replies += &Server::SAFE.serve(&mut host.sent);
                if let Some(command) = take_command(&mut host.sent) {
                    assert!(host.sent.is_empty(), "two commands are in flight");
                    let reply = self.execute(&command);
                    self.replies += &reply;
                }
            }
            _ => {}
        }

        let length = self.replies.len().min(self.below(100) as usize);
        host.receive(self.replies.drain(..length).as_str());
        host.lock.connected(host.now, host.socket);
    }
}

/// Returns how often the host gets the lock in a minute, while the rivals get it about 60 times.
fn count_grants(mut host: Host<'_>, seed: u8) -> u8 {
    let mut world = World {
        random: TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]),
        now: 0,
        holder: Holder::Rival { until: 1_000 },
        token: 0,
        is_subscribed: false,
        reserved_until: 0,
        replies: String::new(),
    };
    let mut grants = 0;
    while world.now < 60_000 {
        world.step(&mut host);
        let log = mem::take(&mut host.log);
        assert!(!log.contains("not a reply") && !log.contains("in time"), "seed {seed}: {log}");
        if log.contains("Acquired") {
            grants += 1;
            for _ in 0..50 {
                world.step(&mut host);
            }
            assert!(world.holder == Holder::Host && !world.is_subscribed, "seed {seed}");
            host.lock.release(host.now);
        } else if log.contains("Closed") {
            for _ in 0..50 {
                world.step(&mut host);
            }
            assert!(!world.is_subscribed, "seed {seed}");
            host.lock.acquire(host.now, [grants + 2; 16], Wait::Forever).unwrap();
        }
    }
    grants
}

#[test]
fn with_wake_ups_a_waiter_gets_its_turn_and_is_subscribed_only_while_it_waits() {
    for seed in 0..8 {
        let woken = count_grants(Host::with_wake_ups("job", ""), seed);
        let polling = count_grants(Host::new("job", Options::new()), seed);
        assert!(woken >= 20 && polling <= 5, "seed {seed}: {woken} and {polling} grants");
    }
}
