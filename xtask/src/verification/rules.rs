//! Each rule of docs/invariants.md, and what judges it.

use std::fs;

use anyhow::Result;

use super::{deliberate::Sabotage, table::table, values::Values};
use crate::{invariants, shell::root};

/// What may judge a rule, and where that is.
const JUDGES: [(&str, &str); 5] = [
    ("Simulator", "`tests/sim"),
    ("Model checker", "`tests/model/"),
    ("Fuzzing", "`tests/fuzz-replay/"),
    ("Core tests", "`core/tests/"),
    ("Adapter tests", "`adapters/"),
];

pub(super) fn values(sabotage: &Sabotage, values: &mut Values) -> Result<()> {
    let rules = &fs::read_to_string(root().join(invariants::DOCS))?;
    let places = &fs::read_to_string(root().join(invariants::TESTS))?;
    let row = |text: &'_ str, number: &str| {
        let row = text.lines().find_map(|line| line.strip_prefix(&format!("| {number} | ")));
        row.unwrap_or_default().trim_end_matches('|').trim().to_owned()
    };
    let numbers: Vec<String> = invariants::numbers().collect();
    let rows = numbers.iter().map(|number| {
        let place = row(places, number);
        let judges = JUDGES.map(|(_, folder)| if place.contains(folder) { "yes" } else { "" });
        let [simulator, model, fuzzing, core, adapters] = judges.map(str::to_owned);
        let what = name(&row(rules, number)).to_owned();
        let noticed = noticed(sabotage, number);
        [number.clone(), what, simulator, model, fuzzing, core, adapters, noticed]
    });
    let [simulator, model, fuzzing, core, adapters] = JUDGES.map(|(judge, _)| judge);
    let head = ["Rule", "Name", simulator, model, fuzzing, core, adapters, "Mutants detected"];
    values.insert("rules.table", table(head, rows));
    values.insert("rules.count", numbers.len().to_string());

    let unjudged = numbers.iter().filter_map(|number| {
        let place = row(places, number);
        let why = place.strip_prefix("nowhere: ")?;
        Some(format!("- {number}: {why}."))
    });
    values.insert("rules.unjudged", unjudged.collect::<Vec<_>>().join("\n"));
    Ok(())
}

/// What a rule is called, in bold; or else its first words, up to a full stop or semicolon.
fn name(rule: &str) -> &str {
    if let Some(name) = rule.split("**").nth(1) {
        return name.trim_end_matches(['.', ':', ',']);
    }
    let rule = rule.split(" | ").next().unwrap_or(rule);
    let end = rule.find(['.', ';']).unwrap_or(rule.len());
    rule.get(..end).unwrap_or(rule)
}

fn noticed(sabotage: &Sabotage, number: &str) -> String {
    let kills = sabotage.kills.values().filter(|kill| kill.rules.iter().any(|rule| rule == number));
    let (by_seed, by_test): (Vec<_>, Vec<_>) = kills.partition(|kill| kill.seed.is_some());
    match (by_seed.len(), by_test.len()) {
        (0, 0) => String::new(),
        (seeds, 0) => format!("{seeds} by simulation"),
        (0, tests) => format!("{tests} by a test"),
        (seeds, tests) => format!("{seeds} by simulation, {tests} by a test"),
    }
}

#[cfg(test)]
mod tests {
    use super::name;

    #[test]
    fn a_rule_is_called_by_its_first_words() {
        assert_eq!(name("**Exclusion in time.** No two clients"), "Exclusion in time");
        assert_eq!(name("**In flight** are at most one. And"), "In flight");
        assert_eq!(name("Two attempts fit; or it is refused. | One packet."), "Two attempts fit");
    }
}
