//! Checks that `tests/invariants.md` lists existing tests for every invariant.

use std::fs;

use anyhow::{Result, bail};

use crate::shell::root;

/// The rules, from the root of the workspace.
const DOCS: &str = "docs/invariants.md";

/// The table of each rule's tests.
const TESTS: &str = "tests/invariants.md";

/// Checks that every invariant has a row in the table of tests, and that the row is correct.
pub(crate) fn check() -> Result<()> {
    let docs = fs::read_to_string(root().join(DOCS))?;
    let table = fs::read_to_string(root().join(TESTS))?;
    let numbers: Vec<&str> = numbers(&docs).collect();
    if numbers.is_empty() {
        bail!("{DOCS} lists no invariants");
    }

    let problems: Vec<String> =
        numbers.into_iter().filter_map(|number| check_row(&table, number)).collect();
    if !problems.is_empty() {
        bail!("{TESTS}: {}", problems.join("; "));
    }
    Ok(())
}

/// Returns whether `docs/invariants.md` has an invariant with this number.
pub(crate) fn is_documented(number: &str) -> Result<bool> {
    let docs = fs::read_to_string(root().join(DOCS))?;
    Ok(numbers(&docs).any(|documented| documented == number))
}

/// Describes the first problem with an invariant's row, if there is one.
///
/// A row has paths in backticks, each followed by any number of test names. The file must mention
/// those tests, or the invariant's number if no test is named.
fn check_row(table: &str, number: &str) -> Option<String> {
    let Some(row) = table.lines().find(|line| line.starts_with(&format!("| {number} |"))) else {
        return Some(format!("{number} has no row"));
    };
    let mut code_spans = row.split('`').skip(1).step_by(2).peekable();
    while let Some(path) = code_spans.next() {
        let text = fs::read_to_string(root().join(path)).unwrap_or_default();
        let mut wanted = Vec::new();
        while let Some(test) = code_spans.next_if(|span| !span.contains('/')) {
            wanted.push(test);
        }
        if wanted.is_empty() {
            wanted.push(number);
        }
        if let Some(missing) = wanted.iter().find(|word| !contains_word(&text, word)) {
            return Some(format!("{path} does not mention {missing} ({number})"));
        }
    }
    None
}

/// Returns the invariants' numbers, such as `S12`, from the first column of the tables in `docs`.
fn numbers(docs: &str) -> impl Iterator<Item = &str> {
    let first_cells = docs.lines().filter_map(|line| line.strip_prefix("| ")?.split(" |").next());
    first_cells.filter(|cell| {
        let digits = cell.strip_prefix(|c: char| c.is_ascii_uppercase());
        digits.is_some_and(|digits| digits.parse::<u32>().is_ok())
    })
}

fn contains_word(text: &str, word: &str) -> bool {
    let is_word_character = |c: char| c.is_ascii_alphanumeric() || c == '_';
    text.split(|c: char| !is_word_character(c)).any(|found| found == word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_matches_only_as_a_whole_word() {
        assert!(contains_word("// S1: never two", "S1"));
        assert!(!contains_word("// S10, S11 and S1x", "S1"));
    }

    #[test]
    fn numbers_come_from_the_first_column() {
        let docs = "| Symbol | Meaning |\n| D | See D1 |\n| S1 | a |\nSee S2.\n| L22 | S3 |\n";
        assert_eq!(numbers(docs).collect::<Vec<_>>(), ["S1", "L22"]);
    }
}
