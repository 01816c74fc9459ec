//! What a lock costs.

use std::{env::consts::ARCH, fs, process::Command, thread::available_parallelism};

use anyhow::{Context as _, Result, bail, ensure};

use crate::{
    report::Report,
    servers, setup,
    shell::{cargo, command, follow, output, root, run, success, target},
    wasm,
};

/// Runs every benchmark, and writes the page of what they printed.
pub(crate) fn steps(report: &mut Report) {
    let [mut pairs, mut blocking, mut held, mut leases, mut turns] = [const { String::new() }; 5];
    report.step("bench: Redis, ratio to a raw client", || on_redis("tenure-bench", &mut pairs));
    report.step("bench: Redis, 1,000 locks held for a minute", || on_redis("renewals", &mut held));
    report.step("bench: Redis, the blocking API beside rslock", || {
        on_redis("blocking", &mut blocking)
    });
    report.step("bench: Redis, a million leases", || on_redis("leases", &mut leases));
    report.step("bench: instructions for one renewal", renewal);
    report.step("bench: one lock among many clients", || contended(&mut turns));
    let mut javascript = String::new();
    report.step("bench: JavaScript beside two peers", || in_node(&mut javascript));
    report.step("bench: the page", || {
        ensure!(
            [&pairs, &blocking, &held, &leases, &turns, &javascript]
                .iter()
                .all(|text| !text.is_empty()),
            "figures are missing"
        );
        let processors = available_parallelism()?;
        let page = format!(
            include_str!("benchmarks.md"),
            processors = processors,
            arch = ARCH,
            pairs = pairs,
            blocking = blocking,
            held = held,
            leases = leases,
            javascript = javascript,
            turns = turns.trim_end(),
        );
        Ok(fs::write(root().join("docs/benchmarks.md"), page)?)
    });
}

/// A program of `tenure-bench`, with a Redis of its own.
fn on_redis(program: &str, printed: &mut String) -> Result<()> {
    let (_redis, url) = servers::start("redis")?;
    let bench = ["run", "--release", "--quiet", "--locked", "--package", "tenure-bench", "--bin"];
    record(cargo(bench).args([program, "--features=rslock"]).env("TENURE_STORE", url), printed)
}

/// The npm package and two other libraries, in one process and on one Redis.
fn in_node(printed: &mut String) -> Result<()> {
    wasm::package()?;
    let (_redis, url) = servers::start("redis")?;
    record(command("node").arg(root().join("bindings-wasm/tests/bench.mjs")).arg(url), printed)
}

/// One lock goes round on each server.
fn contended(printed: &mut String) -> Result<()> {
    let mut bench = cargo(["run", "--release", "--quiet", "--locked", "--package", "tenure-bench"]);
    bench.args(["--bin", "contended", "--"]).env("TENURE_PYTHON", setup::python()?);
    setup::require("long")?;
    bench.env("NODE_PATH", setup::node_packages());
    let mut running = Vec::new();
    for name in ["redis", "postgres", "etcd", "zookeeper"] {
        let (server, url) = servers::start(name)?;
        bench.arg(format!("{name}={url}"));
        running.push(server);
    }
    record(&mut bench, printed)
}

/// Keeps the figures also where they miss their aim.
fn record(bench: &mut Command, printed: &mut String) -> Result<()> {
    let status = follow(bench, |line| printed.extend([line, "\n"]))?;
    success(bench, status)
}

/// Two runs that differ only in the number of renewals; start-up and exit cancel out.
fn renewal() -> Result<()> {
    const RENEWALS: u64 = 100_000;
    const AIM: u64 = 1_000;
    let example = ["build", "--release", "--quiet", "--locked", "--package", "tenure-core"];
    run(cargo(example).args(["--example", "renewals"]))?;
    let few = instructions(1)?;
    let many = instructions(1 + RENEWALS)?;
    let each = many.saturating_sub(few) / RENEWALS;
    println!("{each} instructions for one renewal (aim: under {AIM})");
    if each >= AIM {
        bail!("{each} instructions for one renewal; the aim is under {AIM}");
    }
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
