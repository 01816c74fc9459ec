//! The examples, built by what their users have: a compiler, and pkg-config to find the library.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Result;

use super::{
    folder,
    life::{Program, Store},
    prefix,
};
use crate::{
    setup,
    shell::{command, output, run, target},
};

pub(super) const REDIS: &str = "bindings-c/examples/redis.c";
pub(super) const POSTGRES: &str = "bindings-c/examples/postgres.c";

pub(super) const C: [&str; 6] =
    ["-std=c11", "-D_GNU_SOURCE", "-Wall", "-Wextra", "-Werror", "-pedantic"];
const CPP: [&str; 6] = ["-xc++", "-std=c++11", "-Wall", "-Wextra", "-Werror", "-pedantic"];
pub(super) const SANITISED: [&str; 3] =
    ["-g", "-fsanitize=address,undefined", "-fno-sanitize-recover=all"];

pub(super) fn all<'s>(redis: &'s dyn Store, postgres: &'s dyn Store) -> Result<Vec<Program<'s>>> {
    let shared = pkg_config(&["--libs", "tenure"])?;
    let archive = pkg_config(&["--static", "--libs", "tenure"])?;
    let archive = archive.replace("-ltenure", "-l:libtenure.a");
    let libpq = pkg_config(&["--libs", "tenure", "libpq"])?;
    let sanitised = [&C[..], &SANITISED].concat();

    let gcc = compiled("gcc", &C, REDIS, &shared)?;
    let programs = [
        ("gcc", redis, command(&gcc)),
        ("gcc, under valgrind", redis, valgrind(&gcc)),
        ("gcc, the archive", redis, command(compiled("gcc", &C, REDIS, &archive)?)),
        ("gcc, sanitised", redis, command(compiled("gcc", &sanitised, REDIS, &shared)?)),
        ("g++", redis, command(compiled("g++", &CPP, REDIS, &shared)?)),
        ("clang", redis, command(compiled("clang", &C, REDIS, &shared)?)),
        ("clang++", redis, command(compiled("clang++", &CPP, REDIS, &shared)?)),
        ("libpq", postgres, command(compiled("gcc", &sanitised, POSTGRES, &libpq)?)),
        ("Python", redis, python()?),
        ("Go", redis, go()?),
        ("C#", redis, c_sharp()?),
    ];
    Ok(programs.map(|(name, store, command)| Program::new(name, store, &command)).into())
}

pub(super) fn compiled(
    compiler: &str,
    options: &[&str],
    source: &str,
    libraries: &str,
) -> Result<PathBuf> {
    let program = folder().join(format!("program-{}", fs::read_dir(folder())?.count()));
    let mut compile = command(compiler);
    compile.args(options).arg(source).arg("-xnone").arg("-o").arg(&program);
    run(compile.args(libraries.split_whitespace()))?;
    Ok(program)
}

/// How to compile and link.
pub(super) fn pkg_config(wanted: &[&str]) -> Result<String> {
    let said = output(with_library("pkg-config").arg("--cflags").args(wanted))?;
    Ok(format!("{} -Wl,-rpath,{}", said.trim(), prefix().join("lib").display()))
}

fn valgrind(program: &Path) -> Command {
    let mut valgrind = command("valgrind");
    valgrind.args(["--quiet", "--error-exitcode=99", "--leak-check=full"]);
    valgrind.args(["--show-leak-kinds=all", "--errors-for-leak-kinds=all"]).arg(program);
    valgrind
}

fn python() -> Result<Command> {
    let mut python = with_library(setup::python()?);
    python.arg("bindings-c/examples/redis.py");
    Ok(python)
}

fn go() -> Result<Command> {
    let program = folder().join("go");
    let mut build = with_library("go");
    build.env("GOCACHE", target().join("go")).args(["build", "-o"]).arg(&program);
    run(build.arg("bindings-c/examples/redis.go"))?;
    Ok(with_library(program))
}

fn c_sharp() -> Result<Command> {
    let program = folder().join("c-sharp.exe");
    let mut compile = command("mcs");
    compile.args(["-unsafe", "-warnaserror"]).arg(format!("-out:{}", program.display()));
    run(compile.arg("bindings-c/examples/redis.cs"))?;
    let mut mono = with_library("mono");
    mono.arg(program);
    Ok(mono)
}

/// A program that finds the library where it was installed.
fn with_library(program: impl AsRef<std::ffi::OsStr>) -> Command {
    let lib = prefix().join("lib");
    let mut command = command(program);
    command.env("PKG_CONFIG_PATH", lib.join("pkgconfig")).env("LD_LIBRARY_PATH", lib);
    command
}
