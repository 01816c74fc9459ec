//! The order in which CI runs its jobs. Nothing compiles at a test's priority.
//!
//! | Phase | Tests | In the background, at the lowest priority |
//! |---|---|---|
//! | 1 | The behaviour suite, and then the other Rust tests | The bindings' builds |
//! | 2 | The bindings' tests | Lints and simulators, from the end of the builds |
//! | 3 | The documentation's tests and the timing tests, one job at a time | Nothing |

use std::{iter, mem, sync::mpsc, thread};

use super::options::Options;
use crate::{
    bindings::Binding,
    jobs::{Finished, Job, Queues},
    lanes,
    report::Report,
};

/// How many jobs of one queue run at once.
const LANES: usize = 2;

/// Runs `queues`, and builds and tests `bindings`.
pub(super) fn run(
    report: &mut Report,
    mut queues: Queues,
    bindings: &[&Binding],
    options: Options<'_>,
) -> Vec<Finished> {
    let run = |lanes, jobs: Vec<Job>| {
        let runs =
            jobs.into_iter().flat_map(|job| iter::repeat_n(job, options.repeat.unwrap_or(1)));
        lanes::map(lanes, runs.collect(), Job::run)
    };
    let in_background =
        |jobs: Vec<Job>| run(LANES, jobs.into_iter().map(Job::in_background).collect());
    let tests = |queues: &mut Queues| {
        let mut finished = run(options.copies.unwrap_or(1), mem::take(&mut queues.heavy));
        finished.extend(run(options.copies.unwrap_or(LANES), mem::take(&mut queues.waiting)));
        finished
    };
    let mut finished = thread::scope(|scope| {
        let (computing, (built, builds)) = (mem::take(&mut queues.background), mpsc::channel());
        let background = scope.spawn(move || {
            let build = |binding: &Binding| {
                Job::xtask(format!("build {}", binding.name)).in_background().run()
            };
            let _receiver_panicked = built.send(lanes::map(LANES, bindings.to_vec(), build));
            in_background(computing)
        });
        let mut finished = report.phase("the Rust tests", |_| tests(&mut queues));
        for (binding, build) in bindings.iter().zip(builds.recv().unwrap_or_default()) {
            if build.step.error.is_none() {
                binding.add_tests(report, &mut queues);
            }
            finished.push(build);
        }
        let computing = mem::take(&mut queues.background);
        let of_bindings = scope.spawn(move || in_background(computing));
        report.phase("the bindings' tests", |_| {
            finished.extend(tests(&mut queues));
            finished.extend([background, of_bindings].into_iter().flat_map(lanes::join));
        });
        finished
    });
    finished.extend(report.phase("the tests that run alone", |_| run(1, queues.alone)));
    finished
}
