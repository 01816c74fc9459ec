//! The README's test command as an ordinary user runs it: under umask 002, with 256 open files, and
//! without root or sudo.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};

use crate::shell::{SHARED_BUILD, cargo, command, output, root, run, source_files};

/// The user and group `nobody`.
const NOBODY: &str = "65534";

pub(crate) fn quick_tests() -> Result<()> {
    // Some tests need a target folder that is on a disk, and `/tmp` may be in memory.
    let home = tempfile::tempdir_in("/var/tmp")?;
    let is_root = output(command("id").arg("-u"))?.trim() == "0";
    let mut setpriv = if is_root { as_nobody(home.path())? } else { command("setpriv") };
    setpriv.env_remove(SHARED_BUILD);
    // Without new privileges, sudo fails.
    run(setpriv.args([
        "--no-new-privs",
        "sh",
        "-c",
        "umask 002 && ulimit -Sn 256 && cargo xtask test",
    ]))
}

/// Returns `setpriv` for `nobody`. That user may be unable to read root's folders, so `home` gets copies
/// of the sources, their dependencies and the toolchain.
fn as_nobody(home: &Path) -> Result<Command> {
    let sources = home.join("tenure");
    fs::create_dir(&sources)?;
    let files = source_files()?.into_iter().filter(|file| root().join(file).exists());
    let copied = command("cp").args(["--parents", "-Pt"]).arg(&sources).args(files).status()?;
    ensure!(copied.success(), "cannot copy the sources");

    let mut vendor = cargo(["vendor", "--locked", "--respect-source-config"]);
    fs::create_dir(home.join(".cargo"))?;
    fs::write(home.join(".cargo/config.toml"), output(vendor.arg(home.join("vendor")))?)?;

    let sysroot = output(command("rustc").args(["--print", "sysroot"]))?;
    let sysroot = Path::new(sysroot.trim());
    if !matches!(
        sysroot.to_str().context("the toolchain's path is not UTF-8")?,
        "/usr" | "/usr/local"
    ) {
        run(command("cp").arg("-R").args(["bin", "lib"].map(|it| sysroot.join(it))).arg(home))?;
    }
    run(command("chown").arg("-R").arg(format!("{NOBODY}:{NOBODY}")).arg(home))?;

    let mut setpriv = command("setpriv");
    setpriv.args(["--reuid", NOBODY, "--regid", NOBODY, "--clear-groups"]).current_dir(sources);
    let path = format!("{}/bin:/usr/local/bin:/usr/bin:/bin", home.display());
    setpriv.env_clear().env("HOME", home).env("PATH", path);
    Ok(setpriv)
}
