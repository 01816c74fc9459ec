//! The benchmark page: the figures of each benchmark, the tables of `budgets.tsv`, and the summary
//! that is taken from both.

use std::{fmt::Write as _, fs};

use anyhow::{Context as _, Result, ensure};

use super::budget_tables;
use crate::{budgets::table, shell::root};

const PAGE: &str = "docs/benchmarks.md";

/// The marker of the line that says where the tables without such a line were measured.
const ORIGIN: &str = "origin";

/// How a line begins that says where figures were measured.
pub(super) const MEASURED: &str = "*Measured";

/// A row of the summary. Its figure is a cell of a table.
struct Headline {
    /// What is measured. It links to the section.
    title: &'static str,
    benchmark: &'static str,
    /// The first cells of the row.
    row: &'static str,
    column: &'static str,
    /// What follows the figure.
    unit: &'static str,
}

const HEADLINES: &[Headline] = &[
    Headline {
        title: "Acquire and release on Redis, in Rust",
        benchmark: "pairs",
        row: "multi-thread, in a task | `tenure::connect`",
        column: "of rslock",
        unit: "times rslock's rate",
    },
    Headline {
        title: "The same with `tenure-lite`",
        benchmark: "pairs",
        row: "multi-thread, in a task | `tenure-lite`",
        column: "of rslock",
        unit: "times rslock's rate",
    },
    Headline {
        title: "The same in Python, as `with store.lock(…)`",
        benchmark: "python",
        row: "Pairs/s with a new lock for each block, of redis-py's",
        column: "measured",
        unit: "times redis-py's rate",
    },
    Headline {
        title: "The same in asyncio, with a reused lock",
        benchmark: "python",
        row: "Pairs/s in asyncio, of redis-py's",
        column: "measured",
        unit: "times redis-py's rate",
    },
    Headline {
        title: "The same in JavaScript",
        benchmark: "javascript",
        row: "Tenure, built-in client",
        column: "of the faster peer",
        unit: "times the rate of redis-semaphore or redlock, whichever is faster",
    },
    Headline {
        title: "Acquire and release in Rust, with 0.4 ms of delay",
        benchmark: "pairs",
        row: "the same, with 0.4 ms of delay | `tenure::connect`",
        column: "of rslock",
        unit: "times rslock's rate",
    },
    Headline {
        title: "One lock among eight clients, on Redis",
        benchmark: "contended",
        row: "Tenure, Redis, polling and wake-ups",
        column: "hand-offs/s",
        unit: "hand-offs a second",
    },
    Headline {
        title: "The same on PostgreSQL",
        benchmark: "contended",
        row: "Tenure, Postgres, lease table",
        column: "hand-offs/s",
        unit: "hand-offs a second",
    },
    Headline {
        title: "32 clients on PostgreSQL, beside 32 that wait for other locks",
        benchmark: "fleet",
        row: "PostgreSQL | 32 | 32",
        column: "of the bare lock",
        unit: "times a plain upsert's rate",
    },
    Headline {
        title: "PostgreSQL's CPU time, beside 80 idle clients that once waited",
        benchmark: "fleet",
        row: "PostgreSQL | 80",
        column: "ratio",
        unit: "times that without them",
    },
    Headline {
        title: "A semaphore on Redis, among eight clients",
        benchmark: "sharing",
        row: "Semaphore, times redis-semaphore's rate",
        column: "measured",
        unit: "times redis-semaphore's rate",
    },
    Headline {
        title: "A semaphore on Redis, among 10,000 tasks",
        benchmark: "crowd",
        row: "10000 | 50 | Tenure",
        column: "requests a grant",
        unit: "requests a grant",
    },
    Headline {
        title: "Memory, with a million leases",
        benchmark: "leases",
        row: "1000000",
        column: "bytes each",
        unit: "bytes a lease",
    },
    Headline {
        title: "`tenure run NAME -- true` on Redis",
        benchmark: "command",
        row: "`tenure run NAME -- true`, Redis",
        column: "times flock's",
        unit: "times the time of `flock`",
    },
    Headline {
        title: "A Cloudflare Worker with a Durable Object",
        benchmark: "budgets: Example",
        row: "A Worker with a Durable Object",
        column: "KiB, gzipped",
        unit: "KiB, gzipped",
    },
    Headline {
        title: "A lock of `tenure-embassy` on a Cortex-M3",
        benchmark: "budgets: Firmware",
        row: "Tenure's own share with `run`",
        column: "KiB of flash",
        unit: "KiB of flash",
    },
];

/// Replaces the figures of one benchmark, and updates the summary.
pub(super) fn write(name: &str, figures: &str) -> Result<()> {
    let path = root().join(PAGE);
    let page = replace(&fs::read_to_string(&path)?, name, figures)?;
    Ok(fs::write(path, with_summary(&page)?)?)
}

/// Replaces the tables that are taken from `budgets.tsv`, and updates the summary.
pub(crate) fn write_budgets() -> Result<()> {
    let path = root().join(PAGE);
    let page = with_budgets(&fs::read_to_string(&path)?)?;
    Ok(fs::write(path, with_summary(&page)?)?)
}

/// Fails if a table differs from `budgets.tsv`.
pub(crate) fn budgets_are_current() -> Result<()> {
    let page = fs::read_to_string(root().join(PAGE))?;
    ensure!(
        page == with_budgets(&page)?,
        "{PAGE} differs from {}; `cargo xtask budgets --update` rewrites both",
        table::FILE
    );
    Ok(())
}

/// Records `origin` as that of a complete run of `benchmarks`, which is about to start.
pub(super) fn write_origin(origin: &str, benchmarks: &[&str]) -> Result<()> {
    let path = root().join(PAGE);
    let page = with_origin(&fs::read_to_string(&path)?, origin, benchmarks)?;
    Ok(fs::write(path, page)?)
}

/// Returns whether the page's origin names this commit and this machine.
pub(super) fn has_origin(commit_and_machine: &str) -> Result<bool> {
    let page = fs::read_to_string(root().join(PAGE))?;
    let [_, origin, _] = split(&page, ORIGIN)?;
    Ok(origin.contains(commit_and_machine))
}

/// Fails if the summary differs from the tables.
pub(crate) fn summary_is_current() -> Result<()> {
    let page = fs::read_to_string(root().join(PAGE))?;
    let expected = with_summary(&page)?;
    let [_, summary, _] = split(&expected, "summary")?;
    ensure!(page == expected, "the summary of {PAGE} must be:{summary}");
    Ok(())
}

/// Replaces the page's origin, and moves the old one below each table that relied on it. Otherwise,
/// if a benchmark fails or the run is interrupted, old figures would appear under the new commit.
fn with_origin(page: &str, origin: &str, benchmarks: &[&str]) -> Result<String> {
    let [_, old_origin, _] = split(page, ORIGIN)?;
    let old_origin = old_origin.trim();

    let mut updated = replace(page, ORIGIN, origin)?;
    for name in benchmarks {
        let [_, figures, _] = split(page, name)?;
        if !figures.contains(MEASURED) {
            updated = replace(&updated, name, &format!("{}\n\n{old_origin}", figures.trim()))?;
        }
    }
    Ok(updated)
}

fn with_budgets(page: &str) -> Result<String> {
    let mut page = page.to_owned();
    for (group, figures) in budget_tables::of(&table::read()?) {
        page = replace(&page, &format!("budgets: {group}"), &figures)?;
    }
    Ok(page)
}

fn with_summary(page: &str) -> Result<String> {
    let mut table = String::from("| Benchmark | Result |\n|---|---|\n");
    for Headline { title, benchmark, row, column, unit } in HEADLINES {
        let [before, figures, _] = split(page, benchmark)?;
        let heading = before.lines().rev().find_map(|line| line.strip_prefix("## "));
        let anchor = heading.context("no heading")?.to_lowercase().replace(' ', "-");
        let figure = cell(figures, row, column)
            .with_context(|| format!("{benchmark} has no \"{column}\" for \"{row}\""))?;
        writeln!(table, "| [{title}](#{anchor}) | {figure} {unit} |")?;
    }
    replace(page, "summary", &table)
}

fn cell<'a>(tables: &'a str, row: &str, column: &str) -> Option<&'a str> {
    let start = format!("| {row} |");
    tables.split("\n\n").find_map(|table| {
        let index = table.lines().next()?.split('|').position(|name| name.trim() == column)?;
        Some(table.lines().find(|line| line.starts_with(&start))?.split('|').nth(index)?.trim())
    })
}

fn replace(page: &str, name: &str, figures: &str) -> Result<String> {
    let [before, _, after] = split(page, name)?;
    Ok(format!("{before}<!-- {name} -->\n\n{}\n\n<!-- end -->{after}", figures.trim_end()))
}

/// Returns what is before, between and after the markers of `name`.
fn split<'a>(page: &'a str, name: &str) -> Result<[&'a str; 3]> {
    let start = format!("<!-- {name} -->");
    let (before, rest) = page.split_once(&start).with_context(|| format!("no {start}"))?;
    let (between, after) = rest.split_once("<!-- end -->").context("no <!-- end -->")?;
    Ok([before, between, after])
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "*Measured at aaaa.*";
    const APART: &str = "*Measured at bbbb.*";
    const NEW: &str = "*Measured at cccc.*";

    fn section(name: &str, text: &str) -> String {
        format!("<!-- {name} -->\n\n{text}\n\n<!-- end -->\n\n")
    }

    #[test]
    fn tables_keep_their_commit_until_the_new_run_replaces_them() {
        let apart = section("names", &format!("| 2 |\n\n{APART}"));
        let before = [section(ORIGIN, OLD), section("pairs", "| 1 |"), apart.clone()];

        let page = with_origin(&before.concat(), NEW, &["pairs", "names"]).unwrap();

        let after = [section(ORIGIN, NEW), section("pairs", &format!("| 1 |\n\n{OLD}")), apart];
        assert_eq!(page, after.concat());
    }
}
