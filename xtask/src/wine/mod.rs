//! Builds tests for Windows with MinGW, and runs them under Wine.

use std::{fs, path::PathBuf, process::Command};

use anyhow::{Context as _, Result};
use tenure_servers::redis;

use crate::{
    behaviour::LOAD_CASE,
    report::Report,
    shell::{cargo, command, root, run, target},
    toolchain,
};

const TARGET: &str = "x86_64-pc-windows-gnu";
const C_COMPILER: &str = "x86_64-w64-mingw32-gcc-win32";

/// Selects the store of the behaviour suite.
const STORE: &str = "TENURE_TEST_STORE";

/// Tests that need more than Wine 8 has. `cargo xtask test` runs them on Windows.
const NEED_WINDOWS: &[&str] = &[
    // It replaces a file that is open.
    "a_fenced_file_refuses_deposed_readers_and_writers",
    // Wine cannot resolve a path of that length.
    "a_folders_path_may_be_longer_than_260_characters",
];

pub(crate) fn steps(report: &mut Report) {
    // Start a Redis, and prepare one test command for each of the three stores.
    let mut ready = None;
    report.step("wine: set-up", || {
        prepare()?;
        let password = ["--requirepass", "wine"];
        let server = redis::start(
            &[password, ["--appendonly", "yes"], ["--appendfsync", "always"]].concat(),
        )?;
        ready = Some((server, [tests(), tests(), tests()]));
        Ok(())
    });
    let Some((server, [mut file, mut memory, mut redis])) = ready else { return };

    file.args(NEED_WINDOWS.iter().flat_map(|name| ["--skip", name]));
    report.tests("wine: addresses and the file store", file.env(STORE, "file"));
    report.tests("wine: the memory store", memory.env(STORE, "memory").arg("memory::"));
    redis.env("TENURE_TEST_REDIS_URL", format!("redis://:wine@127.0.0.1:{}/0", server.port()));
    report.tests("wine: Redis", redis.env(STORE, "redis").arg("redis::"));

    report.step("wine: shutdown", || run(wine("wineserver").arg("--wait")));
}

/// Compiles what every program is linked with, and creates Wine's folder.
fn prepare() -> Result<()> {
    fs::create_dir_all(folder())?;
    let mut shims = command(C_COMPILER);
    shims.args(["-c", "-Wall", "-Werror"]).arg(root().join("xtask/src/wine/shims.c"));
    run(shims.arg("-o").arg(folder().join("shims.o")))?;
    // `-Zbuild-std` does not build these two parts of the standard library.
    let source = toolchain::source().context("run `cargo xtask setup portability`")?;
    for name in ["rsbegin", "rsend"] {
        let mut rustc = toolchain::rustc();
        rustc.env("RUSTC_BOOTSTRAP", "1").args(["--target", TARGET, "--emit=obj", "--out-dir"]);
        run(rustc.arg(folder()).arg(source.join(format!("rtstartup/{name}.rs"))))?;
    }
    run(wine("wine").args(["wineboot", "--init"]))
}

/// Returns `cargo test` for all the test programs, so that the steps share one build.
fn tests() -> Command {
    let mut test = cargo(["test", "--locked", "--no-fail-fast", "--target", TARGET]);
    test.env("CARGO_TARGET_DIR", target().join("portability"));
    toolchain::build_std(&mut test, "std,panic_unwind");
    let folder = folder().display().to_string();
    let shims = format!("-Zpre-link-arg={folder}/shims.o");
    let settings = [
        format!("linker='{C_COMPILER}'"),
        format!("rustflags=['-Lnative={folder}', '{shims}', '-Clink-arg=-ladvapi32']"),
        "runner=['timeout', '--kill-after=9', '900', 'wine']".to_owned(),
    ];
    test.args(settings.map(|setting| format!("--config=target.{TARGET}.{setting}")));
    test.env("CC_x86_64_pc_windows_gnu", C_COMPILER).envs(variables());
    test.args(["store", "file", "catalogue"].map(|name| format!("--package=tenure-{name}")));
    test.args(["--no-default-features", "--features=tenure-catalogue/redis"]);
    test.args(["--lib", "--test=integration", "--test=stores", "--", "--skip", LOAD_CASE]);
    test
}

fn wine(program: &str) -> Command {
    let mut wine = command(program);
    wine.envs(variables());
    wine
}

fn variables() -> [(&'static str, String); 3] {
    [
        ("WINEPREFIX", folder().join("prefix").display().to_string()),
        ("WINEDEBUG", "-all".into()),
        // Otherwise Wine offers to download .NET and a browser engine, and adds desktop menu entries.
        ("WINEDLLOVERRIDES", "mscoree,mshtml,winemenubuilder.exe=".into()),
    ]
}

fn folder() -> PathBuf {
    target().join("portability/wine")
}
