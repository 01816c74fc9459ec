//! Tests the Python package, on a debug build and as users install it.

use std::{
    env::{self, consts},
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use tenure_servers::{Server, postgres, url};

use crate::{
    jobs::{Harness, Job, Queues},
    report::Report,
    servers, setup,
    shell::{self, cargo, command, root, run, target},
};

/// Where [`debug_package`] puts the package, in the target folder.
const DEBUG_PACKAGE: &str = "python-package";

/// The minimum that the guide names.
const OLDEST_SQLALCHEMY: &str = "SQLAlchemy==2.0.38";

/// Assembles the package with the library of a debug build.
pub(crate) fn build(report: &mut Report) {
    report.step("python: the package and the command", || {
        debug_package()?;
        debug_command()?;
        Ok(())
    });
}

pub(crate) fn tests(queues: &mut Queues) -> Result<()> {
    let job = Job::with_servers("tests: python", tests_of_the_built_package);
    queues.waiting.push(job.repeatable(Harness::Pytest, |_| true).limit(2_400));
    Ok(())
}

/// Returns the command that runs pytest on what [`build`] has built, and the servers that it needs.
pub(crate) fn tests_of_the_built_package() -> Result<(Command, Vec<Server>)> {
    let mut python = module(&setup::python()?);
    python.env("PYTHONPATH", built_package());
    let servers = prepare_pytest(&mut python, &target().join("debug/tenure"))?;
    Ok((python, servers))
}

/// Runs the tests of `fork` with their full number of forks.
pub(crate) fn fork_steps(report: &mut Report) {
    report.step("python: a thousand forks", || {
        let mut python = module(&setup::python()?);
        python.env("PYTHONPATH", debug_package()?).env("TENURE_TEST_FORKS", "1000");
        pytest(python.env("PYTEST_ADDOPTS", "tests/test_fork.py"), &debug_command()?)
    });
}

/// Runs the tests that use a database client with the oldest supported SQLAlchemy.
pub(crate) fn oldest_sqlalchemy_steps(report: &mut Report) {
    report.step("python: the oldest SQLAlchemy", || {
        let interpreter = setup::python()?;
        let oldest = tempfile::tempdir()?;
        let mut install = pip_install(&interpreter);
        run(install.args(["--no-deps", OLDEST_SQLALCHEMY, "--target"]).arg(oldest.path()))?;

        // This folder comes before the environment's own SQLAlchemy.
        let path = env::join_paths([&debug_package()?, oldest.path()])?;
        let mut python = module(&interpreter);
        python.env("PYTHONPATH", path);
        python.env("PYTEST_ADDOPTS", "-k 'fenc or transaction_lock or pauses_database'");
        pytest(&mut python, &debug_command()?)
    });
}

/// Tests the wheel and an install from git, each in a new virtual environment.
pub(crate) fn install_steps(report: &mut Report) {
    report.step("python: the wheel", || test_installed(wheel()?.as_ref(), &debug_command()?, &[]));
    report.step("python: pip install from git", || {
        let url = format!("git+file://{}#subdirectory=bindings-python", root().display());
        test_installed(url.as_ref(), &debug_command()?, &[])
    });
}

/// Builds the package, and returns the command that runs `script` with it.
pub(crate) fn program(script: &Path) -> Result<Command> {
    let mut python = command(setup::python()?);
    python.arg(script).env("PYTHONPATH", debug_package()?);
    Ok(python)
}

/// Returns the command that runs `script` with the package as it was last built.
pub(crate) fn built_program(script: &str) -> Result<Command> {
    let mut python = command(setup::python()?);
    python.arg(script).env("PYTHONPATH", built_package());
    Ok(python)
}

/// Returns the folder from which to import the package as it was last built.
pub(crate) fn built_package() -> PathBuf {
    target().join(DEBUG_PACKAGE)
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
pub(crate) fn debug_package() -> Result<PathBuf> {
    let mut build = cargo(["build", "--quiet", "--locked", "--lib"]);
    build.args(shell::selection(&["--package=tenure-python".into()]));
    if shell::is_build_shared() {
        // An example brings in the features that the tests enable.
        build.args(["--example", "nightly"]);
    }
    shell::run_build(&mut build)?;
    let folder = emptied(target().join(DEBUG_PACKAGE))?;
    run(command("cp").arg("-R").arg(source().join("python/tenure")).arg(&folder))?;
    let library = format!("debug/{}tenure_python{}", consts::DLL_PREFIX, consts::DLL_SUFFIX);
    fs::copy(target().join(library), folder.join("tenure/_native.abi3.so"))?;
    Ok(folder)
}

/// Installs `requirement` in a new virtual environment, and runs the tests there beside the command
/// `tenure`. pip and the tests get `variables`.
pub(crate) fn test_installed(
    requirement: &OsStr,
    tenure: &Path,
    variables: &[(&str, &OsStr)],
) -> Result<()> {
    let outside = tempfile::tempdir()?;
    let python = install_and_lock(requirement, outside.path(), variables)?;
    run(pip_install(&python).arg("--requirement").arg(source().join("tests/requirements.txt")))?;
    pytest(module(&python).envs(variables.iter().copied()), tenure)
}

/// Makes `folder` a virtual environment with nothing but `requirement`, takes a lock with it, and
/// returns its Python. The tests' packages are left out, because they could hide a missing
/// dependency.
pub(crate) fn install_and_lock(
    requirement: &OsStr,
    folder: &Path,
    variables: &[(&str, &OsStr)],
) -> Result<PathBuf> {
    run(command("python3").args(["-m", "venv"]).arg(folder))?;
    let python = folder.join("bin/python");
    let mut pip = pip_install(&python);
    run(pip.arg(requirement).env("CARGO_TARGET_DIR", target()).envs(variables.iter().copied()))?;
    let smoke_test = "import tenure; tenure.connect('./locks').lock('job').acquire().release()";
    run(command(&python).args(["-c", smoke_test]).current_dir(folder))?;
    Ok(python)
}

fn pytest(python: &mut Command, tenure: &Path) -> Result<()> {
    let _servers = prepare_pytest(python, tenure)?;
    run(python)
}

/// Makes `python` run the tests, and returns the servers that they need.
fn prepare_pytest(python: &mut Command, tenure: &Path) -> Result<Vec<Server>> {
    let (postgres, postgres_url) = servers::start("postgres")?;
    let (mariadb, mysql_url) = servers::start("mariadb")?;
    let pgbouncer = postgres::pool(postgres.port(), &[("pool_mode", "transaction")])?;

    python.env("TENURE_TEST_POSTGRES_URL", postgres_url).env("TENURE_TEST_MYSQL_URL", mysql_url);
    python.env("TENURE_TEST_PGBOUNCER_URL", url("postgres", &[pgbouncer.port()]));
    python.env("TENURE_TEST_COMMAND", tenure).args(["pytest", "--quiet"]);
    Ok(vec![pgbouncer, postgres, mariadb])
}

pub(crate) fn debug_command() -> Result<PathBuf> {
    shell::build(&["tenure"])?;
    Ok(target().join("debug/tenure"))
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
    // maturin and pip run cargo in the same target folder as xtask.
    shell::forget_own_package(&mut python);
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
