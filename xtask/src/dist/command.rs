//! The command's archive: the executable, its man pages, its completions and the licences.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Result, ensure};

use super::{
    archive::{Archive, Name},
    compiler::Compiler,
    folders, licences,
    platform::Platform,
};
use crate::shell::{cargo, command, output, run};

const PACKAGE: &str = "tenure-cli";
const PROFILE: &str = "small";

/// Each shell, and where it looks for completions below a prefix.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/tenure"),
    ("fish", "share/fish/vendor_completions.d/tenure.fish"),
    ("zsh", "share/zsh/site-functions/_tenure"),
];

pub(super) fn name(platform: Platform) -> Name {
    Name::new("tenure", platform)
}

pub(super) fn build(platform: Platform) -> Result<()> {
    let compiler = Compiler::find(platform)?;
    run(compiler.cargo_rustc()?.args([
        "--profile",
        PROFILE,
        "--package",
        PACKAGE,
        "--bin=tenure",
    ]))?;
    let executable = compiler.output(PROFILE).join("tenure");
    let local = if platform.runs_here() { executable.clone() } else { build_for_this_machine()? };

    let mut archive = Archive::create(name(platform))?;
    archive.executable("bin/tenure", &executable)?;
    add_man_pages(&mut archive, &local)?;
    for (shell, path) in COMPLETIONS {
        archive.text(path, &output(command(&local).args(["completions", shell]))?)?;
    }
    licences::add(&mut archive, "share/doc/tenure", PACKAGE, platform)?;
    archive.finish()
}

/// Selects a debug build of the command without the stores.
pub(super) fn without_stores(mut cargo: Command) -> Command {
    cargo.args(["--package", PACKAGE, "--no-default-features"]);
    cargo.env("CARGO_TARGET_DIR", folders::build());
    cargo
}

/// Builds a command that runs on this machine, to print the man pages and completions for another
/// platform's archive. They do not depend on the command's features.
fn build_for_this_machine() -> Result<PathBuf> {
    run(&mut without_stores(cargo(["build", "--locked"])))?;
    Ok(folders::build().join("debug/tenure"))
}

/// Adds the main page, and the page of each subcommand that it refers to.
fn add_man_pages(archive: &mut Archive, tenure: &Path) -> Result<()> {
    let main = output(command(tenure).arg("man"))?;
    archive.text("share/man/man1/tenure.1", &main)?;
    let names = main.lines().filter_map(|line| line.strip_prefix("tenure\\-")?.strip_suffix("(1)"));
    let names: Vec<_> = names.map(|name| name.replace('\\', "")).collect();
    ensure!(!names.is_empty(), "the man page of tenure lists no subcommand");
    for name in names {
        let page = output(command(tenure).args(["man", &name]))?;
        archive.text(&format!("share/man/man1/tenure-{name}.1"), &page)?;
    }
    Ok(())
}
