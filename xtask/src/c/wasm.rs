//! The sans-IO library as a WebAssembly module without imports.

use std::path::PathBuf;

use anyhow::Result;

use crate::{
    shell::{run, target},
    toolchain,
};

pub(crate) const TARGET: &str = "wasm32-unknown-unknown";

/// Builds the module, and returns its [`path`].
pub(crate) fn build() -> Result<PathBuf> {
    let mut cargo = toolchain::cargo("rustc", TARGET, "core");
    cargo.args(["--package", "tenure-c", "--lib", "--crate-type=cdylib", "--no-default-features"]);
    cargo.args(["--profile", "wasm"]);
    run(cargo.env("CARGO_TARGET_DIR", target().join("cross")))?;
    Ok(path())
}

pub(crate) fn path() -> PathBuf {
    target().join("cross").join(TARGET).join("wasm/tenure_c.wasm")
}
