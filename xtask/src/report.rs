//! Runs steps, and lists their results and times.

use std::{
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};

use crate::{cpu_time, shell};

/// Runs steps one after another, and then lists them. Fails if any of them failed.
pub(crate) fn of(steps: impl FnOnce(&mut Report)) -> Result<()> {
    let mut report = Report::default();
    steps(&mut report);
    report.finish()
}

/// The results of the steps so far. A failed step does not stop the later ones.
#[derive(Default)]
pub(crate) struct Report {
    steps: Vec<Step>,
    phases: Vec<Phase>,
    /// Printed after the table: flaky tests, checks that did not run, and other notes.
    notes: Vec<String>,
}

impl Report {
    /// Runs a step that counts as one test.
    pub(crate) fn step(&mut self, name: &str, step: impl FnOnce() -> Result<()>) {
        self.counted(name, |count| {
            step()?;
            count.passed = 1;
            Ok(())
        });
    }

    /// Runs a command that runs tests, and counts them individually.
    pub(crate) fn tests(&mut self, name: &str, command: &mut Command) {
        self.counted(name, |count| {
            let status = shell::follow(command, |line| count.add_summary(line))?;
            shell::success(command, status)?;
            if count.passed == 0 {
                bail!("no test ran");
            }
            Ok(())
        });
    }

    /// Adds a step that has already run.
    pub(crate) fn add(&mut self, step: Step) {
        self.steps.push(step);
    }

    /// Records a test that passed only when it was repeated.
    pub(crate) fn flaky(&mut self, name: &str, first_output: &str) {
        self.note(&format!("FLAKY {name}"), first_output);
    }

    /// Records something that needs attention, but fails no step.
    pub(crate) fn note(&mut self, title: &str, details: &str) {
        self.notes.push(format!("{title}\n{}", indented(details.trim(), 4)));
    }

    /// Records that the optional check `name` did not run.
    pub(crate) fn skipped(&mut self, name: &str, remedy: &str) {
        self.notes.push(format!("not run: {name}; {remedy}\n"));
    }

    /// Runs one phase of CI, and records its wall time and the CPU time of everything that ran
    /// meanwhile.
    pub(crate) fn phase<T>(&mut self, name: &'static str, run: impl FnOnce(&mut Self) -> T) -> T {
        let started = now();
        let before = cpu_time::of_process_tree();
        let outcome = run(self);
        let cpu = cpu_time::of_process_tree().zip(before);
        let cpu = cpu.map(|(after, before)| after.saturating_sub(before));
        self.phases.push(Phase { name, took: started.elapsed(), cpu });
        outcome
    }

    /// Runs `steps`, and returns whether all of them passed.
    pub(crate) fn passes(&mut self, steps: impl FnOnce(&mut Self)) -> bool {
        let before = self.steps.len();
        steps(self);
        self.steps.iter().skip(before).all(|step| step.count.failed == 0)
    }

    /// Lists the steps, the phases and the totals. Failed steps come last, so the end of a log
    /// names them all.
    pub(crate) fn finish(self) -> Result<()> {
        let (passed, failed): (Vec<_>, Vec<_>) =
            self.steps.iter().partition(|step| step.count.failed == 0);
        println!("\n{:6} {:>9} {:>9}", "", "wall", "CPU");
        for step in passed {
            step.print();
        }
        for phase in &self.phases {
            print_row("phase", phase.took, phase.cpu, phase.name);
        }
        for step in failed {
            step.print();
        }
        for note in &self.notes {
            print!("\n{note}");
        }

        let passed: u32 = self.steps.iter().map(|step| step.count.passed).sum();
        let failed: u32 = self.steps.iter().map(|step| step.count.failed).sum();
        println!("\n{passed} passed, {failed} failed");
        if failed > 0 {
            bail!("{failed} failed");
        }
        Ok(())
    }

    fn counted(&mut self, name: &str, step: impl FnOnce(&mut Count) -> Result<()>) {
        eprintln!("\n== {name}");
        let before = cpu_time::of_children();
        let mut step = Step::run(name, step);
        step.cpu = cpu_time::of_children().zip(before).map(|(after, before)| after - before);
        self.steps.push(step);
    }
}

fn print_row(label: &str, took: Duration, cpu: Option<Duration>, name: &str) {
    let seconds = |time: Duration| format!("{:.1} s", time.as_secs_f64());
    println!("{label:>6} {:>9} {:>9}  {name}", seconds(took), cpu.map(seconds).unwrap_or_default());
}

fn indented(text: &str, width: usize) -> String {
    text.lines().map(|line| format!("{:width$}{line}\n", "")).collect()
}

struct Phase {
    name: &'static str,
    took: Duration,
    cpu: Option<Duration>,
}

pub(crate) struct Step {
    name: String,
    took: Duration,
    pub(crate) cpu: Option<Duration>,
    pub(crate) count: Count,
    pub(crate) error: Option<anyhow::Error>,
}

impl Step {
    pub(crate) fn run(name: &str, step: impl FnOnce(&mut Count) -> Result<()>) -> Self {
        let started = now();
        let mut count = Count::default();
        let error = step(&mut count).err();
        if error.is_some() && count.failed == 0 {
            count.failed = 1;
        }
        Self { name: name.to_owned(), took: started.elapsed(), cpu: None, count, error }
    }

    fn print(&self) {
        let outcome = if self.error.is_some() { "FAILED" } else { "ok" };
        print_row(outcome, self.took, self.cpu, &self.name);
        if let Some(error) = &self.error {
            print!("{}", indented(&format!("{error:#}"), 28));
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Count {
    pub(crate) passed: u32,
    pub(crate) failed: u32,
}

impl Count {
    /// Reads the total that [`Report::finish`] prints, or else adds up the summaries of tests.
    pub(crate) fn of_output(output: &str) -> Option<Self> {
        let total = output.lines().rev().find_map(|line| {
            let (passed, failed) = line.strip_suffix(" failed")?.split_once(" passed, ")?;
            Some(Self { passed: passed.parse().ok()?, failed: failed.parse().ok()? })
        });
        total.or_else(|| {
            let mut count = Self::default();
            for line in output.lines() {
                count.add_summary(line);
            }
            output.contains("test result: ").then_some(count)
        })
    }

    /// Adds a line like `test result: ok. 3 passed; 0 failed; …`, and ignores any other line.
    pub(crate) fn add_summary(&mut self, line: &str) {
        let Some(summary) = line.strip_prefix("test result: ") else { return };
        let words: Vec<&str> = summary.split_whitespace().collect();
        let before = |label: &str| -> Result<u32> {
            let at = words.iter().position(|word| *word == label).context("no such label")?;
            let number = at.checked_sub(1).and_then(|at| words.get(at)).context("no number")?;
            Ok(number.parse()?)
        };
        self.passed += before("passed;").unwrap_or(0);
        // A summary that cannot be parsed counts as a failure.
        self.failed += before("failed;").unwrap_or(1);
    }
}

#[expect(clippy::disallowed_methods, reason = "times a build step, not a lease")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn count_adds_up_only_summary_lines() {
        let mut count = Count::default();
        for line in [
            "running 3 tests",
            "test result: ok. 3 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out",
            "test result: FAILED. 1 passed; 2 failed; 0 ignored; 0 measured; 0 filtered out",
        ] {
            count.add_summary(line);
        }
        assert_eq!(count, Count { passed: 4, failed: 2 });
    }

    #[test]
    fn unparsable_summary_counts_as_a_failure() {
        let mut count = Count::default();
        count.add_summary("test result: something new");
        assert_eq!(count, Count { passed: 0, failed: 1 });
    }

    #[test]
    fn failed_step_fails_the_report_and_later_steps_run() {
        let mut ran = 0;
        let outcome = of(|report| {
            report.step("first", || bail!("broken"));
            report.step("second", || {
                ran += 1;
                Ok(())
            });
        });
        assert!(outcome.is_err());
        assert_eq!(ran, 1);
    }
}
