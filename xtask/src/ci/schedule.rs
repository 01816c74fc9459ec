//! Decides the order in which CI runs its jobs. A *lane* is a thread that runs one job at a time.
//!
//! The *background* lanes build the bindings, and then run the lints, the proofs and the
//! simulators. They have the lowest priority, so that compiling does not delay the tests. Meanwhile
//! the behaviour suite runs, and then the tests that can run side by side. The tests that must run
//! alone come last, after the background has finished.

use std::{
    iter,
    sync::mpsc::{self, Receiver, Sender},
    thread,
};

use super::options::Options;
use crate::{
    bindings::Binding,
    jobs::{Finished, Job, Queues},
    lanes,
    report::{Report, Step},
};

const BACKGROUND_LANES: usize = 2;

/// The outcome of a binding's build.
struct Built {
    build: Finished,
    /// The failed step, if its tests could not be listed.
    unlisted: Option<Step>,
    /// Its jobs that have not been sent to the test lanes.
    queues: Queues,
}

/// Runs `queues`, and builds and tests `bindings`.
pub(super) fn run(
    report: &mut Report,
    queues: Queues,
    bindings: &[&Binding],
    options: Options<'_>,
) -> Vec<Finished> {
    let Queues { heavy, waiting, mut background, mut alone } = queues;
    let (sender, binding_tests) = mpsc::channel();
    let mut finished = thread::scope(|scope| {
        let background_thread = scope.spawn(|| {
            let mut built = build_all(bindings, sender);
            for binding in &mut built {
                background.append(&mut binding.queues.background);
            }
            let jobs = background.into_iter().map(Job::in_background);
            (run_all(BACKGROUND_LANES, jobs, options), built)
        });

        let lanes = |default| options.copies.unwrap_or(default);
        let mut finished = Vec::new();
        if !heavy.is_empty() {
            finished = report.phase("the behaviour suite", |_| run_all(lanes(1), heavy, options));
        }
        finished.extend(report.phase("the tests that run side by side", |_| {
            run_all(lanes(test_lanes()), merged(binding_tests, waiting), options)
        }));

        let (background_jobs, built) =
            report.phase("the rest of the background", |_| lanes::join(background_thread));
        for Built { build, unlisted, queues } in built {
            finished.push(build);
            if let Some(step) = unlisted {
                report.add(step);
            }
            alone.extend(queues.into_jobs());
        }
        finished.extend(background_jobs);
        finished
    });

    finished.extend(report.phase("the tests that run alone", |_| run_all(1, alone, options)));
    finished
}

/// Returns how many of the jobs that mostly wait run at once. Three keep two cores busy, but would
/// overload a single core.
fn test_lanes() -> usize {
    if thread::available_parallelism().is_ok_and(|cores| cores.get() > 1) { 3 } else { 2 }
}

fn run_all(
    lanes: usize,
    jobs: impl IntoIterator<Item = Job, IntoIter: Send>,
    options: Options<'_>,
) -> Vec<Finished> {
    let runs = jobs.into_iter().flat_map(|job| iter::repeat_n(job, options.repeat.unwrap_or(1)));
    lanes::map(lanes, runs, Job::run)
}

/// Builds `bindings` in the background, and sends each one's tests to `tests` as soon as it is
/// built.
fn build_all(bindings: &[&Binding], tests: Sender<Job>) -> Vec<Built> {
    lanes::map(BACKGROUND_LANES, bindings, |binding| {
        let build = Job::xtask(format!("build {}", binding.name)).in_background().run();
        let mut queues = Queues::default();
        let is_built = build.step.error.is_none();
        let unlisted = if is_built { binding.add_tests(&mut queues).err() } else { None };
        for job in queues.waiting.drain(..) {
            let _receiver_panicked = tests.send(job);
        }
        Built { build, unlisted, queues }
    })
}

/// Yields the items of `arriving` and `ready`. It prefers an item that has arrived, because those
/// are the bindings' jobs, which take longest. It ends only when every sender is gone.
fn merged<T>(arriving: Receiver<T>, ready: Vec<T>) -> impl Iterator<Item = T> {
    let mut ready = ready.into_iter();
    iter::from_fn(move || {
        arriving.try_recv().ok().or_else(|| ready.next()).or_else(|| arriving.recv().ok())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_that_arrives_goes_first_and_a_late_one_is_awaited() {
        let (sender, arriving) = mpsc::channel();
        let mut jobs = merged(arriving, vec!["first", "second"]);
        assert_eq!(jobs.next(), Some("first"));
        sender.send("early").unwrap();
        assert_eq!([jobs.next(), jobs.next()], [Some("early"), Some("second")]);
        thread::spawn(move || {
            thread::sleep(std::time::Duration::from_millis(100));
            sender.send("late")
        });
        assert_eq!(jobs.collect::<Vec<_>>(), ["late"]);
    }
}
