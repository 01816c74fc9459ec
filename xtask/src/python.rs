//! The Python package: its lints and tests, on a debug build and as users install it.

use std::{
    env::{self, consts},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};

use crate::{
    report::Report,
    servers, setup,
    shell::{self, cargo, command, root, run, target},
};

/// Lints the package, and tests it with the library of a debug build.
pub(crate) fn steps(report: &mut Report) {
    report.step("python: ruff and mypy", || {
        for tool in [&["ruff", "check"][..], &["ruff", "format", "--check"], &["mypy"]] {
            run(module(&setup::python()?).args(tool))?;
        }
        Ok(())
    });
    report.step("python: pytest", || {
        let mut python = module(&setup::python()?);
        pytest(python.env("PYTHONPATH", debug_package()?))
    });
}

/// Runs the tests of `fork` with their full number of forks.
pub(crate) fn fork_steps(report: &mut Report) {
    report.step("python: a thousand forks", || {
        let mut python = module(&setup::python()?);
        python.env("PYTHONPATH", debug_package()?).env("TENURE_TEST_FORKS", "1000");
        pytest(python.env("PYTEST_ADDOPTS", "tests/test_fork.py"))
    });
}

/// Tests the wheel and an install from git, each in a new virtual environment.
pub(crate) fn install_steps(report: &mut Report) {
    report.step("python: the wheel", || test_installed(&wheel()?.display().to_string()));
    report.step("python: pip install from git", || {
        test_installed(&format!("git+file://{}#subdirectory=bindings-python", root().display()))
    });
}

/// Writes the package's public names and signatures into the file `listing`.
pub(crate) fn record(listing: &Path) -> Result<()> {
    let mut python = command(setup::python()?);
    python.arg(source().join("tests/test_released.py")).env("PYTHONPATH", debug_package()?);
    Ok(fs::write(listing, shell::output(&mut python)?)?)
}

/// Returns the command that runs the benchmark on the wheel, which it installs into `folder`.
pub(crate) fn benchmark(folder: &Path) -> Result<Command> {
    let python = setup::python()?;
    run(pip_install(&python).arg("--target").arg(folder).arg(wheel()?))?;
    let mut bench = command(python);
    bench.arg(source().join("tests/bench.py")).env("PYTHONPATH", folder);
    Ok(bench)
}

/// Builds the release wheel, unless `TENURE_WHEEL` names one.
fn wheel() -> Result<PathBuf> {
    if let Some(wheel) = env::var_os("TENURE_WHEEL") {
        return Ok(std::path::absolute(wheel)?);
    }
    let folder = emptied(target().join("wheels"))?;
    let mut maturin = module(&setup::python()?);
    run(maturin.args(["maturin", "build", "--release", "--out"]).arg(&folder))?;
    let wheel = fs::read_dir(folder)?.next().context("maturin wrote no wheel")??.path();
    ensure!(wheel.to_string_lossy().contains("-abi3-"), "{} is not abi3", wheel.display());
    Ok(wheel)
}

/// Puts the Python files and the debug library together, and returns the folder to import from.
/// Unlike maturin, this reuses the dependencies that the other tests have built.
fn debug_package() -> Result<PathBuf> {
    let mut build = cargo(["build", "--quiet", "--locked", "--lib"]);
    build.args(shell::selection(&["--package=tenure-python".into()]));
    if shell::is_build_shared() {
        // An example brings in the features that the tests enable.
        build.args(["--example", "nightly"]);
    }
    shell::run_build(&mut build)?;
    let folder = emptied(target().join("python-package"))?;
    run(command("cp").arg("-R").arg(source().join("python/tenure")).arg(&folder))?;
    let library = format!("debug/{}tenure_python{}", consts::DLL_PREFIX, consts::DLL_SUFFIX);
    fs::copy(target().join(library), folder.join("tenure/_native.abi3.so"))?;
    Ok(folder)
}

fn test_installed(requirement: &str) -> Result<()> {
    let outside = tempfile::tempdir()?;
    run(command("python3").args(["-m", "venv"]).arg(outside.path()))?;
    let python = outside.path().join("bin/python");
    run(pip_install(&python).arg(requirement).env("CARGO_TARGET_DIR", target()))?;
    // Before the tests' packages are installed, which could hide a missing dependency.
    let smoke_test = "import tenure; tenure.connect('./locks').lock('job').acquire().release()";
    run(command(&python).args(["-c", smoke_test]).current_dir(outside.path()))?;
    run(pip_install(&python).arg("--requirement").arg(source().join("tests/requirements.txt")))?;
    pytest(&mut module(&python))
}

fn pytest(python: &mut Command) -> Result<()> {
    shell::build(&["tenure"])?;
    let (_postgres, url) = servers::start("postgres")?;
    python.env("TENURE_TEST_POSTGRES_URL", url);
    python.env("TENURE_TEST_COMMAND", target().join("debug/tenure"));
    run(python.args(["pytest", "--quiet"]))
}

fn pip_install(python: &Path) -> Command {
    let mut pip = module(python);
    pip.args(["pip", "install", "--quiet", "--disable-pip-version-check"]);
    pip
}

/// Returns `python -m`, in the package's folder.
fn module(python: &Path) -> Command {
    let mut python = command(python);
    python.arg("-m").current_dir(source());
    python
}

fn emptied(folder: PathBuf) -> Result<PathBuf> {
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    Ok(folder)
}

fn source() -> PathBuf {
    root().join("bindings-python")
}
