//! The test tiers: quick, one part, CI, the long suite and the soak test.

use std::path::Path;

use anyhow::{Context as _, Result};

use crate::{
    behaviour, bench, bindings, budgets, c, chaos, check, ci, compat, cross, crowd, determinism,
    dist, drivers, elections, examples, failover, firmware, fuzz, install_table, interop,
    kit_archive,
    languages::{dotnet, go},
    lite, model, network, ordinary_user, package, portability, proof, python, readme,
    report::{self, Report},
    sabotage,
    setup::{self, CURRENT_SERVERS},
    shell::{self, cargo, cargo_test, plain_cargo, plain_cargo_test},
    sim, store_mutants, timing, wasm, wine,
};

/// How long the randomised tests run.
#[derive(Clone, Copy)]
struct Length {
    seeds: u32,
    behaviour_seconds: Option<&'static str>,
    chaos_seconds: &'static str,
    election_rounds: &'static str,
    c_calls: u64,
}

const NORMAL: Length = Length {
    seeds: 10_000,
    behaviour_seconds: None,
    chaos_seconds: "15",
    election_rounds: "3",
    c_calls: c::CALLS,
};

const SOAK: Length = Length {
    seeds: 1_000_000,
    behaviour_seconds: Some("60"),
    chaos_seconds: "60",
    election_rounds: "50",
    c_calls: 10_000_000,
};

const LEFT_OUT: &str = "
Not run, because they need more than Rust or take longer:

  cargo xtask test STORE       one store on a real server: redis, postgres, mysql, sqlserver,
                               etcd, zookeeper, azure-blob, cosmos, kubernetes, s3, sqlite
  cargo xtask test protocol    more simulation, the model checker and the mutants (needs only Rust)
  cargo xtask test portable    the command with the process handling of macOS
  cargo xtask test c           the C libraries
  cargo xtask test dotnet      the .NET packages
  cargo xtask test go          the Go module
  cargo xtask test python      the Python package
  cargo xtask test wasm        the npm package
  cargo xtask test embedded    microcontroller builds and the firmware in QEMU
  cargo xtask proof            the proofs of the protocol and of the deadline arithmetic
  cargo xtask ci               every crate's tests, the bindings and the lints
  cargo xtask long             everything, including chaos, interop, packaging and upgrades

Each names what it is missing, and `cargo xtask setup PART` installs that.";

/// Runs the tests that need only Rust. In `.ci/run`, they are those of the workspace build.
pub(crate) fn quick(strict: bool) -> Result<()> {
    if shell::is_build_shared() {
        return report::of(|report| {
            report.phase("the README's first command", readme::steps);
            ci::quick_steps(report, strict);
        });
    }
    let temporary = tempfile::tempdir()?;
    let outcome = report::of(|report| quick_steps(report, temporary.path()));
    println!("{LEFT_OUT}");
    outcome
}

/// Adds the quick tests. The documentation's examples lock in a fixed folder below `temporary`,
/// because one in `/tmp` could belong to another user.
fn quick_steps(report: &mut Report, temporary: &Path) {
    if cfg!(unix) {
        readme::steps(report);
    }
    let tests = |args: &[&str]| {
        let mut tests = plain_cargo_test(&ci::quick_selection(cfg!(windows)));
        tests.args(args).env("TMPDIR", temporary);
        tests
    };
    let mut untimed = tests(&["--", "--skip", behaviour::LOAD_CASE]);
    untimed.args(timing::WITHOUT_SERVERS.map(|name| format!("--skip={name}")));
    report.tests("tests: the core, the library and the command, without servers", &mut untimed);
    if cfg!(unix) {
        let mut timed = tests(&["--test=integration", "--", "--test-threads=1"]);
        report.tests("tests: the kill-switch's timing", timed.args(timing::WITHOUT_SERVERS));
    }
    report.step("simulation: 1000 seeds", quick_simulation);
}

/// Builds the simulator with the features of the quick tests, so that it reuses their build, and
/// runs it.
fn quick_simulation() -> Result<()> {
    let mut build = plain_cargo(["build", "--locked", "--package=tenure-sim", "--bin=tenure-sim"]);
    // An example brings in the features that the tests enable.
    build.args(ci::quick_selection(cfg!(windows))).arg("--example=nightly");
    shell::run(&mut build)?;
    sim::run_built(&["--seeds", "1000"])
}

/// Runs the tests of one store or binding, or the protocol's.
pub(crate) fn part(name: &str) -> Result<()> {
    let name = behaviour::store_of(name).unwrap_or(name);
    let steps: Box<dyn FnOnce(&mut Report)> = match name {
        "protocol" => Box::new(|report| {
            let crates =
                ["core", "sim", "sim-sharing", "model", "monitor", "vectors", "fuzz-replay"];
            let mut tests = cargo_test(&crates.map(|name| format!("--package=tenure-{name}")));
            report.tests("tests: the protocol, with all features", tests.arg("--all-features"));
            sim::step(report, NORMAL.seeds);
            protocol(report, NORMAL);
        }),
        "c" | "portable" | "dotnet" | "go" | "python" | "wasm" => {
            let binding = bindings::find(name)?;
            Box::new(|report| {
                if binding.name == "c" {
                    let crates = ["--package=tenure-c", "--package=tenure-c-client"];
                    report.tests("tests: the C libraries", &mut cargo_test(&crates));
                }
                binding.steps(report);
            })
        }
        "embedded" => Box::new(|report| {
            report.tests("tests: tenure-embassy", &mut cargo_test(&["--package=tenure-embassy"]));
            embedded(report);
        }),
        _ => {
            let store = behaviour::store_of(name).with_context(|| {
                let stores = behaviour::STORES.join(", ");
                format!(
                    "unknown part `{name}`; the parts are {stores}, protocol, portable, c, dotnet, \
                     go, python, wasm, embedded"
                )
            })?;
            Box::new(|report| behaviour::store_steps(report, store))
        }
    };
    setup::require(name)?;
    report::of(steps)
}

/// Runs every crate's tests, the bindings' tests and the lints. In `.ci/run`, it leaves out the
/// tests that [`quick`] has run.
pub(crate) fn ci(args: &[&str]) -> Result<()> {
    let options = ci::Options::parse(args)?;
    setup::require("ci")?;
    let quick_has_run = shell::is_build_shared() && options.is_whole_tier();
    report::of(|report| ci::steps(report, options, quick_has_run, NORMAL.seeds))
}

type Steps = fn(&mut Report, Length);

/// The parts of the long suite, in order.
const LONG: [(&str, Steps); 34] = [
    ("quick", |report, _| report.step("quick: as an ordinary user", ordinary_user::quick_tests)),
    ("ci", |report, length| {
        let options = ci::Options { strict: true, ..ci::Options::default() };
        ci::steps(report, options, false, length.seeds);
    }),
    ("features", |report, _| check::features(report)),
    ("protocol", |report, length| {
        proof::steps(report);
        protocol(report, length);
    }),
    ("servers", |report, _| {
        for server in CURRENT_SERVERS.iter().filter(|server| server.name != setup::MYSQL.name) {
            behaviour::on_current_server(report, server);
        }
        command_tests(report, "proxies::", "tests: the command behind Pgpool-II and etcd's proxy");
    }),
    ("galera", |report, _| galera(report)),
    ("embedded", |report, _| embedded(report)),
    ("load", |report, length| behaviour::load(report, length.behaviour_seconds)),
    ("store-mutants", |report, _| store_mutants::steps(report)),
    ("interop", |report, _| interop::steps(report)),
    ("chaos", |report, length| {
        chaos::steps(report, &["--seconds", length.chaos_seconds]);
        chaos::steps(report, &["sharing", "--seconds", length.chaos_seconds]);
    }),
    ("crowd", |report, _| crowd::steps(report, &[])),
    ("elections", |report, length| elections::steps(report, &["--rounds", length.election_rounds])),
    ("failover", |report, _| failover::steps(report, &[])),
    ("network", |report, _| network::steps(report, &[])),
    ("command", |report, _| command(report)),
    ("compat", |report, _| compat::steps(report)),
    ("package", |report, _| package::steps(report)),
    ("install", |report, _| install_table::steps(report)),
    ("wheel", |report, _| python::install_steps(report)),
    ("forks", |report, _| python::fork_steps(report)),
    ("sqlalchemy", |report, _| python::oldest_sqlalchemy_steps(report)),
    ("examples", |report, _| examples::steps(report)),
    ("lite", |report, _| lite::steps(report)),
    ("orms", |report, _| wasm::orm_steps(report)),
    ("overload", |report, _| wasm::overload_steps(report)),
    ("firefox", |report, _| wasm::firefox_steps(report)),
    ("c", |report, length| c::long_steps(report, length.c_calls)),
    ("ffi", |report, _| c::fenced::steps(report)),
    ("dotnet", |report, _| {
        dotnet::driver_steps(report);
        dist::nuget::install_step(report);
    }),
    ("go", |report, _| go::long_steps(report)),
    ("drivers", |report, _| drivers::long_steps(report)),
    ("dist", |report, _| dist::steps(report)),
    ("portability", |report, _| {
        portability::steps(report);
        wine::steps(report);
    }),
];

/// Runs the named parts of the long suite, or all of it.
pub(crate) fn long(names: &[&str]) -> Result<()> {
    let all = LONG.map(|(name, _)| name);
    let steps = |name: &&str| {
        let part = LONG.iter().find(|(part, _)| part == name).map(|(_, steps)| *steps);
        part.with_context(|| format!("unknown part `{name}`; the parts are {}", all.join(", ")))
    };
    let names = if names.is_empty() { &all } else { names };
    let parts = names.iter().map(steps).collect::<Result<Vec<_>>>()?;

    let setups: Vec<_> = names.iter().copied().filter_map(setup_for).collect();
    if setups.contains(&"long") {
        setup::require("long")?;
    } else {
        setups.into_iter().try_for_each(setup::require)?;
    }

    shell::share_one_build();
    report::of(|report| {
        for steps in parts {
            steps(report, NORMAL);
        }
    })
}

/// Returns the part of `cargo xtask setup` that a part of the long suite needs.
fn setup_for(part: &str) -> Option<&str> {
    match part {
        "quick" => None,
        "protocol" => Some("proof"),
        "compat" => Some("ci"),
        "ci" | "embedded" | "failover" | "network" | "dist" | "portability" | "dotnet" | "go"
        | "drivers" | "lite" | "orms" | "firefox" | "install" | "galera" | "ffi" => Some(part),
        _ => Some("long"),
    }
}

/// Runs the long suite at full length, then the dependency audit, fuzzing and the benchmarks.
pub(crate) fn soak() -> Result<()> {
    setup::require("soak")?;
    shell::share_one_build();
    report::of(|report| {
        for (_, steps) in LONG {
            steps(report, SOAK);
        }
        check::dependencies(report);
        fuzz::steps(report, fuzz::SOAK_SECONDS);
        bench::steps(report);
    })
}

fn protocol(report: &mut Report, length: Length) {
    let core = ["test", "--package", "tenure-core", "--no-default-features", "--locked"];
    report.tests("tests: the core without features", &mut cargo(core));
    sim::rule_steps(report, length.seeds.max(50_000));
    sabotage::steps(report);
    model::step(report);
}

fn galera(report: &mut Report) {
    let mut tests = cargo_test(&shell::selection(&["--package=tenure-mysql".into()]));
    tests.args(["--test=real_server", "--", "--ignored", "galera::"]);
    report.tests("tests: the fence on two nodes of Galera", &mut tests);
}

fn command(report: &mut Report) {
    command_tests(report, "long::", "tests: the command's periods, long lists and process 1");
}

/// Runs the ignored tests of one `module`.
fn command_tests(report: &mut Report, module: &str, step: &str) {
    report.step("build: the command", || shell::build(&["tenure"]));
    let mut tests = cargo_test(&shell::selection(&["--package=tenure-cli-tests".into()]));
    tests.args(["--test=command", "--", "--ignored", module]);
    report.tests(step, &mut tests);
}

fn embedded(report: &mut Report) {
    cross::steps(report);
    determinism::step(report);
    firmware::steps(report);
    c::firmware::steps(report);
    budgets::check_flash(report);
    kit_archive::steps(report);
}
