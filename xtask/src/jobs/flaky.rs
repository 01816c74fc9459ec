//! Runs the tests that failed by a [timeout](super::timeouts) again, and reports them as `FLAKY`.
//!
//! A lost wake-up also looks like a timeout, so each such test is still a fault to fix.

use anyhow::anyhow;

use super::{harness::Failure, job::Finished, timeouts::is_timeout};
use crate::report::Report;

/// How many tests of one run may be flaky.
pub(crate) const LIMIT: usize = 3;

/// How many times in a row a test that timed out must pass, to count as flaky instead of failed.
const PASSES: usize = 3;

/// Adds the jobs to `report`, and returns how many tests timed out. If there are at most `allowed`,
/// it first repeats them, so call it only when nothing else is running.
pub(crate) fn report(report: &mut Report, jobs: Vec<Finished>, allowed: usize) -> usize {
    let total = jobs.iter().flat_map(timed_out).count();
    for mut finished in jobs {
        if total <= allowed {
            repeat(report, &mut finished);
        } else if timed_out(&finished).next().is_some() {
            let note = format!("not repeated: {total} timed out, and {allowed} may be repeated");
            finished.step.error = finished.step.error.map(|error| anyhow!("{error:#}\n{note}"));
        }
        report.add(finished.step);
    }
    total
}

/// Returns the job's failed tests that may be repeated, and that failed only by timeouts.
fn timed_out(finished: &Finished) -> impl Iterator<Item = &Failure> {
    finished.failures.iter().filter(|failure| {
        let messages = failure.messages();
        !messages.is_empty()
            && messages.into_iter().all(is_timeout)
            && finished.job.may_repeat(&failure.test)
    })
}

/// Repeats each test that timed out, alone. The job passes if all of its failures were flaky.
fn repeat(report: &mut Report, finished: &mut Finished) {
    let mut flaky = 0;
    for Failure { test, output } in timed_out(finished) {
        let alone = finished.job.only(test);
        let mut runs = (0..PASSES).map(|_| alone.clone().run().step);
        if let Some(failed) = runs.find(|step| step.count.failed > 0) {
            report.add(failed);
        } else {
            report.flaky(&alone.name, output);
            flaky += 1;
        }
    }

    let step = &mut finished.step;
    if flaky > 0 && flaky == finished.failures.len() {
        step.count.passed += std::mem::take(&mut step.count.failed);
        step.error = None;
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::{fs, process::Command};

    use super::*;
    use crate::jobs::{harness::Harness, job::Job};

    const TIMEOUT: &str = "127.0.0.1:1: no connection within 5.0s";
    const PASS: &str = "echo 'test result: ok. 1 passed; 0 failed;'";

    /// Returns a script in which a test fails with each of `messages`.
    fn failing(messages: &[&str]) -> String {
        let list =
            messages.iter().enumerate().map(|(n, text)| format!("\n---- t{n} ----\n{text}\n"));
        let list = list.collect::<String>();
        let failed = messages.len();
        format!(
            "echo '\nfailures:\n{list}\ntest result: FAILED. 0 passed; {failed} failed;'; exit 101"
        )
    }

    /// Runs a job that executes the next of `scripts` each time, and then passes. Returns whether
    /// the run is green, and the arguments of the repetitions.
    fn outcome(scripts: &[&str], allowed: usize, adjust: fn(Job) -> Job) -> (bool, Vec<String>) {
        let folder = tempfile::tempdir().unwrap();
        let cases = (1..).zip(scripts).map(|(n, script)| format!("{n}) {script};; "));
        let cases: String = cases.collect();
        let script =
            format!("echo \"$*\" >> runs; case $(grep -c '' runs) in {cases} *) {PASS};; esac");
        let path = folder.path().to_owned();
        let job = Job::new("test of xtask", move || {
            let mut shell = Command::new("sh");
            shell.args(["-c", &script, "sh"]).current_dir(&path);
            Ok(shell)
        });
        let job = adjust(job.repeatable(Harness::Libtest, |_| true));
        let result = crate::report::of(|steps| {
            report(steps, vec![job.run()], allowed);
        });
        let runs = fs::read_to_string(folder.path().join("runs")).unwrap_or_default();
        (result.is_ok(), runs.lines().skip(1).map(String::from).collect())
    }

    #[test]
    fn a_test_that_timed_out_must_pass_three_times_alone() {
        // The test times out, and then passes all three repetitions.
        let timeout = &*failing(&[TIMEOUT]);
        let thrice = vec!["--exact t0".to_owned(); 3];
        assert_eq!(outcome(&[timeout], LIMIT, |job| job), (true, thrice.clone()));

        // A timeout in the third repetition fails the run.
        assert_eq!(outcome(&[timeout, PASS, PASS, timeout], LIMIT, |job| job), (false, thrice));

        // A repetition that runs no test also fails the run.
        let nothing = "echo 'test result: ok. 0 passed; 0 failed; 9 filtered out'";
        assert!(!outcome(&[timeout, nothing], LIMIT, |job| job).0);
    }

    #[test]
    fn another_failure_stays_red_even_beside_a_timeout() {
        assert_eq!(outcome(&[&failing(&["two holders"])], LIMIT, |job| job), (false, vec![]));
        assert!(!outcome(&[&failing(&[TIMEOUT, "two holders"])], LIMIT, |job| job).0);
        let both = format!("two holders\nError: {TIMEOUT}");
        assert_eq!(outcome(&[&failing(&[&both])], LIMIT, |job| job), (false, vec![]));
    }

    #[test]
    fn nothing_is_repeated_above_the_limit() {
        assert!(outcome(&[&failing(&[TIMEOUT; 3])], LIMIT, |job| job).0);
        assert_eq!(outcome(&[&failing(&[TIMEOUT; 4])], LIMIT, |job| job), (false, vec![]));
        assert_eq!(outcome(&[&failing(&[TIMEOUT])], 0, |job| job), (false, vec![]));
    }

    #[test]
    fn a_hang_and_an_excluded_test_are_not_repeated() {
        let hang = failing(&[TIMEOUT]).replace("exit 101", "sleep 60; exit 101");
        assert_eq!(outcome(&[&hang], LIMIT, |job| job.limit(1)), (false, vec![]));
        assert_eq!(outcome(&[&failing(&[TIMEOUT])], LIMIT, |job| job.only("t0")), (false, vec![]));
    }
}
