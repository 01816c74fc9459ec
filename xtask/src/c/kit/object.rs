//! Builds the sans-IO library with only the functions that the kit ships, as one object file.

use std::{path::PathBuf, process::Command};

use anyhow::Result;

use crate::{
    cross::{self, Compiler},
    oldest_rust,
    shell::{cargo, run, target},
};

/// Returns the compiler that [`build`] uses for `triple`.
pub(crate) fn rustc(triple: &str) -> Result<Command> {
    if cross::has_target(triple) {
        Ok(Compiler::Rustup.rustc())
    } else {
        oldest_rust::program("rustc")
    }
}

/// Builds the object for the Rust target `triple`, and returns its path.
pub(super) fn build(triple: &str) -> Result<PathBuf> {
    let mut build;
    if cross::has_target(triple) {
        build = cargo(["rustc", "--locked", "--target", triple]);
    } else {
        build = oldest_rust::cargo("rustc", triple)?;
        // `-Zbuild-std` is unstable, and a released compiler accepts it only with this variable.
        build.env("RUSTC_BOOTSTRAP", "1").arg("-Zbuild-std=core");
        // The object would otherwise call generic functions in `compiler_builtins`, which LTO leaves out.
        build.env("RUSTFLAGS", "-Zshare-generics=no");
    }

    // With a folder each, several targets can be built at once.
    let folder = target().join("c-kit").join(triple);
    let object = folder.join("tenure.o");
    build.env("CARGO_TARGET_DIR", &folder);
    build.args(["--package=tenure-c", "--lib", "--no-default-features"]);
    build.args(["--crate-type=staticlib", "--profile=firmware"]);
    // After LTO this object is the whole library. The archive would also replace the C library's `memset`.
    build.args(["--", "--cfg=tenure_lock_only"]).arg(format!("--emit=obj={}", object.display()));
    run(&mut build)?;
    Ok(object)
}
