//! Checks what the build commands say on a machine that lacks their tools.

use std::{env, fs};

use anyhow::{Result, ensure};

use crate::shell::{command, run};

/// A command, the tools on its `PATH`, and the first word of each tool that it must name.
const CASES: [(&str, &[&str], &[&str]); 7] = [
    ("wasm pack", &[], &["cc", "node", "npm", "wasm-opt"]),
    ("wasm pack", &["cc", "node", "npm"], &["wasm-opt"]),
    ("dotnet pack", &[], &["cc", "ar", "dotnet"]),
    // This `dotnet` lists no SDK.
    ("dotnet pack", &["cc", "ar", "dotnet"], &["dotnet"]),
    ("c install prefix", &[], &["cc", "ar"]),
    ("c install prefix --no-client", &[], &["cc"]),
    ("c install prefix --features default,sqlserver", &["cc", "ar"], &["pkg-config"]),
];

/// Checks that each command in [`CASES`] names exactly the tools that it lacks.
pub(crate) fn are_named() -> Result<()> {
    for (arguments, present, missing) in CASES {
        let named = named_by(arguments, present)?;
        ensure!(named == missing, "`{arguments}` names {named:?} instead of {missing:?}");
    }
    Ok(())
}

/// Runs xtask with only the `present` tools, and returns the tools that it reports as missing. Each
/// present tool is a stub that succeeds and prints nothing.
fn named_by(arguments: &str, present: &[&str]) -> Result<Vec<String>> {
    let path = tempfile::tempdir()?;
    for tool in present {
        run(command("ln").args(["-s", "/usr/bin/true"]).arg(path.path().join(tool)))?;
    }

    let folder = tempfile::tempdir()?;
    let mut xtask = command(env::current_exe()?);
    xtask.args(arguments.split(' ')).current_dir(&folder).env_clear();
    let output = xtask.env("PATH", path.path()).env("CARGO_TARGET_DIR", folder.path()).output()?;
    let message = String::from_utf8(output.stderr)?;
    ensure!(!output.status.success(), "`{arguments}` has succeeded");
    ensure!(fs::read_dir(&folder)?.count() == 0, "`{arguments}` wrote before it checked");

    let mut names = Vec::new();
    for tool in message.split("\n\n").skip(1) {
        ensure!(tool.contains("Debian: ") && tool.contains("macOS: "), "no advice: {tool}");
        names.extend(tool.trim().split([' ', ',', '\n']).next().map(String::from));
    }
    // Ignore "Rust's target …". Whether that entry appears depends on the machine's toolchain.
    names.retain(|name| name != "Rust's");
    Ok(names)
}
