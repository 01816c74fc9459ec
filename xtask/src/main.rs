//! `cargo xtask …`: every step of the project's set-up, checks and tests.

mod behaviour;
mod bench;
mod c;
mod chaos;
mod check;
mod cross;
mod crowd;
mod determinism;
mod elections;
mod figures;
mod firmware;
mod fuzz;
mod interop;
mod invariants;
mod model;
mod mutants;
mod readme;
mod report;
mod sabotage;
mod servers;
mod setup;
mod shell;
mod sim;
mod stores;
mod suites;
mod tsql;
mod verification;
mod wasm;

use std::{env, process::ExitCode};

const USAGE: &str = "\
cargo xtask COMMAND

  test                    everything that must pass
  soak                    the same at full length, and the benchmarks
  check                   format, lints, docs, every set of features; with `--quick`, only what
                          compiles nothing
  cross                   the no_std crates for thumbv7m and wasm32; `--distribution`
                          to use the distribution's compiler and not rustup's
  sim [ARGS]              the simulator (`sim --help` lists its arguments)
  sabotage [NAME…]        the machines with these mistakes in them (or each of the list) must fail
  model [ARGS]            the machines in every state of small worlds (`model --help`)
  fuzz --seconds N [TARGET]
                          all fuzz targets for N seconds together, or this one alone;
                          `fuzz --minimise` commits the best of what they found
  mutants [--from FOLDER…]
                          cargo-mutants over the core, or what runs of it left in the folders
  verification [PART…]    measure (all, or these parts) and write docs/verification.md;
                          with `--page`, write it of what was measured before; with
                          `--check`, compare it with that
  determinism             the recorded traces natively, on wasm32 and on thumbv7m
  firmware                a lock on a microcontroller: its sizes, and its life in QEMU on a
                          real Redis
  interop                 other projects' locks on the same lock
  chaos [--store NAME] [--seed N] [--seconds N]
                          processes that write under a lock through every kind of fault; draws
                          target/chaos/NAME.svg
  crowd [--store NAME] [--seed N]
                          500 wait for one lock and a tenth is killed; counts what remains
  elections [--store NAME] [--rounds N]
                          `tenure elect`, whose leaders are killed, stopped and cut off
  wasm                    the npm package: built, packed, and tested in Node, a browser and workerd
  site                    the page that shows a pause with and without a fence, as one file
  behaviour [--store NAME]
                          the behaviour suite on real servers, for all stores or one
  c                       the C library, from every compiler and language that uses it;
                          `c install PREFIX` installs it, `c hostile N` calls it at random
  servers [NAME] [-- COMMAND]
                          start a server (redis, postgres, mariadb, etcd, zookeeper, azurite,
                          azurite-table or cosmos), run COMMAND with its URL in TENURE_STORE, stop it
  bench                   ratio to a raw client, instructions for one renewal, hand-offs of
                          one lock; writes docs/benchmarks.md
  setup                   install what the above need and is missing
";

fn main() -> ExitCode {
    let args: Vec<String> = env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let outcome = match args.as_slice() {
        ["test"] => suites::run(suites::Length::Short),
        ["soak"] => suites::run(suites::Length::Full),
        ["check"] => report::of(check::steps),
        ["check", "--quick"] => report::of(check::quick_steps),
        ["cross"] => report::of(|report| cross::steps(report, cross::Compiler::find())),
        ["cross", "--distribution"] => {
            report::of(|report| cross::steps(report, cross::Compiler::Distribution))
        }
        ["sim", args @ ..] => sim::run_with(args),
        ["sabotage", names @ ..] => sabotage::run(names),
        ["model", args @ ..] => model::run_with(args),
        ["fuzz", args @ ..] => fuzz::run_with(args),
        ["mutants", args @ ..] => mutants::run_with(args),
        ["verification", args @ ..] => verification::run_with(args),
        ["determinism"] => report::of(|report| determinism::step(report, cross::Compiler::find())),
        ["firmware"] => report::of(|report| firmware::steps(report, cross::Compiler::find())),
        ["wasm"] => report::of(wasm::steps),
        ["site"] => wasm::site(),
        ["interop"] => report::of(interop::steps),
        ["chaos", args @ ..] => chaos::run_with(args),
        ["crowd", args @ ..] => crowd::run_with(args),
        ["elections", args @ ..] => elections::run_with(args),
        ["behaviour", args @ ..] => behaviour::run_with(args),
        ["c", args @ ..] => c::run_with(args),
        ["servers", "--", command, args @ ..] => servers::run("redis", command, args),
        ["servers", name, "--", command, args @ ..] => servers::run(name, command, args),
        ["servers", name] => servers::wait(name),
        ["servers"] => servers::wait("redis"),
        ["bench"] => report::of(bench::steps),
        ["setup"] => setup::run(),
        [] | ["help" | "--help" | "-h"] => {
            print!("{USAGE}");
            return ExitCode::SUCCESS;
        }
        _ => {
            eprint!("{USAGE}");
            return ExitCode::from(64);
        }
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error:#}");
            ExitCode::FAILURE
        }
    }
}
