//! How much the checked code has changed since each result was recorded.
//!
//! The answer is kept in a log, so that the pages can be checked without git's history.

use std::{collections::BTreeSet, path::Path};

use anyhow::{Context as _, Result};

use super::{
    explored,
    table::{grouped, table},
    values::Values,
};
use crate::{
    figures::{self, transcript},
    fuzz_log, mutants,
    shell::{command, output, root},
};

const LOG: &str = "age";

const CORE: &[&str] = &["core/src"];
const DIALECTS: &[&str] = &["core/src", "adapters/dialects/src"];
const FUZZED: &[&str] = &["core/src", "adapters/dialects/src", "adapters/store/src"];
const LIBRARY: &[&str] = &[
    "core/src",
    "adapters/dialects/src",
    "adapters/store/src",
    "adapters/support/src",
    "adapters/tokio/src",
];

/// The title of each check that has a transcript, that transcript, and the code that it checks.
const TRANSCRIPTS: [(&str, &str, &[&str]); 9] = [
    ("Simulation", "simulation", DIALECTS),
    ("Shared locks", "sharing", LIBRARY),
    ("Periods, time limits and hand-overs", "periods", CORE),
    ("Assumptions", "assumptions", DIALECTS),
    ("Targeted mutants", "sabotage", LIBRARY),
    ("Model checking", "model", CORE),
    ("Takeover models", "takeover", CORE),
    ("Replay of traces", "determinism", CORE),
    ("Tests", "tests", DIALECTS),
];

/// Compares the commit of each result with `HEAD`, and writes the log.
pub(super) fn measure() -> Result<()> {
    let mut checks = vec![
        ("Deep model checking", explored::deep_origin()?, CORE),
        ("cargo-mutants", mutants::recorded()?.origin, CORE),
    ];
    for (title, log, code) in TRANSCRIPTS {
        checks.push((title, transcript(log)?.origin, code));
    }
    checks.extend(fuzz_log::read()?.into_values().map(|run| ("Fuzzing", run.origin, FUZZED)));

    let mut rows = BTreeSet::new();
    for (title, origin, code) in checks {
        let commit = commit(&origin).with_context(|| format!("{title} names no commit"))?;
        let uncommitted =
            origin.contains(" with changes").then(|| ["0", "unknown"].map(String::from));
        if let Some([commits, lines]) = changes(root(), commit, code)?.or(uncommitted) {
            let recorded = origin.split(", on ").next().unwrap_or(commit);
            rows.insert([title.to_owned(), recorded.to_owned(), commits, lines]);
        }
    }
    let head = output(command("git").args(["log", "-1", "--format=%h (%cs)"]))?;
    let exceptions = if rows.is_empty() {
        ".".to_owned()
    } else {
        let columns = ["Check", "Recorded", "Later commits to that code", "Lines changed"];
        format!(", except for these:\n\n{}", table(columns, rows))
    };
    let claim = "the code that each check above covers is unchanged since its result was recorded";
    figures::write(LOG, &format!("As of {}, {claim}{exceptions}\n", head.trim()))
}

pub(super) fn values(values: &mut Values) -> Result<()> {
    values.insert("age", figures::read(LOG)?.trim_end().to_owned());
    Ok(())
}

/// Returns the first commit that an origin names.
fn commit(origin: &str) -> Option<&str> {
    origin.split_once(" (")?.0.rsplit(' ').next()
}

/// Counts the commits and lines by which `code` differs from that of `commit`, if it does.
fn changes(repository: &Path, commit: &str, code: &[&str]) -> Result<Option<[String; 2]>> {
    let git = |args: &[&str]| {
        let mut git = command("git");
        git.current_dir(repository).args(args).arg(format!("{commit}..HEAD"));
        output(git.arg("--").args(code))
            .with_context(|| format!("this needs a clone whose history contains {commit}"))
    };
    let files = git(&["diff", "--numstat"])?;
    if files.is_empty() {
        return Ok(None);
    }
    let [added, removed] = [0, 1].map(|column| {
        let lines = |file: &str| file.split('\t').nth(column)?.parse::<u64>().ok();
        grouped(files.lines().filter_map(lines).sum())
    });
    let commits = git(&["rev-list", "--count", "--no-merges"])?;
    Ok(Some([commits.trim().to_owned(), format!("+{added}, −{removed}")]))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_commit_precedes_its_date() {
        assert_eq!(commit("tool 1.0, at abc (2026-01-01), on 2 processors (x)"), Some("abc"));
        assert_eq!(commit("unknown"), None);
    }

    #[test]
    fn only_changes_to_the_checked_code_count() {
        let folder = tempfile::tempdir().unwrap();
        let git = |args: &[&str]| {
            let mut git = command("git");
            git.args(["-c", "user.name=test", "-c", "user.email=", "-c", "commit.gpgsign=false"]);
            output(git.current_dir(&folder).args(args)).unwrap();
        };
        git(&["init", "--quiet"]);
        for (file, text) in [("code", "a\n"), ("code", "b\nc\n"), ("page", "d\n")] {
            fs::write(folder.path().join(file), text).unwrap();
            git(&["add", file]);
            git(&["commit", "--quiet", "--message=change"]);
        }
        let since = |commit| changes(folder.path(), commit, &["code"]);
        assert_eq!(since("HEAD~1").unwrap(), None);
        assert_eq!(since("HEAD~2").unwrap().unwrap(), ["1", "+2, −1"]);
        assert!(since("HEAD~3").unwrap_err().to_string().ends_with("contains HEAD~3"));
    }
}
