//! The two benchmark pages. The page of details has the figures of each benchmark and the tables of
//! `budgets.tsv`, and the summary is taken from it.

use std::fs;

use anyhow::{Result, ensure};

use super::{
    budget_tables,
    markers::{replace, split},
    summary,
};
use crate::{budgets::table, shell::root};

const DETAILS: &str = "docs/benchmark-details.md";
const SUMMARY: &str = "docs/benchmarks.md";

/// The marker of the line that says where the tables without such a line were measured.
const ORIGIN: &str = "origin";

/// How a line begins that says where figures were measured.
pub(super) const MEASURED: &str = "*Measured";

/// Replaces the figures of one benchmark, and updates the summary.
pub(super) fn write(name: &str, figures: &str) -> Result<()> {
    write_both(&replace(&read(DETAILS)?, name, figures)?)
}

/// Replaces the tables that are taken from `budgets.tsv`, and updates the summary.
pub(crate) fn write_budgets() -> Result<()> {
    write_both(&with_budgets(&read(DETAILS)?)?)
}

/// Fails if a table differs from `budgets.tsv`.
pub(crate) fn budgets_are_current() -> Result<()> {
    let details = read(DETAILS)?;
    ensure!(
        details == with_budgets(&details)?,
        "{DETAILS} differs from {}; `cargo xtask budgets --update` rewrites both",
        table::FILE
    );
    Ok(())
}

/// Records `origin` as that of a complete run of `benchmarks`, which is about to start.
pub(super) fn write_origin(origin: &str, benchmarks: &[&str]) -> Result<()> {
    write_both(&with_origin(&read(DETAILS)?, origin, benchmarks)?)
}

/// Returns whether the page's origin names this commit and this machine.
pub(super) fn has_origin(commit_and_machine: &str) -> Result<bool> {
    let details = read(DETAILS)?;
    let [_, origin, _] = split(&details, ORIGIN)?;
    Ok(origin.contains(commit_and_machine))
}

/// Fails if the summary differs from the tables.
pub(crate) fn summary_is_current() -> Result<()> {
    let page = read(SUMMARY)?;
    let expected = summary::updated(&page, &read(DETAILS)?)?;

    let is_missing = |line: &&str| !page.lines().any(|present| present == *line);
    let missing: Vec<_> = expected.lines().filter(is_missing).collect();
    ensure!(
        page == expected,
        "{SUMMARY} differs from {DETAILS}. It lacks:\n{}",
        missing.join("\n")
    );
    Ok(())
}

fn read(page: &str) -> Result<String> {
    Ok(fs::read_to_string(root().join(page))?)
}

/// Writes the page of details and its summary, or neither if a figure of the summary is missing.
fn write_both(details: &str) -> Result<()> {
    let summary = summary::updated(&read(SUMMARY)?, details)?;
    fs::write(root().join(DETAILS), details)?;
    Ok(fs::write(root().join(SUMMARY), summary)?)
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
    let mut rows = table::read()?;
    rows.retain(|row| row.unit != table::WORDS);
    for (group, figures) in budget_tables::of(&rows) {
        page = replace(&page, &format!("budgets: {group}"), &figures)?;
    }
    Ok(page)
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
