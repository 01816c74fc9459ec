//! Builds and runs commands, and prints each one before it runs.

use std::{
    collections::BTreeMap,
    env,
    ffi::OsStr,
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
    sync::{
        LazyLock,
        atomic::{AtomicBool, Ordering},
    },
};

use anyhow::{Context as _, Result, bail};
use serde::{Deserialize, de::IgnoredAny};

/// Returns the root of the workspace.
pub(crate) fn root() -> &'static Path {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.parent().unwrap_or(here)
}

/// Returns Cargo's target folder.
pub(crate) fn target() -> PathBuf {
    root().join(env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// Returns the folder that `cargo xtask setup` installs into.
pub(crate) fn tools() -> PathBuf {
    target().join("tools")
}

/// Lists the files that git tracks or would track, relative to the root.
pub(crate) fn source_files() -> Result<Vec<String>> {
    let list = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
    Ok(output(command("git").args(list))?.split_terminator('\0').map(String::from).collect())
}

/// Returns a command that runs in the root of the workspace.
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.current_dir(root());
    command
}

/// Returns a command that runs `inner` through a program such as `timeout`.
pub(crate) fn under(program: &str, args: &[&str], inner: &Command) -> Command {
    let mut outer = command(program);
    outer.args(args);
    wrap(outer, inner)
}

/// Makes `inner` the last arguments of `outer`, which runs it.
pub(crate) fn wrap(mut outer: Command, inner: &Command) -> Command {
    outer.arg(inner.get_program()).args(inner.get_args());
    for (name, value) in inner.get_envs() {
        match value {
            Some(value) => outer.env(name, value),
            None => outer.env_remove(name),
        };
    }
    if let Some(folder) = inner.get_current_dir() {
        outer.current_dir(folder);
    }
    outer
}

/// Returns a command for the same `cargo` that runs xtask. Its debug builds optimise the crates in
/// `.cargo/optimised.toml`.
pub(crate) fn cargo<'a>(args: impl IntoIterator<Item = &'a str>) -> Command {
    let mut args = args.into_iter();
    let subcommand = args.next();
    let mut command = plain_cargo(subcommand);
    // This goes after the subcommand. Cargo ignores a `--config` before it if another one follows.
    if matches!(subcommand, Some("build" | "run" | "rustc" | "test")) {
        command.arg("--config").arg(root().join(".cargo/optimised.toml"));
    }
    command.args(args);
    command
}

/// Like [`cargo`], but with the settings of a plain `cargo run`: to reuse that build, or for another
/// workspace.
pub(crate) fn plain_cargo<'a>(args: impl IntoIterator<Item = &'a str>) -> Command {
    let mut command = command(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    forget_own_package(&mut command);
    command.args(args);
    command
}

/// Removes the variables that `cargo run` sets for xtask. The build script of `ring` watches them,
/// so each change between `cargo xtask` and plain `cargo` would compile every store again.
pub(crate) fn forget_own_package(command: &mut Command) {
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
}

/// Returns `cargo test` for these packages. On Linux, a test binary that hangs is killed together
/// with the servers that it started, and the other binaries still run.
pub(crate) fn cargo_test(packages: &[impl AsRef<OsStr>]) -> Command {
    let mut test = cargo(TEST);
    test.args(packages);
    test
}

/// Like [`cargo_test`], with [`plain_cargo`].
pub(crate) fn plain_cargo_test(packages: &[impl AsRef<OsStr>]) -> Command {
    let mut test = plain_cargo(TEST);
    test.args(packages);
    test
}

const TEST: [&str; 5] = [
    "test",
    "--no-fail-fast",
    "--locked",
    "--config",
    "target.'cfg(target_os = \"linux\")'.runner = ['timeout', '--kill-after=9', '900']",
];

/// Every crate, with every feature except `defmt`, whose symbol names a shared library cannot
/// export. The lints and the cross builds cover that feature.
pub(crate) static WORKSPACE: LazyLock<Vec<String>> = LazyLock::new(|| {
    let mut features = workspace_features().expect("cannot list the workspace's features");
    features.retain(|feature| !feature.ends_with("/defmt"));
    vec!["--workspace".into(), format!("--features={}", features.join(","))]
});

/// Lists the features of all members, as `PACKAGE/FEATURE`.
fn workspace_features() -> Result<Vec<String>> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Package>,
    }
    #[derive(Deserialize)]
    struct Package {
        name: String,
        features: BTreeMap<String, IgnoredAny>,
    }
    let metadata = output(&mut cargo(["metadata", "--no-deps", "--format-version=1"]))?;
    let packages = serde_json::from_str::<Metadata>(&metadata)?.packages;
    let features = packages.into_iter().flat_map(|Package { name, features }| {
        features.into_keys().map(move |feature| format!("{name}/{feature}"))
    });
    Ok(features.collect())
}

/// An environment variable with the same effect as [`share_one_build`].
pub(crate) const SHARED_BUILD: &str = "TENURE_SHARED_BUILD";

/// The value of [`SHARED_BUILD`] in a job of the CI tier, which has built everything in advance.
pub(crate) const ALREADY_BUILT: &str = "built";

static IS_SHARED: AtomicBool = AtomicBool::new(false);

/// Makes every later step select [`WORKSPACE`]. Cargo builds a dependency again for each set of
/// features, so one large build is quicker for a suite than a small one for each of its steps.
pub(crate) fn share_one_build() {
    IS_SHARED.store(true, Ordering::Relaxed);
}

/// Returns whether the build is [shared](share_one_build).
pub(crate) fn is_build_shared() -> bool {
    IS_SHARED.load(Ordering::Relaxed) || env::var_os(SHARED_BUILD).is_some()
}

/// Returns whether this is a job of the CI tier, for which everything is [`ALREADY_BUILT`].
pub(crate) fn is_already_built() -> bool {
    env::var(SHARED_BUILD).is_ok_and(|value| value == ALREADY_BUILT)
}

/// Runs a cargo command that builds a part of the workspace, unless that is [`ALREADY_BUILT`].
pub(crate) fn run_build(build: &mut Command) -> Result<()> {
    if is_already_built() {
        return Ok(());
    }
    run(build)
}

/// Returns the cargo arguments that select packages: `own`, unless the build is shared.
pub(crate) fn selection(own: &[String]) -> Vec<String> {
    if is_build_shared() { WORKSPACE.clone() } else { own.into() }
}

/// Builds these programs of the workspace into `target/debug`.
pub(crate) fn build(programs: &[&str]) -> Result<()> {
    let package = |program: &&str| match *program {
        "tenure" => "--package=tenure-cli".to_owned(),
        other => format!("--package={other}"),
    };
    let mut own: Vec<_> = programs.iter().map(package).collect();
    if programs.contains(&"tenure-chaos") {
        // It runs the command on SQL Server too.
        own.push("--all-features".into());
    }

    let mut build = cargo(["build", "--quiet", "--locked"]);
    build.args(selection(&own));
    if is_build_shared() {
        // An example brings in the features that the tests enable.
        build.args(["--example", "nightly"]);
    }
    run_build(build.args(programs.iter().flat_map(|program| ["--bin", program])))
}

/// Runs a command silently, and returns whether it succeeded. A missing program counts as a
/// failure.
pub(crate) fn succeeds(command: &mut Command) -> bool {
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}

/// Prints the command and runs it. Fails unless it exits with 0.
pub(crate) fn run(command: &mut Command) -> Result<()> {
    announce(command);
    let status = command.status().with_context(|| cannot_start(command))?;
    success(command, status)
}

/// Runs the command and returns what it wrote to standard output.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    announce(command);
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| cannot_start(command))?;
    success(command, output.status)?;
    Ok(String::from_utf8(output.stdout)?)
}

/// Runs the command. Prints each line of its standard output as it arrives, and passes the line to
/// `on_line`.
pub(crate) fn follow(command: &mut Command, mut on_line: impl FnMut(&str)) -> Result<ExitStatus> {
    announce(command);
    let mut child =
        command.stdout(Stdio::piped()).spawn().with_context(|| cannot_start(command))?;
    if let Some(stdout) = child.stdout.take() {
        for text in BufReader::new(stdout).lines() {
            let text = text?;
            println!("{text}");
            on_line(&text);
        }
    }
    Ok(child.wait()?)
}

/// Converts a command's unsuccessful exit status to an error.
pub(crate) fn success(command: &Command, status: ExitStatus) -> Result<()> {
    if !status.success() {
        bail!("{} ended with {status}", name(command));
    }
    Ok(())
}

/// Prints the command with its environment variables, as a shell would show it.
fn announce(command: &Command) {
    let variables = command.get_envs().filter_map(|(key, value)| {
        value.map(|value| format!("{}='{}' ", key.display(), value.display()))
    });
    let args = command.get_args().map(|arg| format!(" {}", arg.display()));
    eprintln!("$ {}{}{}", variables.collect::<String>(), name(command), args.collect::<String>());
}

fn cannot_start(command: &Command) -> String {
    format!("cannot start {}; `cargo xtask setup` installs what is missing", name(command))
}

fn name(command: &Command) -> String {
    let program = Path::new(command.get_program());
    program.file_name().unwrap_or(program.as_os_str()).display().to_string()
}
