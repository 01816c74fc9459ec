//! The test binaries of the one workspace build.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;

use crate::shell::{WORKSPACE, cargo, output, root, source_files};

/// One test binary.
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

/// Builds every test binary, and every program and library that the jobs run. Fails if the workspace
/// has a test that is in none of the binaries.
pub(super) fn build() -> Result<Vec<Binary>> {
    let mut build = cargo(["build", "--locked", "--message-format=json-render-diagnostics"]);
    build.args(WORKSPACE).args(["--tests", "--lib", "--examples"]);
    build.args(["--bin=tenure", "--bin=tenure-sim", "--bin=tenure-sim-sharing"]);
    let messages = output(&mut build)?;
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    let artifacts: Vec<_> = artifacts.filter(|artifact| artifact.profile.test).collect();

    let (mut binaries, files) = (Vec::new(), source_files()?);
    for package in packages()? {
        let folder = package.manifest_path.parent().context("a manifest is in no folder")?;
        for target in &package.targets {
            let Some(built) = artifacts.iter().find(|artifact| artifact.target == *target) else {
                let name = format!("the target {} of {}", target.name, package.name);
                let is_test = target.test || target.is_integration() || target.has_tests(&files);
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

impl Target {
    fn is_integration(&self) -> bool {
        self.kind == ["test"]
    }

    /// Returns whether its source has a test attribute. A library owns the files beside it.
    fn has_tests(&self, files: &[String]) -> bool {
        let path = self.src_path.as_path();
        let owns_folder = path.ends_with("lib.rs")
            || (path.ends_with("main.rs") && !path.with_file_name("lib.rs").exists());
        let own = path.parent().filter(|_| owns_folder).unwrap_or(path);
        let files = files.iter().map(|file| root().join(file));
        files.filter(|file| file.starts_with(own)).any(|file| declares_a_test(&file))
    }
}

fn declares_a_test(file: &Path) -> bool {
    let text = fs::read_to_string(file).unwrap_or_default();
    let mut lines = text.lines().map(str::trim_start);
    lines.any(|line| line.starts_with("#[test]") || line.starts_with("#[tokio::test"))
}
