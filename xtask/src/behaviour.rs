//! Runs the tests of one store, and the behaviour suite on real servers.
//!
//! The *behaviour suite* is the set of cases that every store must pass. A *configuration* is one
//! way to deploy a store, such as `redis-cluster`. A *current server* is a newer release of a
//! server than the system's package.

use std::process::Command;

use anyhow::{Context as _, Result, bail};

use crate::{
    report::{self, Report},
    setup::{self, CURRENT_SERVERS, CurrentServer},
    shell::{self, cargo_test},
};

/// Each store's crate, without `tenure-`. Their configurations are in `tests/support/catalogue`.
pub(crate) const STORES: &[&str] = &[
    "file",
    "memory",
    "redis",
    "postgres",
    "mysql",
    "sqlserver",
    "etcd",
    "zookeeper",
    "azure-blob",
    "cosmos",
    "kubernetes",
    "s3",
    "sqlite",
];

/// The case that loads the machine for longest. Only the long suite's part `load` runs it.
pub(crate) const LOAD_CASE: &str = "a_thousand_leases_are_kept_by_one_client";

/// The case whose burst of acquires is small in CI, and has its full size in the part `load`.
const BURST_CASE: &str = "a_burst_of_acquires_delays_no_renewal_and_no_release";

/// Runs `cargo xtask behaviour [--store NAME]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    let name = match args {
        [] => {
            STORES.iter().try_for_each(|store| setup::require(store))?;
            let mut suite = cargo_test(&["--package=tenure-catalogue", "--test=stores"]);
            return report::of(|report| report.tests("behaviour: every store", &mut suite));
        }
        ["--store", name] => *name,
        _ => bail!("usage: cargo xtask behaviour [--store NAME]"),
    };
    if let Some(server) = CURRENT_SERVERS.iter().find(|server| server.name == name) {
        setup::require(name)?;
        return report::of(|report| {
            on_current_server(report, server);
            if server.name == setup::MYSQL.name {
                mysql_adapter(report);
            }
        });
    }

    let store = store_of(name).with_context(|| {
        let names = [STORES, &CURRENT_SERVERS.map(|server| server.name)].concat();
        format!("unknown store `{name}`; the stores are {}", names.join(", "))
    })?;
    setup::require(store)?;
    let mut suite = suite(store);
    suite.env("TENURE_TEST_STORE", name);
    report::of(|report| report.tests(&format!("behaviour: {name}"), &mut suite))
}

/// Returns the store that has the configuration `name`, such as `redis` for `redis-cluster`.
pub(crate) fn store_of(name: &str) -> Option<&'static str> {
    let is_of = |store: &&str| {
        name.strip_prefix(store).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
    };
    match name {
        "redlock" => Some("redis"),
        "azure-table" => Some("cosmos"),
        _ => STORES.iter().copied().find(is_of),
    }
}

/// Runs the adapter's own tests, and the behaviour suite in each configuration of `store`.
pub(crate) fn store_steps(report: &mut Report, store: &str) {
    // One command, so that both share a build.
    let mut tests = cargo_test(&only(store));
    tests.arg(format!("--package=tenure-{store}")).env("TENURE_TEST_FEATURE", store);
    report.tests(&format!("tests: {store}"), tests.env("TENURE_PYTHON", setup::python_program()));
}

/// Runs [`LOAD_CASE`] on every store, holding the leases for `seconds` if that is given. Then runs
/// [`BURST_CASE`] at its full size.
pub(crate) fn load(report: &mut Report, seconds: Option<&str>) {
    let case = |name| {
        let mut suite = cargo_test(&shell::selection(&["--package=tenure-catalogue".into()]));
        suite.args(["--test=stores", name]);
        suite
    };

    let mut leases = case(LOAD_CASE);
    if let Some(seconds) = seconds {
        leases.env("TENURE_BEHAVIOUR_SECONDS", seconds);
    }
    report.tests("behaviour: a thousand leases", &mut leases);

    let mut burst = case(BURST_CASE);
    report.tests("behaviour: a burst of acquires", burst.env("TENURE_BEHAVIOUR_FULL_BURST", "1"));
}

/// Runs every configuration of a store on a current release of its server.
pub(crate) fn on_current_server(report: &mut Report, server: &CurrentServer) {
    let step = format!("behaviour: {}", server.name);
    match server.programs() {
        Ok(programs) => {
            let mut suite = suite(server.store);
            report.tests(
                &step,
                suite.args(["--", "--skip", LOAD_CASE]).env(server.selector, programs),
            );
        }
        Err(error) => report.step(&step, || Err(error)),
    }
}

/// Runs the adapter's tests of what MySQL does differently from MariaDB.
fn mysql_adapter(report: &mut Report) {
    let step = format!("tests: {}", setup::MYSQL.name);
    match setup::MYSQL.programs() {
        Ok(programs) => {
            let mut tests = cargo_test(&shell::selection(&["--package=tenure-mysql".into()]));
            tests.args(["--test=real_server", "both_servers"]).env(setup::MYSQL.selector, programs);
            report.tests(&step, &mut tests);
        }
        Err(error) => report.step(&step, || Err(error)),
    }
}

/// Returns the command that runs the behaviour suite in each configuration of `store`.
fn suite(store: &str) -> Command {
    let mut suite = cargo_test(&shell::selection(&only(store)));
    suite.arg("--test=stores").env("TENURE_TEST_FEATURE", store);
    suite
}

/// Returns the arguments that build the suite with no client but that of `store`.
fn only(store: &str) -> Vec<String> {
    let mut args = vec!["--package=tenure-catalogue".into(), "--no-default-features".into()];
    if !matches!(store, "file" | "memory") {
        args.push(format!("--features=tenure-catalogue/{store}"));
    }
    args
}
