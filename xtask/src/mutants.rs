//! cargo-mutants over the core: a second opinion, by a tool that knows nothing of the protocol.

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

/// Runs it, or takes the output folders of runs that together tried everything, and keeps what came of
/// it.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    let folders = match *args {
        [] => vec![try_all()?],
        ["--from", ref folders @ ..] if !folders.is_empty() => {
            folders.iter().map(PathBuf::from).collect()
        }
        _ => bail!("say `mutants` or `mutants --from FOLDER…`, the `mutants.out` of each run"),
    };
    figures::write(FIGURES, &Figures::of(&folders)?.to_string())?;
    every_survivor_is_explained()
}

/// What is missed has a row in `tests/mutants-survivors.md`, and nothing else has.
pub(crate) fn every_survivor_is_explained() -> Result<()> {
    let missed: Vec<String> = recorded()?.missed.into_keys().collect();
    let page = fs::read_to_string(root().join(SURVIVORS))?;
    let explained = explained(&page);
    if let Some(mutant) = missed.iter().find(|mutant| !explained.contains(mutant)) {
        bail!("{SURVIVORS} does not explain: {mutant}");
    }
    if let Some(mutant) = explained.iter().find(|mutant| !missed.contains(mutant)) {
        bail!("{SURVIVORS} explains what no longer survives: {mutant}");
    }
    Ok(())
}

/// What the last recorded run came to.
pub(crate) fn recorded() -> Result<Figures> {
    let text = figures::read(FIGURES)?;
    Figures::parse(&text).context("docs/figures/mutants.txt cannot be read; record it anew")
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Figures {
    pub(crate) origin: String,
    pub(crate) caught: u64,
    /// Caught too: a test that runs for ever does not pass.
    pub(crate) timeout: u64,
    /// Does not compile, so nobody can make that mistake.
    pub(crate) unviable: u64,
    /// Each mutant that no test noticed, without its line, and how often there is one like it.
    pub(crate) missed: BTreeMap<String, u64>,
}

/// Runs it; returns the folder with the outcome.
fn try_all() -> Result<PathBuf> {
    let folder = target().join("mutants");
    let mut mutants = command(setup::CARGO_MUTANTS.program()?);
    mutants.args(["mutants", "--package", "tenure-core", "--all-features", "--timeout", "25"]);
    // Built six hundred times and run for a second: not worth the optimiser.
    for quick in ["profile.dev.package.tenure-core.opt-level=0", "profile.dev.debug=false"] {
        mutants.arg(format!("--cargo-arg=--config={quick}"));
    }
    mutants.arg("--cargo-test-arg=--tests");
    // It builds in copies of the tree, each with a target folder of its own.
    mutants.env_remove("CARGO_TARGET_DIR");
    let status = mutants.arg("--output").arg(&folder).status()?;
    // 2: some were missed; 3: some timed out.
    if !matches!(status.code(), Some(0 | 2 | 3)) {
        success(&mutants, status)?;
    }
    Ok(folder.join("mutants.out"))
}

/// `outcomes.json`, as far as it is of use here.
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
    /// The tests on the code as it is.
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
    /// What the runs came to; of a mutant that more than one tried, the last counts.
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
            bail!("not all were tried: {mutant}");
        }
        let origin = format!("cargo-mutants {version}, {}", figures::origin()?);
        let mut figures = Self { origin, ..Self::default() };
        for (name, summary) in tried {
            match summary {
                Summary::CaughtMutant => figures.caught += 1,
                Summary::Timeout => figures.timeout += 1,
                Summary::Unviable => figures.unviable += 1,
                Summary::MissedMutant => {
                    *figures.missed.entry(without_place(&name)?).or_default() += 1;
                }
                Summary::Success | Summary::Failure => bail!("the tool itself failed at {name}"),
            }
        }
        Ok(figures)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let mut figures =
            Self { origin: lines.next()?.strip_prefix("# ")?.into(), ..Self::default() };
        for line in lines {
            let (number, what) = line.trim_start().split_once(' ')?;
            let number = number.parse().ok()?;
            match what {
                "caught" => figures.caught = number,
                "timeout" => figures.timeout = number,
                "unviable" => figures.unviable = number,
                _ => {
                    figures.missed.insert(what.strip_prefix("missed: ")?.into(), number);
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
        for (what, count) in counts {
            writeln!(f, "{count:>4} {what}")?;
        }
        for (mutant, count) in &self.missed {
            writeln!(f, "{count:>4} missed: {mutant}")?;
        }
        Ok(())
    }
}

/// `core/src/a.rs:1:2: replace …` without line and column, which change with every edit.
fn without_place(line: &str) -> Result<String> {
    let (place, what) = line.split_once(": ").context("a mutant has a place")?;
    let file = place.split(':').next().unwrap_or(place);
    Ok(format!("{file}: {what}"))
}

/// The mutants in the first column of the page's table; more than one in a row stand below each other.
fn explained(page: &str) -> Vec<String> {
    let rows = page.lines().filter_map(|line| line.strip_prefix("| `"));
    let mutants = rows.filter_map(|row| row.split("` | ").next());
    mutants.flat_map(|cell| cell.split("`<br>`")).map(|mutant| mutant.replace("\\|", "|")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_read_as_they_were_written() {
        let missed = [("core/src/a.rs: replace |= with &= in b".to_owned(), 2)].into();
        let figures =
            Figures { origin: "at abc".into(), caught: 5, timeout: 1, unviable: 0, missed };
        assert_eq!(Figures::parse(&figures.to_string()), Some(figures));
    }

    #[test]
    fn a_mutant_is_known_without_its_line() {
        let line = "core/src/nonce.rs:70:31: replace | with ^ in Nonce::from_hex";
        assert_eq!(
            without_place(line).unwrap(),
            "core/src/nonce.rs: replace | with ^ in Nonce::from_hex"
        );
    }

    #[test]
    fn a_row_may_explain_more_than_one() {
        let page = "| mutant | why |\n|---|---|\n| `a: x \\| y`<br>`b: z` | because |\n";
        assert_eq!(explained(page), ["a: x | y", "b: z"]);
    }
}
