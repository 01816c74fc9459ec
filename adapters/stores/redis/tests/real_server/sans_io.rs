//! The sans-IO lock of the dialects.

use std::{
    io::{Read as _, Write as _},
    mem,
    net::TcpStream,
    time::Duration,
};

use tenure_core::{Event, Instant, LeaseConfig, Wait};
use tenure_dialects::redis::client::{Action, Lock, Options};
use tenure_servers::{
    redis::{cli, start, start_sentinel},
    until,
};

/// The clock never advances, so nothing times out and a waiter never polls.
const NOW: Instant = Instant::ZERO;

/// A minimal blocking driver for the lock.
struct Host {
    lock: Lock<&'static str>,
    port: u16,
    socket: Option<TcpStream>,
    /// The number that the lock gave the current connection.
    number: u32,
    /// The bytes that each round trip has received.
    round_trips: Vec<usize>,
    errors: String,
}

impl Host {
    fn new(port: u16, options: Options<&'static str>, has_wake_ups: bool) -> Self {
        let config = LeaseConfig::builder().ttl(Duration::from_secs(600));
        let mut lock = Lock::new("job", config, options).unwrap();
        lock.set_wake_ups(has_wake_ups).unwrap();
        Self { lock, port, socket: None, number: 0, round_trips: vec![], errors: String::new() }
    }

    /// Runs the lock's actions, and returns its next event. If it waits instead, this sends its
    /// bytes, reads once from the socket and returns `None`.
    fn step(&mut self) -> Option<Event> {
        let mut unsent = Vec::new();
        let event = self.run_actions(&mut unsent);
        if event.is_none() {
            self.exchange(&unsent);
        }
        event
    }

    /// Runs a waiter until it has subscribed and has nothing more to ask. Only a wake-up ends that.
    fn wait_subscribed(&mut self) {
        let mut has_subscribed = false;
        loop {
            let mut unsent = Vec::new();
            assert_eq!(self.run_actions(&mut unsent), None);
            if has_subscribed && unsent.is_empty() {
                return;
            }
            has_subscribed |= String::from_utf8_lossy(&unsent).contains("SUBSCRIBE");
            self.exchange(&unsent);
        }
    }

    /// Returns the lock's next event, or `None` once it waits.
    fn run_actions(&mut self, unsent: &mut Vec<u8>) -> Option<Event> {
        loop {
            match self.lock.poll(NOW) {
                Action::Connect { connection, .. } => {
                    self.socket = TcpStream::connect(("127.0.0.1", self.port)).ok();
                    self.number = connection;
                    self.lock.connected(NOW, connection);
                }
                Action::Send(bytes) => unsent.extend(bytes),
                Action::Close => self.socket = None,
                Action::Warning(_) => {}
                Action::Error(error) => self.errors += &error.to_string(),
                Action::Event(event) => return Some(event),
                Action::Wait(_) => return None,
            }
        }
    }

    fn exchange(&mut self, unsent: &[u8]) {
        let socket = self.socket.as_mut().expect(&self.errors);
        let mut bytes = [0; 8192];
        if !unsent.is_empty() {
            self.round_trips.push(0);
        }
        socket.write_all(unsent).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let length = socket.read(&mut bytes).unwrap();
        assert_ne!(length, 0);
        *self.round_trips.last_mut().unwrap() += length;
        self.lock.received(NOW, self.number, &bytes[..length]);
    }

    /// Runs the lock until it closes, and releases it once it is granted. Returns whether it was
    /// granted.
    fn finish(&mut self) -> bool {
        let mut is_granted = false;
        while self.step() != Some(Event::Closed) {
            if self.lock.held(NOW).is_some() {
                is_granted = true;
                self.lock.release(NOW);
            }
        }
        is_granted
    }

    /// Acquires and releases the lock `user:{id}`. Returns the number of round trips that this
    /// took, or `None` if the lock was not granted.
    fn lock_once(&mut self, id: u8) -> Option<usize> {
        self.lock.acquire_named(NOW, format!("user:{id}"), [id; 16], Wait::Once).unwrap();
        let is_granted = self.finish();
        assert!(self.round_trips.iter().all(|bytes| *bytes < 4_000), "{:?}", self.round_trips);
        is_granted.then_some(mem::take(&mut self.round_trips).len())
    }
}

#[test]
fn round_trips_of_a_first_a_kept_and_a_later_connection() {
    let server = start(&[]).unwrap();
    Host::new(server.port(), Options::new(), false).lock_once(9).unwrap(); // Loads the scripts.
    // `first` is the number of round trips that the first handshake takes under this ACL rule.
    for (rule, first) in [("+info", 1), ("-config", 2), ("-@dangerous", 1)] {
        cli(&server, &["ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", rule]).unwrap();
        for has_wake_ups in [false, true] {
            let options = Options::new().login("app", "secret").database(2);
            let mut host = Host::new(server.port(), options, has_wake_ups);

            // An acquire and its release take two round trips, after the handshake and the check
            // for a restart if the socket is new.
            assert_eq!(
                [host.lock_once(1), host.lock_once(2)],
                [Some(first + 1 + 2), Some(2)],
                "{rule}"
            );

            // The handshake of a later connection takes one round trip.
            host.lock.closed(NOW, host.number);
            assert_eq!(host.lock_once(3), Some(1 + 1 + 2), "{rule}");
        }
    }
}

#[test]
fn unsafe_servers_are_refused_under_restricted_acls() {
    let assert_refused = |port, options, cause| {
        for has_wake_ups in [false, true] {
            let mut host = Host::new(port, options, has_wake_ups);
            assert!(host.lock_once(1).is_none() && host.errors.contains(cause), "{}", host.errors);
        }
    };
    let primary = start(&[]).unwrap();
    let login = Options::new().login("app", "secret");
    assert_refused(primary.port(), login, "WRONGPASS");
    assert_refused(start_sentinel(&primary).unwrap().port(), Options::new(), "a Sentinel");

    // Try each unsafe server with and without `HELLO`, and under ACL rules that hide its settings.
    // Empty `args` stand for a cluster node.
    for (args, cause) in [
        (&["--maxmemory-policy", "allkeys-lru"][..], "allkeys-lru"),
        (&["--replicaof", "127.0.0.1", &primary.port().to_string()], "server is a replica"),
        (&[], "in a Redis cluster"),
    ] {
        for (more, rules) in [
            (&[][..], &["+info", "-config", "-info"][..]),
            (&["--rename-command", "HELLO", ""], &["-config"]),
        ] {
            let server = match args {
                [] => tenure_servers::redis_cluster::start(1, more).unwrap().remove(0),
                _ => start(&[args, more].concat()).unwrap(),
            };
            for rule in rules {
                cli(&server, &["ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", rule])
                    .unwrap();
                assert_refused(server.port(), login, cause);
            }
        }
    }
}

#[test]
fn a_release_wakes_a_waiter_which_then_unsubscribes_if_it_may() {
    for (rule, subscribers) in [("+unsubscribe", "0"), ("-unsubscribe", "1")] {
        let server = start(&[]).unwrap();
        cli(&server, &["ACL", "SETUSER", "default", rule]).unwrap();
        let options = Options::new().prefix("shop:").unwrap();
        let [mut holder, mut waiter] =
            [false, true].map(|has_wake_ups| Host::new(server.port(), options, has_wake_ups));
        holder.lock.acquire(NOW, [1; 16], Wait::Once).unwrap();
        while holder.step().is_none() {}
        waiter.lock.acquire(NOW, [2; 16], Wait::Forever).unwrap();
        waiter.wait_subscribed();

        holder.lock.release(NOW);
        holder.finish();
        assert!(waiter.finish() && waiter.errors.is_empty(), "{}", waiter.errors);
        let count = cli(&server, &["PUBSUB", "NUMSUB", "shop:__tenure:1:free:job"]).unwrap();
        assert_eq!(count.lines().last(), Some(subscribers));
    }
}

#[test]
fn a_reused_lock_is_woken_under_each_name_and_keeps_no_earlier_channel() {
    // With the prefix, the last name has the maximum length.
    let longest = "n".repeat(187);
    for (rule, keeps_last) in [("+unsubscribe", false), ("-unsubscribe", true)] {
        let server = start(&[]).unwrap();
        cli(&server, &["ACL", "SETUSER", "default", rule]).unwrap();
        let options = Options::new().prefix("shop:").unwrap();
        let [mut holder, mut waiter] =
            [false, true].map(|has_wake_ups| Host::new(server.port(), options, has_wake_ups));
        let channels = || cli(&server, &["PUBSUB", "CHANNELS"]).unwrap().trim().to_owned();

        for (round, name) in (1..).zip(["job", "pool~slot~1", &longest]) {
            let channel = format!("shop:__tenure:1:free:{}", name.trim_end_matches("~slot~1"));
            holder.lock.acquire_named(NOW, name, [round; 16], Wait::Once).unwrap();
            while holder.step().is_none() {}

            waiter.lock.acquire_named(NOW, name, [round + 100; 16], Wait::Forever).unwrap();
            waiter.wait_subscribed();
            until("only this channel has a subscriber", || Ok(channels() == channel)).unwrap();

            holder.lock.release(NOW);
            holder.finish();
            assert!(waiter.finish() && waiter.errors.is_empty(), "{}", waiter.errors);
            assert_eq!(channels(), if keeps_last { &channel } else { "" });
        }
    }
}
