//! The test tiers: quick, one part, CI, the long suite and the soak test.

use std::process::Command;

use anyhow::{Context as _, Result};

use crate::{
    behaviour, bench, c, chaos, check, compat,
    cross::{self, Compiler},
    crowd, determinism, elections, examples, firmware, fuzz, interop, model, package, portability,
    python, readme,
    report::{self, Report},
    sabotage,
    setup::{self, CURRENT_SERVERS},
    shell::{self, WORKSPACE, cargo, cargo_test},
    sim, store_mutants, wasm,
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
  cargo xtask test c           the C libraries
  cargo xtask test python      the Python package
  cargo xtask test wasm        the npm package
  cargo xtask test embedded    microcontroller builds and the firmware in QEMU
  cargo xtask ci               lints, the stores and the bindings
  cargo xtask long             everything, including chaos, interop, packaging and upgrades

Each names what it is missing, and `cargo xtask setup PART` installs that.";

/// Runs the tests that need only Rust.
pub(crate) fn quick() -> Result<()> {
    let outcome = report::of(quick_steps);
    println!("{LEFT_OUT}");
    outcome
}

fn quick_steps(report: &mut Report) {
    readme::steps(report);
    let crates = [
        "core",
        "dialects",
        "store",
        "memory",
        "file",
        "cli",
        "behaviour",
        "catalogue",
        "vectors",
        "fuzz-replay",
    ];
    let mut tests = cargo_test(&crates.map(|name| format!("--package=tenure-{name}")));
    tests.args(["--package=tenure", "--no-default-features"]);
    tests.arg("--features=tenure/file,tenure-core/heapless,tenure-core/serde");
    // Without servers, optimising these takes longer than it saves.
    for name in ["tenure", "tenure-dialects", "tenure-store", "tenure-servers", "tokio"] {
        tests.arg(format!("--config=profile.dev.package.{name}.opt-level=0"));
    }
    tests.args(["--", "--skip", behaviour::LOAD_CASE]);
    report.tests("tests: the core, the library and the command, without servers", &mut tests);
    sim::step(report, 1_000);
}

/// Runs the tests of one store or binding, or the protocol's.
pub(crate) fn part(name: &str) -> Result<()> {
    let name = behaviour::store_of(name).unwrap_or(name);
    let steps: Box<dyn FnOnce(&mut Report)> = match name {
        "protocol" => Box::new(|report| {
            sim::step(report, NORMAL.seeds);
            protocol(report);
        }),
        "c" => Box::new(|report| {
            let crates = ["--package=tenure-c", "--package=tenure-c-client"];
            report.tests("tests: the C libraries", &mut cargo_test(&crates));
            c::steps(report, c::CALLS);
        }),
        "python" => Box::new(python::steps),
        "wasm" => Box::new(wasm::steps),
        "embedded" => Box::new(|report| {
            report.tests("tests: tenure-embassy", &mut cargo_test(&["--package=tenure-embassy"]));
            embedded(report);
        }),
        _ => {
            let store = behaviour::store_of(name).with_context(|| {
                let stores = behaviour::STORES.join(", ");
                format!(
                    "unknown part `{name}`; the parts are {stores}, protocol, c, python, wasm, \
                     embedded"
                )
            })?;
            Box::new(|report| behaviour::store_steps(report, store))
        }
    };
    setup::require(name)?;
    report::of(steps)
}

/// Runs what `.ci/run` runs after the quick tests.
pub(crate) fn ci() -> Result<()> {
    setup::require("ci")?;
    shell::share_one_build();
    report::of(|report| ci_steps(report, NORMAL))
}

type Steps = fn(&mut Report, Length);

/// The parts of the long suite, in order. The first two are what `.ci/run` runs.
const LONG: [(&str, Steps); 21] = [
    ("quick", |report, _| quick_steps(report)),
    ("ci", ci_steps),
    ("workspace", |report, _| workspace(report)),
    ("features", |report, _| check::features(report)),
    ("protocol", |report, _| protocol(report)),
    ("servers", |report, _| {
        behaviour::variants(report);
        let others = CURRENT_SERVERS.iter().filter(|server| server.name != setup::MYSQL.name);
        others.for_each(|server| behaviour::on_current_server(report, server));
    }),
    ("embedded", |report, _| embedded(report)),
    ("cloud", |report, _| behaviour::cloud(report)),
    ("load", |report, length| behaviour::load(report, length.behaviour_seconds)),
    ("store-mutants", |report, _| store_mutants::steps(report)),
    ("interop", |report, _| interop::steps(report)),
    ("chaos", |report, length| {
        chaos::steps(report, &["--seconds", length.chaos_seconds]);
        chaos::steps(report, &["sharing", "--seconds", length.chaos_seconds]);
    }),
    ("crowd", |report, _| crowd::steps(report, &[])),
    ("elections", |report, length| elections::steps(report, &["--rounds", length.election_rounds])),
    ("command", |report, _| command(report)),
    ("compat", |report, _| compat::steps(report)),
    ("package", |report, _| package::steps(report)),
    ("wheel", |report, _| python::install_steps(report)),
    ("examples", |report, _| examples::steps(report)),
    ("c", |report, _| c::long_steps(report)),
    ("portability", |report, _| portability::steps(report)),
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
    setup::require("long")?;
    shell::share_one_build();
    report::of(|report| parts.iter().for_each(|steps| steps(report, NORMAL)))
}

/// Runs the long suite at full length, then the dependency audit, fuzzing and the benchmarks.
pub(crate) fn soak() -> Result<()> {
    setup::require("soak")?;
    shell::share_one_build();
    report::of(|report| {
        LONG.iter().for_each(|(_, steps)| steps(report, SOAK));
        check::dependencies(report);
        fuzz::steps(report, 1_800);
        bench::steps(report);
    })
}

/// The integration tests that CI runs. The long suite's part `workspace` runs all of them.
const CI_TESTS: [&str; 10] = [
    // The behaviour suite, the command on servers, and the stored data.
    "stores",
    "command",
    "layout",
    // The command's tests that the quick tier cannot run on every store's address.
    "usage",
    "secrets",
    // The guide's programs.
    "local",
    "servers",
    // The C headers, and the recorded traces through the C ABI.
    "header",
    "client_header",
    "vectors",
];

fn ci_steps(report: &mut Report, length: Length) {
    let selected = || {
        let mut tests = cargo_test(&WORKSPACE);
        tests.args(CI_TESTS.map(|name| format!("--test={name}")));
        tests
    };
    report.step("build: the tests", || shell::run(selected().arg("--no-run")));
    report.overlapped(
        |report| {
            behaviour::on_current_server(report, &setup::MYSQL);
            report.tests("tests: every store and the command", without_slow_cases(&mut selected()));
        },
        |report| {
            // This has a build folder of its own, so the tests do not wait for cargo's lock.
            report.step("build: the WebAssembly modules", wasm::compile);
            check::lints(report);
            sim::step(report, length.seeds);
            sim::sharing_step(report, length.seeds / 50);
        },
    );
    report.side_by_side(wasm::steps, |report| {
        c::steps(report, length.c_calls);
        python::steps(report);
    });
}

/// Runs each crate's unit, integration and documentation tests.
fn workspace(report: &mut Report) {
    let mut tests = cargo_test(&WORKSPACE);
    // The part `ci` runs the behaviour suite on the other stores.
    tests.env("TENURE_TEST_STORE", "memory");
    report.tests("tests: every crate", without_slow_cases(&mut tests));
    behaviour::mysql_adapter(report);
}

/// Leaves out the cases of the parts `load`, `cloud` and `servers`.
fn without_slow_cases(tests: &mut Command) -> &mut Command {
    let slow = behaviour::CLOUD_TESTS.iter().chain(&behaviour::VARIANTS);
    tests.args(["--", "--skip", behaviour::LOAD_CASE]).args(slow.flat_map(|name| ["--skip", name]));
    tests.env("TENURE_PYTHON", setup::python_program())
}

fn protocol(report: &mut Report) {
    let crates = ["core", "sim", "sim-sharing", "model", "vectors", "fuzz-replay"];
    let mut tests = cargo_test(&crates.map(|name| format!("--package=tenure-{name}")));
    report.tests("tests: the protocol, with all features", tests.arg("--all-features"));
    let core = ["test", "--package", "tenure-core", "--no-default-features", "--locked"];
    report.tests("tests: the core without features", &mut cargo(core));
    sabotage::steps(report);
    model::step(report);
}

fn command(report: &mut Report) {
    report.step("build: the command", || shell::build(&["tenure"]));
    let mut tests = cargo_test(&shell::selection(&["--package=tenure-cli-tests".into()]));
    tests.args(["--test=command", "--", "--ignored", "long::"]);
    report.tests("tests: the command's periods, long lists and process 1", &mut tests);
}

fn embedded(report: &mut Report) {
    let compiler = Compiler::find();
    cross::steps(report, compiler);
    determinism::step(report, compiler);
    firmware::steps(report, compiler);
}
