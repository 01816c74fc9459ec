//! The faults that were found on the way: `docs/faults.toml`.

use std::{fs, path::Path};

use anyhow::{Context as _, Result, bail};
use serde::Deserialize;

use super::{
    deliberate::Sabotage,
    table::table,
    values::{Values, has_test},
};
use crate::{invariants, shell::root};

const LIST: &str = "docs/faults.toml";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Fault {
    /// What was wrong.
    what: String,
    machine: String,
    found_by: FoundBy,
    /// The rules that it broke, by number.
    broke: Vec<String>,
    /// The inputs that found it, from the root of the workspace, if they were kept.
    #[serde(default)]
    inputs: Vec<String>,
    /// The same mistake, or its like, among those of `cargo xtask sabotage`.
    mutant: Option<String>,
    /// The tests that would show it again: `path::name`.
    tests: Vec<String>,
}

#[derive(Clone, Copy, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum FoundBy {
    Simulation,
    Fuzzing,
    ModelChecker,
    NotRecorded,
}

impl FoundBy {
    const fn name(self) -> &'static str {
        match self {
            Self::Simulation => "Found by simulation",
            Self::Fuzzing => "Found by fuzzing",
            Self::ModelChecker => "Found by the model checker",
            Self::NotRecorded => "Other",
        }
    }
}

pub(super) fn values(sabotage: &Sabotage, values: &mut Values) -> Result<()> {
    let faults = list()?;
    for fault in &faults {
        check(fault, sabotage).with_context(|| format!("{LIST}: {}", fault.what))?;
    }
    values.insert("faults.count", faults.len().to_string());
    let by = [FoundBy::Simulation, FoundBy::Fuzzing, FoundBy::ModelChecker, FoundBy::NotRecorded];
    let sections = by.iter().map(|by| section(*by, &faults, sabotage));
    values.insert("faults.sections", sections.collect::<Vec<_>>().join("\n\n"));
    Ok(())
}

fn list() -> Result<Vec<Fault>> {
    #[derive(Deserialize)]
    struct List {
        fault: Vec<Fault>,
    }
    let List { fault } = toml::from_str(&fs::read_to_string(root().join(LIST))?).context(LIST)?;
    Ok(fault)
}

fn check(fault: &Fault, sabotage: &Sabotage) -> Result<()> {
    if fault.tests.is_empty() || fault.broke.is_empty() {
        bail!("name the tests that show it, and the rules that it broke");
    }
    for test in &fault.tests {
        let (path, name) = test.split_once("::").context("a test is `path::name`")?;
        has_test(path, name)?;
    }
    if let Some(gone) = fault.inputs.iter().find(|input| !root().join(input).is_file()) {
        bail!("{gone} is not there");
    }
    for number in &fault.broke {
        if !invariants::is_documented(number)? {
            bail!("docs/invariants.md has no {number}");
        }
    }
    if let Some(mutant) = &fault.mutant
        && !sabotage.kills.contains_key(mutant)
    {
        bail!("there is no mutant {mutant}");
    }
    Ok(())
}

fn section(by: FoundBy, faults: &[Fault], sabotage: &Sabotage) -> String {
    let found: Vec<_> = faults.iter().filter(|fault| fault.found_by == by).collect();
    let rows = found.iter().map(|fault| {
        let Fault { machine, what, broke, .. } = fault;
        [machine.clone(), what.clone(), broke.join(", "), shown_by(fault, sabotage)]
    });
    let table = table(["Component", "Bug", "Rules", "Regression test"], rows);
    format!("## {} ({})\n\n{table}", by.name(), found.len())
}

fn shown_by(fault: &Fault, sabotage: &Sabotage) -> String {
    let tests = fault.tests.iter().map(|test| {
        let (path, name) = test.split_once("::").unwrap_or(("", test));
        let file = Path::new(path).file_name().unwrap_or_default().display();
        format!("[`{file}` `{name}`](../../{path})")
    });
    let inputs = fault.inputs.iter().map(|input| format!("input [`{input}`](../../{input})"));
    let mutant = fault.mutant.iter().map(|mutant| {
        let seed = sabotage.kills.get(mutant).and_then(|kill| kill.seed);
        let seed = seed.map(|seed| format!(", seed {seed}")).unwrap_or_default();
        format!("mutant `{mutant}`{seed}")
    });
    tests.chain(inputs).chain(mutant).collect::<Vec<_>>().join("<br>")
}
