//! Writes the repository's URL into the manifests of all packages.

mod manifests;
#[cfg(test)]
mod tests;
mod url;

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, anyhow};
use serde::Deserialize;

use self::url::RepositoryUrl;
use crate::{languages::go_toolchain, shell::root};

const NPM_FOLDER: &str = "bindings-wasm";

/// The folders whose Go files import the module.
const GO_FOLDERS: [&str; 2] = [go_toolchain::SOURCE, "tests/system/drivers/languages"];

/// Runs `cargo xtask repository URL`.
pub(crate) fn run(url: &str) -> Result<()> {
    let changed = write(root(), url)?;
    if changed.is_empty() {
        println!("every manifest already has this URL");
        return Ok(());
    }

    for file in &changed {
        println!("{}", file.display());
    }
    println!("review and commit these {} files", changed.len());
    Ok(())
}

/// Writes `url` into the checkout at `root`, and returns the files that have changed. Nothing is
/// written until the new text of every file is known.
fn write(root: &Path, url: &str) -> Result<Vec<PathBuf>> {
    let url = RepositoryUrl::parse(url).map_err(|reason| {
        anyhow!(
            "the URL is refused, because {reason}. Pass the repository's web address, in the form \
             https://HOST/OWNER/NAME. Nothing was changed"
        )
    })?;
    let changes = plan(root, &url).context("nothing was changed")?;

    for (file, text) in &changes.files {
        let failed = || format!("cannot write {}; repeat the command to finish", file.display());
        fs::write(root.join(file), text).with_context(failed)?;
    }
    Ok(changes.files.into_iter().map(|(file, _)| file).collect())
}

fn plan<'a>(root: &'a Path, url: &RepositoryUrl) -> Result<Changes<'a>> {
    let mut changes = Changes { root, files: Vec::new() };
    changes.edit("Cargo.toml", |text| manifests::cargo_workspace(text, url))?;
    for member in members(root)? {
        changes.edit(member.join("Cargo.toml"), manifests::cargo_member)?;
    }

    let npm_manifest = Path::new(NPM_FOLDER).join("package.json");
    changes.edit(npm_manifest, |text| manifests::npm(text, url, NPM_FOLDER))?;
    changes.edit("bindings-python/pyproject.toml", |text| manifests::python(text, url))?;
    changes
        .edit("bindings-dotnet/src/Directory.Build.props", |text| manifests::nuget(text, url))?;

    let old = go_toolchain::module_path(root)?;
    let new = url.go_module(go_toolchain::SOURCE);
    let mut go_files = Vec::new();
    for folder in GO_FOLDERS {
        find_go_files(root, Path::new(folder), &mut go_files)?;
    }
    // `go.mod` goes last, so that a run after a failed write still knows the old path.
    go_files.extend(["README.md", "go.mod"].map(|name| Path::new(go_toolchain::SOURCE).join(name)));
    for file in go_files {
        changes.edit(file, |text| manifests::go(text, &old, &new))?;
    }
    Ok(changes)
}

/// The files that will change, each with its new text.
struct Changes<'a> {
    root: &'a Path,
    files: Vec<(PathBuf, String)>,
}

impl Changes<'_> {
    fn edit(
        &mut self,
        file: impl Into<PathBuf>,
        change: impl FnOnce(&str) -> Result<String>,
    ) -> Result<()> {
        let file = file.into();
        let name = || file.display().to_string();
        let old = fs::read_to_string(self.root.join(&file)).with_context(name)?;
        let new = change(&old).with_context(name)?;
        if new != old {
            self.files.push((file, new));
        }
        Ok(())
    }
}

/// Returns the folders of the workspace's crates.
fn members(root: &Path) -> Result<Vec<PathBuf>> {
    #[derive(Deserialize)]
    struct Manifest {
        workspace: Workspace,
    }
    #[derive(Deserialize)]
    struct Workspace {
        members: Vec<PathBuf>,
    }
    let manifest: Manifest = toml::from_str(&fs::read_to_string(root.join("Cargo.toml"))?)?;
    Ok(manifest.workspace.members)
}

fn find_go_files(root: &Path, folder: &Path, found: &mut Vec<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(root.join(folder)).with_context(|| folder.display().to_string())? {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            find_go_files(root, &path, found)?;
        } else if path.extension().is_some_and(|extension| extension == "go") {
            found.push(path);
        }
    }
    Ok(())
}
