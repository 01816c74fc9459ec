use std::{
    process::ExitCode,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use anyhow::{Context as _, Result};
use libtest_mimic::{Arguments, Trial};
use tokio::{runtime, sync::Semaphore};

use crate::{
    case::{Case, Need},
    cases::MODULES,
    fixture::Fixture,
    open_files, other_process,
    rig::Rig,
    subject::Subject,
};

/// The timeout of one case, including its wait for a permit to load the machine.
const LIMIT: Duration = Duration::from_secs(600);

/// The default number of concurrent cases. They mostly wait for a TTL to pass.
const CONCURRENCY: usize = 20;

/// The most open files that every macOS allows. On the file store, one case holds a thousand.
const OPEN_FILES: usize = 10_240;

/// The open files that a case needs on average, for its runtime and its connections, with a margin.
const FILES_PER_CASE: usize = 48;

/// The number of concurrent cases on shared servers that are not made for crowds. On a busy
/// machine, more would queue for so long that renewals time out.
const UNCROWDED_CONCURRENCY: usize = 5;

/// Limits the deployments that start at once. A start takes most of a server's processor time.
static STARTS: Semaphore = Semaphore::const_new(2);

/// Limits the concurrent cases that have servers of their own.
static OWN_SERVERS: Semaphore = Semaphore::const_new(4);

/// Runs the cases that apply to each subject, and takes the arguments of `cargo test`.
///
/// Call it first in `main`: some cases start the program again as a second lock holder.
/// It raises a low limit of open files, or else runs fewer cases at once.
pub fn run(subjects: &[Subject]) -> ExitCode {
    if let Some(outcome) = other_process::hold(subjects) {
        return outcome;
    }
    let mut trials = Vec::new();
    for subject in subjects {
        let shared = Arc::new(SharedRig::new(subject));
        for (name, case) in cases_of(subject) {
            let shared = Arc::clone(&shared);
            trials.push(Trial::test(name, move || {
                run_case(case, &shared).map_err(|error| format!("{error:#}").into())
            }));
        }
    }

    let files = open_files::reserve(OPEN_FILES);
    let concurrency = (files / FILES_PER_CASE).clamp(1, CONCURRENCY);
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(concurrency);
    libtest_mimic::run(&arguments, trials).exit_code()
}

/// Returns the names of the cases that apply to `subject`, as `store::module::case`.
#[must_use]
pub fn case_names(subject: &Subject) -> Vec<String> {
    cases_of(subject).map(|(name, _)| name).collect()
}

fn cases_of(subject: &Subject) -> impl Iterator<Item = (String, Case)> {
    let all =
        MODULES.iter().flat_map(|(module, cases)| cases.iter().map(move |case| (module, case)));
    all.filter(|(_, case)| case.needs.iter().all(|need| need.is_met_by(subject)))
        .map(|(module, case)| (format!("{}::{module}::{}", subject.name, case.name), *case))
}

fn run_case(case: Case, shared: &SharedRig) -> Result<()> {
    let has_own_rig = case.needs.iter().any(|need| matches!(need, Need::OwnServers | Need::OwnRig));
    let runtime = runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let permits = if has_own_rig { &OWN_SERVERS } else { &shared.permits };
    let _case_permit = runtime.block_on(permits.acquire())?;

    let start = || {
        let _start_permit = runtime.block_on(STARTS.acquire())?;
        shared.subject.start()
    };
    let rig = if has_own_rig { start()? } else { shared.get_or_start(start)? };
    let mut fixture = Fixture::new(rig, shared.subject.clone(), case.name);

    let run =
        runtime.block_on(async { tokio::time::timeout(LIMIT, (case.run)(&mut fixture)).await });
    // A blocked task must not keep the suite from finishing.
    runtime.shutdown_background();
    run.with_context(|| format!("not done after {LIMIT:?}"))?
}

/// The servers that a store's cases share. The first case starts them. Only the cases own this
/// value, so the servers stop after the last one.
struct SharedRig {
    subject: Subject,
    rig: Mutex<Option<Arc<dyn Rig>>>,
    permits: Semaphore,
}

impl SharedRig {
    fn new(subject: &Subject) -> Self {
        let permits =
            if subject.traits.crowded { Semaphore::MAX_PERMITS } else { UNCROWDED_CONCURRENCY };
        Self { subject: subject.clone(), rig: Mutex::default(), permits: Semaphore::new(permits) }
    }

    fn get_or_start(&self, start: impl FnOnce() -> Result<Arc<dyn Rig>>) -> Result<Arc<dyn Rig>> {
        let mut rig = self.rig.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(rig) = &*rig {
            return Ok(Arc::clone(rig));
        }
        Ok(Arc::clone(rig.insert(start()?)))
    }
}
