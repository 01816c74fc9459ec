//! Builds the sans-IO library with only the functions that the kit ships, as one object file.

use std::path::PathBuf;

use anyhow::Result;

use crate::{
    shell::{run, target},
    toolchain,
};

/// Builds the object for the Rust target `triple`, and returns its path.
pub(super) fn build(triple: &str) -> Result<PathBuf> {
    let mut build = toolchain::cargo("rustc", triple, "core");
    if !toolchain::has_target(triple) {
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
