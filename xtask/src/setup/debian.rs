//! Unpacks a program of Debian 13, without changing the system's packages or apt sources.

use std::{fs, path::Path};

use anyhow::{Context as _, Result, ensure};

use crate::shell::{command, run};

const KEYRING: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";

/// Copies `program` from `package` into `folder`. apt verifies the download.
pub(super) fn unpack(package: &str, program: &str, folder: &Path) -> Result<()> {
    ensure!(Path::new(KEYRING).exists(), "install debian-archive-keyring, to verify {package}");

    // Give apt its own sources, lists and cache in a temporary folder.
    let scratch = tempfile::tempdir()?;
    let at = |name: &str| scratch.path().join(name);
    ["lists/partial", "parts", "cache", "download"]
        .map(at)
        .iter()
        .try_for_each(fs::create_dir_all)?;
    let source = format!("deb [signed-by={KEYRING}] http://deb.debian.org/debian trixie main\n");
    fs::write(at("sources.list"), source)?;
    fs::write(at("status"), "")?;
    let options = [
        ("Etc::SourceList", "sources.list"),
        ("Etc::SourceParts", "parts"),
        ("State::Lists", "lists"),
        ("State::Status", "status"),
        ("Cache", "cache"),
    ];
    let options = options.map(|(option, name)| format!("-oDir::{option}={}", at(name).display()));

    // Download the package, and copy the program out of it.
    for action in [&["update"][..], &["download", package]] {
        run(command("apt-get").args(&options).args(action).current_dir(at("download")))?;
    }
    let file = fs::read_dir(at("download"))?.next().context("apt-get downloaded nothing")??;
    run(command("dpkg-deb").arg("--extract").arg(file.path()).arg(at("files")))?;
    fs::create_dir_all(folder)?;
    fs::copy(at("files/usr/bin").join(program), folder.join(program))?;
    Ok(())
}
