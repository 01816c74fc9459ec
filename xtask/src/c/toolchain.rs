//! Builds programs as the libraries' users do: with a compiler, and pkg-config to find the
//! libraries.

use std::{ffi::OsStr, fs, path::PathBuf, process::Command};

use anyhow::Result;

use crate::shell::{command, output, run, target};

pub(super) const C: [&str; 6] =
    ["-std=c11", "-D_GNU_SOURCE", "-Wall", "-Wextra", "-Werror", "-pedantic"];
pub(super) const CPP: [&str; 5] = ["-xc++", "-Wall", "-Wextra", "-Werror", "-pedantic"];
pub(super) const SANITISED: [&str; 3] =
    ["-g", "-fsanitize=address,undefined", "-fno-sanitize-recover=all"];

/// Returns the folder in which the tests install the libraries and compile their programs.
pub(super) fn folder() -> PathBuf {
    target().join("c")
}

/// Empties [`folder`], so that every program is compiled again.
pub(super) fn clean() -> Result<()> {
    if folder().exists() {
        fs::remove_dir_all(folder())?;
    }
    Ok(fs::create_dir_all(folder())?)
}

pub(super) fn prefix() -> PathBuf {
    folder().join("prefix")
}

/// Returns the path of a program, which it first compiles and links unless [`folder`] already has
/// it.
pub(super) fn compiled(
    compiler: &str,
    options: &[&str],
    source: &str,
    libraries: &str,
) -> Result<PathBuf> {
    let recipe = sha1_smol::Sha1::from(format!("{compiler} {options:?} {source} {libraries}"));
    let program = folder().join(format!("program-{}", recipe.digest()));
    if program.exists() {
        return Ok(program);
    }
    let mut compile = command(compiler);
    compile.args(options).arg(source).arg("-xnone").arg("-o").arg(&program);
    run(compile.args(libraries.split_whitespace()))?;
    Ok(program)
}

/// Returns the options for compiling and linking.
pub(super) fn pkg_config(wanted: &[&str]) -> Result<String> {
    let options = output(with_libraries("pkg-config").arg("--cflags").args(wanted))?;
    Ok(format!("{} -Wl,-rpath,{}", options.trim(), prefix().join("lib").display()))
}

/// Like [`pkg_config`], with the static libraries of these Tenure modules.
pub(super) fn pkg_config_static(modules: &[&str]) -> Result<String> {
    let options = pkg_config(&[&["--static", "--libs"], modules].concat())?;
    let options = options.replace("-ltenure_client", "-l:libtenure_client.a");
    // Copying the debug information would take most of the linker's time.
    Ok(options.replace("-ltenure", "-l:libtenure.a") + " -Wl,--strip-debug")
}

/// Returns a command that finds the libraries where they were installed.
pub(super) fn with_libraries(program: impl AsRef<OsStr>) -> Command {
    let lib = prefix().join("lib");
    let mut command = command(program);
    command.env("PKG_CONFIG_PATH", lib.join("pkgconfig")).env("LD_LIBRARY_PATH", lib);
    command
}
