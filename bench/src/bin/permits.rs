//! Measures the server's time for a permit's *pair*, one release and one acquire, while all other
//! permits are held. It compares the script with its reference, which decodes and formats every
//! reader, on the Redis at `TENURE_STORE`. Nothing else may run scripts there meanwhile.

use std::{collections::VecDeque, env};

use anyhow::{Context as _, Result, ensure};
use redis::{Connection, cmd};

const REFERENCE: &str =
    include_str!("../../../adapters/stores/redis/tests/real_server/scripts/reference/permit.lua");
const CURRENT: &str = include_str!("../../../adapters/dialects/tests/assembled_scripts/permit.lua");

const LIMITS: [usize; 3] = [4, 50, 128];
/// The number of rounds. It is odd, so that there is a median. Rounds are short, so that few
/// include a moment in which the server was not scheduled.
const ROUNDS: usize = 201;
const PAIRS_PER_ROUND: u32 = 10;

const NAME: &str = "bench-permits";
const TTL_MS: u32 = 60_000;

fn main() -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    let mut connection = redis::Client::open(url)?.get_connection()?;
    let mut load = |source| cmd("SCRIPT").arg("LOAD").arg(source).query(&mut connection);
    let scripts: [String; 2] = [load(REFERENCE)?, load(CURRENT)?];

    println!("| limit | server, µs a pair | decoding every reader, µs | ratio | quartiles |");
    println!("|---|---|---|---|---|");
    for limit in LIMITS {
        compare(Semaphore { connection: &mut connection, limit, held: VecDeque::new() }, &scripts)?;
    }
    Ok(())
}

/// Measures the reference and the current script, in that order in `scripts`, and prints their row.
fn compare(mut semaphore: Semaphore<'_>, scripts: &[String; 2]) -> Result<()> {
    let limit = semaphore.limit;
    for _ in 0..limit {
        semaphore.acquire(&scripts[1])?;
    }

    let mut rounds = [[0.0; 2]; ROUNDS];
    for (round, times) in rounds.iter_mut().enumerate() {
        // The scripts alternate in going first, so that a machine that slows down favours neither.
        let order = if round % 2 == 0 { [0, 1] } else { [1, 0] };
        for index in order {
            times[index] = semaphore.micros_per_pair(&scripts[index])?;
        }
    }
    for _ in 0..limit {
        semaphore.release_oldest(&scripts[1])?;
    }

    let ratio = |[reference, current]: [f64; 2]| current / reference;
    rounds.sort_by(|a, b| ratio(*a).total_cmp(&ratio(*b)));
    let [low, median, high] = [1, 2, 3].map(|quartile| ratio(rounds[ROUNDS * quartile / 4]));
    let [reference, current] = rounds[ROUNDS / 2];
    println!("| {limit} | {current:.0} | {reference:.0} | {median:.2} | {low:.2} to {high:.2} |");
    Ok(())
}

/// Sends the commands that a client sends for a semaphore, with a script of the caller's choice.
struct Semaphore<'a> {
    connection: &'a mut Connection,
    limit: usize,
    held: VecDeque<Permit>,
}

struct Permit {
    /// The nonces of its reader and of its slot.
    nonces: [String; 2],
    slot: usize,
}

impl Semaphore<'_> {
    fn micros_per_pair(&mut self, script: &str) -> Result<f64> {
        let before = self.script_micros()?;
        for _ in 0..PAIRS_PER_ROUND {
            self.release_oldest(script)?;
            self.acquire(script)?;
        }
        Ok((self.script_micros()? - before) / f64::from(PAIRS_PER_ROUND))
    }

    /// Returns how long the server has run scripts, including the commands that they called.
    fn script_micros(&mut self) -> Result<f64> {
        let stats: String = cmd("INFO").arg("commandstats").query(self.connection)?;
        let line = stats.lines().find(|line| line.starts_with("cmdstat_evalsha:"));
        let micros = line.and_then(|line| line.split(',').find_map(|it| it.strip_prefix("usec=")));
        Ok(micros.context("the server does not report the time of EVALSHA")?.parse()?)
    }

    fn acquire(&mut self, script: &str) -> Result<()> {
        let mut keys = vec![
            NAME.to_owned(),
            "__tenure:1:token".to_owned(),
            format!("__tenure:1:queue:{{none}}:{NAME}"),
            format!("{NAME}~turnstile"),
            format!("{NAME}~queue~{}", self.limit),
        ];
        keys.extend((0..self.limit).map(slot_key));
        let nonces = [(); 2].map(|()| format!("{:032x}", fastrand::u128(..)));

        let mut command = cmd("EVALSHA");
        command.arg(script).arg(keys.len()).arg(keys);
        command.arg("acquire").arg(&nonces).arg(TTL_MS).arg("yield");
        let reply: String = command.query(self.connection)?;

        // A grant is `granted TOKEN SLOT:TOKEN`.
        let slot = reply.strip_prefix("granted ").and_then(|rest| rest.split([' ', ':']).nth(1));
        let slot = slot.with_context(|| format!("an acquire got {reply:?}"))?.parse()?;
        self.held.push_back(Permit { nonces, slot });
        Ok(())
    }

    fn release_oldest(&mut self, script: &str) -> Result<()> {
        let Permit { nonces, slot } = self.held.pop_front().context("no permit is held")?;
        let mut command = cmd("EVALSHA");
        command.arg(script).arg(2).arg(NAME).arg(slot_key(slot));
        command.arg("release").arg(&nonces).arg("").arg("yield");
        let reply: String = command.query(self.connection)?;
        ensure!(reply == "released", "a release got {reply:?}");
        Ok(())
    }
}

fn slot_key(slot: usize) -> String {
    format!("{NAME}~slot~{slot}")
}
