//! Reads and writes the logs in `docs/figures`. Each records its *origin*: the commit and the
//! machine of its run.

use std::{env, fmt::Write as _, fs, path::PathBuf, thread};

use anyhow::{Context as _, Result};

use crate::{
    report::now,
    shell::{command, follow, output, root, success},
};

const FOLDER: &str = "docs/figures";

/// Runs commands of xtask. If all succeed, their output and durations replace the log `name`.
pub(crate) fn record(name: &str, commands: &[&str]) -> Result<()> {
    let mut log = format!("# {}\n", origin()?);
    for arguments in commands {
        let started = now();
        let mut xtask = command(env::current_exe()?);
        writeln!(log, "\n$ cargo xtask {arguments}")?;
        let status = follow(xtask.args(arguments.split(' ')), |line| log.extend([line, "\n"]))?;
        success(&xtask, status)?;
        writeln!(log, "# {} s", started.elapsed().as_secs())?;
    }
    write(name, &log)
}

/// Returns the log `name`. If it is missing, the error names the command that writes it.
pub(crate) fn read(name: &str) -> Result<String> {
    let writer = match name {
        "fuzz" => "fuzz --seconds N --record",
        "model-deep" => "model --deep",
        "mutants" => "mutants",
        part => &format!("verification {part}"),
    };
    let missing = || format!("{FOLDER}/{name}.txt: `cargo xtask {writer}` writes it");
    fs::read_to_string(path(name)).with_context(missing)
}

pub(crate) fn write(name: &str, text: &str) -> Result<()> {
    fs::create_dir_all(root().join(FOLDER))?;
    fs::write(path(name), text).with_context(|| format!("{FOLDER}/{name}.txt"))
}

/// Describes the current commit and the number of processors, for the first line of a log.
pub(crate) fn origin() -> Result<String> {
    let commit = output(command("git").args(["log", "-1", "--format=%h (%cs)"]))?;
    let code = ["status", "--porcelain", "--", ":!docs"];
    let changed = !output(command("git").args(code))?.is_empty();
    let changes = if changed { " with changes" } else { "" };
    let processors = thread::available_parallelism().map_or(1, usize::from);
    Ok(format!("at {}{changes}, on {processors} processors", commit.trim()))
}

/// Returns the commit of each [`origin`] in a log.
pub(crate) fn commits(log: &str) -> impl Iterator<Item = &str> {
    let origins = log.lines().filter(|line| line.contains(" processors"));
    origins.filter_map(|line| line.split_once(" at ")?.1.split(' ').next())
}

fn path(name: &str) -> PathBuf {
    root().join(FOLDER).join(name).with_extension("txt")
}
