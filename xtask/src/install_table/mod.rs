//! Follows the rows of the install guide's table that build with `cargo xtask`.

mod machine;
pub(crate) mod missing_tools;

use std::fs;

use anyhow::{Context as _, Result, bail};

use self::machine::Machine;
use crate::{
    languages::{dotnet, newcomer},
    report::Report,
    servers,
    shell::run,
};

/// The page that has the table.
const PAGE: &str = "docs/guide/install.md";

/// The two commands of a row.
struct Row {
    /// Runs in the clone.
    build: String,
    /// Runs in the user's project.
    add: String,
}

/// Runs the long suite's part `install`.
pub(crate) fn steps(report: &mut Report) {
    let mut machine = None;
    report.step("install: a fresh clone", || {
        machine = Some(Machine::new()?);
        Ok(())
    });
    let Some(machine) = machine else { return };

    report.step("install: JavaScript", || javascript(&machine));
    report.step("install: C", || c(&machine));
    report.step("install: .NET", || dotnet(&machine));
}

fn javascript(machine: &Machine) -> Result<()> {
    let row = build(machine, "JavaScript", &["node", "npm", "wasm-opt"])?;
    machine.ensure_only_created(&[])?;

    let project = machine.project();
    fs::write(project.join("package.json"), "{}")?;
    fs::write(project.join("nightly.mjs"), newcomer::example("bindings-wasm", "js")?)?;
    run(&mut machine.shell(&project, &row.add)?)?;
    run(&mut machine.shell(&project, "npm install ioredis")?)?;
    takes_a_lock(machine, "node nightly.mjs")
}

fn c(machine: &Machine) -> Result<()> {
    let row = build(machine, "C, C++", &[])?;
    machine.ensure_only_created(&[".local"])?;

    let project = machine.project();
    fs::copy(machine.checkout().join("bindings-c/client/examples/hold.c"), project.join("app.c"))?;
    run(&mut machine.shell(&project, &row.add)?)?;
    takes_a_lock(machine, "./a.out $TENURE_STORE nightly 1")
}

fn dotnet(machine: &Machine) -> Result<()> {
    let row = build(machine, ".NET", &["dotnet"])?;
    machine.ensure_only_created(&[])?;

    let project = machine.project();
    let in_project = |line: &str| run(machine.shell(&project, line)?.envs(dotnet::SETTINGS));
    // Without a feed, the package can only come from the clone.
    fs::copy(
        machine.checkout().join("bindings-dotnet/nuget.config"),
        project.join("nuget.config"),
    )?;
    in_project("dotnet new console --no-restore --no-update-check")?;
    fs::write(project.join("Program.cs"), newcomer::example("bindings-dotnet", "csharp")?)?;
    in_project(&row.add)?;
    in_project(
        "dotnet build --disable-build-servers --output=built -p:InvariantGlobalization=true",
    )?;
    takes_a_lock(machine, "dotnet built/project.dll $TENURE_STORE")
}

/// Runs the first command of a row, with only Rust and these `tools`.
fn build(machine: &Machine, title: &str, tools: &[&str]) -> Result<Row> {
    let checkout = machine.checkout();
    let page = fs::read_to_string(checkout.join(PAGE))?;
    let row = row(&page.replace("CLONE", &checkout.to_string_lossy()), title)?;

    machine.reset()?;
    machine.add_tools(tools)?;
    run(&mut machine.shell(&checkout, &row.build)?)?;
    Ok(row)
}

fn row(page: &str, title: &str) -> Result<Row> {
    let line = page.lines().find(|line| line.starts_with(&format!("| [{title}]")));
    let line = line.with_context(|| format!("{PAGE} has no row for {title}"))?;
    let commands: Vec<_> = line.split('`').skip(1).step_by(2).collect();
    let [build, add] = commands[..] else { bail!("the row must have two commands: {line}") };
    Ok(Row { build: build.into(), add: add.into() })
}

/// Runs the project's program beside `tenure run`, on the Redis in `TENURE_STORE`.
fn takes_a_lock(machine: &Machine, line: &str) -> Result<()> {
    let (_server, url) = servers::start("redis")?;
    let mut program = machine.shell(&machine.project(), line)?;
    newcomer::waits_on(&url, program.env("TENURE_STORE", &url))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::root;

    /// The long suite is run rarely, so this notices sooner if the table changes its form.
    #[test]
    fn each_row_builds_in_the_clone_and_then_adds_to_the_project() -> Result<()> {
        let page = fs::read_to_string(root().join(PAGE))?;
        for (title, program) in [("JavaScript", "npm "), ("C, C++", "cc "), (".NET", "dotnet ")] {
            let Row { build, add } = row(&page, title)?;
            assert!(build.starts_with("cargo xtask "), "{title}: {build}");
            assert!(add.starts_with(program), "{title}: {add}");
        }
        Ok(())
    }

    #[test]
    fn the_readme_has_the_same_commands() -> Result<()> {
        let page = fs::read_to_string(root().join(PAGE))?;
        let readme = fs::read_to_string(root().join("README.md"))?;
        let rows = readme.lines().filter(|line| line.starts_with("| [") && line.contains("CLONE"));
        let commands: Vec<_> = rows.flat_map(|row| row.split('`').skip(1).step_by(2)).collect();

        assert!(!commands.is_empty(), "the README has no install table");
        for command in commands {
            assert!(page.contains(&format!("`{command}`")), "{PAGE} lacks `{command}`");
        }
        Ok(())
    }
}
