//! Makes random valid and invalid calls to the C library. Both the library and the calling C
//! program are built with ASan.

use std::{env::consts::ARCH, path::PathBuf, process::Command};

use anyhow::Result;

use super::{
    install::{self, Profile},
    library::SANS_IO,
    toolchain::{SANITISED, folder},
};
use crate::shell::{command, root, run};

/// Builds the program, and runs `sequences` sequences of calls.
pub(super) fn calls(sequences: u64) -> Result<()> {
    build()?;
    run(&mut program(sequences))
}

/// Returns the command that runs `sequences` sequences of calls. Each is seeded by its index.
pub(super) fn program(sequences: u64) -> Command {
    let mut program = command(build_folder().join("hostile"));
    program.arg(sequences.to_string());
    program
}

/// Builds the library with ASan, and links the calling program to it.
pub(super) fn build() -> Result<()> {
    let built = build_folder();
    let target = format!("{ARCH}-unknown-linux-gnu");
    let mut build = SANS_IO.build(Profile::Release, "staticlib");
    // Sanitisers are unstable, so a stable compiler needs `RUSTC_BOOTSTRAP`.
    build.env("RUSTC_BOOTSTRAP", "1").env("RUSTFLAGS", "-Zsanitizer=address");
    run(build.env("CARGO_TARGET_DIR", &built).args(["--target", &target]))?;

    let program = built.join("hostile");
    let mut compile = command("gcc");
    compile.args(["-std=c11", "-O2", "-Wall", "-Wextra", "-Werror", "-pedantic"]).args(SANITISED);
    compile.arg("-I").arg(root().join("bindings-c/include")).arg("bindings-c/tests/hostile.c");
    compile.arg(built.join(target).join("release/libtenure_c.a")).args(install::STATIC.split(' '));
    run(compile.arg("-o").arg(&program))
}

fn build_folder() -> PathBuf {
    folder().with_file_name("c-sanitised")
}
