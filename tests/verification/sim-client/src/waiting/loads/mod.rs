//! Runs the loads of `scenarios.tsv`, which the JavaScript client must serve too, and those of
//! [`mixed`].

mod expectation;
mod mixed;
mod table;

use super::{oracles, run::run};
use crate::report::Report;

/// Runs every load with one seed.
pub(crate) fn run_all(seed: u64, trace: bool) -> Report {
    let mut total = Report { trace: trace.then(Vec::new), ..Report::default() };

    for row in table::rows(seed) {
        let (history, mut report) = run(&row.scenario, trace);
        oracles::check(&row.scenario, &history, &mut report);

        let mut figures = Vec::new();
        for expectation in &row.expectations {
            figures.push(expectation.check(&row.scenario, &history, &mut report));
        }

        add(&mut total, row.name, seed, &figures.join("; "), report);
    }

    for (name, load) in mixed::LOADS {
        let mut report = Report { trace: trace.then(Vec::new), ..Report::default() };
        let figures = load(seed, &mut report);
        add(&mut total, name, seed, &figures, report);
    }
    total
}

/// Adds the `report` of the load `name` to `total`, with a line for its `figures`.
fn add(total: &mut Report, name: &str, seed: u64, figures: &str, report: Report) {
    let verdict = if report.violations.is_empty() { "ok" } else { "FAILED" };
    total.figures.push(format!("{verdict:6} {name}, seed {seed}: {figures}"));
    total.append(name, report);
}
