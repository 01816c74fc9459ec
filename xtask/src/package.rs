//! Packages the published crates, and uses them from outside the checkout.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;
use serde_json::Value;

use crate::{
    report::Report,
    shell::{cargo, command, output, root, run, target},
};

/// A program that takes a lock with the library.
const CONSUMER: &str = r#"
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let store = tenure::file::FileStore::open("locks")?;
    let guard = tenure::Lock::builder(store, "nightly").build()?.acquire().await?;
    println!("{}", guard.token().get());
    guard.release().await;
    Ok(())
}
"#;

/// A crate of the workspace, as `cargo metadata` describes it.
#[derive(Deserialize)]
pub(crate) struct Crate {
    pub(crate) name: String,
    version: String,
    publish: Option<Vec<String>>,
    metadata: Value,
    dependencies: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    name: String,
    /// The versions that it admits, or `*` if it names none.
    req: String,
    /// `dev` or `build`, unless it is an ordinary dependency.
    kind: Option<String>,
}

impl Crate {
    /// Returns where [`all`] writes its package.
    pub(crate) fn file(&self) -> PathBuf {
        target().join(format!("package/{}-{}.crate", self.name, self.version))
    }
}

/// Lists the crates that are published.
pub(crate) fn published() -> Result<Vec<Crate>> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Crate>,
    }
    let metadata = output(&mut cargo(["metadata", "--no-deps", "--format-version=1"]))?;
    let Metadata { packages } = serde_json::from_str(&metadata)?;
    Ok(packages.into_iter().filter(|package| package.publish.is_none()).collect())
}

/// Checks that the published crates ask for exactly each other's version. They share hidden API,
/// which may change in any release.
pub(crate) fn versions_are_pinned() -> Result<()> {
    let loose = loose_dependencies(&published()?);
    ensure!(loose.is_empty(), "pin these in the workspace's Cargo.toml:\n{}", loose.join("\n"));
    Ok(())
}

fn loose_dependencies(crates: &[Crate]) -> Vec<String> {
    let mut loose = Vec::new();
    for package in crates {
        for Dependency { name, req, kind } in &package.dependencies {
            let Some(needed) = crates.iter().find(|other| other.name == *name) else { continue };
            let exact = format!("={}", needed.version);
            // Cargo leaves a dev-dependency without a version out of the package.
            let is_left_out = kind.as_deref() == Some("dev") && req == "*";
            if *req != exact && !is_left_out {
                loose.push(format!("{} asks for {name} {req}, not {exact}", package.name));
            }
        }
    }
    loose
}

/// Packages every published crate into `target/package`, and returns the crates.
pub(crate) fn all() -> Result<Vec<Crate>> {
    let crates = published()?;
    // `steps` verifies them in one build, which is much faster than verifying each alone.
    let mut package = cargo(["package", "--locked", "--allow-dirty", "--no-verify"]);
    run(package.args(crates.iter().map(|package| format!("--package={}", package.name))))?;
    Ok(crates)
}

/// Installs the command and uses the library, from the packages and from git.
pub(crate) fn steps(report: &mut Report) {
    report.step("package: use the packaged crates", from_packages);
    report.step("package: use the crates from git", from_git);
}

/// Unpacks every package outside the checkout, installs the commands, and builds with the
/// libraries.
fn from_packages() -> Result<()> {
    let outside = tempfile::tempdir()?;
    let outside = outside.path();
    let mut patches = "[patch.crates-io]\n".to_owned();
    let mut everything = String::new();
    for package in all()? {
        let name = &package.name;
        let folder = unpack(&package, outside)?;
        patches += &format!("{name} = {{ path = '{}' }}\n", folder.display());
        if !matches!(&**name, "tenure-cli" | "tenure-driver-check") {
            everything += &format!("{name} = '={}'\n", package.version);
        }
    }
    // The crates are in no registry, so they find each other through patches.
    fs::create_dir(outside.join(".cargo"))?;
    fs::write(outside.join(".cargo/config.toml"), patches)?;

    let version = env!("CARGO_PKG_VERSION");
    installed_command_runs(outside, &["--path", &format!("tenure-cli-{version}")])?;
    let check = format!("--path=tenure-driver-check-{version}");
    run(cargo_in(outside).args(["install", "--quiet", "--debug", "--root=installed", &check]))?;
    library_takes_a_lock(outside, &format!("tenure = '={version}'"))?;

    // Compiling each crate shows that its package has every file that it includes.
    run(cargo_in(&new_crate(outside, "everything", &everything)?).args(["check", "--quiet"]))?;
    has_no_warnings_with_the_newest_dependencies(&new_crate(outside, "newest", &everything)?)
}

/// Checks the crates without a lock file, as a new project does. Such a project sees the warnings
/// of crates that it gets by path or from git.
fn has_no_warnings_with_the_newest_dependencies(project: &Path) -> Result<()> {
    fs::remove_file(project.join("Cargo.lock"))?;
    let messages = output(cargo_in(project).args(["check", "--quiet", "--message-format=json"]))?;
    let messages = messages.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let warnings: String = messages
        .filter_map(|it| Some(it.pointer("/message/rendered")?.as_str()?.to_owned()))
        .collect();
    ensure!(warnings.is_empty(), "with the newest dependencies:\n{warnings}");
    Ok(())
}

fn from_git() -> Result<()> {
    let outside = tempfile::tempdir()?;
    let url = format!("file://{}", root().display());
    installed_command_runs(outside.path(), &["--locked", "--git", &url, "tenure-cli"])?;
    library_takes_a_lock(outside.path(), &format!("tenure = {{ git = '{url}' }}"))
}

/// Unpacks a package, checks its licences, README and docs.rs settings, and returns its folder.
fn unpack(package: &Crate, into: &Path) -> Result<PathBuf> {
    let name = format!("{}-{}", package.name, package.version);
    // `-m` gives the files the current time, since cargo decides by file times what to rebuild.
    run(command("tar").arg("-xmf").arg(package.file()).current_dir(into))?;
    let folder = into.join(&name);
    for file in ["LICENSE-MIT", "LICENSE-APACHE", "README.md"] {
        let text = fs::read(folder.join(file)).with_context(|| format!("{name} has no {file}"))?;

        // A file of at most 100 bytes is no real text, but perhaps the target of a symbolic link.
        ensure!(text.len() > 100, "{name}: {file} is empty or a link");
    }
    let all_features = package.metadata.pointer("/docs/rs/all-features");
    ensure!(all_features == Some(&Value::Bool(true)), "{name} does not document all features");
    Ok(folder)
}

fn installed_command_runs(outside: &Path, source: &[&str]) -> Result<()> {
    let mut install = cargo_in(outside);
    install.args(["install", "--quiet", "--debug", "--no-default-features", "--root", "installed"]);
    run(install.args(source))?;
    let mut job = command(outside.join("installed/bin/tenure"));
    job.args(["run", "--store-file", "locks", "job", "--", "printenv", "TENURE_TOKEN"]);
    let token = output(job.current_dir(outside))?;
    ensure!(token == "1\n", "the job printed {token:?} instead of its token");
    Ok(())
}

fn library_takes_a_lock(outside: &Path, dependency: &str) -> Result<()> {
    let folder = new_crate(outside, "consumer", dependency)?;
    let token = output(cargo_in(&folder).args(["run", "--quiet"]))?;
    ensure!(token == "1\n", "the program printed {token:?} instead of its token");
    Ok(())
}

fn new_crate(outside: &Path, name: &str, dependencies: &str) -> Result<PathBuf> {
    let folder = outside.join(name);
    fs::create_dir_all(folder.join("src"))?;
    let manifest = format!(
        "[package]\nname = '{name}'\nedition = '2024'\n[dependencies]\n\
         tokio = {{ version = '1', features = ['macros', 'rt'] }}\n{dependencies}\n"
    );
    fs::write(folder.join("Cargo.toml"), manifest)?;
    fs::write(folder.join("src/main.rs"), CONSUMER)?;
    // Start from the versions that the workspace is tested with.
    fs::copy(root().join("Cargo.lock"), folder.join("Cargo.lock"))?;
    Ok(folder)
}

fn cargo_in(folder: &Path) -> Command {
    let mut cargo = cargo([]);
    cargo.current_dir(folder).env("CARGO_TARGET_DIR", target().join("outside"));
    cargo
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_published_crates_pin_each_other() {
        versions_are_pinned().unwrap();
    }

    #[test]
    fn only_an_exact_version_of_another_published_crate_is_a_pin() {
        let is_loose = |name: &str, req: &str, kind: Option<&str>| {
            let dependency = json!({ "name": name, "req": req, "kind": kind });
            let crates = json!([
                { "name": "low", "version": "1.2.3", "metadata": null, "dependencies": [] },
                { "name": "high", "version": "1.2.3", "metadata": null, "dependencies": [dependency] },
            ]);
            !loose_dependencies(&serde_json::from_value::<Vec<Crate>>(crates).unwrap()).is_empty()
        };

        for req in ["^1.2.3", "=1.2", "=1.2.2", "*"] {
            assert!(is_loose("low", req, None), "{req}");
        }
        assert!(is_loose("low", "^1.2.3", Some("dev")));
        assert!(!is_loose("low", "=1.2.3", None));
        assert!(!is_loose("low", "*", Some("dev")));
        assert!(!is_loose("foreign", "^1", None));
    }
}
