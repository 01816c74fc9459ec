//! A *job* is a command that CI runs with a time limit, and whose output goes to a log file.

use std::{
    env, fs,
    path::PathBuf,
    process::{Command, Stdio},
    sync::Arc,
};

use anyhow::{Context as _, Result, bail, ensure};
use tenure_servers::Server;

use super::harness::{Failure, Harness};
use crate::{
    cpu_time,
    report::{Count, Step},
    shell::{self, target},
};

/// Returns a job's command, and the servers that were started for it.
type Launch = dyn Fn() -> Result<(Command, Vec<Server>)> + Send + Sync;

/// The seconds after which a job counts as hung, unless it sets its own limit.
const DEFAULT_LIMIT_SECONDS: u32 = 1_200;

/// The same limit for a job in the background.
const BACKGROUND_LIMIT_SECONDS: u32 = 4_800;

/// The exit code of `timeout` when the limit is reached.
const TIMED_OUT: i32 = 124;

/// A command that can be run any number of times. Its output is shown when it has ended.
#[derive(Clone)]
pub(crate) struct Job {
    pub(crate) name: String,
    launch: Arc<Launch>,
    harness: Harness,
    /// The arguments that select its tests.
    selection: Vec<String>,
    is_repeatable: Arc<dyn Fn(&str) -> bool + Send + Sync>,
    limit_seconds: u32,
    in_background: bool,
}

/// A job that has ended.
pub(crate) struct Finished {
    pub(super) job: Job,
    pub(crate) step: Step,
    /// The failed tests. It is empty unless they are the whole cause of the job's failure.
    pub(super) failures: Vec<Failure>,
}

/// Returns the folder of the jobs' logs.
pub(crate) fn logs() -> PathBuf {
    target().join(if cfg!(test) { "tmp/xtask-logs" } else { "ci" })
}

impl Job {
    pub(crate) fn new(
        name: impl Into<String>,
        command: impl Fn() -> Result<Command> + Send + Sync + 'static,
    ) -> Self {
        Self::with_servers(name, move || Ok((command()?, Vec::new())))
    }

    pub(crate) fn with_servers(
        name: impl Into<String>,
        launch: impl Fn() -> Result<(Command, Vec<Server>)> + Send + Sync + 'static,
    ) -> Self {
        Self {
            name: name.into(),
            launch: Arc::new(launch),
            harness: Harness::Libtest,
            selection: Vec::new(),
            is_repeatable: Arc::new(|_| false),
            limit_seconds: DEFAULT_LIMIT_SECONDS,
            in_background: false,
        }
    }

    /// Returns the job of `cargo xtask ARGS`, in a workspace that is already built.
    pub(crate) fn xtask(args: impl Into<String>) -> Self {
        let args = args.into();
        Self::new(format!("xtask {args}"), move || {
            // Cargo may have replaced the running program, so `current_exe` can name a deleted
            // file.
            let program = env::args_os().next().context("xtask has no name")?;
            let mut command = shell::command(std::path::absolute(program)?);
            command.args(args.split(' ')).env(shell::SHARED_BUILD, shell::ALREADY_BUILT);
            Ok(command)
        })
    }

    /// Allows the tests that `filter` accepts to be [repeated](super::flaky) after a timeout.
    pub(crate) fn repeatable(
        self,
        harness: Harness,
        filter: impl Fn(&str) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self { harness, is_repeatable: Arc::new(filter), ..self }
    }

    /// Adds arguments that select tests.
    pub(crate) fn select(mut self, args: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.selection.extend(args.into_iter().map(Into::into));
        self
    }

    /// Returns the job that runs only `test`. It is never repeated.
    pub(crate) fn only(&self, test: &str) -> Self {
        Self {
            name: format!("{}: {test}", self.name),
            selection: self.harness.select(test),
            is_repeatable: Arc::new(|_| false),
            ..self.clone()
        }
    }

    /// Sets the time after which the job counts as hung.
    pub(crate) fn limit(self, limit_seconds: u32) -> Self {
        Self { limit_seconds, ..self }
    }

    /// Gives the job only the processor time that other jobs leave, and so a longer time limit.
    pub(crate) fn in_background(self) -> Self {
        Self { in_background: true, ..self.limit(BACKGROUND_LIMIT_SECONDS) }
    }

    pub(super) fn may_repeat(&self, test: &str) -> bool {
        (self.is_repeatable)(test)
    }

    pub(crate) fn run(self) -> Finished {
        eprintln!("== started: {}", self.name);
        let mut cpu = None;
        let mut failures = Vec::new();
        let mut step = Step::run(&self.name, |count| {
            let (command, _servers) = (self.launch)()?;
            let mut command = self.wrap(command);
            let (log, path) = self.new_log()?;
            command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
            let mut child = command.spawn()?;
            cpu = cpu_time::at_exit(&child);
            let status = child.wait()?;

            let output = String::from_utf8_lossy(&fs::read(&path)?).into_owned();
            println!("\n== {}\n{output}", self.name);
            // A job that prints no totals counts as one test.
            let as_one = Count { passed: status.success().into(), failed: 0 };
            *count = Count::of_output(&output).unwrap_or(as_one);

            let log = path.display();
            if status.code() == Some(TIMED_OUT) {
                bail!("stopped after {} s; see {log}", self.limit_seconds);
            } else if !status.success() {
                failures = self.harness.failures(status.code(), &output);
                let names: String = failures.iter().map(|it| format!("\n{}", it.test)).collect();
                bail!("ended with {status}; see {log}{names}");
            }
            ensure!(!self.harness.matched_nothing(&output), "no test ran; see {log}");
            Ok(())
        });
        step.cpu = cpu;
        Finished { job: self, step, failures }
    }

    /// Adds the selection, the priority and the time limit to `command`.
    fn wrap(&self, mut command: Command) -> Command {
        command.args(&self.selection);
        if self.in_background {
            command = shell::under("nice", &["-n", "19"], &command);
        }
        if cfg!(target_os = "linux") {
            let limit = self.limit_seconds.to_string();
            command = shell::under("timeout", &["--kill-after=9", &limit], &command);
        }
        command
    }

    fn new_log(&self) -> Result<(fs::File, PathBuf)> {
        let words = self.name.split(|c: char| !c.is_ascii_alphanumeric());
        let name: String =
            words.filter(|word| !word.is_empty()).flat_map(|word| [word, "-"]).collect();
        fs::create_dir_all(logs())?;
        let prefix = format!("{name:.120}");
        Ok(tempfile::Builder::new().prefix(&prefix).suffix(".log").tempfile_in(logs())?.keep()?)
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn every_job_runs_and_is_counted() {
        let tests = "echo 'test result: ok. 3 passed; 0 failed;'";
        let nested = format!("{tests}; echo '5 passed, 0 failed'");
        let counts = crate::lanes::map(2, vec![tests, "exit 1", &nested, "true"], |script| {
            let job = Job::new("test of xtask", || Ok(Command::new("sh"))).select(["-c", script]);
            let Count { passed, failed } = job.run().step.count;
            (passed, failed)
        });
        assert_eq!(counts, [(3, 0), (0, 1), (5, 0), (1, 0)]);
    }
}
