//! Compares the scripts with those in `scripts/reference`, which are slower but simpler, and which
//! earlier clients still run. After each random step both must have given the same reply, published
//! the same messages, and left the same keys with the same expiries.

use std::{collections::BTreeSet, fmt::Write as _, fs};

use fastrand::Rng;
use redis::{Connection, ConnectionLike as _, Value};
use tenure_dialects::redis::Script;

use crate::support::Server;

/// The number of seeds. Each starts with an empty database.
const SEEDS: u64 = 300;
const STEPS: usize = 40;

const SCRIPTS: [(&str, Script); 5] = [
    ("admin", Script::ADMIN),
    ("batch", Script::BATCH),
    ("permit", Script::PERMIT),
    ("shared", Script::SHARED),
    ("waiter", Script::WAITER),
];

/// Runs a command in simulated time.
const COMMAND: &str = "redis.pcall(unpack(ARGV)) return 'done'";

/// Returns a line for each key, and for each expiry.
const DUMP: &str = "
    local lines = {}
    for _, key in ipairs(redis.call('KEYS', '*')) do
        local value = redis.pcall('GET', key)
        local expiry = redis.call('HGET', 'test:expiries', key) or 'never'
        lines[#lines + 1] = key .. ' = ' .. (value.err and 'no string' or value) .. ' until ' .. expiry
    end
    return lines";

/// Texts that some reply must contain, so that the steps are known to reach each outcome.
const OUTCOMES: [&str; 19] = [
    "admin: freed",
    "admin: shared",
    "batch: granted",
    "batch: released",
    "batch: reserved",
    "batch: foreign",
    "permit: granted",
    "permit: busy",
    "permit: renewed",
    "permit: released",
    "permit: TENURECOUNTER",
    "shared: renewed",
    "shared: released",
    "shared: WRONGTYPE",
    "waiter: granted",
    "waiter: released",
    "waiter: reserved",
    "waiter: foreign",
    "waiter: TENURECOUNTER",
];

#[test]
fn the_scripts_match_their_references_on_random_steps() {
    let server = Server::start(&[]);
    let mut reference = Database::open(&server, 0, |name, _| read(&format!("reference/{name}")));
    let mut current = Database::open(&server, 1, |_, script| script.source.to_owned());
    let mut outcomes = BTreeSet::new();

    for seed in 0..SEEDS {
        redis::cmd("FLUSHALL").exec(&mut current.connection).unwrap();
        let mut steps = Steps::new(seed);
        let mut history = String::new();
        for _ in 0..STEPS {
            let step = steps.next();
            writeln!(history, "{step:?}").unwrap();
            let reply = current.run(&step.for_current_script(), steps.now);
            assert_eq!(reply, reference.run(&step, steps.now), "seed {seed}:\n{history}");
            assert_eq!(current.dump(), reference.dump(), "seed {seed}:\n{history}");

            let words = reply.split(|letter: char| !letter.is_ascii_alphabetic());
            outcomes.extend(words.map(|word| format!("{}: {word}", step.script)));
        }
    }
    for outcome in OUTCOMES {
        assert!(outcomes.contains(outcome), "no step gave `{outcome}`");
    }
}

/// Reads a script when the test runs, because a mutant would also change a copy in the executable.
fn read(name: &str) -> String {
    let path = format!("{}/tests/real_server/scripts/{name}.lua", env!("CARGO_MANIFEST_DIR"));
    fs::read_to_string(path).unwrap()
}

/// One database of the server, with one version of the scripts.
struct Database {
    connection: Connection,
    /// The name and the SHA-1 of each script.
    hashes: Vec<(&'static str, String)>,
}

impl Database {
    fn open(server: &Server, number: u8, source: impl Fn(&str, Script) -> String) -> Self {
        let client = redis::Client::open(format!("{}/{number}", server.url())).unwrap();
        let mut connection = client.get_connection().unwrap();

        let simulated_time = read("simulated_time");
        let sources = SCRIPTS.map(|(name, script)| (name, source(name, script)));
        let mut hashes = Vec::new();
        for (name, source) in sources.into_iter().chain([("command", COMMAND.to_owned())]) {
            let mut load = redis::cmd("SCRIPT");
            load.arg("LOAD").arg(format!("{simulated_time}{source}"));
            hashes.push((name, load.query(&mut connection).unwrap()));
        }
        Self { connection, hashes }
    }

    /// Returns the reply. An error loses its place in the script.
    fn run(&mut self, step: &Step, now: u64) -> String {
        redis::cmd("SET").arg("test:now").arg(now).exec(&mut self.connection).unwrap();
        let (_, hash) = self.hashes.iter().find(|(name, _)| *name == step.script).unwrap();
        let mut command = redis::cmd("EVALSHA");
        command.arg(hash).arg(step.keys.len()).arg(&step.keys).arg(&step.args);

        let reply = self.connection.req_command(&command).unwrap();
        if let Value::ServerError(error) = &reply {
            let details = error.details().unwrap_or_default();
            return format!("{} {}", error.code(), details.split(" script: ").next().unwrap());
        }
        redis::from_redis_value(reply).unwrap()
    }

    fn dump(&mut self) -> BTreeSet<String> {
        redis::cmd("EVAL").arg(DUMP).arg(0).query(&mut self.connection).unwrap()
    }
}

#[derive(Debug)]
struct Step {
    script: &'static str,
    keys: Vec<String>,
    args: Vec<String>,
}

impl Step {
    /// The references take the word `clock` for clock tokens, and today's scripts `counter` for others.
    /// Only the reference of a batch takes a channel.
    fn for_current_script(&self) -> Self {
        let mut args = self.args.clone();
        if self.script == "batch" {
            args.remove(0);
        }

        let is_cancellation = self.script == "waiter" && args.len() == 1;
        if ["waiter", "shared", "permit"].contains(&self.script)
            && !is_cancellation
            && args.pop_if(|word| word == "clock").is_none()
        {
            args.push("counter".into());
        }
        Self { script: self.script, keys: self.keys.clone(), args }
    }
}

/// Draws steps from few names and nonces, so that they often meet.
struct Steps {
    rng: Rng,
    /// The simulated time, in microseconds.
    now: u64,
    /// The start of Tenure's own keys.
    own: &'static str,
    counter: String,
    locks: [String; 2],
}

impl Steps {
    fn new(seed: u64) -> Self {
        let (own, tag, locks) = if seed.is_multiple_of(3) {
            let lock = |name| format!("p%1:__tenure:1:lock:{{abcd}}:{name}");
            ("p%1:__tenure:1:", ":{abcd}", ["a", "b"].map(lock))
        } else {
            ("__tenure:1:", "", ["a", "b"].map(str::to_owned))
        };
        let counter = format!("{own}token{tag}");
        Self { rng: Rng::with_seed(seed), now: 1_800_000_000_000_000, own, counter, locks }
    }

    fn next(&mut self) -> Step {
        self.now += self.pick(&[0, 0, 0, 1, 999, 1_000, 400_000, 1_000_000]);
        match self.rng.u8(..20) {
            0..3 => self.waiter(),
            3..6 => self.batch(),
            6..10 => self.shared(),
            10..14 => self.permit(),
            14 => self.admin(),
            _ => Step { script: "command", keys: Vec::new(), args: self.interference() },
        }
    }

    fn waiter(&mut self) -> Step {
        let keys = vec![self.lock(), self.counter.clone()];
        if self.rng.u8(..5) == 0 {
            return Step { script: "waiter", keys, args: vec![self.waiter_id()] };
        }
        let mut args = vec![self.nonce(), self.term(), self.seniority()];
        args.extend(self.clock());
        Step { script: "waiter", keys, args }
    }

    fn batch(&mut self) -> Step {
        let mut keys = vec![self.counter.clone()];
        let tokens = self.clock().unwrap_or_else(|| "counter".into());
        let mut args = vec![format!("{}free", self.own), tokens];
        let mut seniorities = Vec::new();
        for _ in 0..self.rng.u8(1..6) {
            keys.push(self.lock());
            args.push(self.nonce());
            args.push(if self.rng.bool() { self.term() } else { "0".into() });
            seniorities.push(if self.rng.bool() { self.seniority() } else { String::new() });
        }
        if self.rng.u8(..4) > 0 {
            args.extend(seniorities);
        }
        Step { script: "batch", keys, args }
    }

    fn shared(&mut self) -> Step {
        let keys = vec![self.lock(), self.counter.clone(), self.queue()];
        let mut args = vec![self.verb().into(), self.nonce(), self.term()];
        args.extend(self.clock());
        Step { script: "shared", keys, args }
    }

    fn permit(&mut self) -> Step {
        let lock = self.lock();
        let verb = self.verb();
        let mut keys = vec![lock.clone()];
        if verb == "acquire" {
            keys.extend([self.counter.clone(), self.queue()]);
            keys.extend(["turnstile", "queue"].map(|role| format!("{lock}~{role}")));
        }
        let first = self.rng.u8(..3);
        keys.extend((first..first + 3).map(|slot| format!("{lock}~slot~{}", slot % 3)));

        let nonce = self.nonce();
        let queue = self.pick(&["", "yield"]).into();
        let mut args = vec![verb.into(), nonce.clone(), nonce, self.term(), queue];
        args.extend(self.clock());
        Step { script: "permit", keys, args }
    }

    fn admin(&mut self) -> Step {
        let (verb, subject) = match self.rng.u8(..4) {
            0 => ("status", String::new()),
            1 => ("record", self.nonce()),
            _ => ("break", self.rng.u8(1..4).to_string()),
        };
        let args = vec![verb.into(), "holder:".into(), subject, "7 text".into()];
        Step { script: "admin", keys: vec![self.lock()], args }
    }

    /// Returns a command of another program, or one that stands for many earlier steps.
    fn interference(&mut self) -> Vec<String> {
        const COUNTERS: [&str; 10] = [
            "text",
            "-2",
            "-1",
            "7",
            "999999997",
            "1900000999999997",
            "2147483646",
            "9007199254740992",
            "9223372036854775806",
            "9223372036854775807",
        ];
        // Without `TIME`, the references give another error.
        const DENIED: [&str; 11] =
            ["GET", "SET", "DEL", "INCR", "PTTL", "PUBLISH", "", "", "", "", ""];

        let (key, value) = match self.rng.u8(..14) {
            0..2 => return vec!["DEL".into(), self.any_key()],
            2 => return vec!["RPUSH".into(), self.any_key(), self.nonce()],
            3 => (self.counter.clone(), self.pick(&COUNTERS).into()),
            4 => ("test:denied".into(), self.pick(&DENIED).into()),
            5..7 => (self.any_key(), self.foreign_value()),
            7 => (self.reservation(), format!("{} 9000", self.waiter_id())),
            8..11 => (self.lock(), self.reader_list()),
            _ => (self.lock(), self.damaged_list()),
        };
        let mut command = vec!["SET".into(), key, value];
        if self.rng.u8(..4) > 0 {
            command.extend(["PX".into(), self.term()]);
        }
        command
    }

    fn foreign_value(&mut self) -> String {
        let nonce = self.nonce();
        let values =
            ["", "text", "shared:", "shared:1", "shared:1 ", "shared:2", "N:7", "xN:7", "N:"];
        self.pick(&values).replace('N', &nonce)
    }

    /// Returns a short or a nearly full list, perhaps with expired readers and repeated nonces.
    fn reader_list(&mut self) -> String {
        let mut list = "shared:1".to_owned();
        let count = self.pick(&[1, 2, 3, 4, 127, 128, 129]);
        for token in 1..=count {
            let is_known = self.rng.u32(..count) < 3;
            let nonce = if is_known { self.nonce() } else { format!("{:032x}", self.rng.u128(..)) };
            let expiry = if self.rng.u32(..=2 * count) == 0 {
                self.pick(&[5, self.now - 1, self.now, self.now + 1])
            } else {
                self.now + self.rng.u64(2_000_000..9_000_000)
            };
            write!(list, " {nonce}:{token}:{expiry}").unwrap();
        }
        list
    }

    /// Returns a list in which one character is missing or replaced.
    fn damaged_list(&mut self) -> String {
        let mut list = self.reader_list();
        let anywhere = self.rng.usize(..list.len());
        let after_colon = list[anywhere..].find(':').map_or(0, |offset| anywhere + offset + 1);
        let at = self.pick(&[anywhere, anywhere, after_colon, list.len() - 1]);
        list.replace_range(at..=at, self.pick(&["", "0", "0", "a", "A", "g", ":", " ", "-", "."]));
        list
    }

    fn any_key(&mut self) -> String {
        match self.rng.u8(..8) {
            0 => self.counter.clone(),
            1 => self.reservation(),
            2 => self.queue(),
            3 | 4 => self.lock() + self.pick(&["~slot~0", "~slot~2", "~turnstile", "~queue"]),
            _ => self.lock(),
        }
    }

    fn lock(&mut self) -> String {
        let index = self.pick(&[0, 0, 0, 1]);
        self.locks[index].clone()
    }

    fn reservation(&mut self) -> String {
        format!("{}:{}", self.counter.replace("token", "next"), self.lock())
    }

    fn queue(&self) -> String {
        format!("{}queue:{{abcd}}:a", self.own)
    }

    fn verb(&mut self) -> &'static str {
        self.pick(&["acquire", "acquire", "renew", "release"])
    }

    fn nonce(&mut self) -> String {
        self.pick(&["a", "b", "c", "1"]).repeat(32)
    }

    fn term(&mut self) -> String {
        self.pick(&["1", "1000", "2000", "30000"]).into()
    }

    fn waiter_id(&mut self) -> String {
        self.pick(&["1", "2"]).repeat(16)
    }

    fn seniority(&mut self) -> String {
        format!("{} {} {}", self.waiter_id(), self.pick(&[0, 500, 9000]), self.pick(&[0, 2000]))
    }

    fn clock(&mut self) -> Option<String> {
        (self.rng.u8(..6) == 0).then(|| "clock".into())
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.rng.usize(..choices.len())]
    }
}
