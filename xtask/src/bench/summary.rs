//! The summary of the benchmarks. Each of its figures is a cell of a table on the page of details.

use std::fmt::Write as _;

use anyhow::{Context as _, Result};

use super::markers::{replace, split};

/// The page of details, relative to the summary.
const DETAILS_LINK: &str = "benchmark-details.md";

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

/// Each table's marker, and its rows.
const TABLES: [(&str, &[Headline]); 5] = [
    ("summary: free", FREE),
    ("summary: busy", BUSY),
    ("summary: contended", CONTENDED),
    ("summary: fleet", FLEET),
    ("summary: size", SIZE),
];

const FREE: &[Headline] = &[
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
        title: "The same in Python, with a reused lock",
        benchmark: "python",
        row: "One lock",
        column: "on loopback",
        unit: "times redis-py's rate",
    },
    Headline {
        title: "The same as `with store.lock(…)`",
        benchmark: "python",
        row: "A new lock for each block",
        column: "on loopback",
        unit: "times redis-py's rate",
    },
    Headline {
        title: "The same in asyncio, with a reused lock",
        benchmark: "python",
        row: "One lock, in asyncio",
        column: "on loopback",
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
];

const BUSY: &[Headline] = &[
    Headline {
        title: "640 tasks in Rust, on Redis",
        benchmark: "names",
        row: "`tenure` on Redis | 640 | none",
        column: "ratio",
        unit: "times rslock's rate",
    },
    Headline {
        title: "64 tasks in Rust, on PostgreSQL",
        benchmark: "names",
        row: "`tenure` on PostgreSQL | 64 | none",
        column: "ratio",
        unit: "times a plain upsert's rate",
    },
    Headline {
        title: "64 tasks in Node, on Redis",
        benchmark: "javascript-busy",
        row: "Redis, 64 tasks on distinct locks",
        column: "of the peer",
        unit: "times redis-semaphore's rate",
    },
    Headline {
        title: "64 tasks in Node, on PostgreSQL",
        benchmark: "javascript-busy",
        row: "PostgreSQL, 64 tasks on distinct locks",
        column: "of the peer",
        unit: "times a plain upsert's rate",
    },
];

const CONTENDED: &[Headline] = &[
    Headline {
        title: "One lock among eight clients, on Redis",
        benchmark: "contended",
        row: "Tenure, Redis, polling and wake-ups",
        column: "hand-offs/s",
        unit: "hand-offs a second",
    },
    Headline {
        title: "The same with redis-py's `Lock`",
        benchmark: "contended",
        row: "redis-py `Lock`",
        column: "hand-offs/s",
        unit: "hand-offs a second",
    },
    Headline {
        title: "The same with npm redlock",
        benchmark: "contended",
        row: "npm redlock",
        column: "hand-offs/s",
        unit: "hand-offs a second",
    },
    Headline {
        title: "One lock among eight clients, in PostgreSQL's lease table",
        benchmark: "contended",
        row: "Tenure, Postgres, lease table",
        column: "hand-offs/s",
        unit: "hand-offs a second",
    },
    Headline {
        title: "The same with a plain `pg_advisory_lock`, from psycopg",
        benchmark: "contended",
        row: "psycopg `pg_advisory_lock`, no token",
        column: "hand-offs/s",
        unit: "hand-offs a second",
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
];

const FLEET: &[Headline] = &[
    Headline {
        title: "32 Rust clients on Redis, beside 32 that wait for other locks",
        benchmark: "fleet",
        row: "Redis | 32 | 32",
        column: "of the rate without waiters",
        unit: "times their rate without waiters",
    },
    Headline {
        title: "The same in Node",
        benchmark: "javascript-fleet",
        row: "32",
        column: "of the rate without waiters",
        unit: "times their rate without waiters",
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
];

const SIZE: &[Headline] = &[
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
        title: "A new Node process, until its first lock has ended",
        benchmark: "javascript-start",
        row: "`tenure`, with `require`",
        column: "of the peer's time",
        unit: "times the time of redis-semaphore with ioredis",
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

/// Returns the page `summary`, with the figures that the page `details` has.
pub(super) fn updated(summary: &str, details: &str) -> Result<String> {
    let mut summary = summary.to_owned();
    for (marker, headlines) in TABLES {
        summary = replace(&summary, marker, &table(headlines, details)?)?;
    }
    Ok(summary)
}

fn table(headlines: &[Headline], details: &str) -> Result<String> {
    let mut table = String::from("| Benchmark | Result |\n|---|---|\n");
    for Headline { title, benchmark, row, column, unit } in headlines {
        let [before, figures, _] = split(details, benchmark)?;
        let heading = before.lines().rev().find_map(|line| line.strip_prefix("## "));
        let anchor = heading.context("no heading")?.to_lowercase().replace(' ', "-");
        let figure = cell(figures, row, column)
            .with_context(|| format!("{benchmark} has no \"{column}\" for \"{row}\""))?;
        writeln!(table, "| [{title}]({DETAILS_LINK}#{anchor}) | {figure} {unit} |")?;
    }
    Ok(table)
}

fn cell<'a>(tables: &'a str, row: &str, column: &str) -> Option<&'a str> {
    let start = format!("| {row} |");
    tables.split("\n\n").find_map(|table| {
        let index = table.lines().next()?.split('|').position(|name| name.trim() == column)?;
        Some(table.lines().find(|line| line.starts_with(&start))?.split('|').nth(index)?.trim())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_its_cell_and_links_to_its_section() {
        let details = "## Many names\n\n<!-- names -->\n\n\
                       | tasks | ratio |\n|---|---|\n| 1 | 0.4 |\n| 16 | 0.5 |\n\n<!-- end -->";
        let headline = Headline {
            title: "Tasks",
            benchmark: "names",
            row: "16",
            column: "ratio",
            unit: "times",
        };

        let table = table(&[headline], details).unwrap();

        assert!(table.ends_with("| [Tasks](benchmark-details.md#many-names) | 0.5 times |\n"));
    }
}
