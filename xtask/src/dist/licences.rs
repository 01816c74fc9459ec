//! The licences in an archive: Tenure's own, and those of the code that is linked into it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use anyhow::Result;
use serde::Deserialize;

use super::{
    archive::Archive,
    platform::{Platform, System},
};
use crate::{
    setup::DIST_TOOLS,
    shell::{cargo, command, output, root},
};

/// How the names of licence files begin, in capitals.
const NAMES: [&str; 5] = ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"];

#[derive(Deserialize)]
struct Package {
    name: String,
    version: String,
    license: Option<String>,
    /// The registry. The workspace's own crates have none.
    source: Option<String>,
    manifest_path: PathBuf,
}

/// Adds the licences of `package` to the archive's `folder`.
pub(super) fn add(
    archive: &mut Archive,
    folder: &str,
    package: &str,
    platform: Platform,
) -> Result<()> {
    for name in ["LICENSE-APACHE", "LICENSE-MIT"] {
        archive.file(&format!("{folder}/{name}"), &root().join(name))?;
    }
    archive.text(&format!("{folder}/THIRD-PARTY-LICENSES"), &third_party(package, platform, &[])?)
}

/// Lists the dependencies with their licences, and then each distinct text once. `features` has
/// the cargo options of a build with other features than the default.
pub(super) fn third_party(package: &str, platform: Platform, features: &[&str]) -> Result<String> {
    let mut page = "This software includes the following libraries.\n\n".to_owned();
    let mut texts = BTreeMap::<String, BTreeSet<String>>::new();
    for Package { name, version, license, manifest_path, .. } in
        dependencies(package, platform, features)?
    {
        page += &format!("{name} {version}: {}\n", license.as_deref().unwrap_or("see below"));
        for text in licence_texts(&manifest_path.with_file_name(""))? {
            texts.entry(text).or_default().insert(name.clone());
        }
    }
    if platform.system == System::Musl {
        page += "musl: MIT\n";
        for text in licence_texts(&zig_folder()?.join("lib/libc/musl"))? {
            texts.entry(text).or_default().insert("musl".into());
        }
    }
    for (text, names) in texts {
        page += &format!("\n======== {}\n\n{text}\n", Vec::from_iter(names).join(", "));
    }
    Ok(page)
}

/// Returns the crates from registries that are linked into `package` on `platform`.
fn dependencies(package: &str, platform: Platform, features: &[&str]) -> Result<Vec<Package>> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Package>,
    }
    // `cargo tree` resolves the features of one package, but only `cargo metadata` has licences.
    let mut tree = cargo(["tree", "--locked", "--edges=normal,no-proc-macro", "--prefix=none"]);
    let tree =
        output(tree.args(features).args(["--package", package, "--target", &platform.triple()]))?;
    let metadata =
        output(&mut cargo(["metadata", "--locked", "--format-version=1", "--all-features"]))?;
    let Metadata { mut packages } = serde_json::from_str(&metadata)?;
    packages.retain(|it| {
        let line = format!("{} v{}", it.name, it.version);
        it.source.is_some() && tree.lines().any(|listed| listed == line)
    });
    Ok(packages)
}

fn licence_texts(folder: &Path) -> Result<Vec<String>> {
    let mut texts = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().display().to_string().to_uppercase();
        if name == "LICENSES" && entry.path().is_dir() {
            for file in fs::read_dir(entry.path())? {
                texts.push(read_text(&file?.path())?);
            }
        } else if NAMES.iter().any(|start| name.starts_with(start)) && entry.path().is_file() {
            texts.push(read_text(&entry.path())?);
        }
    }
    Ok(texts)
}

fn read_text(file: &Path) -> Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(file)?).trim().to_owned())
}

fn zig_folder() -> Result<PathBuf> {
    let script = "import ziglang; print(ziglang.__path__[0])";
    Ok(output(command(DIST_TOOLS.program("python")).args(["-c", script]))?.trim().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_found_beside_the_manifest_and_in_a_folder_of_licences() {
        let package = tempfile::tempdir().unwrap();
        fs::create_dir(package.path().join("LICENSES")).unwrap();
        for file in ["COPYING", "LICENSES/MIT.txt", "README.md"] {
            fs::write(package.path().join(file), file).unwrap();
        }

        let mut texts = licence_texts(package.path()).unwrap();
        texts.sort();
        assert_eq!(texts, ["COPYING", "LICENSES/MIT.txt"]);
    }
}
