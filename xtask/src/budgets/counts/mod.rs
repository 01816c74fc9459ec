//! Counts what a pair, a hand-off, a fenced transaction and a transaction's lock cost a real server.

mod client;
mod relay;
mod store;

use std::process::Command;

use anyhow::{Context as _, Result};
use tenure_servers::{Server, postgres, url};

use self::{
    Language::{JavaScript, Rust},
    client::{Client, PERMITS},
    store::{Cost, Store},
};
use super::table::Row;
use crate::{
    python,
    shell::{command, target},
};

/// The program in `tests/system/budgets`.
pub(super) const RUST_CLIENT: &str = "tenure-budgets";

const FENCED: &str = "Fenced transaction";
const LOCKED: &str = "Transaction's lock";
pub(super) const GROUPS: [&str; 4] = [Store::Redis.name(), Store::Postgres.name(), FENCED, LOCKED];

/// A timer, such as a waiter's poll, can add to a count. So the lowest of this many tries counts.
const TRIES: usize = 5;

#[derive(Clone, Copy, Debug)]
enum Language {
    Rust,
    JavaScript,
}

/// A kind of lock on a store.
struct Case {
    name: &'static str,
    store: Store,
    scheme: &'static str,
    options: &'static str,
    languages: &'static [Language],
    /// The command that acquires it.
    acquire: &'static str,
    /// The command with which a holder makes that one wait, and how often it must run for that.
    block: &'static str,
    blockers: usize,
}

const REDIS: Case = Case {
    name: "Plain lock",
    store: Store::Redis,
    scheme: "redis",
    options: "",
    languages: &[Rust, JavaScript],
    acquire: "lock",
    block: "lock",
    blockers: 1,
};

const POSTGRES: Case = Case {
    name: "Lease table",
    store: Store::Postgres,
    scheme: "postgres",
    options: "?sslmode=disable",
    ..REDIS
};

const CASES: [Case; 6] = [
    REDIS,
    Case { name: "Fair queue", options: "?queue=fair", ..REDIS },
    Case { name: "Permit", acquire: "permit", block: "permit", blockers: PERMITS, ..REDIS },
    Case { name: "Reader", acquire: "read", ..REDIS },
    POSTGRES,
    Case { name: "Advisory lock", scheme: "postgres+advisory", languages: &[Rust], ..POSTGRES },
];

/// The database clients on which a fenced transaction is counted.
const DATABASES: [(&str, Language); 6] = [
    ("tokio-postgres", Rust),
    ("pg", JavaScript),
    ("postgres.js", JavaScript),
    ("Drizzle", JavaScript),
    ("Knex", JavaScript),
    ("Kysely", JavaScript),
];

pub(super) fn measure() -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for case in &CASES {
        for &language in case.languages {
            let subject = format!("{}, {language:?}", case.name);
            let context = || format!("{} | {subject}", case.store.name());
            rows.extend(lock_rows(case, language, &subject).with_context(context)?);
        }
    }

    let server = postgres::start(&[])?;
    postgres::psql(&server, &["CREATE TABLE counter AS SELECT 0 AS total"])?;
    for (database, language) in DATABASES {
        let context = || format!("{FENCED} | {database}");
        rows.extend(fenced_rows(&server, database, language).with_context(context)?);
    }

    let mut psycopg = python::built_program("bindings-python/tests/budgets_client.py")?;
    let psycopg = Client::start(&server, |port| {
        psycopg.arg(url(POSTGRES.scheme, &[port]) + POSTGRES.options);
        psycopg
    })?;
    rows.extend(locked_rows(psycopg, "psycopg")?);
    rows.extend(locked_rows(database_client(&server, "pg", JavaScript)?, "pg")?);
    Ok(rows)
}

fn lock_rows(case: &Case, language: Language, subject: &str) -> Result<Vec<Row>> {
    let mut contest = Contest::start(case, language)?;
    let pair = contest.lowest_cost(Contest::pair)?;

    // All permits but one stay held, so that the holder's next acquire makes the waiter wait.
    for _ in 1..case.blockers {
        contest.holder.run(case.block)?;
    }
    let hand_off = contest.lowest_cost(Contest::hand_off)?;

    let mut rows = Vec::new();
    for (script, cost) in [("pair", pair), ("hand-off", hand_off)] {
        for (unit, figure) in [("requests", cost.requests), (case.store.unit_of_work(), cost.work)]
        {
            let unit = format!("{unit} for a {script}");
            rows.push(Row::count(case.store.name(), subject, &unit, figure));
        }
    }
    Ok(rows)
}

fn fenced_rows(server: &Server, database: &str, language: Language) -> Result<Vec<Row>> {
    const UNITS: [&str; 3] =
        ["round trips without the fence", "round trips", "round trips for a lease's first"];

    let mut client = database_client(server, database, language)?;
    let figures = lowest(|| {
        let plain = client.run("transaction")?;
        client.run("lock")?;
        let first = client.run("fenced")?;
        let later = client.run("fenced")?;
        client.run("release")?;
        Ok([plain, later, first])
    })?;

    let rows = UNITS.into_iter().zip(figures);
    Ok(rows.map(|(unit, figure)| Row::count(FENCED, database, unit, figure)).collect())
}

fn locked_rows(mut client: Client, database: &str) -> Result<Vec<Row>> {
    const UNITS: [&str; 2] = ["round trips without the lock", "round trips"];

    let figures = lowest(|| Ok([client.run("transaction")?, client.run("locked")?]));
    let figures = figures.with_context(|| format!("{LOCKED} | {database}"))?;

    let rows = UNITS.into_iter().zip(figures);
    Ok(rows.map(|(unit, figure)| Row::count(LOCKED, database, unit, figure)).collect())
}

fn database_client(server: &Server, database: &str, language: Language) -> Result<Client> {
    Client::start(server, |port| {
        let mut program = program(language, &POSTGRES, port);
        program.arg(database);
        program
    })
}

/// Two clients of one lock, on a server of their own.
struct Contest<'a> {
    case: &'a Case,
    holder: Client,
    waiter: Client,
    server: Server,
}

impl<'a> Contest<'a> {
    fn start(case: &'a Case, language: Language) -> Result<Self> {
        let server = case.store.start()?;
        let holder = Client::start(&server, |port| program(language, case, port))?;
        let waiter = Client::start(&server, |port| program(language, case, port))?;
        Ok(Self { case, holder, waiter, server })
    }

    fn pair(&mut self) -> Result<()> {
        self.holder.run(self.case.acquire)?;
        self.holder.run("release")?;
        Ok(())
    }

    fn hand_off(&mut self) -> Result<()> {
        self.holder.run(self.case.block)?;
        self.waiter.start_waiting(self.case.acquire)?;
        self.holder.run("release")?;
        self.waiter.finish()?;
        self.waiter.run("release")?;
        Ok(())
    }

    fn lowest_cost(&mut self, script: fn(&mut Self) -> Result<()>) -> Result<Cost> {
        let [requests, work] = lowest(|| {
            script(self)?;
            let mut traffic = self.holder.take_traffic();
            traffic.extend(self.waiter.take_traffic());
            let cost = self.case.store.take_cost(&self.server, &traffic)?;
            Ok([cost.requests, cost.work])
        })?;
        Ok(Cost { requests, work })
    }
}

/// Returns the lowest of each count. A first try, which connects, subscribes, loads scripts and
/// prepares statements, is left out.
fn lowest<const N: usize>(mut count: impl FnMut() -> Result<[u64; N]>) -> Result<[u64; N]> {
    count()?;
    let mut lowest = [u64::MAX; N];
    for _ in 0..TRIES {
        for (lowest, figure) in lowest.iter_mut().zip(count()?) {
            *lowest = figure.min(*lowest);
        }
    }
    Ok(lowest)
}

/// Returns the client program for a server or relay at `port`.
fn program(language: Language, case: &Case, port: u16) -> Command {
    let mut program;
    match language {
        Rust => program = command(target().join("debug").join(RUST_CLIENT)),
        JavaScript => {
            program = command("node");
            program.arg("bindings-wasm/tests/budgets/client.mjs");
        }
    }
    program.arg(url(case.scheme, &[port]) + case.options);
    program
}
