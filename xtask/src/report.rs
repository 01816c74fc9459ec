//! Runs steps, and lists their results and times.

use std::{
    fs, iter,
    process::{Command, Stdio},
    sync::{Mutex, mpsc},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};

use crate::{cpu_time, shell};

/// Runs steps one after another, then lists them. An error when one of them failed.
pub(crate) fn of(steps: impl FnOnce(&mut Report)) -> Result<()> {
    let mut report = Report::default();
    steps(&mut report);
    report.finish()
}

/// The steps so far. A step that fails does not keep the next from running.
#[derive(Default)]
pub(crate) struct Report {
    steps: Vec<Step>,
}

impl Report {
    /// A step that passes or fails as one.
    pub(crate) fn step(&mut self, name: &str, step: impl FnOnce() -> Result<()>) {
        self.counted(name, |count| {
            step()?;
            count.passed = 1;
            Ok(())
        });
    }

    /// A step that runs tests, which are counted one by one.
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

    /// Runs the jobs of all `queues` at the same time. Each queue has a number of lanes, and a lane
    /// takes its queue's next job when it has finished one.
    pub(crate) fn jobs(&mut self, queues: impl IntoIterator<Item = (usize, Vec<Job>)>) {
        let queues = queues.into_iter().map(|(lanes, jobs)| (lanes, Mutex::new(jobs.into_iter())));
        let queues: Vec<_> = queues.collect();
        let (finished, steps) = mpsc::channel();
        thread::scope(|scope| {
            for queue in queues.iter().flat_map(|(lanes, queue)| iter::repeat_n(queue, *lanes)) {
                let finished = finished.clone();
                let next = || queue.lock().ok()?.next();
                scope.spawn(move || {
                    iter::from_fn(next).try_for_each(|job| finished.send(job.run()))
                });
            }
        });
        self.steps.extend(steps.try_iter());
    }

    /// Lists the steps; the last line counts what passed and what failed.
    pub(crate) fn finish(self) -> Result<()> {
        println!("\n{:6} {:>9} {:>9}", "", "wall", "CPU");
        for step in &self.steps {
            let outcome = if step.error.is_some() { "FAILED" } else { "ok" };
            let seconds = |time: Duration| format!("{:.1} s", time.as_secs_f64());
            let cpu = step.cpu.map(seconds).unwrap_or_default();
            println!("{outcome:>6} {:>9} {cpu:>9}  {}", seconds(step.took), step.name);
            if let Some(error) = &step.error {
                println!("{:28}{error:#}", "");
            }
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

/// A command that runs beside others. Its output is shown when it has ended.
pub(crate) struct Job {
    pub(crate) name: String,
    pub(crate) command: Command,
}

impl Job {
    fn run(mut self) -> Step {
        eprintln!("== started: {}", self.name);
        let mut cpu = None;
        let step = Step::run(&self.name, |count| {
            let log = tempfile::NamedTempFile::new()?;
            let command = self.command.stdin(Stdio::null());
            command.stdout(log.as_file().try_clone()?).stderr(log.as_file().try_clone()?);
            let mut child = command.spawn()?;
            cpu = cpu_time::at_exit(&child);
            let status = child.wait()?;
            let output = String::from_utf8_lossy(&fs::read(&log)?).into_owned();
            println!("\n== {}\n{output}", self.name);
            let as_one = Count { passed: status.success().into(), failed: 0 };
            *count = Count::of_output(&output).unwrap_or(as_one);
            shell::success(command, status)?;
            if count.passed == 0 && !output.contains(" 0 filtered out") {
                bail!("no test matches the job's filter");
            }
            Ok(())
        });
        Step { cpu, ..step }
    }
}

struct Step {
    name: String,
    took: Duration,
    cpu: Option<Duration>,
    count: Count,
    error: Option<anyhow::Error>,
}

impl Step {
    fn run(name: &str, step: impl FnOnce(&mut Count) -> Result<()>) -> Self {
        let (started, mut count) = (now(), Count::default());
        let error = step(&mut count).err();
        count.failed = count.failed.max(error.is_some().into());
        Self { name: name.to_owned(), took: started.elapsed(), cpu: None, count, error }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Count {
    pub(crate) passed: u32,
    failed: u32,
}

impl Count {
    /// Reads the total that [`Report::finish`] prints, or else adds up the summaries of tests.
    fn of_output(output: &str) -> Option<Self> {
        let total = output.lines().rev().find_map(|line| {
            let (passed, failed) = line.strip_suffix(" failed")?.split_once(" passed, ")?;
            Some(Self { passed: passed.parse().ok()?, failed: failed.parse().ok()? })
        });
        total.or_else(|| {
            let mut count = Self::default();
            output.lines().for_each(|line| count.add_summary(line));
            output.contains("test result: ").then_some(count)
        })
    }

    /// Adds a line like `test result: ok. 3 passed; 0 failed; 0 ignored; …`; others count nothing.
    pub(crate) fn add_summary(&mut self, line: &str) {
        let Some(summary) = line.strip_prefix("test result: ") else { return };
        let words: Vec<&str> = summary.split_whitespace().collect();
        let before = |label: &str| -> Result<u32> {
            let at = words.iter().position(|word| *word == label).context("no such label")?;
            let number = at.checked_sub(1).and_then(|at| words.get(at)).context("no number")?;
            Ok(number.parse()?)
        };
        self.passed += before("passed;").unwrap_or(0);
        // A summary that cannot be read must not pass for one without failures.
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
    fn summaries_add_up_and_other_lines_do_not_count() {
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
    fn a_summary_that_cannot_be_read_counts_as_a_failure() {
        let mut count = Count::default();
        count.add_summary("test result: something new");
        assert_eq!(count, Count { passed: 0, failed: 1 });
    }

    fn job(script: &str) -> Job {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        Job { name: script.to_owned(), command }
    }

    #[test]
    fn every_job_runs_and_is_counted() {
        let mut report = Report::default();
        let tests = "echo 'test result: ok. 3 passed; 0 failed;'";
        let nested = format!("{tests}; echo '5 passed, 0 failed'");
        report.jobs([(2, vec![job(tests), job("exit 1"), job(&nested)]), (1, vec![job("true")])]);
        let mut counts: Vec<_> =
            report.steps.iter().map(|step| (step.count.passed, step.count.failed)).collect();
        counts.sort_unstable();
        assert_eq!(counts, [(0, 1), (1, 0), (3, 0), (5, 0)]);
        assert!(report.finish().is_err());
    }

    #[test]
    fn one_failed_step_fails_the_whole() {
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
