//! The mistakes that `cargo xtask sabotage` made, and what noticed each.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail};

use super::{
    table::grouped,
    values::{Values, has_test},
};
use crate::{figures::transcript, sabotage::mutant};

/// Every mistake of the list, with what the recorded run said of it.
pub(super) struct Sabotage {
    origin: String,
    pub(super) kills: BTreeMap<String, Kill>,
}

/// How a mistake was noticed.
pub(super) struct Kill {
    /// The rules that it broke, by number.
    pub(super) rules: Vec<String>,
    /// The seed of the simulator that showed it; otherwise a test did.
    pub(super) seed: Option<u64>,
}

impl Sabotage {
    /// An error where the list has changed since the run.
    pub(super) fn recorded() -> Result<Self> {
        let transcript = transcript("sabotage")?;
        // A later run may cover only the mutants that were added since the full one.
        let lines = transcript.runs.iter().flat_map(|run| run.text.lines());
        let kills: BTreeMap<_, _> = lines.filter_map(kill).collect();
        let mutants = mutant::list()?;
        let anew = "measure anew: `cargo xtask verification sabotage`";
        if let Some(new) = mutants.iter().find(|mutant| !kills.contains_key(&mutant.name)) {
            bail!("no run is recorded in which {} was killed; {anew}", new.name);
        }
        if let Some(old) = kills.keys().find(|name| mutants.iter().all(|one| one.name != **name)) {
            bail!("{} is recorded as killed, and is in the list no longer; {anew}", old);
        }
        for test in mutants.iter().filter_map(|mutant| mutant.test.as_deref()) {
            let (file, name) = test.split_once("::").context("a test is `file::name`")?;
            let name = name.rsplit("::").next().unwrap_or(name);
            let path = match file {
                "redis_client" => "adapters/dialects/tests/redis_client/mod.rs".to_owned(),
                _ => format!("core/tests/{file}.rs"),
            };
            has_test(&path, name)?;
        }
        Ok(Self { origin: transcript.origin, kills })
    }

    pub(super) fn values(&self, values: &mut Values) {
        let seeds = self.kills.values().filter_map(|kill| kill.seed);
        let by_simulation = seeds.clone().count();
        values.insert("sabotage.origin", self.origin.clone());
        values.insert("sabotage.count", self.kills.len().to_string());
        values.insert("sabotage.by_simulation", by_simulation.to_string());
        values.insert("sabotage.by_test", (self.kills.len() - by_simulation).to_string());
        values.insert("sabotage.most_seeds", grouped(seeds.max().map_or(0, |seed| seed + 1)));
    }
}

/// A row of the table that the run prints: `| name | S1 | seed 7 |`.
fn kill(line: &str) -> Option<(String, Kill)> {
    let mut cells = line.strip_prefix("| ")?.strip_suffix(" |")?.split(" | ");
    let (name, rules, how) = (cells.next()?, cells.next()?, cells.next()?);
    if name == "mutant" {
        return None;
    }
    let rules = rules.split(", ").map(str::to_owned).collect();
    let seed = how.strip_prefix("seed ").and_then(|seed| seed.parse().ok());
    Some((name.to_owned(), Kill { rules, seed }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kill_is_by_a_seed_or_by_a_test() {
        let (name, seed) = kill("| no-margin | S3 | seed 12 |").unwrap();
        assert_eq!((name.as_str(), seed.seed), ("no-margin", Some(12)));
        let (_, test) = kill("| tie-counts | S25, D5 | `quorum::a_tie` |").unwrap();
        assert_eq!((test.rules, test.seed), (vec!["S25".to_owned(), "D5".to_owned()], None));
        assert!(kill("| mutant | killed by | how |").is_none());
        assert!(kill("|---|---|---|").is_none());
        assert!(kill("141 mutants, 0 survivors").is_none());
    }
}
