//! Runs the same benchmarks on the released commit and on this one, in turns.

use std::{fmt::Write as _, fs, path::Path};

use anyhow::{Context as _, Result};

use crate::{
    compat::released_source,
    servers,
    shell::{cargo, command, root, run, target},
};

/// The release that the current code is compared with.
const RELEASED: &str = "09fa933";

const ROUNDS: usize = 3;

/// What is measured, the server, and the program with its arguments.
const CASES: [(&str, &str, &[&str]); 3] = [
    ("Redis, of the raw client's rate", "redis", &["tenure-bench"]),
    ("PostgreSQL, acquires/s, 256 in flight", "postgres", &["acquires", "256", "2"]),
    ("PostgreSQL, acquires/s, 1 in flight", "postgres", &["acquires", "1", "1"]),
];

pub(super) fn compare(figures: &mut String) -> Result<()> {
    let folders = [target().join(RELEASED), target()];
    let build = ["build", "--release", "--quiet", "--package=tenure-bench"];
    let build = || cargo(build.into_iter().chain(["--bin=tenure-bench", "--bin=acquires"]));
    if !folders[0].join("release/acquires").exists() {
        let (source, acquires) = (released_source(RELEASED)?, "bench/src/bin/acquires.rs");
        fs::copy(root().join(acquires), source.path().join(acquires))?;
        run(build().current_dir(source.path()).env("CARGO_TARGET_DIR", &folders[0]))?;
    }
    run(build().arg("--features=rslock"))?;
    writeln!(figures, "| | | {RELEASED} | now | ratio |\n|---|---|---|---|---|")?;
    for (label, server, program) in CASES {
        let (_server, url) = servers::start(server)?;
        let mut rounds = [Vec::new(), Vec::new()];
        // Each goes first in turn, so that a machine that slows down favours neither.
        for side in [0, 1, 1, 0].into_iter().cycle().take(2 * ROUNDS) {
            rounds[side].push(measure(&folders[side], program, &url)?);
        }
        for (row, (name, _)) in rounds[0][0].iter().enumerate() {
            let (old, new) = (median(&rounds[0], row)?, median(&rounds[1], row)?);
            writeln!(figures, "| {label} | {name} | {old} | {new} | {:.2} |", new / old)?;
        }
    }
    print!("{figures}");
    Ok(())
}

/// The figures of one run, each with the name of its row.
type Rows = Vec<(String, f64)>;

fn measure(folder: &Path, program: &[&str], url: &str) -> Result<Rows> {
    let mut bench = command(folder.join("release").join(program[0]));
    // A program also fails when it misses its own aim, so only its output counts.
    let printed = bench.args(&program[1..]).env("TENURE_STORE", url).output()?.stdout;
    Ok(String::from_utf8(printed)?.lines().filter_map(row).collect())
}

/// Reads the ratio from a row of `tenure-bench`, or the rate from one of `acquires`.
fn row(line: &str) -> Option<(String, f64)> {
    let (name, figure) = match line.split('|').collect::<Vec<_>>()[..] {
        [_, name, _, _, ratio, _, _] => (name, ratio),
        _ => line.rsplit_once(' ')?,
    };
    Some((name.trim().to_owned(), figure.trim().parse().ok()?))
}

fn median(rounds: &[Rows], row: usize) -> Result<f64> {
    let figures = rounds.iter().map(|rows| rows.get(row).map(|(_, figure)| *figure));
    let mut figures: Vec<_> = figures.collect::<Option<_>>().context("a round ended early")?;
    figures.sort_by(f64::total_cmp);
    Ok(figures[figures.len() / 2])
}
