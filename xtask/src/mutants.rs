//! Runs cargo-mutants on the core. It complements `sabotage` with mutants from a tool that knows
//! nothing about the protocol. A *survivor* is a mutant that no test detects.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, bail};
use serde::{Deserialize, de::DeserializeOwned};

use crate::{
    figures, setup,
    shell::{command, root, success, target},
};

const FIGURES: &str = "mutants";
const SURVIVORS: &str = "tests/mutants-survivors.md";

/// Runs cargo-mutants and records the results. With `--from`, it instead reads the output folders
/// of earlier runs, which together must have tried every mutant.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    let folders = match *args {
        [] => vec![run_cargo_mutants()?],
        ["--from", ref folders @ ..] if !folders.is_empty() => {
            folders.iter().map(PathBuf::from).collect()
        }
        _ => bail!("usage: `mutants`, or `mutants --from FOLDER…` with each run's `mutants.out`"),
    };
    figures::write(FIGURES, &Figures::of(&folders)?.to_string())?;
    every_survivor_is_explained()
}

/// Checks that `tests/mutants-survivors.md` lists exactly the mutants that the tests missed.
pub(crate) fn every_survivor_is_explained() -> Result<()> {
    let missed: Vec<String> = recorded()?.missed.into_keys().collect();
    let page = fs::read_to_string(root().join(SURVIVORS))?;
    let explained = explained(&page);
    if let Some(mutant) = missed.iter().find(|mutant| !explained.contains(mutant)) {
        bail!("{SURVIVORS} does not explain: {mutant}");
    }
    if let Some(mutant) = explained.iter().find(|mutant| !missed.contains(mutant)) {
        bail!("{SURVIVORS} lists a mutant that no longer survives: {mutant}");
    }
    Ok(())
}

/// Returns the results of the last recorded run.
pub(crate) fn recorded() -> Result<Figures> {
    let text = figures::read(FIGURES)?;
    Figures::parse(&text).context("cannot parse docs/figures/mutants.txt; record it again")
}

/// The number of mutants with each outcome.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Figures {
    pub(crate) origin: String,
    pub(crate) caught: u64,
    /// Mutants that made a test hang. They count as detected.
    pub(crate) timeout: u64,
    /// Mutants that do not compile, and so are not possible mistakes.
    pub(crate) unviable: u64,
    /// The mutants that no test detected, by name without the line number, with their counts.
    pub(crate) missed: BTreeMap<String, u64>,
}

/// Runs cargo-mutants, and returns its output folder.
fn run_cargo_mutants() -> Result<PathBuf> {
    let folder = target().join("mutants");
    let mut mutants = command(setup::CARGO_MUTANTS.program()?);
    mutants.args(["mutants", "--package", "tenure-core", "--all-features", "--timeout", "25"]);
    // The core is built hundreds of times and tested for a second, so optimising does not pay.
    for config in ["profile.dev.package.tenure-core.opt-level=0", "profile.dev.debug=false"] {
        mutants.arg(format!("--cargo-arg=--config={config}"));
    }
    mutants.arg("--cargo-test-arg=--tests");
    // It builds in copies of the tree, and each copy needs its own target folder.
    mutants.env_remove("CARGO_TARGET_DIR");

    let status = mutants.arg("--output").arg(&folder).status()?;
    // Exit code 2 means that some mutants were missed, and 3 that some timed out.
    if !matches!(status.code(), Some(0 | 2 | 3)) {
        success(&mutants, status)?;
    }
    Ok(folder.join("mutants.out"))
}

/// The parts of `outcomes.json` that are used here.
#[derive(Deserialize)]
struct Run {
    outcomes: Vec<Outcome>,
    cargo_mutants_version: String,
}

#[derive(Deserialize)]
struct Outcome {
    scenario: Scenario,
    summary: Summary,
}

#[derive(Deserialize)]
enum Scenario {
    /// The tests on the unmodified code.
    Baseline,
    Mutant(Mutant),
}

#[derive(Deserialize)]
struct Mutant {
    name: String,
}

#[derive(Deserialize)]
enum Summary {
    CaughtMutant,
    MissedMutant,
    Timeout,
    Unviable,
    Success,
    Failure,
}

fn read<T: DeserializeOwned>(file: &Path) -> Result<T> {
    let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
    serde_json::from_str(&text).with_context(|| file.display().to_string())
}

impl Figures {
    /// Combines the results of the runs. If several runs tried a mutant, the last one counts.
    fn of(folders: &[PathBuf]) -> Result<Self> {
        let mut wanted = BTreeSet::new();
        let mut tried = BTreeMap::new();
        let mut version = String::new();
        for folder in folders {
            let mutants: Vec<Mutant> = read(&folder.join("mutants.json"))?;
            wanted.extend(mutants.into_iter().map(|mutant| mutant.name));
            let run: Run = read(&folder.join("outcomes.json"))?;
            version = run.cargo_mutants_version;
            for Outcome { scenario, summary } in run.outcomes {
                if let Scenario::Mutant(mutant) = scenario {
                    tried.insert(mutant.name, summary);
                }
            }
        }
        if let Some(mutant) = wanted.iter().find(|mutant| !tried.contains_key(*mutant)) {
            bail!("no run tried the mutant {mutant}");
        }

        let origin = format!("cargo-mutants {version}, {}", figures::origin()?);
        let mut figures = Self { origin, ..Self::default() };
        for (name, summary) in tried {
            match summary {
                Summary::CaughtMutant => figures.caught += 1,
                Summary::Timeout => figures.timeout += 1,
                Summary::Unviable => figures.unviable += 1,
                Summary::MissedMutant => {
                    *figures.missed.entry(without_line_number(&name)?).or_default() += 1;
                }
                Summary::Success | Summary::Failure => bail!("cargo-mutants failed at {name}"),
            }
        }
        Ok(figures)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let mut figures =
            Self { origin: lines.next()?.strip_prefix("# ")?.into(), ..Self::default() };
        for line in lines {
            let (number, label) = line.trim_start().split_once(' ')?;
            let number = number.parse().ok()?;
            match label {
                "caught" => figures.caught = number,
                "timeout" => figures.timeout = number,
                "unviable" => figures.unviable = number,
                _ => {
                    figures.missed.insert(label.strip_prefix("missed: ")?.into(), number);
                }
            }
        }
        Some(figures)
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "# {}", self.origin)?;
        let counts =
            [("caught", self.caught), ("timeout", self.timeout), ("unviable", self.unviable)];
        for (label, count) in counts {
            writeln!(f, "{count:>4} {label}")?;
        }
        for (mutant, count) in &self.missed {
            writeln!(f, "{count:>4} missed: {mutant}")?;
        }
        Ok(())
    }
}

/// Removes the line and column from `core/src/a.rs:1:2: replace …`, since they change with edits.
fn without_line_number(line: &str) -> Result<String> {
    let (location, change) = line.split_once(": ").context("a mutant's name has no location")?;
    let file = location.split(':').next().unwrap_or(location);
    Ok(format!("{file}: {change}"))
}

/// Returns the mutants in the first column of the page's table. `<br>` separates those in one cell.
fn explained(page: &str) -> Vec<String> {
    let rows = page.lines().filter_map(|line| line.strip_prefix("| `"));
    let mutants = rows.filter_map(|row| row.split("` | ").next());
    mutants.flat_map(|cell| cell.split("`<br>`")).map(|mutant| mutant.replace("\\|", "|")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_round_trip_through_text() {
        let missed = [("core/src/a.rs: replace |= with &= in b".to_owned(), 2)].into();
        let figures =
            Figures { origin: "at abc".into(), caught: 5, timeout: 1, unviable: 0, missed };
        assert_eq!(Figures::parse(&figures.to_string()), Some(figures));
    }

    #[test]
    fn line_and_column_are_removed_from_names() {
        let line = "core/src/nonce.rs:70:31: replace | with ^ in Nonce::from_hex";
        assert_eq!(
            without_line_number(line).unwrap(),
            "core/src/nonce.rs: replace | with ^ in Nonce::from_hex"
        );
    }

    #[test]
    fn one_row_can_list_several_mutants() {
        let page = "| mutant | why |\n|---|---|\n| `a: x \\| y`<br>`b: z` | because |\n";
        assert_eq!(explained(page), ["a: x | y", "b: z"]);
    }
}
