//! The fuzz targets. The ordinary test run only replays what they found: see tests/verification/fuzz-replay.

use std::{
    fs::{self, File},
    path::PathBuf,
    process::Command,
};

use anyhow::{Context as _, Result, bail};

use crate::{
    cpu_time, figures,
    fuzz_log::{self, Run},
    report::{self, Report},
    setup,
    shell::{command, root, run, success, target},
};

const TARGETS: [&str; 22] = [
    "lease",
    "quorum",
    "election",
    "fence",
    "config",
    "resp",
    "redis_conversation",
    "redis_client",
    "snapshot",
    "address",
    "json",
    "etcd_gateway",
    "azure_blob",
    "record",
    "sql",
    "zookeeper",
    "readers",
    "period",
    "time_limit",
    "role",
    "detach",
    "ticket",
];

/// Five minutes for each target.
pub(crate) const SOAK_SECONDS: u64 = 300 * TARGETS.len() as u64;

/// What a target may keep in the repository.
const CORPUS: usize = 40;
const CORPUS_BYTES: u64 = 100_000;

/// `--seconds N [TARGET]`, or `--minimise [TARGET]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    match *args {
        ["--seconds", seconds] => {
            let seconds = seconds.parse()?;
            report::of(|report| steps(report, seconds))
        }
        ["--seconds", seconds, target] => {
            let seconds = seconds.parse()?;
            report::of(|report| step(report, target, seconds))
        }
        ["--minimise"] => report::of(|report| {
            for target in TARGETS {
                report.step(&format!("fuzz: the corpus of {target}"), || merge(target));
            }
        }),
        ["--minimise", target] if TARGETS.contains(&target) => merge(target),
        _ => bail!("say `fuzz --seconds N [TARGET]` or `fuzz --minimise [TARGET]`"),
    }
}

/// Runs the targets, each for its share of `seconds`. An input that fails is kept among those that
/// the tests replay.
pub(crate) fn steps(report: &mut Report, seconds: u64) {
    for target in TARGETS {
        step(report, target, seconds.div_ceil(TARGETS.len() as u64));
    }
}

fn step(report: &mut Report, target: &str, seconds: u64) {
    report.step(&format!("fuzz: {target}, {seconds} s"), || fuzz(target, seconds));
}

fn fuzz(target: &str, seconds: u64) -> Result<()> {
    if !TARGETS.contains(&target) {
        bail!("no such target; there are {}", TARGETS.join(", "));
    }
    let log = folder().join(format!("{target}.log"));
    let crashes = root().join("fuzz/crashes").join(target);
    for needed in [&corpus(target), &found(target), &crashes] {
        fs::create_dir_all(needed)?;
    }
    let origin = figures::origin()?;
    build(target)?;
    let mut fuzz = Command::new(program(target));
    fuzz.arg(found(target)).arg(corpus(target)).arg(longest_input(target));
    fuzz.arg(format!("-max_total_time={seconds}")).arg("-print_final_stats=1");
    fuzz.arg(format!("-artifact_prefix={}/", crashes.display()));
    let mut fuzzer = fuzz.stderr(File::create(&log)?).spawn()?;
    let cpu_seconds = cpu_time::at_exit(&fuzzer).unwrap_or_default().as_secs();
    let status = fuzzer.wait()?;
    let log = fs::read(&log)?;
    let log = String::from_utf8_lossy(&log);
    if !status.success() {
        let last = log.lines().rev().take(40).collect::<Vec<_>>();
        for line in last.into_iter().rev() {
            eprintln!("{line}");
        }
        success(&fuzz, status)?;
    }
    let executions =
        log.lines().find_map(|line| line.strip_prefix("stat::number_of_executed_units:"));
    let executions = executions.context("libFuzzer printed no figures")?.trim().parse()?;
    println!("{target}: {executions} executions");
    fuzz_log::record(target, Run { executions, seconds, cpu_seconds, origin })
}

/// Puts the best of what was found in the place of the committed corpus.
fn merge(target: &str) -> Result<()> {
    let merged = folder().join("merged").join(target);
    if merged.exists() {
        fs::remove_dir_all(&merged)?;
    }
    fs::create_dir_all(&merged)?;
    fs::create_dir_all(found(target))?;
    fs::create_dir_all(corpus(target))?;
    build(target)?;
    let mut merge = Command::new(program(target));
    merge.args(["-set_cover_merge=1", longest_input(target)]).arg(&merged);
    merge.arg(found(target)).arg(corpus(target));
    let status =
        merge.stderr(File::create(folder().join(format!("{target}.merge.log")))?).status()?;
    success(&merge, status)?;

    let mut inputs: Vec<(u64, PathBuf)> = Vec::new();
    for input in fs::read_dir(&merged)? {
        let input = input?;
        inputs.push((input.metadata()?.len(), input.path()));
    }
    if inputs.is_empty() {
        bail!("nothing was found yet: run `cargo xtask fuzz --seconds N {target}` first");
    }
    inputs.sort();
    fs::remove_dir_all(corpus(target))?;
    fs::create_dir_all(corpus(target))?;
    // Of every size some, the long ones only as far as there is room.
    let every = inputs.len().div_ceil(CORPUS);
    let mut room = CORPUS_BYTES;
    for (size, input) in inputs.into_iter().step_by(every) {
        let Some(left) = room.checked_sub(size) else { break };
        room = left;
        let name = input.file_name().context("an input has a name")?;
        fs::copy(&input, corpus(target).join(name))?;
    }
    Ok(())
}

/// Without a sanitiser: nothing here is `unsafe`, and what else they find costs half the speed.
fn build(name: &str) -> Result<()> {
    let mut fuzz = command(setup::CARGO_FUZZ.program()?);
    fuzz.args(["build", "--fuzz-dir", "fuzz", "--sanitizer", "none", name]);
    // Tracing comparisons takes two thirds of this target's time, and its corpus has valid lists.
    if name == "readers" {
        fuzz.arg("--no-trace-compares");
    }
    // libFuzzer's instrumentation is unstable; a released compiler takes it only when told so.
    run(fuzz.env("RUSTC_BOOTSTRAP", "1").env("CARGO_TARGET_DIR", folder()))
}

fn program(name: &str) -> PathBuf {
    let host = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    folder().join(host).join("release").join(name)
}

/// Longer inputs find nothing that shorter ones do not, and take longer.
fn longest_input(target: &str) -> &'static str {
    match target {
        "lease" | "quorum" | "election" | "etcd_gateway" => "-max_len=2048",
        "config" | "period" | "role" => "-max_len=128",
        _ => "-max_len=512",
    }
}

fn folder() -> PathBuf {
    target().join("fuzz")
}

fn corpus(target: &str) -> PathBuf {
    root().join("fuzz/corpus").join(target)
}

/// What runs on this machine found, of which [`merge`] keeps the best.
fn found(target: &str) -> PathBuf {
    folder().join("found").join(target)
}
