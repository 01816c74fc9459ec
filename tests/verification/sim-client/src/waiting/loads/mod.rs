//! Runs the loads of `scenarios.tsv`, which the JavaScript client must serve too.

mod expectation;
mod table;

use super::{oracles, run::run};
use crate::report::Report;

/// Runs every row with one seed.
pub(crate) fn run_all(seed: u64, trace: bool) -> Report {
    let mut total = Report { trace: trace.then(Vec::new), ..Report::default() };

    for row in table::rows(seed) {
        let (history, mut report) = run(&row.scenario, trace);
        oracles::check(&row.scenario, &history, &mut report);

        let mut figures = Vec::new();
        for expectation in &row.expectations {
            figures.push(expectation.check(&row.scenario, &history, &mut report));
        }

        let verdict = if report.violations.is_empty() { "ok" } else { "FAILED" };
        total.figures.push(format!(
            "{verdict:6} {}, seed {seed}: {}",
            row.name,
            figures.join("; ")
        ));
        total.append(row.name, report);
    }
    total
}
