//! Checks for the tools that build the packages. A missing tool is reported with the command that
//! installs it, but is never installed.

use std::env;

use anyhow::{Result, ensure};

use crate::{
    cross, setup,
    shell::{command, succeeds},
    toolchain,
};

/// A tool, and how to get it.
#[derive(Clone, Copy)]
pub(crate) struct Tool {
    name: &'static str,
    is_present: fn() -> bool,
    /// How to install the tool on Debian.
    debian: &'static str,
    /// How to install the tool on macOS.
    macos: &'static str,
}

pub(crate) const C_COMPILER: Tool = Tool {
    name: "cc, a C compiler",
    is_present: || exists("cc", "CC"),
    debian: "apt-get install build-essential",
    macos: "xcode-select --install",
};

pub(crate) const ARCHIVER: Tool =
    Tool { name: "ar", is_present: || exists("ar", "AR"), ..C_COMPILER };

pub(crate) const OPENSSL: Tool = Tool {
    name: "pkg-config and OpenSSL's headers, for SQL Server",
    is_present: has_openssl,
    debian: "apt-get install pkg-config libssl-dev",
    macos: "brew install pkgconf openssl",
};

pub(crate) const DOTNET: Tool = Tool {
    name: "dotnet, with the .NET 8 SDK",
    is_present: || setup::DOTNET.program().is_ok(),
    debian: "apt-get install dotnet-sdk-8.0, from Microsoft's package repository",
    macos: "brew install dotnet@8, and add its bin folder to the PATH",
};

pub(crate) const NODE: Tool = Tool {
    name: "node, version 26 or later",
    is_present: setup::has_node,
    debian: "install it from https://nodejs.org",
    macos: "brew install node",
};

pub(crate) const NPM: Tool = Tool { name: "npm", is_present: || runs("npm"), ..NODE };

pub(crate) const WASM_OPT: Tool = Tool {
    name: "wasm-opt",
    is_present: || runs("wasm-opt"),
    debian: "apt-get install binaryen",
    macos: "brew install binaryen",
};

pub(crate) const WASM_TARGET: Tool = Tool {
    name: "Rust's target wasm32-unknown-unknown",
    is_present: || toolchain::can_build(&[cross::WASM]),
    debian: "rustup target add wasm32-unknown-unknown",
    macos: "rustup target add wasm32-unknown-unknown",
};

/// Fails with a list of all `tools` that are missing.
pub(crate) fn require(tools: &[Tool]) -> Result<()> {
    let mut missing = String::new();
    for Tool { name, is_present, debian, macos } in tools {
        if !is_present() {
            missing += &format!("\n\n  {name}\n    Debian: {debian}\n    macOS:  {macos}");
        }
    }
    ensure!(missing.is_empty(), "install these build tools, or add them to the PATH:{missing}");
    Ok(())
}

fn runs(program: &str) -> bool {
    succeeds(command(program).arg("--version"))
}

/// Returns whether `program` starts, or `variable` names another. Apple's `ar` has no `--version`, so
/// the exit code says nothing.
fn exists(program: &str, variable: &str) -> bool {
    env::var_os(variable).is_some() || command(program).arg("--version").output().is_ok()
}

/// Returns whether `openssl-sys` would find OpenSSL, through a variable or through pkg-config.
fn has_openssl() -> bool {
    ["OPENSSL_DIR", "OPENSSL_LIB_DIR"].iter().any(|name| env::var_os(name).is_some())
        || succeeds(command("pkg-config").args(["--exists", "openssl"]))
}
