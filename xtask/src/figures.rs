//! What runs printed, kept as it came in docs/figures/: where the figures of `docs/verification`
//! come from.

use std::{env, fmt, fs, path::PathBuf, process::Command, thread};

use anyhow::{Context as _, Result, bail};

use crate::{
    report::now,
    shell::{cargo, command, follow, output, root, success},
};

const FOLDER: &str = "docs/figures";

/// The transcript of one or more commands.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Transcript {
    /// At which commit, and on what machine.
    pub(crate) origin: String,
    pub(crate) runs: Vec<Run>,
}

/// One command and what it wrote to standard output.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) command: String,
    pub(crate) text: String,
    /// How long it took.
    pub(crate) seconds: u64,
}

/// Runs the commands, all of which must succeed, and keeps the lines that are wanted.
pub(crate) fn measure(name: &str, commands: &[&str], keep: fn(&str) -> bool) -> Result<()> {
    let (origin, mut runs) = (origin()?, Vec::new());
    for line in commands {
        let mut command = parse(line)?;
        let (started, mut text) = (now(), String::new());
        let status = follow(&mut command, |line| {
            if keep(line) {
                text.push_str(line);
                text.push('\n');
            }
        })?;
        success(&command, status)?;
        runs.push(Run { command: (*line).into(), text, seconds: started.elapsed().as_secs() });
    }
    write(name, &Transcript { origin, runs }.to_string())
}

/// The transcript of that name.
pub(crate) fn transcript(name: &str) -> Result<Transcript> {
    let text = read(name)?;
    Transcript::parse(&text).with_context(|| format!("{FOLDER}/{name}.txt is no transcript"))
}

pub(crate) fn read(name: &str) -> Result<String> {
    let writer = match name {
        "fuzz" => "fuzz --seconds N",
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

/// The commit that is run, and how many processors run it.
pub(crate) fn origin() -> Result<String> {
    let commit = output(command("git").args(["log", "-1", "--format=%h (%cs)"]))?;
    let code = ["status", "--porcelain", "--", ":!docs"];
    let changed = !output(command("git").args(code))?.is_empty();
    let changes = if changed { " with changes" } else { "" };
    let processors = thread::available_parallelism().map_or(1, usize::from);
    Ok(format!("at {}{changes}, on {processors} processors", commit.trim()))
}

fn path(name: &str) -> PathBuf {
    root().join(FOLDER).join(name).with_extension("txt")
}

/// `cargo xtask …` is ourselves.
fn parse(line: &str) -> Result<Command> {
    let words: Vec<&str> = line.split_whitespace().collect();
    match words.as_slice() {
        ["cargo", "xtask", args @ ..] => {
            let mut xtask = command(env::current_exe()?);
            xtask.args(args);
            Ok(xtask)
        }
        ["cargo", args @ ..] => Ok(cargo(args.iter().copied())),
        _ => bail!("{line} is none of cargo's commands"),
    }
}

impl fmt::Display for Transcript {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "# {}", self.origin)?;
        for Run { command, text, seconds } in &self.runs {
            write!(f, "\n$ {command}\n{text}# {seconds} s\n")?;
        }
        Ok(())
    }
}

impl Transcript {
    fn parse(text: &str) -> Option<Self> {
        let (first, rest) = text.split_once('\n')?;
        let origin = first.strip_prefix("# ")?.to_owned();
        let mut runs = Vec::new();
        for run in rest.strip_prefix("\n$ ")?.split("\n\n$ ") {
            let (command, rest) = run.split_once('\n')?;
            let end = rest.rfind("# ")?;
            let (text, seconds) = rest.split_at_checked(end)?;
            let seconds = seconds.trim_end().strip_prefix("# ")?.strip_suffix(" s")?;
            let seconds = seconds.parse().ok()?;
            runs.push(Run { command: command.into(), text: text.into(), seconds });
        }
        Some(Self { origin, runs })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transcript_is_read_as_it_was_written() {
        let run = |command: &str, text: &str, seconds| Run {
            command: command.into(),
            text: text.into(),
            seconds,
        };
        let runs =
            vec![run("cargo xtask sim", "1 seed\n\n2 # steps\n", 3), run("cargo test", "", 0)];
        let transcript = Transcript { origin: "at abc (2026-01-01), on 2 processors".into(), runs };
        assert_eq!(Transcript::parse(&transcript.to_string()), Some(transcript));
    }

    #[test]
    fn what_is_cut_off_is_no_transcript() {
        assert_eq!(Transcript::parse("# at abc\n\n$ cargo xtask sim\n1 seed\n"), None);
    }
}
