//! Builds the release files and uses them as their users do, mainly for the long suite's part `dist`.

use std::{
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};

use super::{
    c_kit, checksums, command, folders, plan,
    platform::{AARCH64_MUSL, X86_64_MUSL},
};
use crate::{
    languages::dotnet,
    python,
    report::Report,
    shell::{self, cargo_test, run, target},
};

const VERSION: &str = env!("CARGO_PKG_VERSION");

pub(crate) fn steps(report: &mut Report) {
    report.step("dist: the files for x86-64 Linux", || plan::write(&[]));
    report.step("dist: the command for aarch64", || plan::write(&[&AARCH64_MUSL.triple()]));

    let mut tests = cargo_test(&["--package=tenure-dist-tests"]);
    tests.args(["--", "--ignored"]).env("TENURE_DIST", folders::release());
    report.tests("dist: the archives, containers and manifests", &mut tests);

    report.step("dist: the release workflow's locks", || {
        let mut script = shell::command("python3");
        script.arg(".github/scripts/load_and_lock.py").arg(folders::release());
        run(script.args(["command", "wheel", "c", "npm"]))
    });
    report.step("dist: a new .NET application, without Rust", || {
        let programs = tempfile::tempdir()?;
        link_all_programs_but_rust(programs.path())?;
        dotnet::follow_readme(&folders::release(), &[("PATH", programs.path().as_os_str())])
    });
    report.step("dist: the sdist builds", sdist_builds);
    let tenure = match unpack_the_command() {
        Ok(tenure) => tenure,
        Err(error) => return report.step("dist: the command unpacks", || Err(error)),
    };
    report.step("dist: the wheel, without Rust", || wheel_passes_its_tests(&tenure));
    let mut tests = command::without_stores(cargo_test(&["--test=integration"]));
    tests.arg("--features=sqlite").env("TENURE", &tenure);
    report.tests("dist: the command's tests, on the static executable", &mut tests);
}

/// Writes the kit's archive as `cargo xtask dist c-kit` does, and replaces `folder` with its
/// contents.
pub(crate) fn build_and_unpack_kit(folder: &Path) -> Result<()> {
    plan::write(&["c-kit"])?;
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)?;
    let mut tar = shell::command("tar");
    run(tar.arg("-xzf").arg(c_kit::name().path()).arg("--strip-components=1").current_dir(folder))
}

/// Checks that the Python source distribution installs and takes a lock. To save time, this builds
/// only the file store, without optimisation. Cargo still reads every crate's manifest.
fn sdist_builds() -> Result<()> {
    let sdist = folders::release().join(format!("tenure-{VERSION}.tar.gz"));
    let outside = tempfile::tempdir()?;
    let built = target().join("outside");
    let variables = [
        ("MATURIN_PEP517_ARGS", "--profile dev --no-default-features --features file".as_ref()),
        ("CARGO_TARGET_DIR", built.as_os_str()),
        ("PIP_NO_CACHE_DIR", "1".as_ref()),
    ];
    python::install_and_lock(sdist.as_ref(), outside.path(), &variables).map(drop)
}

fn wheel_passes_its_tests(tenure: &Path) -> Result<()> {
    let is_wheel = |name: &String| {
        name.starts_with(&format!("tenure-{VERSION}-")) && name.ends_with("_x86_64.whl")
    };
    let wheel = checksums::files(&folders::release())?.into_iter().find(is_wheel);
    let wheel = folders::release().join(wheel.context("there is no wheel for x86-64")?);
    let programs = tempfile::tempdir()?;
    link_all_programs_but_rust(programs.path())?;
    python::test_installed(wheel.as_ref(), tenure, &[("PATH", programs.path().as_os_str())])
}

fn unpack_the_command() -> Result<PathBuf> {
    let name = command::name(X86_64_MUSL);
    let folder = folders::build().join("unpacked");
    fs::create_dir_all(&folder)?;
    run(shell::command("tar").arg("-xzf").arg(name.path()).current_dir(&folder))?;
    Ok(folder.join(name.0).join("bin/tenure"))
}

/// Links every program on `PATH` except Rust's into `folder`, which can then replace `PATH`.
/// Removing Rust's folder from `PATH` is not enough, because it may also hold programs that are
/// needed.
pub(crate) fn link_all_programs_but_rust(folder: &Path) -> Result<()> {
    let mut programs = BTreeMap::new();
    let path = env::var_os("PATH").unwrap_or_default();
    for entry in env::split_paths(&path).filter_map(|it| fs::read_dir(it).ok()).flatten() {
        let entry = entry?;
        let name = entry.file_name().display().to_string();
        if !name.starts_with("cargo") && !name.starts_with("rust") {
            programs.entry(name).or_insert_with(|| entry.path());
        }
    }
    // This avoids `run`, which would print thousands of names.
    let mut link = shell::command("ln");
    let status = link.arg("-s").args(programs.values()).arg(folder).status()?;
    shell::success(&link, status)
}
