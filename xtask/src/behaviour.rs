//! The tests of one store, and the behaviour suite on real servers.

use std::process::Command;

use anyhow::{Context as _, Result, bail};

use crate::{
    report::{self, Report},
    setup::{self, CURRENT_SERVERS, CurrentServer},
    shell::{self, cargo_test},
};

/// Each store's crate, without `tenure-`, and the configurations that the suite runs for it.
pub(crate) const STORES: [(&str, &[&str]); 10] = [
    ("file", &["file"]),
    ("memory", &["memory"]),
    ("redis", &["redis", "redis-queue", "redis-cluster", "redlock"]),
    ("postgres", &["postgres", "postgres-advisory", "postgres-pgbouncer"]),
    ("mysql", &["mysql", "mysql-getlock"]),
    ("sqlserver", &["sqlserver", "sqlserver-applock"]),
    ("etcd", &["etcd"]),
    ("zookeeper", &["zookeeper"]),
    ("azure-blob", &["azure-blob"]),
    ("cosmos", &["cosmos", "azure-table"]),
];

/// Runs `cargo xtask behaviour [--store NAME]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    let name = match args {
        [] => {
            STORES.iter().try_for_each(|(store, _)| setup::require(store))?;
            let mut suite = cargo_test(&["--package=tenure-behaviour", "--test=stores"]);
            return report::of(|report| report.tests("behaviour: every store", &mut suite));
        }
        ["--store", name] => *name,
        _ => bail!("usage: cargo xtask behaviour [--store NAME]"),
    };
    if let Some(server) = CURRENT_SERVERS.iter().find(|server| server.name == name) {
        setup::require(name)?;
        return report::of(|report| on_current_server(report, server));
    }
    let store = store_of(name).with_context(|| {
        let names = STORES.iter().flat_map(|(_, names)| names.iter().copied());
        let names: Vec<_> = names.chain(CURRENT_SERVERS.map(|server| server.name)).collect();
        format!("unknown store `{name}`; the stores are {}", names.join(", "))
    })?;
    setup::require(store)?;
    let mut suite = suite(store, &[name]);
    report::of(|report| report.tests(&format!("behaviour: {name}"), &mut suite))
}

/// Returns the store that has the configuration `name`.
pub(crate) fn store_of(name: &str) -> Option<&'static str> {
    STORES.iter().find(|(_, names)| names.contains(&name)).map(|(store, _)| *store)
}

/// Runs the adapter's own tests, and the behaviour suite in each configuration of `store`.
pub(crate) fn store_steps(report: &mut Report, store: &str) {
    // One command, so that both share a build. It includes the file and memory stores' cases.
    let mut tests = cargo_test(&only(store));
    tests.arg(format!("--package=tenure-{store}"));
    report.tests(&format!("tests: {store}"), tests.env("TENURE_PYTHON", setup::python_program()));
}

/// Runs every configuration of a store on a current release of its server.
pub(crate) fn on_current_server(report: &mut Report, server: &CurrentServer) {
    let step = format!("behaviour: {}", server.name);
    let names = STORES.iter().find(|(store, _)| *store == server.store).map(|(_, names)| *names);
    match server.programs() {
        Ok(programs) => {
            let mut suite = suite(server.store, names.unwrap_or_default());
            report.tests(&step, suite.env(server.selector, &programs));
            if server.store == "mysql" {
                // The adapter's tests of what MySQL does differently from MariaDB.
                let mut tests = cargo_test(&shell::selection(&["--package=tenure-mysql".into()]));
                tests.args(["--test=real_server", "both_servers"]).env(server.selector, programs);
                report.tests(&format!("tests: {}", server.name), &mut tests);
            }
        }
        Err(error) => report.step(&step, || Err(error)),
    }
}

fn suite(store: &str, names: &[&str]) -> Command {
    let mut suite = cargo_test(&shell::selection(&only(store)));
    // The suite takes one filter, but any number of names to skip.
    let others = STORES.iter().flat_map(|(_, all)| *all).filter(|name| !names.contains(name));
    suite.args(["--test=stores", "--"]).args(others.map(|name| format!("--skip={name}::")));
    suite
}

/// The arguments that build the suite with no client but that of `store`.
fn only(store: &str) -> Vec<String> {
    let mut args = vec!["--package=tenure-behaviour".into(), "--no-default-features".into()];
    if !matches!(store, "file" | "memory") {
        args.push(format!("--features=tenure-behaviour/{store}"));
    }
    args
}
