//! How many examples must run, and which of them may fail.

use std::{collections::BTreeMap, fs};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;

use super::example::Example;
use crate::shell::root;

const FILE: &str = "tests/released/examples.toml";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Expectations {
    /// The number of examples in each language.
    count: BTreeMap<String, usize>,
    #[serde(default)]
    allowed_failure: Vec<AllowedFailure>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AllowedFailure {
    language: String,
    example: String,
    /// A passage of the changelog's entry that has the upgrade step.
    changelog: String,
}

impl Expectations {
    pub(super) fn read() -> Result<Self> {
        let text = fs::read_to_string(root().join(FILE))?;
        Self::parse(&text, &fs::read_to_string(root().join("CHANGELOG.md"))?).context(FILE)
    }

    fn parse(text: &str, changelog: &str) -> Result<Self> {
        let expectations: Self = toml::from_str(text)?;
        let unwrapped = changelog.split_whitespace().collect::<Vec<_>>().join(" ");
        for AllowedFailure { example, changelog: passage, .. } in &expectations.allowed_failure {
            let is_explained = !passage.trim().is_empty() && unwrapped.contains(passage);
            ensure!(is_explained, "{example} may fail, but the changelog does not say {passage:?}");
        }
        Ok(expectations)
    }

    /// Fails unless all examples of `language` have run, and exactly the allowed ones have failed.
    pub(super) fn check(&self, language: &str, examples: &[Example]) -> Result<()> {
        let allowed = self.allowed_failure.iter().filter(|failure| failure.language == language);
        let allowed: Vec<_> = allowed.map(|failure| &failure.example).collect();
        let failed = examples.iter().filter(|example| !example.has_passed);
        let failed: Vec<_> = failed.map(|example| &example.name).collect();

        let broken: Vec<_> = failed.iter().filter(|name| !allowed.contains(name)).collect();
        ensure!(
            broken.is_empty(),
            "these examples have failed: {broken:#?}\nIf users gain from the break, give its \
             upgrade step in the changelog, and list them in {FILE}"
        );

        let expected = *self.count.get(language).context("the language has no count")?;
        let found = examples.len();
        ensure!(found == expected, "{found} examples have run, but {FILE} counts {expected}");

        let stale: Vec<_> = allowed.iter().filter(|name| !failed.contains(name)).collect();
        ensure!(stale.is_empty(), "these have not failed, so remove them from {FILE}: {stale:#?}");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = r#"
        count = { go = 2, c = 2 }
        allowed_failure = [{ language = "go", example = "old", changelog = "Call `New` instead" }]
    "#;
    const CHANGELOG: &str = "- `Old` is gone. Call `New`\n  instead.";

    fn check(language: &str, results: &[(&str, bool)]) -> Result<()> {
        let example =
            |&(name, has_passed): &(&str, bool)| Example { name: name.into(), has_passed };
        let examples: Vec<_> = results.iter().map(example).collect();
        Expectations::parse(TEXT, CHANGELOG)?.check(language, &examples)
    }

    #[test]
    fn exactly_the_allowed_examples_may_fail() {
        check("go", &[("old", false), ("other", true)]).unwrap();
        assert!(check("go", &[("old", false), ("other", false)]).is_err());
        assert!(check("go", &[("old", true), ("other", true)]).is_err());
        assert!(check("c", &[("old", false), ("other", true)]).is_err());
    }

    #[test]
    fn a_missing_example_fails() {
        check("c", &[("one", true), ("two", true)]).unwrap();
        assert!(check("c", &[("one", true)]).is_err());
        assert!(check("rust", &[]).is_err());
    }

    #[test]
    fn an_allowed_failure_needs_its_entry_in_the_changelog() {
        assert!(Expectations::parse(TEXT, "- `Old` is gone.").is_err());
        assert!(Expectations::parse(&TEXT.replace("Call `New` instead", ""), CHANGELOG).is_err());
    }
}
