//! The release files for package managers: pip, cargo and npm.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, Result};

use super::{
    compiler::{Compiler, GLIBC_MINOR},
    folders, licences,
    platform::{Platform, System},
};
use crate::{
    package,
    setup::DIST_TOOLS,
    shell::{command, root, run, target},
    wasm,
};

pub(super) fn wheel(platform: Platform) -> Result<()> {
    let compiler = Compiler::find(platform)?;
    let mut maturin = compiler.maturin_build()?;
    maturin.arg("--release").arg("--out").arg(folders::release());
    if platform.system == System::Glibc {
        // maturin fails if the module needs a newer glibc, or a library that the policy lacks.
        maturin.args(["--auditwheel=check", &format!("--compatibility=manylinux_2_{GLIBC_MINOR}")]);
    }
    maturin.args(compiler.system_unwinder()?.iter().flat_map(|argument| ["--", argument]));
    // `pyproject.toml` includes this file if it is there.
    let licences = root().join("bindings-python/LICENSE-THIRD-PARTY");
    fs::write(&licences, licences::third_party("tenure-python", platform, &[])?)?;
    let built = run_maturin(&mut maturin);
    fs::remove_file(licences)?;
    built
}

pub(super) fn sdist() -> Result<()> {
    run_maturin(
        command(DIST_TOOLS.program("maturin")).args(["sdist", "--out"]).arg(folders::release()),
    )
}

pub(super) fn crates() -> Result<()> {
    package::all()?.iter().try_for_each(|package| copy(&package.file()))
}

pub(super) fn npm() -> Result<()> {
    wasm::pack()?;
    copy(&target().join(wasm::TARBALL))
}

fn run_maturin(maturin: &mut Command) -> Result<()> {
    run(maturin.current_dir(root().join("bindings-python")))
}

fn copy(file: &Path) -> Result<()> {
    fs::copy(file, folders::release().join(file.file_name().context("a file has no name")?))?;
    Ok(())
}
