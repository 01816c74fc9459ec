//! Runs the formatters and linters of languages other than Rust, except those that must compile.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Result, ensure};

use crate::{
    report::Report,
    setup::{self, GO},
    shell::{command, output, root, run},
};

/// Returns a program or its folder, and fails if that is not installed.
type Find = fn() -> Result<PathBuf>;

/// Runs a linter with what was found.
type Lint = fn(PathBuf) -> Result<()>;

const LINTERS: [(&str, Find, Lint); 7] = [
    ("Prettier", npm_programs, prettier),
    ("oxlint", npm_programs, oxlint),
    ("ruff", setup::python, ruff),
    ("mypy", setup::python, mypy),
    ("SQLFluff", setup::python, sqlfluff),
    ("gofmt", || GO.program(), gofmt),
    ("actionlint", setup::actionlint_folder, actionlint),
];

/// Besides its own files, the Python package's settings apply to this one.
const PYTHON_EXAMPLE: &str = "../examples/embedding/driver.py";

/// Runs the linters that are installed, and lists the others as skipped. CI installs all of them.
pub(crate) fn steps(report: &mut Report) {
    let mut missing = Vec::new();
    for (name, find, lint) in LINTERS {
        match find() {
            Ok(found) => report.step(&format!("check: {name}"), || lint(found)),
            Err(_) => missing.push(name),
        }
    }
    if !missing.is_empty() {
        report.skipped(&missing.join(", "), "`cargo xtask setup linters` installs what is missing");
    }
}

fn npm_programs() -> Result<PathBuf> {
    let package = root().join("bindings-wasm");
    setup::npm(&package).map(|()| package.join("node_modules/.bin"))
}

fn prettier(programs: PathBuf) -> Result<()> {
    let mut prettier = command(programs.join("prettier"));
    run(prettier.current_dir(root().join("bindings-wasm")).args(["--check", "."]))
}

/// Lints the repository's JavaScript and TypeScript, except for the files in `oxlint-exempt.txt`.
fn oxlint(programs: PathBuf) -> Result<()> {
    let exempt = fs::read_to_string(root().join("bindings-wasm/oxlint-exempt.txt"))?;
    let exempt = exempt.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let mut oxlint = command(programs.join("oxlint"));
    oxlint.args(["--deny-warnings", "--deny", "correctness"]);
    run(oxlint.args(exempt.map(|path| format!("--ignore-pattern={path}"))))
}

fn ruff(python: PathBuf) -> Result<()> {
    for tool in [&["ruff", "check"][..], &["ruff", "format", "--check"]] {
        let mut ruff = command(&python);
        ruff.current_dir(root().join("bindings-python")).arg("-m").args(tool);
        run(ruff.args(["--config", "pyproject.toml", "../bindings-go/_databases", "../.github"]))?;
    }
    on_python_sources(&python, &["ruff", "check"], "--config")?;
    on_python_sources(&python, &["ruff", "format", "--check"], "--config")
}

fn mypy(python: PathBuf) -> Result<()> {
    on_python_sources(&python, &["mypy"], "--config-file")
}

fn on_python_sources(python: &Path, tool: &[&str], config_flag: &str) -> Result<()> {
    let lint = |folder: &str, args: &[&str]| {
        run(command(python).current_dir(root().join(folder)).arg("-m").args(tool).args(args))
    };
    lint("bindings-python", &[])?;
    lint("bindings-python", &[config_flag, "pyproject.toml", PYTHON_EXAMPLE])?;
    lint("tests/verification/proof", &[])
}

/// Parses the statements for SQL Server, which no test runs on a real one.
fn sqlfluff(python: PathBuf) -> Result<()> {
    let parse = ["-m", "sqlfluff", "parse", "--dialect", "tsql", "--format", "none"];
    run(command(python).args(parse).arg("adapters/dialects/src/sqlserver"))
}

fn gofmt(go: PathBuf) -> Result<()> {
    let unformatted = output(command(go.with_file_name("gofmt")).args(["-l", "bindings-go"]))?;
    ensure!(unformatted.is_empty(), "run gofmt on {unformatted}");
    Ok(())
}

fn actionlint(programs: PathBuf) -> Result<()> {
    run(command(programs.join("actionlint")).arg("-shellcheck").arg(programs.join("shellcheck")))
}
