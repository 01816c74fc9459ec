//! `cargo xtask …`: every step of the project's set-up, checks and tests.

mod behaviour;
mod bench;
mod bindings;
mod budgets;
mod build_tools;
mod c;
mod chaos;
mod check;
mod ci;
mod compat;
mod cpu_time;
mod cross;
mod crowd;
mod determinism;
mod dist;
mod docs;
mod drivers;
mod elections;
mod examples;
mod failover;
mod figures;
mod firmware;
mod forwarding;
mod fuzz;
mod fuzz_log;
mod install_table;
mod interop;
mod invariants;
mod jobs;
mod kit_archive;
mod lanes;
mod languages;
mod links;
mod linters;
mod lite;
mod model;
mod mutants;
mod network;
#[cfg(test)]
mod option_table;
mod ordinary_user;
mod package;
mod portability;
mod portable_command;
mod proof;
mod python;
mod readme;
mod released_docs;
mod releases;
mod report;
mod repository;
mod sabotage;
mod servers;
mod setup;
mod shell;
mod sim;
mod store_mutants;
mod suites;
mod timing;
mod toolchain;
mod verification;
mod wasm;
mod wine;
#[cfg(test)]
mod workflows;

use std::{env, process::ExitCode};

const USAGE: &str = "\
cargo xtask COMMAND

Building; each names the build tools that it is missing, and needs no `setup`
  c install PREFIX [--features STORES] [--debug] [--no-client]
                          install the C client and the sans-IO C library
  dotnet pack [--features STORES] [--debug]
                          build the NuGet packages for this machine into target/nuget
  wasm pack               build the npm package into target/wasm

Test tiers
  test                    the quick tests; needs only Rust
  test PART               one store (file, memory, redis, postgres, mysql, sqlserver, etcd,
                          zookeeper, azure-blob, cosmos, kubernetes, s3, sqlite),
                          or protocol, portable, c, dotnet, go, python, wasm or embedded
  ci [--strict] [FILTER]  every crate's tests on real servers, the bindings, lints, simulation and
                          proofs; or only a binding, a package, or the Rust tests whose names
                          contain FILTER. --strict does not repeat a test that timed out
  ci --repeat N [--copies K] [FILTER]
                          run those tests N times, K jobs at once, to find races
  long [PART…]            everything, or only: quick, ci, features, protocol, servers, galera,
                          embedded, load, store-mutants, interop, chaos, crowd, elections, failover,
                          network, command, compat, package, install, wheel, forks, examples, lite,
                          orms, firefox, c, ffi, dotnet, go, drivers, dist, portability
  soak                    the long suite at full length, fuzzing and the benchmarks
  setup [PART…]           install what a part of `test`, a current server, `ci`, `long` (the
                          default) or `soak` needs; may run `sudo apt-get install`. `dist` is for
                          that part of `long`, `dist-build` for `cargo xtask dist`,
                          `dist-tools` for `cargo xtask dist TARGET`, `docs` for the manual,
                          `c-kit` for `cargo xtask dist c-kit`, `fuzz` for `cargo xtask fuzz`,
                          `budgets` for `cargo xtask budgets`, `bench` for the benchmarks' peers,
                          `proof` for the proofs and `long protocol`, and `linters` for
                          `check --quick`
  prepare                 the start of `.ci/run`: `check --quick` with every linter, and `setup ci`

Single steps
  check [--ci|--quick|--compiling]
                          format, lints, docs and feature sets; --ci leaves out the feature
                          sets. Its two halves are --quick, which compiles nothing, and --compiling
  build BINDING           compile c, dotnet, drivers, go, portable, python or wasm
  programs BINDING [--exact NAME]
                          test the programs that `build` has made for c, dotnet or go
  programs drivers        run tenure-driver-check on the example drivers and five planted mistakes
  released-docs [LANGUAGE…]
                          run the examples of the last release's docs against this code; or only
                          those for rust (with the shell's), python, wasm, c, go or dotnet
  budgets [--update [words]]
                          compare the counts of requests, the bundles' sizes and the manual's words
                          with budgets.tsv; --update rewrites it, with the firmware's flash if its
                          tools are installed, or only the words
  behaviour [--store NAME]
                          the behaviour suite on every store, on one, or on a current server
                          (etcd-3.5, kvrocks, mysql-9, postgres-18, redis-8, valkey-9)
  sim [ARGS]              the simulator (`sim --help`)
  sim-sharing [ARGS]      the simulator of waiters, reader-writer locks, semaphores and multi-locks
  model [ARGS]            the model checker (`model --help`)
  proof                   prove the protocol and the deadline arithmetic with z3
  sabotage [NAME…]        check that the simulator detects each listed mutant, or the named ones
  store-mutants [STORE [TEXT]]
                          check that a test on a real server detects each listed mutant of the
                          Lua scripts and SQL statements, or those that contain TEXT
  mutants [--from FOLDER…]
                          run cargo-mutants on the core, or read earlier runs from the folders
  fuzz --seconds N [TARGET] [--record]
                          fuzz all targets or one; --record writes the figures to
                          docs/figures/fuzz.txt, and `fuzz --minimise` updates the corpus
  chaos [--store NAME] [--seed N] [--seconds N]
                          writers under a lock with injected faults; draws target/chaos/NAME.svg
  chaos sharing [--store NAME] [--seed N] [--seconds N]
                          readers and writers under the same faults, on Redis, PostgreSQL and etcd
  crowd [--store NAME] [--seed N]
                          500 waiters, a tenth of them killed; counts what they leave behind
  elections [--store NAME] [--rounds N]
                          `tenure elect` with leaders that are killed, stopped and cut off
  failover [--deployment NAME] [--operation NAME] [--command PATH]
                          `tenure run` on replicated deployments during switchovers, crashes,
                          freezes, restarts and password changes
  network [--deployment NAME] [--operation NAME] [--command PATH]
                          `tenure run` and Node behind dropped packets, forgotten connections,
                          delay and a slow name server
  interop                 contend with other projects' locks
  cross                   build the no_std crates for thumbv7m and wasm32
  portability [wine]      compile for Windows, macOS, thumbv6m and riscv32imc, and run tests
                          under Wine; or only the latter
  determinism             replay the recorded traces natively, on wasm32 and on thumbv7m
  firmware                measure the example firmware, and run it in QEMU against Redis
  c [PART]                test the C libraries as CI does; or only `examples` (with the client's
                          tests), `hostile N` (N random call sequences), or the long suite's
                          `installed [--debug]` or `sanitisers`
  c firmware              build the C firmware with CMake, measure it, and run it in QEMU
  c kit                   build the C kit's archive, and test it as its users would use it
  c wasm                  build the sans-IO C library as a WebAssembly module
  wasm [--docs]           build, pack and test the npm package; --docs then builds the manual
  site                    build and test only the page that demonstrates fencing

Other
  docs [--pages]          build the manual as a site into target/docs, and check its links; --pages
                          reuses the npm package and the fencing page of the last build
  dist [TARGET…]          build the release files for these Rust targets into target/dist; by
                          default those for x86-64 Linux, the C kit, the sdist, the crates, and the
                          npm and NuGet packages; the target `nuget` packs the latter again, and
                          `c-kit` builds only the kit
  package                 package every published crate into target/package
  repository URL          write the repository's web address into the manifests of all packages,
                          and rename the Go module after it
  servers [NAME] [-- COMMAND]
                          start redis, postgres, mariadb, etcd, zookeeper, azurite, azurite-table,
                          cosmos or minio, and run COMMAND with its URL in TENURE_STORE
  bench [NAME…]           run the benchmarks and update their pages in docs
  verification [PART…]    record the logs in docs/figures; --check compares them with
                          docs/verification
";

fn main() -> ExitCode {
    let args: Vec<String> = env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let outcome = match args.as_slice() {
        ["test"] => suites::quick(false),
        ["test", "--strict"] => suites::quick(true),
        ["test", part] => suites::part(part),
        ["ci", args @ ..] => suites::ci(args),
        ["prepare"] => report::of(ci::prepare::steps),
        ["build", name] => bindings::find(name).and_then(|binding| report::of(binding.build)),
        ["programs", "c", args @ ..] => c::test_programs(args),
        ["programs", "dotnet", args @ ..] => languages::dotnet::test_example(args),
        ["programs", "drivers"] => drivers::test_programs(),
        ["programs", "go", args @ ..] => languages::go::test_example(args),
        ["long", parts @ ..] => suites::long(parts),
        ["soak"] => suites::soak(),
        ["released-docs", languages @ ..] => released_docs::run_with(languages),
        ["budgets", args @ ..] => budgets::run_with(args),
        ["dist", targets @ ..] => dist::write(targets),
        ["package"] => package::all().map(drop),
        ["repository", url] => repository::run(url),
        ["check"] => report::of(check::steps),
        ["check", "--ci"] => report::of(check::lints),
        ["check", "--compiling"] => report::of(check::compiling_steps),
        ["check", "--quick"] => report::of(check::quick_steps),
        ["cross"] => report::of(cross::steps),
        ["sim", args @ ..] => sim::run_with(args),
        ["sim-sharing", args @ ..] => sim::sharing_with(args),
        ["sabotage", names @ ..] => sabotage::run(names),
        ["store-mutants", args @ ..] => store_mutants::run_with(args),
        ["model", args @ ..] => model::run_with(args),
        ["proof"] => setup::require("proof").and_then(|()| report::of(proof::steps)),
        ["fuzz", args @ ..] => fuzz::run_with(args),
        ["mutants", args @ ..] => mutants::run_with(args),
        ["verification", args @ ..] => verification::run_with(args),
        ["determinism"] => report::of(determinism::step),
        ["firmware"] => report::of(firmware::steps),
        [name @ ("c" | "wasm")] => build_and_test(name),
        ["wasm", "--docs"] => build_and_test("wasm").and_then(|()| docs::build_pages()),
        ["wasm", "pack"] => wasm::pack(),
        ["docs"] => docs::build(),
        ["docs", "--pages"] => docs::build_pages(),
        ["portability"] => suites::long(&["portability"]),
        ["portability", "wine"] => {
            setup::require("portability").and_then(|()| report::of(wine::steps))
        }
        ["site"] => wasm::site(),
        ["interop"] => report::of(interop::steps),
        ["chaos", args @ ..] => chaos::run_with(args),
        ["crowd", args @ ..] => crowd::run_with(args),
        ["elections", args @ ..] => elections::run_with(args),
        ["failover", args @ ..] => failover::run_with(args),
        ["network", args @ ..] => network::run_with(args),
        ["behaviour", args @ ..] => behaviour::run_with(args),
        ["c", "kit"] => setup::require("embedded").and_then(|()| report::of(kit_archive::steps)),
        ["c", args @ ..] => c::run_with(args),
        ["dotnet", "pack", options @ ..] => dist::nuget::pack(options),
        ["servers", "--", command, args @ ..] => servers::run("redis", command, args),
        ["servers", name, "--", command, args @ ..] => servers::run(name, command, args),
        ["servers", name] => servers::wait(name),
        ["servers"] => servers::wait("redis"),
        ["bench", names @ ..] => bench::run_with(names),
        ["setup"] => setup::run(&["long"]),
        ["setup", parts @ ..] => setup::run(parts),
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

fn build_and_test(name: &str) -> anyhow::Result<()> {
    let binding = bindings::find(name)?;
    report::of(|report| binding.steps(report))
}
