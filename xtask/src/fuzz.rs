//! Runs the fuzz targets. The ordinary tests only replay the inputs that fuzzing has found; see
//! `tests/verification/fuzz-replay`.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, bail};

use crate::{
    cpu_time, figures,
    fuzz_log::{self, Run},
    report::{self, Report},
    setup,
    shell::{cargo, command, root, run, success, target},
};

const USAGE: &str = "usage: `fuzz --seconds N [TARGET] [--record]` or `fuzz --minimise [TARGET]`";

const TARGETS: [&str; 23] = [
    "lease",
    "quorum",
    "election",
    "fence",
    "fenced",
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

/// The maximum number of inputs in a target's committed corpus.
const CORPUS_INPUTS: usize = 40;
/// The maximum total size of those inputs.
const CORPUS_BYTES: u64 = 100_000;

/// How much of libFuzzer's log to print after a failure.
const LOG_LINES: usize = 40;

/// What `cargo xtask fuzz` was asked to do, with one target or all.
#[derive(Debug, PartialEq, Eq)]
enum Task<'a> {
    Fuzz { seconds: u64, target: Option<&'a str>, figures: Figures },
    Minimise { target: Option<&'a str> },
}

/// What becomes of a successful run's figures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Figures {
    Print,
    /// They also replace the target's row in `docs/figures/fuzz.txt`, which git tracks.
    Record,
}

/// Runs `cargo xtask fuzz`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    match parse(args)? {
        Task::Fuzz { seconds, target: None, figures } => {
            report::of(|report| fuzz_all(report, seconds, figures))
        }
        Task::Fuzz { seconds, target: Some(target), figures } => {
            report::of(|report| step(report, target, seconds, figures))
        }
        Task::Minimise { target: None } => report::of(|report| {
            for target in TARGETS {
                report.step(&format!("fuzz: the corpus of {target}"), || merge(target));
            }
        }),
        Task::Minimise { target: Some(target) } => merge(target),
    }
}

/// Runs each target for an equal share of `seconds`, and changes no tracked file. A failing input is
/// saved as a new file in `fuzz/crashes`, which the tests replay.
pub(crate) fn steps(report: &mut Report, seconds: u64) {
    fuzz_all(report, seconds, Figures::Print);
}

fn parse<'a>(args: &[&'a str]) -> Result<Task<'a>> {
    let figures = if args.contains(&"--record") { Figures::Record } else { Figures::Print };
    let args: Vec<_> = args.iter().copied().filter(|arg| *arg != "--record").collect();
    match args.as_slice() {
        ["--seconds", seconds, target @ ..] => {
            let seconds = seconds.parse().context(USAGE)?;
            Ok(Task::Fuzz { seconds, target: parse_target(target)?, figures })
        }
        ["--minimise", target @ ..] if figures == Figures::Print => {
            Ok(Task::Minimise { target: parse_target(target)? })
        }
        _ => bail!(USAGE),
    }
}

fn parse_target<'a>(args: &[&'a str]) -> Result<Option<&'a str>> {
    match *args {
        [] => Ok(None),
        [target] if TARGETS.contains(&target) => Ok(Some(target)),
        [_] => bail!("no such target; there are {}", TARGETS.join(", ")),
        _ => bail!(USAGE),
    }
}

fn fuzz_all(report: &mut Report, seconds: u64, figures: Figures) {
    for target in TARGETS {
        step(report, target, seconds.div_ceil(TARGETS.len() as u64), figures);
    }
}

fn step(report: &mut Report, target: &str, seconds: u64, figures: Figures) {
    report.step(&format!("fuzz: {target}, {seconds} s"), || {
        let run = fuzz(target, seconds)?;
        println!("{target}: {} executions", run.executions);
        match figures {
            Figures::Print => Ok(()),
            Figures::Record => fuzz_log::record(target, run),
        }
    });
}

fn fuzz(target: &str, seconds: u64) -> Result<Run> {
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
        let last = log.lines().rev().take(LOG_LINES).collect::<Vec<_>>();
        for line in last.into_iter().rev() {
            eprintln!("{line}");
        }
        success(&fuzz, status)?;
    }

    let executions =
        log.lines().find_map(|line| line.strip_prefix("stat::number_of_executed_units:"));
    let executions = executions.context("libFuzzer printed no figures")?.trim().parse()?;
    Ok(Run { executions, seconds, cpu_seconds, origin })
}

/// Replaces the committed corpus with a small selection from it and from the inputs found since.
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

    replace_corpus(target, &merged)
}

/// Copies a sample of the inputs in `merged` to the committed corpus, within its limits.
fn replace_corpus(target: &str, merged: &Path) -> Result<()> {
    let mut inputs: Vec<(u64, PathBuf)> = Vec::new();
    for input in fs::read_dir(merged)? {
        let input = input?;
        inputs.push((input.metadata()?.len(), input.path()));
    }
    if inputs.is_empty() {
        bail!("nothing was found yet: run `cargo xtask fuzz --seconds N {target}` first");
    }
    inputs.sort();

    fs::remove_dir_all(corpus(target))?;
    fs::create_dir_all(corpus(target))?;
    // Sample evenly across the sizes, from the shortest up, until the byte limit is reached.
    let stride = inputs.len().div_ceil(CORPUS_INPUTS);
    let mut bytes_left = CORPUS_BYTES;
    for (size, input) in inputs.into_iter().step_by(stride) {
        if size > bytes_left {
            break;
        }
        bytes_left -= size;
        let name = input.file_name().context("an input has no file name")?;
        fs::copy(&input, corpus(target).join(name))?;
    }
    Ok(())
}

/// Builds a target without a sanitiser. The fuzzed code has no `unsafe`, and a sanitiser would
/// halve the speed.
fn build(name: &str) -> Result<()> {
    let mut fuzz = command(setup::CARGO_FUZZ.program()?);
    lock_file_is_current()?;
    fuzz.args(["build", "--fuzz-dir", "fuzz", "--sanitizer", "none", name]);
    // Tracing comparisons takes two thirds of this target's time, and its corpus has valid lists.
    if name == "readers" {
        fuzz.arg("--no-trace-compares");
    }
    // libFuzzer's instrumentation is unstable, so a stable compiler needs `RUSTC_BOOTSTRAP`.
    run(fuzz.env("RUSTC_BOOTSTRAP", "1").env("CARGO_TARGET_DIR", folder()))
}

/// Fails if a build would rewrite `fuzz/Cargo.lock`. cargo-fuzz has no `--locked`.
fn lock_file_is_current() -> Result<()> {
    run(&mut cargo(["fetch", "--locked", "--manifest-path=fuzz/Cargo.toml"])).context(
        "if fuzz/Cargo.lock is out of date, run \
         `cargo update --workspace --manifest-path fuzz/Cargo.toml`",
    )
}

fn program(name: &str) -> PathBuf {
    let host = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    folder().join(host).join("release").join(name)
}

/// Returns the flag that limits an input's length. Longer inputs are slower and find nothing new.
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

/// Returns the folder of the inputs that were found on this machine. [`merge`] selects from them.
fn found(target: &str) -> PathBuf {
    folder().join("found").join(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_recorded_only_on_request() {
        let fuzz = |target, figures| Task::Fuzz { seconds: 9, target, figures };
        for (args, task) in [
            ("--seconds 9", fuzz(None, Figures::Print)),
            ("--seconds 9 lease", fuzz(Some("lease"), Figures::Print)),
            ("--seconds 9 --record", fuzz(None, Figures::Record)),
            ("--record --seconds 9 lease", fuzz(Some("lease"), Figures::Record)),
        ] {
            assert_eq!(parse(&args.split(' ').collect::<Vec<_>>()).unwrap(), task, "{args}");
        }
    }

    #[test]
    fn other_arguments_are_refused() {
        for args in ["--record", "--minimise --record", "--seconds", "--seconds 9 --recrod"] {
            assert!(parse(&args.split(' ').collect::<Vec<_>>()).is_err(), "{args}");
        }
    }
}
