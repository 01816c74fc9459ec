//! Creates the data folder of an SQL server once, and copies it for each server.

use std::{
    fs,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    path::Path,
    process::Command,
};

use anyhow::{Context as _, Result, ensure};

use crate::{built, system};

/// Fills the folder `data` from the template for the server `program`. If there is none yet,
/// `create` fills it, and a copy becomes the template. All test programs share the
/// templates.
pub(crate) fn fill(data: &Path, program: &Path, create: impl FnOnce() -> Result<()>) -> Result<()> {
    let templates = built::folder()?.join("server-templates");
    let version = Command::new(program).arg("--version").output();
    let version = version.with_context(|| format!("cannot run {}", program.display()))?.stdout;
    let key = (program, version, system::user_id());
    let key = BuildHasherDefault::<DefaultHasher>::default().hash_one(key);
    let template = templates.join(format!("{key:016x}"));
    if template.exists() {
        return copy(&template, data);
    }
    create()?;
    fs::create_dir_all(&templates)?;
    let draft = tempfile::tempdir_in(&templates)?;
    copy(data, &draft.path().join("data"))?;
    // This fails if another test was faster, and then its template is used.
    let _ = fs::rename(draft.path().join("data"), template);
    Ok(())
}

/// Copies a folder with its owners and permissions.
fn copy(from: &Path, to: &Path) -> Result<()> {
    let copied = Command::new("cp").arg("-pR").arg(from).arg(to).output()?;
    ensure!(copied.status.success(), "cp: {}", String::from_utf8_lossy(&copied.stderr));
    Ok(())
}

/// Runs a program that creates a data folder.
pub(crate) fn run(create: &mut Command) -> Result<()> {
    let program = create.get_program().display().to_string();
    let made = create.output().with_context(|| format!("cannot run {program}"))?;
    ensure!(made.status.success(), "{program}: {}", String::from_utf8_lossy(&made.stderr));
    Ok(())
}
