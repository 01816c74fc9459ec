//! Builds the examples in a CMake project that finds the installed libraries.

use std::path::Path;

use anyhow::{Result, ensure};
use tenure_servers::{redis, url};

use super::toolchain::{folder, prefix};
use crate::shell::{command, output, run};

/// The CMake targets. The installation that CI tests lacks the last one.
pub(super) const TARGETS: [&str; 4] =
    ["tenure", "tenure_static", "tenure_client", "tenure_client_static"];

/// Links an example to each of `targets` in a copy of the prefix, and runs it.
pub(super) fn takes_a_lock(targets: &[&str]) -> Result<()> {
    let temporary = tempfile::tempdir_in(folder())?;
    let moved = temporary.path().join("moved prefix");
    let build = temporary.path().join("build");
    run(command("cp").args(["--archive", "--link"]).arg(prefix()).arg(&moved))?;
    let mut cmake = command("cmake");
    cmake.args(["-S", "bindings-c/tests/find-package", "-B"]).arg(&build);
    cmake.arg(concat!("-DVERSION=", env!("CARGO_PKG_VERSION")));
    output(cmake.arg(format!("-DCMAKE_PREFIX_PATH={}", moved.display())))?;
    output(command("cmake").arg("--build").arg(&build).arg("--target").args(targets))?;

    let server = redis::start(&[])?;
    targets.iter().try_for_each(|target| run_example(&build, target, server.port()))
}

/// Checks that the example loads the kind of library that `target` names, and acquires a lock.
fn run_example(build: &Path, target: &str, port: u16) -> Result<()> {
    let program = build.join(target);
    let loaded = output(command("ldd").arg(&program).env_remove("LD_LIBRARY_PATH"))?;
    let is_shared = loaded.contains("moved prefix/lib/libtenure");
    ensure!(is_shared != target.ends_with("_static"), "{target} loads {loaded}");
    let store = if target.contains("client") { url("redis", &[port]) } else { port.to_string() };

    // The example's arguments are the store, the lock's name and the seconds to work.
    let printed = output(command("timeout").arg("120").arg(program).args([&store, target, "0"]))?;
    ensure!(printed.starts_with("acquired with token"), "{target} printed {printed}");
    Ok(())
}
