//! The suites that need a build of their own: the bindings, the drivers, and the command as on
//! macOS.

use anyhow::{Context as _, Result};

use crate::{
    c, drivers,
    jobs::Queues,
    languages::{dotnet, go},
    portable_command, python,
    report::{Report, Step},
    wasm,
};

/// A test suite with its own build. Most are language bindings. The build and the tests are
/// separate, so that CI can run them at different priorities.
pub(crate) struct Binding {
    pub(crate) name: &'static str,
    /// Compiles it.
    pub(crate) build: fn(&mut Report),
    /// Adds the jobs that test what was built.
    pub(crate) tests: fn(&mut Queues) -> Result<()>,
}

/// All such suites, with the slowest first.
pub(crate) const ALL: &[Binding] = &[
    Binding { name: "wasm", build: wasm::build, tests: wasm::tests },
    Binding { name: "python", build: python::build, tests: python::tests },
    Binding { name: "c", build: c::build, tests: c::tests },
    Binding { name: "portable", build: portable_command::build, tests: portable_command::tests },
    Binding { name: "dotnet", build: dotnet::build, tests: dotnet::tests },
    Binding { name: "go", build: go::build, tests: go::tests },
    Binding { name: "drivers", build: drivers::build, tests: drivers::tests },
];

pub(crate) fn find(name: &str) -> Result<&'static Binding> {
    ALL.iter()
        .find(|binding| binding.name == name)
        .with_context(|| format!("unknown binding `{name}`"))
}

impl Binding {
    /// Builds it, and runs its jobs one after another.
    pub(crate) fn steps(&self, report: &mut Report) {
        (self.build)(report);
        let mut queues = Queues::default();
        if let Err(failed) = self.add_tests(&mut queues) {
            report.add(failed);
        }
        for job in queues.into_jobs() {
            report.add(job.run().step);
        }
    }

    /// Adds its jobs, or returns the failed step if they cannot be listed.
    pub(crate) fn add_tests(&self, queues: &mut Queues) -> Result<(), Step> {
        let step =
            Step::run(&format!("{}: the list of tests", self.name), |_| (self.tests)(queues));
        if step.error.is_some() { Err(step) } else { Ok(()) }
    }
}
