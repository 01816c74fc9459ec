//! What the model checker printed.

use anyhow::{Context as _, Result};

use super::{
    table::{grouped, table},
    values::{Values, origin},
};
use crate::figures::{read, transcript};

/// The origin of a deep log without a header. Only the log that this commit added lacks one.
const FIRST_DEEP_LOG: &str = "at or before 4acf2fe (2026-12-05)";

pub(super) fn values(values: &mut Values) -> Result<()> {
    let ordinary = transcript("model")?;
    let run = ordinary.runs.first().context("nothing was explored")?;
    let (worlds, states) = worlds(&run.text).context("docs/figures/model.txt")?;
    let broken = worlds.iter().filter(|world| !world.is_sound()).count();
    values.insert("model.origin", ordinary.origin);
    values.insert("model.states", grouped(states));
    values.insert("model.worlds", worlds.len().to_string());
    values.insert("model.sound", (worlds.len() - broken).to_string());
    values.insert("model.broken", broken.to_string());
    values.insert("model.table", of(&worlds));

    let takeover = transcript("takeover")?;
    let run = takeover.runs.first().context("no takeover model was explored")?;
    let (takeovers, states) = self::worlds(&run.text).context("docs/figures/takeover.txt")?;
    values.insert("takeover.origin", takeover.origin);
    values.insert("takeover.states", grouped(states));
    values.insert("takeover.table", of(&takeovers));

    let deep = read("model-deep")?;
    values.insert("deep.origin", origin(&deep).unwrap_or(FIRST_DEEP_LOG).to_owned());
    let (deep, states) = self::worlds(&deep).context("docs/figures/model-deep.txt")?;
    values.insert("deep.states", grouped(states));
    values.insert("deep.slices", deep.iter().filter(|world| world.is_slice()).count().to_string());
    values.insert("deep.table", of(&deep));

    let deep: Vec<_> = takeovers.into_iter().chain(deep).collect();
    let exhaustive = exhausted(&worlds, &deep);
    values.insert("model.exhaustive", exhaustive.to_string());
    values.insert("model.bounded", (worlds.len() - broken - exhaustive).to_string());
    values.insert("model.coverage", coverage(&worlds, &deep));
    Ok(())
}

struct World<'a> {
    name: &'a str,
    states: u64,
    depth: u64,
    ending: Ending<'a>,
}

/// How the search of one model ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending<'a> {
    Exhaustive,
    /// Stopped at the state limit, without a violation.
    Bounded,
    Violation {
        rule: &'a str,
        how: &'a str,
    },
}

impl<'a> Ending<'a> {
    /// Returns `None` for unknown wording, so that it is never reported as a success.
    fn parse(line: &'a str) -> Option<Self> {
        match line {
            "exhaustive; no violation" => Some(Self::Exhaustive),
            "state limit reached; no violation" => Some(Self::Bounded),
            _ => {
                line.split_once(" does not hold: ").map(|(rule, how)| Self::Violation { rule, how })
            }
        }
    }

    fn text(self) -> String {
        match self {
            Self::Exhaustive => "exhaustive".to_owned(),
            Self::Bounded => "bounded".to_owned(),
            Self::Violation { rule, how } => format!("violates {rule}: {how}"),
        }
    }
}

impl World<'_> {
    fn is_slice(&self) -> bool {
        self.ending == Ending::Bounded
    }

    const fn is_sound(&self) -> bool {
        !matches!(self.ending, Ending::Violation { .. })
    }
}

/// The worlds, by name, and the states of all of them.
fn worlds(text: &str) -> Option<(Vec<World<'_>>, u64)> {
    let mut worlds = Vec::new();
    let mut all = None;
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            [states, "in", "all"] => all = states.parse().ok(),
            [states, depth, _, name, ..] => {
                let (Ok(states), Ok(depth)) = (states.parse(), depth.parse()) else { continue };
                let name = line.get(line.find(name)?..)?;
                let ending = Ending::parse(lines.next()?.trim())?;
                worlds.push(World { name, states, depth, ending });
            }
            _ => {}
        }
    }
    worlds.sort_by_key(|world| world.name);
    Some((worlds, all?))
}

fn of(worlds: &[World<'_>]) -> String {
    let rows = worlds.iter().map(|world| {
        let (states, depth) = (grouped(world.states), world.depth.to_string());
        [world.name.to_owned(), states, depth, world.ending.text()]
    });
    table(["Model", "States", "Depth", "Result"], rows)
}

/// Counts the models of the regular run that either run explored to the end.
fn exhausted(regular: &[World<'_>], deep: &[World<'_>]) -> usize {
    let ends = |name| {
        let mut runs = regular.iter().chain(deep);
        runs.any(|world| world.name == name && world.ending == Ending::Exhaustive)
    };
    regular.iter().filter(|world| ends(world.name)).count()
}

/// Tabulates how far each run explored the models that must hold.
fn coverage(regular: &[World<'_>], deep: &[World<'_>]) -> String {
    let rows = regular.iter().filter(|world| world.is_sound()).map(|world| {
        let deeper = deep.iter().find(|deeper| deeper.name == world.name);
        let deeper = deeper.map_or_else(|| "not run".to_owned(), |deeper| deeper.ending.text());
        [world.name.to_owned(), world.ending.text(), deeper]
    });
    table(["Model", "Regular run", "Deep run"], rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_world_has_a_name_of_many_words_and_an_ending() {
        let text = "      states  depth  seconds  model\n     600000    123     36.0  lease: 1 client, 2 faults\n                              state limit reached; no violation\n                              Lease(Rules { clients: 1 })\n     600000                  in all\n";
        let (worlds, all) = worlds(text).unwrap();
        assert_eq!((worlds.len(), all), (1, 600_000));
        assert_eq!(worlds[0].name, "lease: 1 client, 2 faults");
        assert!(worlds[0].is_slice());
    }

    #[test]
    fn coverage_tells_exhaustive_from_bounded_and_omits_flawed_models() {
        let (all, more) = ("exhaustive; no violation", "state limit reached; no violation");
        let regular = format!(
            "1 1 0.1 a\n{all}\n2 1 0.1 b\n{more}\n3 1 0.1 c\nS1 does not hold: x\n6 in all"
        );
        let deep = format!("9 1 0.1 b\n{all}\n9 in all");
        let (regular, deep) = (worlds(&regular).unwrap().0, worlds(&deep).unwrap().0);
        assert_eq!((exhausted(&regular, &[]), exhausted(&regular, &deep)), (1, 2));
        let table = coverage(&regular, &deep);
        let rows: Vec<_> = table.lines().skip(2).collect();
        assert_eq!(rows, ["| a | exhaustive | not run |", "| b | bounded | exhaustive |"]);
    }

    #[test]
    fn an_unknown_ending_is_rejected() {
        assert!(worlds("1 1 0.1 a\ninterrupted\n1 in all").is_none());
    }
}
