//! Tests Go's fenced transactions on real databases, with Debian's builds of the drivers.

#[cfg(unix)]
use std::os::unix::fs::symlink;
#[cfg(windows)]
use std::os::windows::fs::symlink_dir as symlink;
use std::{ffi::OsString, fs, path::Path, process::Command};

use anyhow::{Context as _, Result};

use super::{
    go_toolchain::{SOURCE, WORK_FOLDER, in_module, module_path, tool},
    postgres_servers,
};
use crate::{
    jobs::{Harness, Job, Queues},
    python,
    report::Report,
    servers, setup,
    shell::{root, run},
};

/// The tests' folder in the module.
const FOLDER: &str = "_databases";
const PROGRAM: &str = "databases.test";

/// The drivers of one kind of database.
struct Drivers {
    /// The name for [`servers::start`]. SQLite has no server.
    server: Option<&'static str>,
    /// The value of the tests' flag `-drivers`.
    names: &'static str,
}

const IN_CI: Drivers = Drivers { server: Some("postgres"), names: "pgx" };

const ALL: [Drivers; 3] = [
    Drivers { server: Some("postgres"), names: "pq,pgx,pgxpool" },
    Drivers { server: Some("mariadb"), names: "mysql" },
    Drivers { server: None, names: "sqlite,sqlite-immediate" },
];

pub(super) fn build() -> Result<()> {
    link_module()?;
    run(with_drivers()?.args(["vet", "-race"]))?;
    run(with_drivers()?.args(["test", "-race", "-c", "-o"]).arg(WORK_FOLDER.path(PROGRAM)))
}

/// Adds the job for one driver. The long suite runs the others, and the test that needs Python.
pub(super) fn tests(queues: &mut Queues) {
    queues.waiting.push(job(&IN_CI, |tests| {
        tests.arg("-test.skip=Python");
        Ok(())
    }));
}

pub(super) fn long_steps(report: &mut Report) {
    report.step("go: the tests for databases, and the Python package", || {
        WORK_FOLDER.prepare()?;
        python::debug_package()?;
        build()
    });

    for drivers in &ALL {
        let job = job(drivers, |tests| {
            tests.env("TENURE_PYTHON", setup::python()?);
            tests.env("PYTHONPATH", python::built_package());
            Ok(())
        });
        report.add(job.run().step);
    }
}

/// Runs the test of one file for the application and the locks, linked statically to the system's
/// SQLite and to the client in `prefix`.
pub(super) fn shares_a_file_when_static(prefix: &Path) -> Result<()> {
    link_module()?;
    let mut test = with_drivers()?;
    test.args(["test", "-count=1", "-run=OnOneFile", "-tags=netgo,osusergo"]);
    test.arg("-ldflags=-linkmode external -extldflags '-static -lm -ldl'");
    // Go's cache would keep what pkg-config said about the other prefix.
    test.env("GOCACHE", prefix.join("cache")).env("PKG_CONFIG_PATH", prefix.join("lib/pkgconfig"));
    run(&mut test)
}

fn job(drivers: &'static Drivers, adjust: fn(&mut Command) -> Result<()>) -> Job {
    let name = format!("tests: go, fenced transactions with {}", drivers.names);
    let job = Job::with_servers(name, move || {
        let mut tests = in_module(&WORK_FOLDER.path(PROGRAM));
        tests.current_dir(root().join(SOURCE).join(FOLDER));
        tests.args(["-test.timeout=19m", "-test.paniconexit0", "-drivers", drivers.names]);
        adjust(&mut tests)?;

        let Some(name) = drivers.server else { return Ok((tests, Vec::new())) };
        let (server, url) = servers::start(name)?;
        tests.env("TENURE_STORE", url);
        let servers = match name {
            "postgres" => postgres_servers::add(server, &mut tests)?,
            _ => vec![server],
        };
        Ok((tests, servers))
    });
    job.repeatable(Harness::Go, |_| true)
}

/// Returns `go` in the tests' folder. It runs in GOPATH mode, for which Debian packages the drivers.
fn with_drivers() -> Result<Command> {
    let mut path = OsString::from(WORK_FOLDER.path("gopath"));
    path.push(":/usr/share/gocode");

    let mut go = tool("go")?;
    go.current_dir(root().join(SOURCE).join(FOLDER)).env("GO111MODULE", "off").env("GOPATH", path);
    Ok(go)
}

/// Makes the module a package of a GOPATH.
fn link_module() -> Result<()> {
    let link = WORK_FOLDER.emptied("gopath")?.join("src").join(module_path(root())?);
    fs::create_dir_all(link.parent().context("the module's path is empty")?)?;
    Ok(symlink(root().join(SOURCE), link)?)
}
