//! Builds the firmware's CMake project.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Result, ensure};

use crate::{
    c::kit,
    shell::{command, output, root, run, target},
    toolchain,
};

const TARGET: &str = "thumbv7m-none-eabi";

pub(super) fn folder() -> PathBuf {
    target().join("c-firmware")
}

/// A configured build folder.
pub(super) struct Project {
    build: PathBuf,
}

impl Project {
    /// Configures the project of `repository` in `name` below [`folder`].
    pub(super) fn configure(repository: &Path, name: &str, generator: &str) -> Result<Self> {
        let project = Self { build: folder().join(name) };
        // CMake refuses a cache that was made for another source folder.
        run(project.configuration(repository).args(["--fresh", "-G", generator]))?;
        Ok(project)
    }

    /// Configures the project with a kit that has the board's object.
    pub(super) fn with_the_kit() -> Result<Self> {
        let kit = folder().join("kit");
        kit::files::write_for(TARGET, &kit)?;

        let project = Self { build: folder().join("build") };
        let mut cmake = project.configuration(root());
        run(cmake.args(["--fresh", "-G", "Ninja"]).arg(format!("-DTENURE_KIT={}", kit.display())))?;
        Ok(project)
    }

    /// Builds a program, and returns its path.
    pub(super) fn build(&self, program: &str) -> Result<PathBuf> {
        run(cmake().arg("--build").arg(&self.build).args(["--target", program]))?;
        Ok(self.build.join(program))
    }

    /// Checks that the library exports only its API. Any other symbol, such as `memset`, could
    /// replace the C library's.
    pub(super) fn exports_only_its_api(&self) -> Result<()> {
        let mut nm = command("arm-none-eabi-nm");
        // Without a format, nm skips the objects that also contain LLVM bitcode.
        nm.args(["--target=elf32-littlearm", "--extern-only", "--defined-only", "-j"]);
        let symbols = output(nm.arg(self.build.join("libtenure_firmware.a")))?;
        let others: Vec<_> = symbols.lines().filter(|it| !it.starts_with("tenure_")).collect();
        ensure!(others.is_empty() && !symbols.is_empty(), "the library defines {others:?}");
        Ok(())
    }

    /// Returns the CMake command that configures the project of `repository`.
    fn configuration(&self, repository: &Path) -> Command {
        let mut cmake = cmake();
        cmake.arg("-S").arg(repository.join("tests/system/firmware-c")).arg("-B").arg(&self.build);
        cmake
    }
}

fn cmake() -> Command {
    let mut cmake = command("cmake");
    cmake.current_dir(std::env::temp_dir());
    if !toolchain::has_target(TARGET) {
        toolchain::build_std(&mut cmake, "core");
    }
    cmake
}

/// Checks that CMake fails with useful advice for each wrong option.
pub(super) fn explains_errors() -> Result<()> {
    for (option, advice) in [
        ("-DTENURE_RUST_TARGET=", "set TENURE_RUST_TARGET"),
        ("-DTENURE_RUST_TARGET=cortex-m3", "cannot build for cortex-m3"),
        // rustup has no build of this target, so it cannot be installed.
        ("-DTENURE_RUST_TARGET=msp430-none-elf", "rustup target add msp430-none-elf"),
        ("-DTENURE_CARGO=/missing/cargo", "cargo was not found"),
    ] {
        let build = tempfile::tempdir()?;
        let mut cmake = Project { build: build.path().into() }.configuration(root());
        let ended = cmake.arg(option).env_remove("CARGO_UNSTABLE_BUILD_STD").output()?;
        let error = String::from_utf8_lossy(&ended.stderr);
        let error = error.split_whitespace().collect::<Vec<_>>().join(" ");
        ensure!(!ended.status.success() && error.contains(advice), "with {option}: {error}");
    }
    Ok(())
}
