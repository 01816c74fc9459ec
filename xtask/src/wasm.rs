//! Builds the npm package, and tests it as installed from its tarball.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use anyhow::{Result, anyhow};
use tenure_servers::{Server, etcd, redis};

use crate::{
    build_tools::{self, C_COMPILER, NODE, NPM, WASM_OPT, WASM_TARGET},
    cross::WASM,
    jobs::{Harness, Job, Queues, virtual_time},
    report::Report,
    setup,
    shell::{self, command, root, run, target},
    toolchain,
};

/// The WebAssembly modules. Each is built with the feature of its name, but `tenure` with `full`.
const MODULES: [&str; 20] = [
    "tenure",
    "lease",
    "admin",
    "azure",
    "azure_leader",
    "election",
    "etcd",
    "etcd_leader",
    "postgres",
    "postgres_leader",
    "readers",
    "records",
    "redis",
    "redis_leader",
    "redlock",
    "redlock_election",
    "server",
    "testing",
    "ticket",
    "transaction",
];

/// The WebAssembly extensions that the compiler uses, which `wasm-opt` must be told about.
const FEATURES: [&str; 6] = [
    "--enable-bulk-memory",
    "--enable-multivalue",
    "--enable-mutable-globals",
    "--enable-nontrapping-float-to-int",
    "--enable-reference-types",
    "--enable-sign-ext",
];

/// Selects the smaller implementation of SHA-256, a stack of 128 KiB in place of 1 MiB, and no
/// `externref` (see `bindgen/src/main.rs`).
const RUSTFLAGS: [&str; 3] = [
    r#"--cfg=sha2_backend_soft="compact""#,
    "-Clink-arg=-zstack-size=131072",
    "-Ctarget-feature=-reference-types",
];

/// The passes of `wasm-opt`. Inlining and reordering functions would make the module compress
/// worse. The second round saves another 0.4%.
const SHRINK: &str = "--one-caller-inline-max-function-size 0 --low-memory-unused \
                      --flatten --rereloop -Oz -Oz --flatten --rereloop -Oz -Oz";

/// wasm-bindgen needs the names of functions, so that `tenure` and `lease` can share their glue.
const KEEP_NAMES: &str = r#"profile.wasm.strip = "debuginfo""#;

/// The number of jobs that the tests are divided into. On two cores Node runs one file at a time,
/// and most files wait, so a single job would outlast all other tests by minutes.
const SHARDS: u32 = 4;

/// The output of `npm pack`, relative to the target folder.
pub(crate) const TARBALL: &str = concat!("wasm/tenure-", env!("CARGO_PKG_VERSION"), ".tgz");

/// The recorded traces of `tests/vectors`, for the tests to replay.
const TRACES: &str = "wasm/traces.json";

/// The page that shows a pause with and without a fence.
pub(crate) const PAGE: &str = "site/index.html";

/// The servers that the test files share.
pub(crate) struct Servers {
    etcd: Server,
    redis: Server,
}

impl Servers {
    pub(crate) fn start() -> Result<Self> {
        Ok(Self { etcd: etcd::start(&[])?, redis: redis::start(&[])? })
    }

    /// Tells `tests` their ports, and the path of the command.
    pub(crate) fn give_to<'a>(&self, tests: &'a mut Command) -> &'a mut Command {
        tests.env("TENURE_ETCD", self.etcd.port().to_string());
        tests.env("TENURE_REDIS", self.redis.port().to_string());
        tests.env("TENURE_PROGRAM", target().join("debug/tenure"))
    }
}

/// Builds the package with nothing that only its tests need, and prints the path of its tarball.
pub(crate) fn pack() -> Result<()> {
    build_tools::require(&[C_COMPILER, NODE, NPM, WASM_OPT, WASM_TARGET])?;
    build_tarball(&setup::install_typescript()?)?;
    println!("{}", target().join(TARBALL).display());
    Ok(())
}

/// Builds the demonstration page, and tests each of its presets.
pub(crate) fn site() -> Result<()> {
    package()?;
    page()?;
    run(node_tests().arg("site.test.mjs"))?;
    println!("{}", target().join(PAGE).display());
    Ok(())
}

/// Builds the package and what its tests need, and installs it from its tarball.
pub(crate) fn build(report: &mut Report) {
    report.step("wasm: the npm package", package);
    report.step("wasm: the page", page);
    report.step("wasm: the command that contends with it", || shell::build(&["tenure"]));
    report.step("wasm: the recorded traces as JSON", traces);
}

pub(crate) fn tests(queues: &mut Queues) -> Result<()> {
    queues.waiting.extend((1..=SHARDS).map(shard));
    Ok(())
}

/// Returns the job that runs one of [`SHARDS`] parts of the test files, on servers of its own.
fn shard(number: u32) -> Job {
    let job = Job::with_servers(format!("tests: wasm, part {number} of {SHARDS}"), || {
        let servers = Servers::start()?;
        let mut tests = node_tests();
        servers.give_to(&mut tests);
        if shell::is_build_shared() {
            // CI runs several shards at once, and Node would give each of them nearly every core.
            tests.arg("--test-concurrency=1");
        }
        Ok((tests, vec![servers.etcd, servers.redis]))
    });
    let uses_real_time = |test: &str| !virtual_time::in_javascript(&folder().join("tests"), test);
    let job = job.select([format!("--test-shard={number}/{SHARDS}")]);
    job.repeatable(Harness::Node, uses_real_time).limit(2_400)
}

/// Runs the fenced transactions on the ORMs that are too large for CI.
pub(crate) fn orm_steps(report: &mut Report) {
    report.step("wasm: the npm package", package);
    report.tests("tests: Prisma, TypeORM and Sequelize", node_tests().arg("orms/long.mjs"));
}

/// Gives each JavaScript store more requests than it can serve.
pub(crate) fn overload_steps(report: &mut Report) {
    report.step("wasm: the npm package", package);
    report.tests("tests: JavaScript under overload", node_tests().arg("overload/long.mjs"));
}

/// Runs the editing guide's page in Firefox. The package's own tests run it in Chromium.
pub(crate) fn firefox_steps(report: &mut Report) {
    report.step("wasm: the npm package", package);
    report.tests("tests: editing in Firefox", node_tests().arg("saving/firefox-long.mjs"));
}

/// Builds the package, and returns the command that runs `script` where it is installed.
pub(crate) fn program(script: &Path) -> Result<Command> {
    package()?;
    // Node resolves imports from the script's folder.
    let copy = folder().join("tests/node_modules/.program.mjs");
    fs::copy(script, &copy)?;
    let mut node = command("node");
    node.arg(copy);
    Ok(node)
}

/// Returns the command that tests the installed package. Any added arguments select test files.
pub(crate) fn node_tests() -> Command {
    node_tests_in(&folder().join("tests"), "./summary.mjs")
}

/// Like [`node_tests`], for the tests in `folder` and with this reporter.
pub(crate) fn node_tests_in(folder: &Path, reporter: &str) -> Command {
    let mut tests = command("node");
    tests.current_dir(folder).args(["--expose-gc", "--test"]);
    tests.arg(format!("--test-reporter={reporter}"));
    tests.env("TENURE_TARBALL", target().join(TARBALL)).env("TENURE_SITE", target().join(PAGE));
    tests.env("TENURE_TRACES", target().join(TRACES));
    tests
}

fn traces() -> Result<()> {
    let mut cargo = shell::cargo(["build", "--quiet", "--locked", "--example", "traces"]);
    shell::run_build(cargo.args(shell::selection(&["--package=tenure-wasm".into()])))?;
    run(command(target().join("debug/examples/traces")).arg(target().join(TRACES)))
}

/// Builds the package, and installs it for its tests.
pub(crate) fn package() -> Result<()> {
    setup::npm(&folder())?;
    build_tarball(&folder().join("node_modules"))?;

    let mut install = command("npm");
    install.current_dir(folder().join("tests"));
    install.args(["install", "--no-save", "--no-package-lock", "--offline", "--no-audit"]);
    run(install.arg(target().join(TARBALL)))
}

/// Builds [`PAGE`] from the built package.
pub(crate) fn page() -> Result<()> {
    fs::create_dir_all(target().join("site"))?;
    let mut tsc = command("node");
    run(tsc.current_dir(folder()).args(["node_modules/typescript/bin/tsc", "-p", "site"]))?;
    run(command("node").arg(folder().join("site/build.mjs")).arg(target().join(PAGE)))
}

/// Builds [`TARBALL`] with the TypeScript compiler in `node_modules`.
fn build_tarball(node_modules: &Path) -> Result<()> {
    compile()?;
    let built = target().join("wasm");
    MODULES.iter().try_for_each(|name| bind(name))?;
    let mut node = command("node");
    run(node.arg(folder().join("build.mjs")).arg(node_modules).arg(&built).args(MODULES))?;

    // The README installs `*.tgz`, which must not match an earlier version.
    for entry in fs::read_dir(&built)? {
        let file = entry?.path();
        if file.extension().is_some_and(|extension| extension == "tgz") {
            fs::remove_file(file)?;
        }
    }
    let mut npm = command("npm");
    run(npm
        .current_dir(folder())
        .args(["pack", "--loglevel=warn", "--pack-destination"])
        .arg(built))
}

/// Compiles the modules, and the tool that generates their glue.
fn compile() -> Result<()> {
    fs::create_dir_all(target().join("wasm"))?;
    // Link-time optimisation uses one core, so the tool is compiled meanwhile.
    thread::scope(|scope| {
        let tool = scope.spawn(compile_bindgen);
        MODULES.iter().try_for_each(|name| compile_module(name))?;
        tool.join().map_err(|_| anyhow!("the build of tenure-bindgen panicked"))?
    })
}

/// Compiles the tool that runs wasm-bindgen. It is not a member of the workspace.
fn compile_bindgen() -> Result<()> {
    let mut cargo = shell::plain_cargo(["build", "--quiet", "--locked", "--manifest-path"]);
    cargo.arg(folder().join("bindgen/Cargo.toml"));
    run(cargo.env("CARGO_TARGET_DIR", target().join("bindgen")))
}

fn compile_module(name: &str) -> Result<()> {
    let features = if name == "tenure" { "full" } else { name };
    let mut cargo = toolchain::cargo("build", WASM, "core,alloc");
    cargo.args(["--package", "tenure-wasm", "--profile", "wasm"]);
    cargo.args(["--no-default-features", "--features", features]);
    let rustflags = format!("target.wasm32-unknown-unknown.rustflags = {RUSTFLAGS:?}");
    cargo.args(["--config", &rustflags, "--config", KEEP_NAMES]);
    run(cargo.env("CARGO_TARGET_DIR", target().join("cross")))?;
    let compiled = target().join("cross/wasm32-unknown-unknown/wasm/tenure_wasm.wasm");
    fs::copy(compiled, target().join(format!("wasm/{name}-unbound.wasm")))?;
    Ok(())
}

/// Generates the glue of a compiled module in `wasm/NAME/`, and shrinks the module to
/// `wasm/NAME.wasm`.
fn bind(name: &str) -> Result<()> {
    let glue = target().join("wasm").join(name);
    let mut bindgen = command(target().join("bindgen/debug/tenure-bindgen"));
    run(bindgen.arg(target().join(format!("wasm/{name}-unbound.wasm"))).arg(&glue))?;
    let mut shrink = command("wasm-opt");
    shrink.args(SHRINK.split(' ')).args(FEATURES).arg(glue.join("tenure_bg.wasm"));
    run(shrink.arg("--output").arg(target().join(format!("wasm/{name}.wasm"))))
}

fn folder() -> PathBuf {
    root().join("bindings-wasm")
}
