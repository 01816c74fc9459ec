//! The C library: installed, found by pkg-config alone, and run from C and from what calls C.

mod behaviour;
mod hostile;
mod install;
mod life;
mod programs;
mod refusals;
mod stores;

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Result, bail, ensure};

use self::stores::{Postgres, Redis};
use crate::{
    report::{self, Report},
    shell::{command, output, run, target},
};

/// Sequences of hostile calls for every change.
pub(crate) const CALLS: u64 = 100_000;

/// `install PREFIX`, `hostile SEQUENCES`, or nothing: everything.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    match *args {
        [] => report::of(|report| steps(report, CALLS)),
        ["install", prefix] => install::into(Path::new(prefix)),
        ["hostile", sequences] => hostile::calls(sequences.parse()?),
        _ => bail!("say `c`, `c install PREFIX` or `c hostile SEQUENCES`"),
    }
}

/// Installs the library into the target folder, and has every consumer live a whole life of a lease.
pub(crate) fn steps(report: &mut Report, calls: u64) {
    report.step("c: the library, installed", || {
        if folder().exists() {
            fs::remove_dir_all(folder())?;
        }
        install::into(&prefix())
    });
    report.step("c: without std nothing can panic", nothing_panics);
    report.step(&format!("c: {calls} sequences of hostile calls"), || hostile::calls(calls));
    report.step("c: a lease's life, from each language and compiler", every_consumer);
    report.step("c: the core cases on every store", behaviour::on_every_store);
}

/// Firmware has nobody to tell of a panic. What the compiler cannot prove away calls the panic handler, which
/// is then in the library.
fn nothing_panics() -> Result<()> {
    let mut build = install::build("cdylib");
    build.arg("--no-default-features");
    let folder = folder().with_file_name("c-without-std");
    run(build.env("RUSTFLAGS", "-Cpanic=abort").env("CARGO_TARGET_DIR", &folder))?;
    let symbols = output(command("nm").arg(folder.join("release/libtenure_c.so")))?;
    ensure!(symbols.contains("tenure_lease_poll"), "nm tells no symbols");
    let panics: Vec<&str> = symbols.lines().filter(|symbol| symbol.contains("panic")).collect();
    let handler = symbols.lines().find(|symbol| symbol.contains("rust_begin_unwind"));
    ensure!(panics.is_empty() && handler.is_none(), "something can panic: {panics:?}");
    Ok(())
}

fn every_consumer() -> Result<()> {
    let (redis, postgres) = (Redis::start()?, Postgres::start()?);
    life::all(&programs::all(&redis, &postgres)?)?;
    refusals::of_the_examples()
}

fn prefix() -> PathBuf {
    folder().join("prefix")
}

fn folder() -> PathBuf {
    target().join("c")
}
