//! Compiles and runs the C kit's test programs in `bindings-c/kit/tests`.

use std::path::{Path, PathBuf};

use anyhow::Result;
use tenure_servers::redis;

use super::{
    files::{object_path, source_folder},
    processors::LINUX,
};
use crate::{
    c::{
        parallel::{self, Test},
        toolchain::{SANITISED, compiled, pkg_config},
    },
    shell::{command, run},
};

const C99: [&str; 6] = ["-std=c99", "-Wall", "-Wextra", "-Wconversion", "-Werror", "-pedantic"];
const KIT_SOURCES: [&str; 2] = ["src/tenure_lock.c", "src/tenure_lock_socket.c"];

/// Returns the test of the kit's sources on the installed library.
pub(in crate::c) fn on_the_whole_library() -> Result<Test> {
    let options = [&C99[..], &SANITISED, &["-Ibindings-c/kit/include"]].concat();
    let mut inputs = pkg_config(&["--libs", "tenure"])?;
    for source in KIT_SOURCES.into_iter().chain(["tests/faulty_host.c"]) {
        inputs = format!("bindings-c/kit/{source} {inputs}");
    }
    let program = compiled("gcc", &options, "bindings-c/kit/tests/behaviour.c", &inputs)?;
    Ok(parallel::test("the kit under faults", move || behaves(&program)))
}

/// Runs the fault tests on the prebuilt object of the unpacked `kit`.
pub(crate) fn behaves_with_its_object(kit: &Path) -> Result<()> {
    behaves(&compile(kit, "behaviour", &["behaviour.c", "faulty_host.c"])?)
}

/// Runs a fault-test program against a new Redis, for at most 300 s.
fn behaves(program: &Path) -> Result<()> {
    let server = redis::start(&[])?;
    parallel::passes(command("timeout").arg("300").arg(program).arg(server.port().to_string()))
}

/// Compiles `tests` with the unpacked kit and the sanitisers, and returns the program's path.
pub(crate) fn compile(kit: &Path, name: &str, tests: &[&str]) -> Result<PathBuf> {
    let program = kit.with_file_name(name);
    let mut gcc = command("gcc");
    gcc.current_dir(kit).args(C99).args(SANITISED).arg("-Iinclude");
    gcc.args(tests.iter().map(|test| source_folder().join("tests").join(test)));
    gcc.args(KIT_SOURCES).arg(object_path(LINUX));
    run(gcc.arg("-o").arg(&program))?;
    Ok(program)
}
