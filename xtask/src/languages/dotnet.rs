//! Builds and tests the .NET packages.

use std::{ffi::OsStr, fs, path::Path, process::Command};

use anyhow::{Result, ensure};
use tenure_servers::Server;

use super::{newcomer, postgres_servers, workplace::WorkFolder};
use crate::{
    c,
    jobs::{Harness, Job, Queues},
    report::Report,
    servers, setup,
    shell::{output, root, run},
};

const SOURCE: &str = "bindings-dotnet";
const WORK_FOLDER: WorkFolder = WorkFolder("dotnet");

/// With these variables, the SDK sends no telemetry or update checks, creates no certificate and
/// needs no ICU.
pub(crate) const SETTINGS: [(&str, &str); 5] = [
    ("DOTNET_CLI_TELEMETRY_OPTOUT", "true"),
    ("DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE", "true"),
    ("DOTNET_GENERATE_ASPNET_CERTIFICATE", "false"),
    ("DOTNET_NOLOGO", "true"),
    ("DOTNET_SYSTEM_GLOBALIZATION_INVARIANT", "true"),
];

/// A `global.json` that prefers SDK 8 to later ones. The analyser refers to the SDK's own compiler,
/// which must not need a later .NET than the analyser does.
const PREFER_SDK_8: &str = r#"{ "sdk": { "version": "8.0.100", "rollForward": "major" } }"#;

/// Code that the package's analyser must warn about.
const MISSING_AWAIT: &str =
    "class Slip { void Run(Tenure.DistributedLock job) { using (job.AcquireAsync()) { } } }";

/// A program that refers to both packages in the folder `Packages`.
const EXAMPLE_PROJECT: &str = r#"<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net8.0</TargetFramework>
    <Nullable>enable</Nullable>
    <ImplicitUsings>enable</ImplicitUsings>
    <UseAppHost>false</UseAppHost>
    <NuGetAudit>false</NuGetAudit>
  </PropertyGroup>
  <ItemGroup>
    <FrameworkReference Include="Microsoft.AspNetCore.App" />
    <Reference Include="$(Packages)/Tenure.dll;$(Packages)/Tenure.Hosting.dll" />
  </ItemGroup>
</Project>"#;

pub(crate) fn build(report: &mut Report) {
    report.step("dotnet: the C client and the command", || WORK_FOLDER.prepare());
    report.step("dotnet: the build, with the analysers", build_solution);
}

pub(crate) fn tests(queues: &mut Queues) -> Result<()> {
    let job = Job::with_servers("tests: dotnet", tests_with_postgres);
    queues.waiting.push(job.repeatable(Harness::Libtest, |_| true));
    c::add_programs(queues, "dotnet");
    Ok(())
}

/// Runs the tests of fenced transactions on every database. CI runs them only on PostgreSQL.
pub(crate) fn driver_steps(report: &mut Report) {
    build(report);
    report.step("dotnet: fenced transactions on PostgreSQL, MariaDB and SQLite", || {
        let (mut tests, _postgres) = tests_with_postgres()?;
        let (_mariadb, url) = servers::start("mariadb")?;
        tests.env("TENURE_TEST_MYSQL_URL", url).env("TENURE_TEST_ALL_DRIVERS", "1");
        run(tests.arg("Fenced"))
    });
}

/// Returns the command that runs the tests, and the servers that they need.
fn tests_with_postgres() -> Result<(Command, Vec<Server>)> {
    let (postgres, url) = servers::start("postgres")?;
    let mut tests = built("Tenure.Tests")?;
    tests.env("TENURE_TEST_POSTGRES_URL", url);
    let servers = postgres_servers::add(postgres, &mut tests)?;
    Ok((tests, servers))
}

/// Runs `cargo xtask programs dotnet`.
pub(crate) fn test_example(args: &[&str]) -> Result<()> {
    c::test_example(".NET", built("Hold")?, args)
}

/// Builds the project `name` in `folder`, and returns the command that runs it.
pub(crate) fn program(folder: &Path, name: &str) -> Result<Command> {
    WORK_FOLDER.prepare()?;
    run(&mut of_project("build", folder)?)?;
    built(name)
}

/// Makes a release build of the benchmark's program, and returns the command that runs it.
pub(super) fn optimised_callers() -> Result<Command> {
    let mut build = of_project("build", &Path::new(SOURCE).join("bench/Callers"))?;
    run(build.args(["--configuration", "Release"]))?;

    let mut program = dotnet()?;
    program.arg(WORK_FOLDER.path("artifacts/bin/Callers/release/Callers.dll"));
    Ok(program)
}

/// Follows the README in a new application outside the checkout, with the folder of `packages`, and
/// with these environment variables.
pub(crate) fn follow_readme(packages: &Path, variables: &[(&str, &OsStr)]) -> Result<()> {
    let outside = tempfile::tempdir()?;
    let app = outside.path().join("nightly");
    let dotnet = || {
        let mut dotnet = dotnet()?;
        // The library must come from the package, and the package from no cache.
        dotnet.env_remove("LD_LIBRARY_PATH").env("NUGET_PACKAGES", outside.path().join("cache"));
        dotnet.envs(variables.iter().copied()).current_dir(&app);
        anyhow::Ok(dotnet)
    };

    fs::create_dir(&app)?;
    fs::copy(root().join(SOURCE).join("nuget.config"), app.join("nuget.config"))?;
    run(dotnet()?.args(["new", "console", "--no-restore", "--no-update-check"]))?;
    fs::write(app.join("Program.cs"), newcomer::example(SOURCE, "csharp")?)?;
    for package in ["Tenure", "Tenure.Hosting"] {
        run(dotnet()?.args(["add", "package", package, "--source"]).arg(packages))?;
    }
    let resolved = fs::read_to_string(app.join("obj/project.assets.json"))?;
    let pin = format!(r#""Tenure": "[{}]""#, env!("CARGO_PKG_VERSION"));
    ensure!(resolved.contains(&pin), "Tenure.Hosting admits other versions of Tenure");

    fs::write(app.join("Slip.cs"), MISSING_AWAIT)?;
    let log = output(dotnet()?.args(["build", "--disable-build-servers", "--output=built"]))?;
    ensure!(log.contains("warning TENURE001"), "the package's analyser did not warn: {log}");
    newcomer::waits_for_the_command(|| {
        let mut example = dotnet()?;
        example.arg("built/nightly.dll");
        Ok(example)
    })
}

/// Builds the packages and their tests.
pub(crate) fn build_solution() -> Result<()> {
    run(&mut of_the_solution("build")?)
}

/// Compiles a program from `sources`, with the packages that [`build_solution`] has built.
pub(crate) fn compile(sources: &[String]) -> Result<()> {
    let project = tempfile::tempdir()?;
    fs::write(project.path().join("Example.csproj"), EXAMPLE_PROJECT)?;
    fs::copy(root().join(SOURCE).join("nuget.config"), project.path().join("nuget.config"))?;
    for (index, source) in sources.iter().enumerate() {
        fs::write(project.path().join(format!("Source{index}.cs")), source)?;
    }

    let packages = WORK_FOLDER.path("artifacts/bin/Tenure.Hosting/debug");
    let mut build = dotnet()?;
    build.current_dir(WORK_FOLDER.path("")).args(["build", "--disable-build-servers"]);
    run(build.arg(project.path()).arg(format!("-p:Packages={}", packages.display())))
}

/// Writes both packages to `folder`. `runtimes` has `RID/native/LIBRARY` for each runtime
/// identifier.
pub(crate) fn pack(runtimes: &Path, folder: &Path) -> Result<()> {
    run(of_the_solution("pack")?
        .arg(format!("-p:TenureRuntimes={}", runtimes.display()))
        .arg(format!("-p:PackageOutputPath={}", folder.display())))
}

/// Returns the command that runs `dotnet SUBCOMMAND` on the packages' solution.
fn of_the_solution(subcommand: &str) -> Result<Command> {
    of_project(subcommand, Path::new(SOURCE))
}

/// Returns the command that runs `dotnet SUBCOMMAND` on the project in `folder`.
fn of_project(subcommand: &str, folder: &Path) -> Result<Command> {
    let mut dotnet = dotnet()?;
    fs::write(WORK_FOLDER.path("global.json"), PREFER_SDK_8)?;
    dotnet.current_dir(WORK_FOLDER.path(""));

    dotnet.arg(subcommand).arg(root().join(folder));
    dotnet.args(["--disable-build-servers", "--artifacts-path"]);
    dotnet.arg(WORK_FOLDER.path("artifacts"));
    Ok(dotnet)
}

/// Returns the command that runs a program of the solution.
fn built(name: &str) -> Result<Command> {
    let mut program = dotnet()?;
    program.arg(WORK_FOLDER.path(&format!("artifacts/bin/{name}/debug/{name}.dll")));
    Ok(program)
}

/// Returns `dotnet`, with its own home folder and the [`SETTINGS`].
fn dotnet() -> Result<Command> {
    let mut dotnet = WORK_FOLDER.command(setup::DOTNET.program()?);
    let home = WORK_FOLDER.path("home");
    fs::create_dir_all(&home)?;
    dotnet.env("DOTNET_CLI_HOME", &home).envs(SETTINGS);
    // NuGet keeps its own state there.
    dotnet.env("XDG_DATA_HOME", home);
    Ok(dotnet)
}
