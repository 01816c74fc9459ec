//! The npm package: built, packed, and tested as its users get it.

use std::{fs, path::PathBuf, process::Command};

use anyhow::Result;
use tenure_servers::{etcd, redis};

use crate::{
    cross::Compiler,
    report::Report,
    setup,
    shell::{self, command, root, run, target},
};

/// What each module is built of.
const MODULES: [(&str, &str); 4] =
    [("tenure", "stores"), ("quorum", "quorum"), ("election", "election"), ("lease", "")];

/// What the compiler uses of WebAssembly beyond its first version.
const FEATURES: [&str; 6] = [
    "--enable-bulk-memory",
    "--enable-multivalue",
    "--enable-mutable-globals",
    "--enable-nontrapping-float-to-int",
    "--enable-reference-types",
    "--enable-sign-ext",
];

/// Of SHA-256, which names some blobs in Azure, the shorter code.
const COMPACT: &str =
    r#"target.wasm32-unknown-unknown.rustflags = ['--cfg', 'sha2_backend_soft="compact"']"#;

/// Where `npm pack` leaves it, in the target folder.
const TARBALL: &str = "wasm/tenure-0.1.0.tgz";

/// The page that shows a pause with and without a fence.
const PAGE: &str = "site/index.html";

/// Builds the page, and opens each preset as a reader does.
pub(crate) fn site() -> Result<()> {
    package()?;
    page()?;
    run(tests().arg("site.test.mjs"))?;
    println!("{}", target().join(PAGE).display());
    Ok(())
}

/// Builds the package, installs it from its tarball, and runs its tests.
pub(crate) fn steps(report: &mut Report) {
    lint(report);
    report.step("wasm: the npm package", package);
    report.step("wasm: the page", page);
    report.step("wasm: the command that contends with it", || shell::build(&["tenure"]));
    let servers = (|| Ok((etcd::start(&[])?, redis::start(&[])?)))();
    let (etcd, redis) = match servers {
        Ok(servers) => servers,
        Err(error) => return report.step("wasm: servers", || Err(error)),
    };
    let mut tests = tests();
    tests.env("TENURE_ETCD", etcd.port().to_string()).env("TENURE_REDIS", redis.port().to_string());
    report.tests("wasm: tests", tests.env("TENURE_PROGRAM", target().join("debug/tenure")));
}

/// Lints the repository's JavaScript and TypeScript, except for the files in `oxlint-exempt.txt`.
pub(crate) fn lint(report: &mut Report) {
    report.step("wasm: oxlint", || {
        setup::npm(&folder())?;
        let exempt = fs::read_to_string(folder().join("oxlint-exempt.txt"))?;
        let exempt = exempt.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let mut oxlint = command(folder().join("node_modules/.bin/oxlint"));
        oxlint.args(["--deny-warnings", "--deny", "correctness"]);
        run(oxlint.args(exempt.map(|path| format!("--ignore-pattern={path}"))))
    });
}

/// Runs the tests of the installed package that are named, or all.
fn tests() -> Command {
    let mut tests = command("node");
    tests.current_dir(folder().join("tests")).args(["--expose-gc", "--test"]);
    tests.arg("--test-reporter=./summary.mjs");
    tests.env("TENURE_TARBALL", target().join(TARBALL)).env("TENURE_SITE", target().join(PAGE));
    tests
}

fn package() -> Result<()> {
    setup::npm(&folder())?;
    let mut build = command("node");
    build.arg(folder().join("build.mjs"));
    for (name, features) in MODULES {
        build.arg(module(name, features)?);
    }
    run(&mut build)?;
    let built = target().join("wasm");
    run(command("npm").current_dir(folder()).arg("pack").arg("--pack-destination").arg(&built))?;
    let mut install = command("npm");
    install.current_dir(folder().join("tests"));
    install.args(["install", "--no-save", "--no-package-lock", "--offline", "--no-audit"]);
    run(install.arg(target().join(TARBALL)))
}

fn page() -> Result<()> {
    fs::create_dir_all(target().join("site"))?;
    run(command("node").arg(folder().join("site/build.mjs")).arg(target().join(PAGE)))
}

/// Builds the WebAssembly module of this name, with these features.
fn module(name: &str, features: &str) -> Result<PathBuf> {
    let mut cargo = Compiler::find().cargo();
    cargo.args(["--package", "tenure-wasm", "--target", "wasm32-unknown-unknown", "--locked"]);
    cargo.args(["--profile", "wasm", "--no-default-features", "--features", features]);
    cargo.args(["--config", COMPACT]);
    run(cargo.env("CARGO_TARGET_DIR", target().join("cross")))?;
    let built = target().join("cross/wasm32-unknown-unknown/wasm/tenure_wasm.wasm");
    let kept = target().join("wasm").join(format!("{name}.wasm"));
    fs::create_dir_all(target().join("wasm"))?;
    let mut shrink = command("wasm-opt");
    shrink
        .args(["-Oz", "--reorder-functions", "--strip-producers", "--strip-target-features"])
        .args(FEATURES);
    run(shrink.arg(built).arg("--output").arg(&kept))?;
    Ok(kept)
}

fn folder() -> PathBuf {
    root().join("bindings-wasm")
}
