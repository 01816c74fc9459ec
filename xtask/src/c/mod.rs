//! The C libraries: installed, found by pkg-config alone, and used from C and C++.

mod behaviour;
mod client;
mod hostile;
pub(crate) mod install;
mod life;
mod parallel;
mod programs;
mod refusals;
mod replication;
mod sanitisers;
mod stores;
mod toolchain;

use std::{fs, path::Path, process::Command};

use anyhow::{Result, bail, ensure};

use self::{
    install::{CLIENT, Profile, SANS_IO},
    life::Program,
    sanitisers::Sanitiser,
    stores::Address,
    toolchain::{folder, prefix},
};
use crate::{
    report::{self, Report},
    shell::{command, output, run},
};

/// Sequences of hostile calls for every change.
pub(crate) const CALLS: u64 = 100_000;

/// Runs `cargo xtask c`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    match *args {
        [] => report::of(|report| steps(report, CALLS)),
        ["install", prefix, ref options @ ..] if !prefix.starts_with('-') => {
            install::with_options(Path::new(prefix), options)
        }
        ["hostile", sequences] => hostile::calls(sequences.parse()?),
        ["examples"] => report::of(|report| consumer_steps(report, Profile::Debug)),
        ["installed"] => report::of(|report| installed_steps(report, Profile::Release)),
        ["installed", "--debug"] => report::of(|report| installed_steps(report, Profile::Debug)),
        ["sanitisers"] => report::of(sanitiser_steps),
        _ => bail!("invalid arguments; `cargo xtask help` lists those of `c`"),
    }
}

/// The steps that CI runs.
pub(crate) fn steps(report: &mut Report, calls: u64) {
    consumer_steps(report, Profile::Release);
    report.step("c: without std nothing can panic", nothing_panics);
    report.step(&format!("c: {calls} sequences of hostile calls"), || hostile::calls(calls));
    report.step("c: the core cases on every store", behaviour::on_every_store);
}

/// The steps that need a build of their own.
pub(crate) fn long_steps(report: &mut Report, calls: u64) {
    report.step(&format!("c: {calls} sequences of hostile calls"), || hostile::calls(calls));
    installed_steps(report, Profile::Release);
    sanitiser_steps(report);
}

/// Tests the examples and the client. `profile` is that of the sans-IO library.
fn consumer_steps(report: &mut Report, profile: Profile) {
    report.step("c: the libraries, installed", || {
        clean()?;
        SANS_IO.install(&prefix(), profile, &[])?;
        install::client_of_the_tests(&prefix())
    });
    report.step("c: the examples, in each language and with each compiler", || {
        let programs = [programs::sans_io()?, programs::client()?];
        parallel::all(programs.iter().flatten().flat_map(Program::tests))?;
        replication::of_the_example()?;
        refusals::of_the_examples()
    });
    report.step("c: periods and time limits without I/O", behaviour::without_a_store);
    report.step("c: the client's core cases, hostile calls, signals and fork", client::shared);
}

/// Tests what `cargo xtask c install` installs.
fn installed_steps(report: &mut Report, profile: Profile) {
    report.step("c: both libraries, shared and static", || {
        clean()?;
        [SANS_IO, CLIENT].iter().try_for_each(|library| library.install(&prefix(), profile, &[]))
    });
    report.step("c: both static libraries in one program", client::linked_statically);
    report.step("c: the client's core cases on more stores", client::on_more_stores);
}

/// Tests a `hold` example in another language as those in C are tested.
pub(crate) fn test_example(name: &'static str, hold: Command) -> Result<()> {
    parallel::all(Program::new(name, Address::RedisUrl, hold).tests())
}

fn sanitiser_steps(report: &mut Report) {
    report.step("c: the client, built with ASan", || Sanitiser::Address.test());
    report.step("c: the client, built with TSan", || Sanitiser::Thread.test());
}

fn clean() -> Result<()> {
    if folder().exists() {
        fs::remove_dir_all(folder())?;
    }
    Ok(())
}

/// Firmware has nobody to tell of a panic. What the compiler cannot prove away calls the panic handler, which
/// is then in the library.
fn nothing_panics() -> Result<()> {
    let mut build = SANS_IO.build(Profile::Release, "cdylib");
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
