//! Checks that the pages in `tests/evidence`, which link each claim to its tests, stay true.

use std::fs;

use anyhow::{Result, ensure};

use crate::shell::root;

/// Checks that every store page has an evidence page, and that every test named there exists.
pub(crate) fn names_existing_tests() -> Result<()> {
    let read = |path: &str| fs::read_to_string(root().join(path)).unwrap_or_default();
    let mut wrong = Vec::new();
    let mut names = vec!["entry-points.md".into()];
    for entry in fs::read_dir(root().join("docs/stores"))? {
        names.push(entry?.file_name());
    }
    for name in names {
        let page = format!("tests/evidence/{}", name.display());
        let text = read(&page);
        let tests = named_tests(&text);
        if tests.is_empty() {
            wrong.push(format!("{page} is missing or names no test"));
        }
        for (file, test) in tests {
            if !defines(&read(file), file, test) {
                wrong.push(format!("{page}: `{file}` has no test `{test}`"));
            }
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

fn defines(source: &str, file: &str, test: &str) -> bool {
    if file.ends_with(".rs") {
        source.contains(&format!("fn {test}("))
    } else {
        source.contains(test)
    }
}

/// Returns each file and test in the last column, whose cells read `` `a/b.rs` `one`, `two` ``.
fn named_tests(page: &str) -> Vec<(&str, &str)> {
    let mut tests = Vec::new();
    for row in page.lines().filter(|line| line.starts_with('|')) {
        let cell = row.trim_end_matches(['|', ' ']).rsplit('|').next().unwrap_or_default();
        let mut file = "";
        for code in cell.split('`').skip(1).step_by(2) {
            if code.contains('/') { file = code } else { tests.push((file, code)) }
        }
    }
    tests
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_belong_to_the_file_named_before_them() {
        let page = "`x/y.rs` `prose`\n| `term` ends | `a/b.rs` `one`, `two`; `c/d.rs` `three` |";
        assert_eq!(named_tests(page), [("a/b.rs", "one"), ("a/b.rs", "two"), ("c/d.rs", "three")]);
    }

    #[test]
    fn a_mention_is_not_a_definition() {
        assert!(defines("fn one() {}", "a/b.rs", "one"));
        assert!(!defines("// one\nfn one_more() {}", "a/b.rs", "one"));
    }
}
