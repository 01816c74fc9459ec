//! Counts the round trips to the store between the start of `tenure run` and the start of its job.
//! The command's tests print the counts, and this module puts them in a table.

use std::{env, fmt::Write as _};

use anyhow::{Context as _, Result};

use crate::shell::{self, cargo_test, follow, success};

/// The name that the test prints, and the row's title.
const ROWS: [(&str, &str); 6] = [
    ("postgres-plain", "PostgreSQL, lease table, without TLS or a password"),
    ("postgres-lease", "PostgreSQL, lease table"),
    ("postgres-advisory", "PostgreSQL, advisory lock"),
    ("pgbouncer", "PostgreSQL, advisory lock, behind PgBouncer"),
    ("mariadb-lease", "MariaDB, lease table"),
    ("mariadb-get-lock", "MariaDB, `GET_LOCK`"),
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
    success(&tests, status)?;

    let mut table = String::from("| store | name held before | new name |\n|---|---|---|\n");
    for (name, title) in ROWS {
        let start = format!("round trips of {name}: ");
        let counts = lines.iter().find_map(|line| line.strip_prefix(&start)?.split_once(' '));

        // The counts are for a name that is new to the store, and for a name that was held before.
        let (new, again) = counts.with_context(|| format!("no count for {name}"))?;
        writeln!(table, "| {title} | {again} | {new} |")?;
    }
    *figures = table;
    Ok(())
}
