//! Measures the costs that do not depend on time, and checks them against `budgets.tsv`.

mod bundles;
mod compare;
mod counts;
mod flash;
pub(crate) mod table;
mod tools;
mod words;

use anyhow::{Result, bail};

use self::table::{FILE, Row};
use crate::{
    bench::page,
    python,
    report::{self, Report},
    setup, shell, wasm,
};

const UPDATE: &str = "cargo xtask budgets --update";
const UPDATE_WORDS: &str = "cargo xtask budgets --update words";

/// The rows that one function measures.
struct Part {
    name: &'static str,
    groups: &'static [&'static str],
    measure: fn() -> Result<Vec<Row>>,
    /// The command that rewrites the rows.
    update: &'static str,
}

const COUNTS: Part =
    Part { name: "counts", groups: &counts::GROUPS, measure: counts::measure, update: UPDATE };
const BUNDLES: Part =
    Part { name: "bundles", groups: &bundles::GROUPS, measure: bundles::measure, update: UPDATE };
const FLASH: Part =
    Part { name: "flash", groups: &[flash::GROUP], measure: flash::measure, update: UPDATE };
const WORDS: Part =
    Part { name: "words", groups: &[words::GROUP], measure: words::measure, update: UPDATE_WORDS };

/// Runs `cargo xtask budgets`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    let steps = match args {
        [] => check_steps,
        ["--update"] => update_steps,
        ["--update", "words"] => return report::of(|report| update(report, &WORDS)),
        _ => bail!("the usage is budgets [--update [words]]"),
    };
    setup::require("budgets")?;
    report::of(steps)
}

/// Checks the counts and the bundles of the clients and packages as they were last built.
pub(crate) fn check_built(report: &mut Report) {
    check(report, &COUNTS);
    check(report, &BUNDLES);
}

/// Checks the rows of flash. CI leaves them out, because it builds no firmware.
pub(crate) fn check_flash(report: &mut Report) {
    check(report, &FLASH);
}

/// Checks the manual's words, which needs no build.
pub(crate) fn check_words(report: &mut Report) {
    check(report, &WORDS);
}

fn check_steps(report: &mut Report) {
    check_words(report);
    if report.passes(build_clients) {
        check_built(report);
    }
}

fn update_steps(report: &mut Report) {
    update(report, &WORDS);
    if report.passes(build_clients) {
        update(report, &COUNTS);
        update(report, &BUNDLES);
    }
    match setup::require("embedded") {
        Ok(()) => update(report, &FLASH),
        Err(_) => report.skipped(
            "the flash, whose rows are kept",
            "`cargo xtask setup embedded` installs what is missing",
        ),
    }
}

fn build_clients(report: &mut Report) {
    report.step("budgets: build the Rust client", || shell::build(&[counts::RUST_CLIENT]));
    report.step("budgets: build the npm package", wasm::package);
    python::build(report);
}

fn check(report: &mut Report, part: &Part) {
    let mut other_tools = Vec::new();
    report.step(&format!("budgets: {}", part.name), || {
        let mut budgets = table::read()?;
        budgets.retain(|row| part.groups.contains(&&*row.group));
        let comparison = compare::compare(&(part.measure)()?, &budgets);
        other_tools.extend(comparison.other_tools);

        if !comparison.failures.is_empty() {
            let rows = comparison.failures.join("\n");
            let update = part.update;
            bail!("{rows}\nIf that is intended, run `{update}`, and commit {FILE} with the cause.");
        }
        Ok(())
    });

    for tools in other_tools {
        let advice = format!("Run `{UPDATE}` on unchanged code, in a commit of its own.");
        report.note(&format!("other tools: {}", part.name), &format!("{tools}\n{advice}"));
    }
}

/// Rewrites the rows of `part`, and the benchmark page's tables. If it cannot be measured, its rows
/// are kept.
fn update(report: &mut Report, part: &Part) {
    report.step(&format!("budgets: update the {}", part.name), || {
        let old = table::read()?;
        table::write(&replaced(old, part, (part.measure)()?))?;
        page::write_budgets()
    });
}

/// Returns `rows` with `measured` in the place of the rows of `part`.
fn replaced(mut rows: Vec<Row>, part: &Part, measured: Vec<Row>) -> Vec<Row> {
    let is_replaced = |row: &Row| part.groups.contains(&&*row.group);
    let place = rows.iter().position(is_replaced).unwrap_or(rows.len());
    rows.retain(|row| !is_replaced(row));
    rows.splice(place..place, measured);
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_keeps_the_other_parts_and_the_order() {
        let row = |group, subject| Row::count(group, subject, "units", 1);
        let count = row(COUNTS.groups[0], "kept");
        let flash = row(FLASH.groups[0], "kept");
        let old = vec![count.clone(), row(BUNDLES.groups[0], "gone"), flash.clone()];

        let new = row(BUNDLES.groups[1], "new");
        assert_eq!(replaced(old, &BUNDLES, vec![new.clone()]), [count, new, flash]);
    }
}
