//! The round trips from the start of `tenure run` to its job, as the command's tests count them.

use std::{env, fmt::Write as _};

use anyhow::{Context as _, Result, ensure};

use crate::shell::{self, cargo_test, follow, success};

/// The name that the test prints, the row's title, and the aim for a new lock name.
const ROWS: [(&str, &str, u32); 6] = [
    ("postgres-plain", "PostgreSQL, lease table, without TLS or a password", 7),
    ("postgres-lease", "PostgreSQL, lease table", 12),
    ("postgres-advisory", "PostgreSQL, advisory lock", 15),
    ("pgbouncer", "PostgreSQL, advisory lock, behind PgBouncer", 25),
    ("mariadb-lease", "MariaDB, lease table", 12),
    ("mariadb-get-lock", "MariaDB, `GET_LOCK`", 18),
];

pub(super) fn count(figures: &mut String) -> Result<()> {
    // The tests run the command that this variable names.
    if env::var_os("TENURE").is_none() {
        shell::build(&["tenure"])?;
    }
    let mut tests = cargo_test(&shell::selection(&["--package=tenure-cli-tests".into()]));
    tests.args(["--test=command", "--", "--show-output", "round_trips::"]);
    let mut lines = Vec::new();
    let status = follow(&mut tests, |line| lines.push(line.to_owned()))?;

    let mut table =
        String::from("| store | name held before | new name | aim |\n|---|---|---|---|\n");
    let mut missed = Vec::new();
    for (name, title, aim) in ROWS {
        let start = format!("round trips of {name}: ");
        let counts = lines.iter().find_map(|line| line.strip_prefix(&start)?.split_once(' '));
        let (new, again) = counts.with_context(|| format!("no count for {name}"))?;
        let is_met = new.parse::<u32>()? <= aim;
        missed.extend((!is_met).then_some(title));
        let verdict = if is_met { "met" } else { "**missed**" };
        writeln!(table, "| {title} | {again} | {new} | {aim}: {verdict} |")?;
    }
    *figures = table;
    ensure!(missed.is_empty(), "more round trips than the aim: {}", missed.join("; "));
    success(&tests, status)
}
