//! The test runners: how each selects one test, and how it reports failures.

use regex_lite::Regex;

use crate::report::Count;

/// A test runner. All but Go's list their failures and totals in libtest's format.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Harness {
    /// Rust's test runner, and Tenure's own for C and .NET.
    Libtest,
    /// `node --test`. A test is named `FILE::TITLE`.
    Node,
    Pytest,
    Go,
}

/// A failed test.
pub(super) struct Failure {
    pub(super) test: String,
    pub(super) output: String,
}

impl Harness {
    /// Returns the arguments that run only `test`.
    pub(super) fn select(self, test: &str) -> Vec<String> {
        match self {
            Self::Libtest => vec!["--exact".into(), test.into()],
            Self::Node => match test.split_once("::") {
                Some((file, title)) => {
                    vec![
                        format!("--test-name-pattern=^{}$", regex_lite::escape(title)),
                        file.into(),
                    ]
                }
                None => vec![test.into()],
            },
            Self::Pytest => vec![test.into()],
            Self::Go => vec![format!("-test.run=^{test}$")],
        }
    }

    /// Returns whether a successful run found no test. Only an unfiltered Rust binary may have
    /// none.
    pub(super) fn matched_nothing(self, output: &str) -> bool {
        if self == Self::Go {
            return output.contains("no tests to run");
        }
        Count::of_output(output).is_some_and(|count| count.passed == 0)
            && !output.contains(" 0 filtered out")
    }

    /// Returns the failed tests, or none if the runner crashed or did not describe all of them.
    pub(super) fn failures(self, exit_code: Option<i32>, output: &str) -> Vec<Failure> {
        let failures = match exit_code {
            Some(1) if self == Self::Go => go_failures(output),
            // Rust's runner exits with 101 after a failed test, and the others with 1.
            Some(1 | 101) => libtest_failures(output),
            _ => None,
        };
        failures.unwrap_or_default()
    }
}

impl Failure {
    /// Returns each panic, returned error or logged Go error, or else the whole output.
    pub(super) fn messages(&self) -> Vec<&str> {
        let start = Regex::new(r"(?m)^(thread '.*panicked at .*:\n|Error: | +\w+\.go:\d+: )");
        let end =
            Regex::new(r"\n(note: run with `RUST_BACKTRACE|[sS]tack backtrace:| +--- FAIL: )");
        let (Ok(start), Ok(end)) = (start, end) else { return vec![&self.output] };
        let parts = start.split(&self.output).filter_map(|part| end.split(part).next());
        parts.map(str::trim).filter(|part| !part.is_empty()).collect()
    }
}

fn libtest_failures(output: &str) -> Option<Vec<Failure>> {
    let (_, list) = output.split_once("\nfailures:\n")?;
    let end = list.rfind("\nfailures:\n").or_else(|| list.rfind("\ntest result: "))?;
    let sections = list[..end].split("\n---- ").skip(1).map(|section| {
        let (title, output) = section.split_once(" ----\n")?;
        let test = title.strip_suffix(" stdout").unwrap_or(title);
        Some(Failure { test: test.into(), output: output.into() })
    });
    let failures: Vec<_> = sections.collect::<Option<_>>()?;
    (u32::try_from(failures.len()) == Ok(Count::of_output(output)?.failed)).then_some(failures)
}

/// Parses Go's failures, each a top-level test with its subtests. Returns `None` if there is any
/// other output, such as a data race.
fn go_failures(output: &str) -> Option<Vec<Failure>> {
    let list = output.strip_prefix("--- FAIL: ")?.strip_suffix("\nFAIL\n")?;
    let sections = list.split("\n--- FAIL: ").map(|section| {
        let (title, output) = section.split_at(section.find('\n')?);
        Some(Failure { test: title.split(' ').next()?.into(), output: output.into() })
    });
    sections.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const RUST: &str = "
failures:

---- a::b stdout ----

thread 'worker' (7) panicked at a.rs:1:2:
first
note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace

thread 'a::b' (6) panicked at a.rs:3:4:
second
  left: 1

---- c stdout ----
Error: third


failures:
    a::b
    c

test result: FAILED. 1 passed; 2 failed; 0 ignored
";

    const GO: &str = "--- FAIL: TestA (0.00s)
    --- FAIL: TestA/redis (5.01s)
        a_test.go:7: first
    --- FAIL: TestA/folder (0.01s)
        a_test.go:9: second
--- FAIL: TestB (0.00s)
    b_test.go:1: third
FAIL
";

    /// Returns each failure in `output` as `TEST=MESSAGE|MESSAGE…`.
    fn read(harness: Harness, code: Option<i32>, output: &str) -> Vec<String> {
        let failures = harness.failures(code, output);
        failures.iter().map(|it| format!("{}={}", it.test, it.messages().join("|"))).collect()
    }

    #[test]
    fn every_message_of_every_failed_test_is_read() {
        assert_eq!(
            read(Harness::Libtest, Some(101), RUST),
            ["a::b=first|second\n  left: 1", "c=third"]
        );
        assert_eq!(read(Harness::Go, Some(1), GO), ["TestA=first|second", "TestB=third"]);
    }

    #[test]
    fn a_crash_or_an_unlisted_failure_is_not_explained_by_the_listed_ones() {
        assert!(read(Harness::Libtest, None, RUST).is_empty());
        assert!(read(Harness::Libtest, Some(134), RUST).is_empty());
        assert!(
            read(Harness::Libtest, Some(101), &RUST.replace("2 failed", "3 failed")).is_empty()
        );
        assert!(read(Harness::Go, Some(2), GO).is_empty());
        assert!(read(Harness::Go, Some(1), &format!("WARNING: DATA RACE\n{GO}")).is_empty());
    }
}
