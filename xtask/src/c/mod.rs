//! Installs the C libraries, and tests them from C and C++ through pkg-config and CMake.

mod behaviour;
mod client;
pub(crate) mod cmake;
mod embedding;
pub(crate) mod fenced;
mod find_package;
pub(crate) mod firmware;
pub(crate) mod format;
mod hostile;
pub(crate) mod install;
pub(crate) mod kit;
pub(crate) mod library;
mod life;
mod parallel;
pub(crate) mod private_sqlite;
mod programs;
mod refusals;
mod replication;
mod sanitisers;
mod stores;
mod toolchain;
pub(crate) mod wasm;

use std::{path::Path, process::Command};

use anyhow::{Result, bail, ensure};

use self::{
    install::Profile,
    library::{CLIENT, SANS_IO},
    life::{Program, TIMING_TEST},
    parallel::Test,
    sanitisers::Sanitiser,
    stores::Address,
    toolchain::{clean, folder, prefix},
};
use crate::{
    jobs::{Harness, Job, Queues},
    python,
    report::{self, Report},
    setup,
    shell::{command, output, run},
};

/// The number of sequences of hostile (random, partly invalid) calls that CI runs.
pub(crate) const CALLS: u64 = 100_000;

/// Runs `cargo xtask c PART`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    match *args {
        ["install", prefix, ref options @ ..] if !prefix.starts_with('-') => {
            install::with_options(Path::new(prefix), options)
        }
        ["wasm"] => wasm::build().map(|module| println!("{}", module.display())),
        ["firmware"] => {
            setup::require("embedded")?;
            report::of(firmware::steps)
        }
        ["hostile", sequences] => hostile::calls(sequences.parse()?),
        ["examples"] => {
            install_libraries(Profile::Debug).and_then(|()| parallel::all(consumer_tests()?))
        }
        ["installed"] => report::of(|report| installed_steps(report, Profile::Release)),
        ["installed", "--debug"] => report::of(|report| installed_steps(report, Profile::Debug)),
        ["sanitisers"] => report::of(sanitiser_steps),
        _ => bail!("invalid arguments; `cargo xtask help` lists those of `c`"),
    }
}

pub(crate) fn build(report: &mut Report) {
    report.step("c: the libraries, installed", || install_libraries(Profile::Release));
    report.step("c: the WebAssembly module and the command", || {
        wasm::build().and_then(|_| python::debug_command()).map(drop)
    });
    report.step("c: the examples and test programs", || all_tests().map(drop));
    report.step("c: without std nothing can panic", nothing_panics);
    if cfg!(target_os = "linux") {
        report.step("c: the kit's socket port calls lwIP, and reads its errno", || {
            kit::lwip::compile_with_each_errno(kit::lwip::GLIBC)
        });
    }
    report.step("c: the program that makes hostile calls", hostile::build);
}

pub(crate) fn tests(queues: &mut Queues) -> Result<()> {
    add_programs(queues, "c");
    let name = format!("tests: c, {CALLS} sequences of hostile calls");
    queues.background.push(Job::new(name, || Ok(hostile::program(CALLS))));
    Ok(())
}

/// Adds the jobs of `cargo xtask programs BINDING`.
pub(crate) fn add_programs(queues: &mut Queues, binding: &str) {
    let job = Job::xtask(format!("programs {binding}"));
    // The timing test runs alone. The others mostly sleep and have seconds of slack, so they can
    // run beside other jobs.
    let mut timed = job.clone().select([TIMING_TEST]);
    timed.name += ": the kill-switch's timing";
    queues.alone.push(timed);
    queues.waiting.push(job.select(["--skip", TIMING_TEST]).repeatable(Harness::Libtest, |_| true));
}

/// Runs `cargo xtask programs c`.
pub(crate) fn test_programs(args: &[&str]) -> Result<()> {
    parallel::selected(all_tests()?, args)
}

/// Adds the steps that need a separate build.
pub(crate) fn long_steps(report: &mut Report, calls: u64) {
    report.step(&format!("c: {calls} sequences of hostile calls"), || hostile::calls(calls));
    installed_steps(report, Profile::Release);
    sanitiser_steps(report);
}

/// Installs both libraries for the tests. `profile` applies to the sans-IO library.
fn install_libraries(profile: Profile) -> Result<()> {
    clean()?;
    SANS_IO.install(&prefix(), profile, &[])?;
    install::client_of_the_tests(&prefix())
}

/// Compiles the programs that are missing, and returns their tests.
fn all_tests() -> Result<Vec<Test>> {
    let tests = behaviour::on_every_store()?.into_iter().chain(consumer_tests()?);
    Ok(tests.chain(embedding::beside_the_command()?).collect())
}

/// Like [`all_tests`], for the examples and the client.
fn consumer_tests() -> Result<Vec<Test>> {
    let mut tests = client::shared()?;
    let examples = programs::sans_io()?.into_iter().chain(programs::client()?);
    tests.extend(examples.flat_map(Program::tests));
    tests.extend([
        replication::of_the_example()?,
        refusals::of_the_examples()?,
        behaviour::without_a_store()?,
        kit::programs::on_the_whole_library()?,
        parallel::test("find_package", || find_package::takes_a_lock(&find_package::TARGETS[..3])),
    ]);
    Ok(tests)
}

/// Tests what `cargo xtask c install` installs.
fn installed_steps(report: &mut Report, profile: Profile) {
    report.step("c: both libraries, shared and static", || {
        clean()?;
        [SANS_IO, CLIENT].iter().try_for_each(|library| library.install(&prefix(), profile, &[]))
    });
    report.step("c: both static libraries in one program", client::linked_statically);
    report.step("c: the static client has no symbol of SQLite", client::hides_its_sqlite);
    report.step("c: find_package", || find_package::takes_a_lock(&find_package::TARGETS));
    report.step("c: the client's core cases on more stores", client::on_more_stores);
}

/// Tests a `hold` example in another language as those in C are tested.
pub(crate) fn test_example(name: &'static str, hold: Command, args: &[&str]) -> Result<()> {
    parallel::selected(Program::new(name, Address::RedisUrl, hold).tests(), args)
}

fn sanitiser_steps(report: &mut Report) {
    report.step("c: the client, built with ASan", || Sanitiser::Address.test());
    report.step("c: the client, built with TSan", || Sanitiser::Thread.test());
}

/// Checks that the library cannot panic without `std`, because firmware cannot recover from that.
/// If the compiler cannot rule out a panic, the library contains the panic handler.
fn nothing_panics() -> Result<()> {
    let mut build = SANS_IO.build(Profile::Release, "cdylib");
    build.arg("--no-default-features");
    let folder = folder().with_file_name("c-without-std");
    run(build.env("RUSTFLAGS", "-Cpanic=abort").env("CARGO_TARGET_DIR", &folder))?;
    let symbols = output(command("nm").arg(folder.join("release/libtenure_c.so")))?;

    ensure!(symbols.contains("tenure_lease_poll"), "nm lists no symbols");
    let is_hook =
        |symbol: &str| symbol.ends_with("tenure_set_panic_hook") || symbol.contains("HOOK");
    let panics: Vec<_> =
        symbols.lines().filter(|it| it.contains("panic") && !is_hook(it)).collect();
    let handler = symbols.lines().find(|symbol| symbol.contains("rust_begin_unwind"));
    ensure!(panics.is_empty() && handler.is_none(), "something can panic: {panics:?}");
    Ok(())
}
