//! Compares measured costs with their budgets.

use std::collections::BTreeSet;

use super::table::{Row, WORDS};

/// How far a size may be from its budget, in either direction.
const PERCENT: u64 = 1;

/// The same, if the budget was measured with other versions of the tools.
const PERCENT_WITH_OTHER_TOOLS: u64 = 10;

/// How far a part of the manual may be from its budget, in either direction.
const PERCENT_OF_WORDS: u64 = 3;

#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// One line for each row that is outside its budget, new or gone.
    pub(super) failures: Vec<String>,
    /// One line for each set of tools that differs from a budget's.
    pub(super) other_tools: BTreeSet<String>,
}

/// Compares `measured` with `budgets`, which must have the same rows.
pub(super) fn compare(measured: &[Row], budgets: &[Row]) -> Comparison {
    let mut comparison = Comparison::default();
    for row in measured {
        match budgets.iter().find(|budget| budget.is_same_cost(row)) {
            Some(budget) => comparison.add(row, budget),
            None => comparison.failures.push(format!("{row}: {}, without a budget", row.figure)),
        }
    }

    for budget in budgets {
        if !measured.iter().any(|row| row.is_same_cost(budget)) {
            let failure = format!("{budget}: not measured, but the budget is {}", budget.figure);
            comparison.failures.push(failure);
        }
    }
    comparison
}

impl Comparison {
    fn add(&mut self, row: &Row, budget: &Row) {
        let percent = match (&row.tools, &budget.tools) {
            (Some(now), Some(before)) if now == before => PERCENT,
            (Some(now), Some(before)) => {
                self.other_tools.insert(format!("measured with {now}\nbudgeted with {before}"));
                PERCENT_WITH_OTHER_TOOLS
            }
            (None, None) if row.unit == WORDS => PERCENT_OF_WORDS,
            (None, _) | (_, None) => 0,
        };

        if row.figure.abs_diff(budget.figure) * 100 > budget.figure * percent {
            let margin = if percent > 0 { format!(" ± {percent}%") } else { String::new() };
            let figures = format!("{}, but the budget is {}{margin}", row.figure, budget.figure);
            self.failures.push(format!("{row}: {figures}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(subject: &str, figure: u64) -> Row {
        Row::count("Redis", subject, "requests", figure)
    }

    fn size(bytes: u64, tools: &str) -> Row {
        Row::size("Examples", "A page", "bytes", bytes, tools)
    }

    #[test]
    fn a_count_must_equal_its_budget() {
        let failures = |figure| compare(&[count("lock", figure)], &[count("lock", 200)]).failures;
        assert_eq!(failures(200), [""; 0]);
        assert_eq!(failures(201), ["Redis | lock | requests: 201, but the budget is 200"]);
        assert_eq!(failures(199), ["Redis | lock | requests: 199, but the budget is 200"]);
    }

    #[test]
    fn a_size_gets_one_percent_in_both_directions() {
        let compared = |bytes| compare(&[size(bytes, "zlib 1")], &[size(1_000, "zlib 1")]);
        for bytes in [990, 1_010] {
            assert!(compared(bytes).failures.is_empty(), "{bytes}");
            assert!(compared(bytes).other_tools.is_empty(), "{bytes}");
        }
        for bytes in [989, 1_011] {
            let failure =
                format!("Examples | A page | bytes: {bytes}, but the budget is 1000 ± 1%");
            assert_eq!(compared(bytes).failures, [failure]);
        }
    }

    #[test]
    fn words_get_three_percent_in_both_directions() {
        let part = |words| Row::count("Manual", "Tasks", WORDS, words);
        for (words, failures) in [(969, 1), (970, 0), (1_030, 0), (1_031, 1)] {
            assert_eq!(compare(&[part(words)], &[part(1_000)]).failures.len(), failures, "{words}");
        }
    }

    #[test]
    fn other_tools_get_ten_percent_and_are_named() {
        let compared = |bytes| compare(&[size(bytes, "zlib 2")], &[size(1_000, "zlib 1")]);
        for (bytes, failures) in [(899, 1), (900, 0), (1_000, 0), (1_100, 0), (1_101, 1)] {
            assert_eq!(compared(bytes).failures.len(), failures, "{bytes}");
            let named = Vec::from_iter(compared(bytes).other_tools);
            assert_eq!(named, ["measured with zlib 2\nbudgeted with zlib 1"]);
        }
    }

    #[test]
    fn new_and_missing_rows_fail() {
        let expected = [
            "Redis | new | requests: 2, without a budget",
            "Redis | old | requests: not measured, but the budget is 3",
        ];
        assert_eq!(compare(&[count("new", 2)], &[count("old", 3)]).failures, expected);
    }
}
