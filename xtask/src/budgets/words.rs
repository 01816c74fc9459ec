//! Counts the words in each part of the user manual, as its sidebar divides it.

use std::fs;

use anyhow::{Context as _, Result};

use super::table::{Row, WORDS};
use crate::{docs, shell::root};

pub(super) const GROUP: &str = "Manual";

/// The part of the sidebar that users do not read.
const MAINTAINERS: &str = "For maintainers";

/// The pages that grow with each benchmark and with each stored format.
const UNCOUNTED_PAGES: [&str; 2] = ["docs/benchmark-details.md", "docs/guide/upgrading.md"];

/// The heading of the section in which a store's crate specifies its format.
const STORAGE_LAYOUT: &str = "## Storage layout";

/// How the lines before and after generated text begin.
const GENERATED_STARTS: [&str; 2] = ["<!-- Generated ", "<!-- summary: "];
const GENERATED_ENDS: [&str; 2] = ["<!-- End ", "<!-- end "];

pub(super) fn measure() -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for part in docs::parts()?.iter().filter(|part| part.title != MAINTAINERS) {
        let mut words = 0;
        for page in part.pages.iter().filter(|page| !UNCOUNTED_PAGES.contains(&page.as_str())) {
            let text = fs::read_to_string(root().join(page));
            words += count(&text.with_context(|| format!("cannot read {page}"))?);
        }
        rows.push(Row::count(GROUP, &part.title, WORDS, words));
    }
    Ok(rows)
}

/// Counts as `wc -w` does, with code and tables, but without generated text and storage layouts.
fn count(page: &str) -> u64 {
    let mut words = 0;
    let mut is_generated = false;
    let mut is_layout = false;
    for line in page.lines() {
        if line.starts_with("## ") {
            is_layout = line == STORAGE_LAYOUT;
        }

        if GENERATED_STARTS.iter().any(|start| line.starts_with(start)) {
            is_generated = true;
        } else if GENERATED_ENDS.iter().any(|end| line.starts_with(end)) {
            is_generated = false;
        } else if !is_generated && !is_layout {
            words += line.split_whitespace().count() as u64;
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_and_tables_count() {
        assert_eq!(count("# Title\n\n```sh\ntenure run\n```\n\n| a | b |\n"), 11);
    }

    #[test]
    fn generated_text_does_not_count() {
        let summary = "one\n<!-- summary: free -->\n| a |\n<!-- end -->\ntwo\n";
        let reference = "one\n<!-- Generated from x -->\n## a\n<!-- End of it -->\ntwo\n";
        assert_eq!(count(summary), 2);
        assert_eq!(count(reference), 2);
    }

    #[test]
    fn a_storage_layout_ends_at_the_next_section() {
        assert_eq!(count("one\n## Storage layout\nkeys\n### Rows\nrows\n## Next\ntwo\n"), 4);
    }
}
