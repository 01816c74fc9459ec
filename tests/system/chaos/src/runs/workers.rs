//! Starts the `tenure run` processes, and records what they and their jobs do.

use std::{
    collections::BTreeMap,
    env,
    fs::File,
    io::{BufRead as _, BufReader, Read, Write as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{Mutex, MutexGuard, PoisonError},
    thread::{self, sleep},
    time::Duration,
};

use anyhow::{Context as _, Error, Result};
use tenure_servers::until;

use super::{
    history::{Exit, Job, Lock, Run},
    job,
};
use crate::{
    log::{Event, now},
    verdict::token,
};

/// The time from a renewal to the start of an operation. The next one is due 2 or 3 s later.
pub(crate) const LEAD_TIME: Duration = Duration::from_secs(7);

/// The time from the start of an operation to that of an additional run.
pub(crate) const NEWCOMER_DELAY: Duration = Duration::from_secs(1);

const WORKERS: [(Lock, &str); 5] = [
    (Lock::Long, "long-1"),
    (Lock::Long, "long-2"),
    (Lock::Short, "short-1"),
    (Lock::Short, "short-2"),
    (Lock::Short, "short-3"),
];

/// The pause between a worker's runs, which lets the others get the lock.
const PAUSE: Duration = Duration::from_millis(500);

pub(crate) struct Workers {
    tenure: PathBuf,
    url: String,
    folder: PathBuf,
    log: File,
    start: u64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    runs: Vec<Run>,
    /// The processes that still run, by the index of their run.
    processes: BTreeMap<usize, Child>,
    is_over: bool,
    error: Option<Error>,
}

impl Workers {
    /// The runs keep their state in `folder`, and all that they print goes to `log`.
    pub(crate) fn new(tenure: &Path, url: String, folder: &Path, log: &Path) -> Result<Self> {
        let log = File::create(log)?;
        Ok(Self {
            tenure: tenure.into(),
            url,
            folder: folder.into(),
            log,
            start: now(),
            state: Mutex::default(),
        })
    }

    /// Keeps the workers busy during `operations`. Returns its result and the runs until then.
    pub(crate) fn during<T>(&self, operations: impl FnOnce() -> T) -> Result<(T, Vec<Run>)> {
        thread::scope(|scope| {
            for (lock, worker) in WORKERS {
                scope.spawn(move || {
                    while !self.state().is_over {
                        self.run_once(lock, worker);
                        sleep(PAUSE);
                    }
                });
            }
            let result = operations();
            let mut state = self.state();
            state.is_over = true;
            for process in state.processes.values_mut() {
                // Its watchdog then kills the job.
                let _ = process.kill();
            }
            state.error.take().map_or_else(|| Ok((result, state.runs.clone())), Err)
        })
    }

    pub(crate) fn run_once(&self, lock: Lock, worker: &str) {
        if let Err(error) = self.follow(lock, worker) {
            self.state().error.get_or_insert(error);
        }
    }

    /// Waits until the next short job starts.
    pub(crate) fn wait_for_job(&self) -> Result<()> {
        let from = now();
        let is_new = |run: &Run| {
            run.lock == Lock::Short && run.job.as_ref().is_some_and(|job| job.first > from)
        };
        until("a short job starts", || Ok(self.state().runs.iter().any(is_new)))
    }

    /// Waits until the long job's lease is next renewed, and any that lost the lock has exited.
    pub(crate) fn wait_for_renewal(&self) -> Result<()> {
        let from = Some(now());
        let is_new = |run: &Run| run.lock == Lock::Long && run.job.is_some() && run.renewed > from;
        until("the long job's lease is renewed", || Ok(self.state().runs.iter().any(is_new)))?;
        let runs = |run: &&Run| run.lock == Lock::Long && run.job.is_some() && run.exit.is_none();
        until("one long job runs", || Ok(self.state().runs.iter().filter(runs).count() == 1))
    }

    /// Waits until the short runs that have started by now have exited, and both locks work again.
    pub(crate) fn wait_for_recovery(&self) -> Result<()> {
        let started = self.state().runs.len();
        let is_done = |run: &Run| run.lock == Lock::Long || run.exit.is_some();
        until("the short runs have exited", || {
            Ok(self.state().runs[..started].iter().all(is_done))
        })?;
        self.wait_for_job()?;
        self.wait_for_renewal()
    }

    /// Adds a line to the log.
    pub(crate) fn note(&self, text: &str) {
        let seconds = Duration::from_micros(now() - self.start).as_secs_f64();
        // The verdict does not depend on the log.
        let _ = (&self.log).write_all(format!("{seconds:8.3} {text}\n").as_bytes());
    }

    /// Starts one `tenure run`, and records its job, its renewals and its exit.
    fn follow(&self, lock: Lock, worker: &str) -> Result<()> {
        let mut state = self.state();
        if state.is_over {
            return Ok(());
        }
        let mut process = self.command(lock, worker)?.spawn().context("cannot start setpriv")?;
        let (stdout, stderr) =
            process.stdout.take().zip(process.stderr.take()).context("no pipe")?;
        let index = state.runs.len();
        state.runs.push(Run { lock, job: None, renewed: None, exit: None });
        state.processes.insert(index, process);
        drop(state);

        let renewal = format!("lock={} request=renew reply=Renewed", lock.name());
        let release = format!("lease released: lock={} ", lock.name());
        let mut released = false;
        let mut message = String::new();
        thread::scope(|scope| {
            scope.spawn(|| lines(stdout).for_each(|line| self.record_heartbeat(index, &line)));
            for line in lines(stderr) {
                self.note(&format!("{worker} #{index} {line}"));
                if line.contains(&renewal) {
                    self.state().runs[index].renewed = Some(now());
                } else if line.contains(&release) {
                    released = line.contains("confirmed=true");
                } else if !line.starts_with("tenure: [") {
                    message = line;
                }
            }
        });

        let mut process = self.state().processes.remove(&index).context("no process")?;
        let status = process.wait()?;
        self.note(&format!("{worker} #{index} {status}"));
        self.state().runs[index].exit =
            Some(Exit { at: now(), code: status.code(), released, message });
        Ok(())
    }

    fn command(&self, lock: Lock, worker: &str) -> Result<Command> {
        let (wait, job_millis) = match lock {
            Lock::Long => ("1h", "3600000"),
            Lock::Short => ("90s", "500"),
        };
        let mut run = Command::new("setpriv");
        run.args(["--pdeathsig=KILL", "--"]).arg(&self.tenure);
        run.args(["run", "--verbose", "--ttl", "30s", "--wait", wait, lock.name(), "--"]);
        run.arg(env::current_exe()?).args([job::ROLE, job_millis]);
        // Each worker stands for a machine of its own.
        run.env("TENURE_STORE", &self.url).env("XDG_STATE_HOME", self.folder.join(worker));
        run.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Ok(run)
    }

    fn record_heartbeat(&self, index: usize, line: &str) {
        // A kill may have cut the line short.
        let Ok(Event { micros, entry, .. }) = line.parse() else { return };
        let Ok(token) = token(&entry) else { return };
        let job = Job { entry, token, first: micros, last: micros };
        self.state().runs[index].job.get_or_insert(job).last = micros;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn lines(pipe: impl Read) -> impl Iterator<Item = String> {
    BufReader::new(pipe).lines().map_while(Result::ok)
}
