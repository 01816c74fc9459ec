//! The sans-IO library as a WebAssembly module without imports.

use std::path::PathBuf;

use anyhow::Result;

use crate::{
    cross::Compiler,
    shell::{run, target},
};

pub(crate) const TARGET: &str = "wasm32-unknown-unknown";

/// Builds the module, and returns its [`path`].
pub(crate) fn build() -> Result<PathBuf> {
    let mut cargo = Compiler::for_wasm().subcommand("rustc");
    cargo.args(["--package", "tenure-c", "--lib", "--crate-type=cdylib", "--no-default-features"]);
    cargo.args(["--target", TARGET, "--profile", "wasm", "--locked"]);
    run(cargo.env("CARGO_TARGET_DIR", target().join("cross")))?;
    Ok(path())
}

pub(crate) fn path() -> PathBuf {
    target().join("cross").join(TARGET).join("wasm/tenure_c.wasm")
}
