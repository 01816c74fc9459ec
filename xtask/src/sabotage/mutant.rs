//! Reads and validates the lists of mutants.

use std::{fs, path::PathBuf};

use anyhow::{Context as _, Result, bail};
use serde::Deserialize;

use crate::{invariants, shell::root};

/// The folder of the lists, from the root of the workspace.
pub(super) const FOLDER: &str = "tests/verification/mutants";

/// The files in [`FOLDER`] that list mutants.
const LISTS: [&str; 2] = ["mutants.toml", "client.toml"];

/// A deliberate bug in the protocol.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mutant {
    /// Its index in the list. A process enables the mutant whose number is in `TENURE_SABOTAGE`.
    #[serde(skip)]
    pub(super) number: usize,
    pub(crate) name: String,
    /// Who has made this mistake, or why someone might.
    pub(crate) why: String,
    /// The file to change, relative to the root of the workspace.
    pub(super) file: PathBuf,
    /// The text to replace. It must occur once in the file, unless `after` is set.
    pub(super) find: String,
    /// Selects the first occurrence of `find` after this text.
    pub(super) after: Option<String>,
    /// The replacement. Like `find`, it is either an expression or statements.
    pub(super) replace: String,
    /// The numbers of the invariants that may kill it.
    pub(super) killed_by: Vec<String>,
    /// Whether the simulator must detect it by its effects, without checking the deadline formula.
    #[serde(default)]
    pub(super) by_harm_alone: bool,
    /// The simulator that must detect it.
    #[serde(default)]
    pub(super) simulator: Simulator,
    /// Whether the simulator of shared locks needs `--waiting` to detect it.
    #[serde(default)]
    pub(super) waiting: bool,
    /// Whether it needs `--scenarios`.
    #[serde(default)]
    pub(super) scenarios: bool,
    /// Whether the simulator needs `--drivers` to detect it.
    #[serde(default)]
    pub(super) drivers: bool,
    /// The test of its crate that kills it, as `file::name`. Without one, the simulator must.
    pub(crate) test: Option<String>,
}

/// A simulator. Each is built in its own copy of the code, with its own mutants.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(super) enum Simulator {
    /// `tests/verification/sim`, which runs the core's machines.
    #[default]
    Machines,
    /// `tests/verification/sim-client`, which runs the crate `tenure`. Its mutants cannot be in a
    /// `const fn`.
    Sharing,
}

impl Simulator {
    pub(super) const ALL: [Self; 2] = [Self::Machines, Self::Sharing];
}

/// Returns every mutant, after the checks that need no build.
pub(crate) fn list() -> Result<Vec<Mutant>> {
    #[derive(Deserialize)]
    struct List {
        mutant: Vec<Mutant>,
    }

    let mut mutants = Vec::new();
    for file in LISTS {
        let text = fs::read_to_string(root().join(FOLDER).join(file)).context(file)?;
        let list: List = toml::from_str(&text).context(file)?;
        mutants.extend(list.mutant);
    }

    for (number, mutant) in mutants.iter_mut().enumerate() {
        mutant.number = number;
    }
    for mutant in &mutants {
        check(mutant, &mutants).with_context(|| format!("{FOLDER}: {}", mutant.name))?;
    }
    Ok(mutants)
}

fn check(mutant: &Mutant, all: &[Mutant]) -> Result<()> {
    if all.iter().any(|other| other.name == mutant.name && other.number != mutant.number) {
        bail!("two mutants have this name");
    }
    if mutant.why.is_empty() || mutant.killed_by.is_empty() {
        bail!("`why` and `killed_by` must not be empty");
    }
    for number in &mutant.killed_by {
        if !invariants::is_documented(number)? {
            bail!("docs/invariants.md has no {number}");
        }
    }
    Ok(())
}
