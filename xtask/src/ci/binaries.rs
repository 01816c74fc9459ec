//! Builds the workspace's test binaries, and checks that they include every test.

use std::{
    collections::HashSet,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;

use crate::shell::{WORKSPACE, cargo, output, root, source_files};

/// The tests that a build for Linux leaves out. `test portable` runs the first, and `wine` the
/// others.
const OTHER_PLATFORMS: [&str; 3] = [
    "cli/tests/process_group.rs",
    "adapters/stores/file/src/platform/windows/",
    "adapters/stores/file/tests/windows.rs",
];

/// One test binary.
#[derive(Clone)]
pub(super) struct Binary {
    pub(super) package: String,
    pub(super) target: String,
    pub(super) is_integration: bool,
    pub(super) executable: PathBuf,
    /// The package's folder, in which cargo would run it.
    pub(super) folder: PathBuf,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    manifest_path: PathBuf,
    targets: Vec<Target>,
}

#[derive(Deserialize, PartialEq, Eq)]
struct Target {
    name: String,
    kind: Vec<String>,
    src_path: PathBuf,
    test: bool,
}

#[derive(Deserialize)]
struct Artifact {
    target: Target,
    profile: Profile,
    executable: PathBuf,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

/// Builds every test binary, and every program and library that the jobs run. Fails if the
/// workspace has a test that is in none of the binaries.
pub(super) fn build() -> Result<Vec<Binary>> {
    let mut build = cargo(["build", "--locked", "--message-format=json-render-diagnostics"]);
    build.args(&*WORKSPACE).args(["--tests", "--lib", "--examples"]);
    build.args(["--bin=tenure", "--bin=tenure-sim", "--bin=tenure-sim-sharing"]);
    build.args(["--bin=tenure-driver-check", "--bin=embedding-driver", "--bin=embassy-driver"]);
    build.args(["--bin=lite-driver", "--bin=tenure-budgets"]);
    let messages = output(&mut build)?;
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    let artifacts: Vec<_> = artifacts.filter(|artifact| artifact.profile.test).collect();

    let mut binaries = Vec::new();
    let packages = packages()?;
    for package in &packages {
        let folder = package.manifest_path.parent().context("a manifest is in no folder")?;
        for target in &package.targets {
            let Some(built) = artifacts.iter().find(|artifact| artifact.target == *target) else {
                let name = format!("the target {} of {}", target.name, package.name);
                let is_test = target.test || target.is_integration();
                ensure!(!is_test, "{name} has tests, but no job runs them: remove `test = false`");
                continue;
            };
            binaries.push(Binary {
                package: package.name.clone(),
                target: target.name.clone(),
                is_integration: target.is_integration(),
                executable: built.executable.clone(),
                folder: folder.to_owned(),
            });
        }
    }
    check_coverage(&binaries, &packages)?;
    Ok(binaries)
}

fn packages() -> Result<Vec<Package>> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Package>,
    }
    let metadata = output(&mut cargo(["metadata", "--no-deps", "--format-version=1"]))?;
    Ok(serde_json::from_str::<Metadata>(&metadata)?.packages)
}

impl Binary {
    /// Returns the files that it was compiled from.
    pub(super) fn sources(&self) -> Result<Vec<PathBuf>> {
        // The compiler's dependency file has a line `FILE:` for each source.
        let sources = fs::read_to_string(self.executable.with_extension("d"))?;
        let sources = sources.lines().filter_map(|line| line.strip_suffix(':'));
        Ok(sources.filter_map(|file| root().join(file).canonicalize().ok()).collect())
    }
}

impl Target {
    fn is_integration(&self) -> bool {
        self.kind == ["test"]
    }
}

/// Fails if a package has a file with tests that none of the binaries was compiled from.
fn check_coverage(binaries: &[Binary], packages: &[Package]) -> Result<()> {
    let mut compiled = HashSet::new();
    for binary in binaries {
        compiled.extend(binary.sources()?);
    }

    let mut missing = Vec::new();
    let is_for_linux = |name: &String| !OTHER_PLATFORMS.iter().any(|path| name.starts_with(path));
    for name in source_files()?.into_iter().filter(is_for_linux) {
        let file = root().join(&name);
        let manifest = file.ancestors().map(|it| it.join("Cargo.toml")).find(|it| it.exists());
        let is_member = packages.iter().any(|it| Some(&it.manifest_path) == manifest.as_ref());
        if is_member && declares_a_test(&file) && !compiled.contains(&file.canonicalize()?) {
            missing.push(name);
        }
    }
    ensure!(
        missing.is_empty(),
        "no job runs the tests in {}: add the missing `mod`, or remove `test = false`",
        missing.join(", ")
    );
    Ok(())
}

fn declares_a_test(file: &Path) -> bool {
    let is_test = |line: &str| line.starts_with("#[test]") || line.starts_with("#[tokio::test");
    file.extension().is_some_and(|extension| extension == "rs")
        && fs::read_to_string(file).is_ok_and(|text| text.lines().map(str::trim_start).any(is_test))
}
