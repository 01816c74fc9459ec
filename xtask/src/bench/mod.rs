//! The benchmarks, and their figures on the benchmark pages.

mod budget_tables;
mod command;
mod disk_postgres;
mod markers;
mod origin;
pub(crate) mod page;
mod round_trips;
mod summary;

use std::{collections::BTreeSet, fs, process::Command};

use anyhow::{Context as _, Result, ensure};
use tenure_servers::url;

use self::disk_postgres::DiskPostgres;
use crate::{
    firmware,
    languages::callers,
    lite, python,
    report::{self, Report},
    servers, setup,
    shell::{cargo, command, follow, output, root, run, success, target, wrap},
    sim, wasm,
};

/// A benchmark appends its figures, as Markdown, to the string.
type Benchmark = fn(&mut String) -> Result<()>;

/// Each benchmark's name, which marks its figures on the page, the servers that it uses, and its
/// code.
const BENCHMARKS: &[(&str, &[&str], Benchmark)] = &[
    ("pairs", &["redis"], |figures| on_server("redis", "tenure-bench", figures)),
    ("names", &["redis", "postgres"], many_names),
    ("callers", &["redis"], many_callers),
    ("blocking", &["redis"], |figures| on_server("redis", "blocking", figures)),
    ("renewals", &["redis"], |figures| {
        as_text(figures, |text| on_server("redis", "renewals", text))
    }),
    ("leases", &["redis"], |figures| on_server("redis", "leases", figures)),
    ("acquires", &["postgres"], |figures| on_server("postgres", "acquires", figures)),
    ("overload", &["postgres"], |figures| {
        as_text(figures, |text| on_server("postgres", "overload", text))
    }),
    ("fleet", &["redis", "postgres"], fleet),
    ("javascript", &["redis"], |figures| in_node("bench.mjs", figures)),
    ("javascript-busy", &["redis", "postgres"], busy_node),
    ("javascript-fleet", &["redis"], |figures| in_node("bench-fleet.mjs", figures)),
    ("javascript-start", &["redis"], |figures| in_node("bench-start.mjs", figures)),
    ("fenced", &["postgres"], fenced),
    ("downloads", &[], downloads),
    ("rust-worker", &[], lite::sizes),
    ("flash", &[], firmware::flash),
    ("python", &["redis"], in_python),
    ("command", &["redis"], command::compare),
    ("round-trips", &["postgres", "mariadb"], round_trips::count),
    ("hand-offs", &["redis", "postgres"], hand_offs),
    ("contended", &["redis", "postgres", "etcd", "zookeeper"], contended),
    ("shares", &["redis", "postgres"], shares),
    ("lite-contention", &["redis", "postgres"], lite_contention),
    ("durable-object", &[], durable_object),
    ("sharing", &["redis", "zookeeper"], sharing),
    ("permits", &["redis"], |figures| on_server("redis", "permits", figures)),
    ("crowd", &["redis"], crowd),
    ("served", &[], served),
    ("throttled", &["redis", "etcd", "zookeeper"], throttled),
];

fn all_names() -> Vec<&'static str> {
    BENCHMARKS.iter().map(|(name, ..)| *name).collect()
}

/// Runs the named benchmarks, or all.
pub(crate) fn run_with(names: &[&str]) -> Result<()> {
    if names.is_empty() {
        return report::of(steps);
    }
    let all = all_names();
    ensure!(names.iter().all(|name| all.contains(name)), "the benchmarks are {}", all.join(", "));
    let chosen = BENCHMARKS.iter().filter(|(name, ..)| names.contains(name));
    report::of(|report| {
        for benchmark in chosen {
            step(report, *benchmark);
        }
    })
}

/// Runs every benchmark. The page then names their commit and machine once.
pub(crate) fn steps(report: &mut Report) {
    report.step("bench: the commit and the machine", || {
        let servers = BENCHMARKS.iter().flat_map(|(_, servers, _)| servers.iter().copied());
        let servers = Vec::from_iter(servers.collect::<BTreeSet<_>>());
        page::write_origin(&origin::line(&servers)?, &all_names())
    });
    for benchmark in BENCHMARKS {
        step(report, *benchmark);
    }
    report.step("bench: instructions for one renewal", renewal);
}

/// Runs one benchmark. If it fails, the page keeps its old figures.
fn step(report: &mut Report, (name, servers, benchmark): (&str, &[&str], Benchmark)) {
    report.step(&format!("bench: {name}"), || {
        // Only figures from another commit or machine than the page's need a line of their own.
        let is_page_origin = page::has_origin(&origin::commit_and_machine()?)?;
        let origin = if is_page_origin { String::new() } else { origin::line(servers)? };

        let mut figures = String::new();
        benchmark(&mut figures)?;
        page::write(name, &format!("{}\n\n{origin}", figures.trim_end()))
    });
}

/// Puts the output of `benchmark` in a code block.
fn as_text(figures: &mut String, benchmark: Benchmark) -> Result<()> {
    let mut text = String::new();
    benchmark(&mut text)?;
    *figures = format!("```text\n{text}```");
    Ok(())
}

/// Builds a program of `tenure-bench`, and returns the command that runs it. All have the same
/// features, so that they share one build.
fn program(name: &str) -> Result<Command> {
    let mut build = cargo(["build", "--release", "--quiet", "--locked", "--package=tenure-bench"]);
    run(build.args(["--features=rslock", "--bin", name]))?;
    Ok(command(target().join("release").join(name)))
}

/// Runs a program of `tenure-bench` on a server of its own.
fn on_server(server: &str, name: &str, printed: &mut String) -> Result<()> {
    let (_server, url) = servers::start(server)?;
    record(program(name)?.env("TENURE_STORE", url), printed)
}

/// Measures many tasks of one process, on Redis and on a PostgreSQL with real flushes.
fn many_names(printed: &mut String) -> Result<()> {
    printed.push_str("| client | tasks | delay | pairs/s | the peer's | ratio | least to most |\n");
    printed.push_str("|---|---|---|---|---|---|---|\n");
    let mut run_on = |name: &str, port: u16| {
        record(program("names")?.args([name, &url(name, &[port]), &port.to_string()]), printed)
    };

    let (redis, _) = servers::start("redis")?;
    run_on("redis", redis.port())?;
    let postgres = DiskPostgres::start(&[])?;
    run_on("postgres", postgres.server.port())
}

/// Measures many callers of one Go or .NET process, on Redis.
fn many_callers(printed: &mut String) -> Result<()> {
    printed.push_str("| client | callers | delay | pairs/s | rslock's | ratio | least to most |\n");
    printed.push_str("|---|---|---|---|---|---|---|\n");

    let folder = tempfile::tempdir()?;
    let programs = callers::build(folder.path())?;
    let (redis, url) = servers::start("redis")?;
    for (language, callers) in programs {
        let mut bench = program("names")?;
        bench.args([language, &url, &redis.port().to_string()]);
        record(&mut wrap(bench, &callers), printed)?;
    }
    Ok(())
}

/// Measures many clients on unrelated locks, beside others that wait or have waited.
fn fleet(printed: &mut String) -> Result<()> {
    printed.push_str("| | clients | waiters | pairs/s | of the rate without waiters ");
    printed.push_str("| of the bare lock | least to most ");
    printed.push_str("| server's CPU per pair | with the bare lock |\n");
    printed.push_str("|---|---|---|---|---|---|---|---|---|\n");
    fleet_rows("rates", printed)?;

    printed.push_str("\n| | idle clients | server's CPU per pair, without them | beside them ");
    printed.push_str("| ratio | least to most |\n");
    printed.push_str("|---|---|---|---|---|---|\n");
    fleet_rows("idle", printed)
}

/// Runs one mode of the program `fleet` on Redis, and on a PostgreSQL with real flushes.
fn fleet_rows(mode: &str, printed: &mut String) -> Result<()> {
    let mut run_on = |title: &str, url: &str, pid: u32| {
        record(program("fleet")?.args([mode, title, url, &pid.to_string()]), printed)
    };

    let (redis, redis_url) = servers::start("redis")?;
    let postgres = DiskPostgres::start(&[("max_connections", "300")])?;

    run_on("Redis", &redis_url, redis.pid())?;
    run_on("PostgreSQL", &url("postgres", &[postgres.server.port()]), postgres.server.pid())
}

/// Runs a `script` that compares the npm package with other libraries, on one Redis.
fn in_node(script: &str, printed: &mut String) -> Result<()> {
    wasm::package()?;
    let (_redis, url) = servers::start("redis")?;
    let script = root().join("bindings-wasm/tests").join(script);
    record(command("node").arg(script).arg(url), printed)
}

/// Measures many tasks of one Node process, on Redis and on a PostgreSQL with real flushes.
fn busy_node(printed: &mut String) -> Result<()> {
    wasm::package()?;
    let (_redis, redis_url) = servers::start("redis")?;
    let postgres = DiskPostgres::start(&[])?;
    let script = root().join("bindings-wasm/tests/bench-busy.mjs");
    let postgres_url = url("postgres", &[postgres.server.port()]);
    record(command("node").arg(script).args([redis_url, postgres_url]), printed)
}

/// Compares a fenced transaction with a plain one, on several database clients.
fn fenced(printed: &mut String) -> Result<()> {
    wasm::package()?;
    let (_postgres, url) = servers::start("postgres")?;
    let script = root().join("bindings-wasm/tests/bench-fenced.mjs");
    record(command("node").arg(script).arg(url), printed)
}

/// Measures the bundles that have only `LockManager` and one store.
fn downloads(printed: &mut String) -> Result<()> {
    wasm::package()?;
    record(command("node").arg(root().join("bindings-wasm/tests/downloads.mjs")), printed)
}

/// Compares the queue in a Durable Object with waiters that race, in workerd.
fn durable_object(printed: &mut String) -> Result<()> {
    wasm::package()?;
    record(command("node").arg(root().join("bindings-wasm/tests/bench-object.mjs")), printed)
}

/// Compares the Python package with two other libraries, on one Redis.
fn in_python(printed: &mut String) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut bench = python::benchmark(folder.path())?;
    let (redis, url) = servers::start("redis")?;
    bench.arg(url);

    let mut relay = program("delayed")?;
    relay.arg(redis.port().to_string());
    record(&mut wrap(relay, &bench), printed)
}

/// Measures hand-offs in Redis's fair queue and with a PostgreSQL advisory lock.
fn hand_offs(printed: &mut String) -> Result<()> {
    let (_redis, redis) = servers::start("redis")?;
    let (_postgres, postgres) = servers::start("postgres")?;
    let mut bench = program("contended")?;
    record(bench.args([format!("fair-queue={redis}"), format!("advisory={postgres}")]), printed)
}

/// Measures hand-offs on each server, and compares them with other libraries.
fn contended(printed: &mut String) -> Result<()> {
    let mut bench = program("contended")?;
    bench.env("TENURE_PYTHON", setup::python()?);
    setup::require("bench")?;
    bench.env("NODE_PATH", setup::node_packages());
    let mut running = Vec::new();
    for name in ["redis", "postgres", "etcd", "zookeeper"] {
        let (server, url) = servers::start(name)?;
        bench.arg(format!("{name}={url}"));
        running.push(server);
    }
    record(&mut bench, printed)
}

/// Measures how processes with unequal latencies share a lock, without and with reservations.
fn shares(printed: &mut String) -> Result<()> {
    printed.push_str("| | processes | racing: grants | longest wait ");
    printed.push_str("| reserving: grants | longest wait | of the racing rate |\n");
    printed.push_str("|---|---|---|---|---|---|---|\n");
    on_redis_and_postgres("shares", printed)
}

fn lite_contention(printed: &mut String) -> Result<()> {
    printed.push_str("| | clients | grants of a lite client | of a full client | working |\n");
    printed.push_str("|---|---|---|---|---|\n");
    on_redis_and_postgres("lite-contention", printed)
}

/// Runs a program whose arguments are the store's title, URL and port.
fn on_redis_and_postgres(binary: &str, printed: &mut String) -> Result<()> {
    for (title, name) in [("Redis", "redis"), ("PostgreSQL", "postgres")] {
        let (server, url) = servers::start(name)?;
        record(program(binary)?.args([title, &url, &server.port().to_string()]), printed)?;
    }
    Ok(())
}

/// Compares semaphores and reader-writer locks with redis-semaphore and Curator.
fn sharing(printed: &mut String) -> Result<()> {
    setup::require("ci")?;
    let (redis, _) = servers::start("redis")?;
    let (zookeeper, _) = servers::start("zookeeper")?;
    let mut bench = program("sharing")?;
    bench.args([redis.port(), zookeeper.port()].map(|port| port.to_string()));
    record(bench.env("NODE_PATH", root().join("bindings-wasm/node_modules")), printed)
}

/// Measures many tasks of one process on a lock or a semaphore, and compares with redis-semaphore.
fn crowd(printed: &mut String) -> Result<()> {
    setup::require("ci")?;
    let (redis, _) = servers::start("redis")?;
    let mut bench = program("crowd")?;
    bench.arg(redis.port().to_string());
    record(bench.env("NODE_PATH", root().join("bindings-wasm/node_modules")), printed)
}

/// Counts the callers that are served under overload, in virtual time.
fn served(printed: &mut String) -> Result<()> {
    record(command(sim::build_sharing()?).arg("--overload"), printed)
}

/// Measures many waiters on each server that has a queue, while the server's CPU is limited.
fn throttled(printed: &mut String) -> Result<()> {
    printed.push_str("| server | CPU limit | grants in 80 s | time for 50 | time for all 500 |\n");
    printed.push_str("|---|---|---|---|---|\n");
    for (title, name, options, percent) in [
        ("etcd", "etcd", "", "7"),
        ("ZooKeeper", "zookeeper", "", "7"),
        ("Redis, fair queue", "redis", "?queue=fair", "1"),
    ] {
        let (server, url) = servers::start(name)?;
        let arguments = [title, &(url + options), &server.pid().to_string(), percent];
        record(program("throttled")?.args(arguments), printed)?;
    }
    Ok(())
}

/// Runs a benchmark, shows its output, and appends it to `printed`. A silent run is an error,
/// because it would replace the page's figures with an empty table.
fn record(bench: &mut Command, printed: &mut String) -> Result<()> {
    let mut figures = String::new();
    let status = follow(bench, |line| figures.extend([line, "\n"]))?;
    success(bench, status)?;
    ensure!(!figures.trim().is_empty(), "the benchmark printed no figures");

    printed.push_str(&figures);
    Ok(())
}

/// Counts the instructions of one renewal. It subtracts two runs that differ only in the number of
/// renewals, so that start-up and exit cancel out.
fn renewal() -> Result<()> {
    const RENEWALS: u64 = 100_000;
    let example = ["build", "--release", "--quiet", "--locked", "--package", "tenure-core"];
    run(cargo(example).args(["--example", "renewals"]))?;
    let few = instructions(1)?;
    let many = instructions(1 + RENEWALS)?;
    let each = many.saturating_sub(few) / RENEWALS;
    println!("{each} instructions for one renewal");
    Ok(())
}

fn instructions(renewals: u64) -> Result<u64> {
    let profile = target().join("renewals.callgrind");
    let mut valgrind = command("valgrind");
    valgrind.args(["--quiet", "--tool=callgrind"]);
    valgrind.arg(format!("--callgrind-out-file={}", profile.display()));
    valgrind.arg(target().join("release/examples/renewals")).arg(renewals.to_string());
    output(&mut valgrind)?;
    let profile = fs::read_to_string(profile)?;
    let total = profile.lines().find_map(|line| line.strip_prefix("totals: "));
    Ok(total.context("callgrind wrote no totals")?.trim().parse()?)
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    const HEADER: &str = "| rate |\n";

    fn table_after(script: &str) -> Result<String> {
        let mut table = HEADER.to_owned();
        record(command("sh").args(["-c", script]), &mut table)?;
        Ok(table)
    }

    #[test]
    fn rows_follow_the_header() {
        assert_eq!(table_after("echo '| 1 |'").unwrap(), format!("{HEADER}| 1 |\n"));
    }

    #[test]
    fn a_silent_or_failed_benchmark_gives_no_table() {
        for script in ["true", "echo", "echo '| 1 |'; exit 1"] {
            assert!(table_after(script).is_err(), "{script}");
        }
    }
}
