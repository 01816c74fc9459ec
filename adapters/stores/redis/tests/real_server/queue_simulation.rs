//! Random histories of the fair queue's script, with clients that disconnect, reconnect, die, or
//! run a released version. Keys expire only when the test deletes them, so a seed repeats exactly.
//!
//! Each request goes to the real script and to a model of the queue, and the results must agree. A
//! waiter is *marked* if its client was subscribed to hand-offs at its latest request. A hand-off
//! skips a marked waiter whose client has unsubscribed since, because that client is presumably
//! dead.

use fastrand::Rng;
use redis::{Commands as _, Connection, PubSub, cmd, pipe};
use tenure_dialects::redis::Script;

use crate::support::Server;

/// The queue script of an earlier release.
const RELEASED: &str = include_str!("scripts/released_queue.lua");
const QUEUE: &str = "__tenure:1:queue:{tag1}:L";
const CLIENTS: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Attempt {
    nonce: u128,
    client: usize,
}

impl Attempt {
    /// Returns the name of this attempt's key of the given kind.
    fn key(self, kind: &str) -> String {
        format!("__tenure:1:{kind}:{{tag1}}:{:032x}", self.nonce)
    }
}

struct Client<'a> {
    subscriber: PubSub<'a>,
    /// Whether this client runs the script of the earlier release.
    is_old_version: bool,
    is_subscribed: bool,
    is_dead: bool,
}

/// The model of the queue, and the connections to the real one.
struct World<'a> {
    seed: u64,
    redis: &'a mut Connection,
    /// The hashes of the current and the released script.
    scripts: &'a [String; 2],
    in_cluster: bool,
    clients: Vec<Client<'a>>,
    /// The expected queue, and whether each waiter's latest request marked it as subscribed.
    queue: Vec<(Attempt, bool)>,
    holder: Option<Attempt>,
    token: u64,
    /// How many waiters the hand-offs have skipped.
    skipped: usize,
}

impl World<'_> {
    fn set_subscribed(&mut self, client: usize, subscribed: bool) {
        let channel = format!("__tenure:1:turn:{client:016x}");
        let Client { subscriber, is_subscribed, .. } = &mut self.clients[client];
        *is_subscribed = subscribed;
        if subscribed {
            subscriber.subscribe(channel).unwrap();
        } else {
            subscriber.unsubscribe(channel).unwrap();
        }
    }

    /// Removes waiters from the queue up to the first that a hand-off by `client` must not skip,
    /// and returns that one.
    fn next_holder(&mut self, client: usize) -> Option<Attempt> {
        let is_old_version = self.clients[client].is_old_version;
        while !self.queue.is_empty() {
            let (next, is_marked) = self.queue.remove(0);
            if is_old_version {
                // The earlier release's script leaves the mark to expire, so delete it here.
                self.redis.del::<_, ()>(next.key("subscribed")).unwrap();
            }
            let is_alive = next.client == client || self.clients[next.client].is_subscribed;
            if is_old_version || is_alive || !is_marked {
                return Some(next);
            }
            self.skipped += 1;
        }
        None
    }

    /// Applies a request to the model, and returns the first word of its reply.
    fn predict(&mut self, verb: &str, attempt: Attempt) -> &'static str {
        let releases = verb == "release";

        // If the lock is free, or this request frees it, it goes to the next waiter or to a
        // newcomer.
        let is_vacant = if releases { self.holder == Some(attempt) } else { self.holder.is_none() };
        if is_vacant {
            let newcomer = (verb == "enqueue").then_some(attempt);
            self.holder = self.next_holder(attempt.client).or(newcomer);
            if self.holder.is_some() {
                self.token += 1;
            }
            if releases {
                return "released";
            }
        }
        if self.holder == Some(attempt) {
            return if verb == "renew" { "renewed" } else { "granted" };
        }

        // The attempt does not hold the lock, so the request affects only its queue entry.
        let client = &self.clients[attempt.client];
        let entry = (attempt, client.is_subscribed && !client.is_old_version && !self.in_cluster);
        match self.queue.iter().position(|(queued, _)| *queued == attempt) {
            Some(index) if releases => drop(self.queue.remove(index)),
            Some(index) => self.queue[index] = entry,
            None if verb == "enqueue" => self.queue.push(entry),
            None => return "gone",
        }
        match verb {
            "enqueue" => "queued",
            "claim" => "wait",
            "renew" => "renewed",
            _ => "released",
        }
    }

    /// Runs a request, and checks its reply, the holder, its token, the order and the keys.
    fn request(&mut self, verb: &str, attempt: Attempt) {
        let context = format!("seed {}: {verb} of {attempt:?}", self.seed);
        let previous = self.holder;
        let expected = self.predict(verb, attempt);

        // Run the script and read the keys in one transaction. `L` is the lock, and is made
        // persistent.
        let is_old_version = self.clients[attempt.client].is_old_version;
        let script = &self.scripts[usize::from(is_old_version)];
        // The old version's tokens count by default.
        let tokens = (!is_old_version).then_some("counter");
        let counter = if self.in_cluster { "__tenure:1:token:{tag1}" } else { "__tenure:1:token" };
        let ids = (format!("{:032x}", attempt.nonce), format!("{:016x}", attempt.client));
        let ttl_ms = 86_400_000;
        let mut step = pipe();
        step.atomic().cmd("TIME");
        step.cmd("EVALSHA").arg((script, 3, "L", counter, QUEUE, verb, ids, ttl_ms, tokens));
        step.cmd("PEXPIRETIME").arg("L").persist("L").ignore().get("L");
        step.lrange(QUEUE, 0, -1).keys("*:subscribed:*");
        type Replies = ((i64, i64), String, i64, Option<String>, Vec<String>, Vec<String>);
        let (now, reply, expiry, value, entries, marks): Replies = step.query(self.redis).unwrap();

        let holder = self.holder.map(|holder| format!("{:032x}:{}", holder.nonce, self.token));
        assert_eq!(value, holder, "{context}");
        assert_eq!(reply.split(' ').next(), Some(expected), "{context}");
        if self.holder.is_some() && self.holder != previous {
            // `now` is seconds and microseconds. A new holder must have at least 5,000 ms.
            assert!(expiry >= now.0 * 1000 + now.1 / 1000 + 5000, "{context}: a short hand-off");
        }

        // A queue entry is the nonce, the client's ID and the time to claim in ms.
        let queue =
            self.queue.iter().map(|(it, _)| format!("{:032x}{:016x}5000", it.nonce, it.client));
        assert_eq!(entries, queue.collect::<Vec<_>>(), "{context}");
        for mark in marks {
            let is_queued = self.queue.iter().any(|(it, _)| it.key("subscribed") == mark);
            assert!(is_queued, "{context}: {mark} is left behind");
        }
    }

    fn run(&mut self, rng: &mut Rng) {
        for client in 0..CLIENTS {
            // Three clients in four start subscribed.
            self.set_subscribed(client, rng.u8(..4) > 0);
        }
        for _ in 0..150 {
            // Few nonces, so that requests are repeated, and skipped waiters come back.
            let client = rng.usize(..CLIENTS);
            let attempt = Attempt { nonce: client as u128 * 3 + rng.u128(..3), client };
            match (rng.u8(..100), self.holder) {
                (0..15, Some(holder)) if !self.clients[holder.client].is_dead => {
                    self.request("release", holder);
                }
                (0..22, _) => {
                    self.redis.del::<_, ()>("L").unwrap();
                    self.holder = None;
                }
                _ if self.clients[client].is_dead => {}
                (22..24, _) => {
                    self.set_subscribed(client, false);
                    self.clients[client].is_dead = true;
                }
                (24..40, _) => self.set_subscribed(client, rng.bool()),
                (40..75, _) => self.request("enqueue", attempt),
                _ => self.request(rng.choice(["claim", "renew", "release"]).unwrap(), attempt),
            }
        }

        while let Some(attempt) = self.holder.or_else(|| Some(self.queue.first()?.0)) {
            self.request("release", attempt);
        }
        let keys: Vec<String> = self.redis.keys("*").unwrap();
        assert!(keys.iter().all(|key| key.contains(":token")), "seed {}: {keys:?}", self.seed);
    }
}

#[test]
fn exactly_the_waiters_that_lost_their_subscription_are_skipped() {
    let server = Server::start(&[]);
    let open = || redis::Client::open(server.url()).unwrap().get_connection().unwrap();
    let mut redis = open();
    let mut monitor = open();
    let mut subscribers = [(); CLIENTS].map(|()| open());
    let load = |source| cmd("SCRIPT").arg("LOAD").arg(source).query(&mut redis).unwrap();
    let scripts = [Script::QUEUE.source, RELEASED].map(load);
    // With a pattern subscriber, every `PUBLISH` has a receiver.
    let mut monitor = monitor.as_pubsub();
    monitor.psubscribe("*").unwrap();
    let mut skipped = 0;
    for seed in 0..100 {
        cmd("FLUSHALL").exec(&mut redis).unwrap();
        let mut rng = Rng::with_seed(seed);
        let clients = subscribers.iter_mut().map(|connection| Client {
            subscriber: connection.as_pubsub(),
            is_old_version: rng.u8(..4) == 0,
            is_subscribed: false,
            is_dead: false,
        });
        let mut world = World {
            seed,
            redis: &mut redis,
            scripts: &scripts,
            in_cluster: seed % 10 == 9,
            clients: clients.collect(),
            queue: Vec::new(),
            holder: None,
            token: 0,
            skipped: 0,
        };
        world.run(&mut rng);
        skipped += world.skipped;
    }
    assert!(skipped >= 50, "only {skipped} waiters were skipped");
}
