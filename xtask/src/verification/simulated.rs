//! What the simulator printed.

use anyhow::{Context as _, Result, bail};

use super::{
    table::{grouped, table},
    values::Values,
};
use crate::figures::{Run, transcript};

/// Worlds with one assumption less, and the same with all of them at their very bound.
pub(super) const ASSUMPTIONS: &[&str] = &[
    "cargo xtask sim --seeds 5000 --drift-at-bound",
    "cargo xtask sim --seeds 5000 --drift-beyond --expect-failure",
    "cargo xtask sim --seeds 5000 --no-install --expect-failure",
    "cargo xtask sim --seeds 5000 --gate-forgets --expect-failure",
    "cargo xtask sim --seeds 5000 --amnesia --expect-failure",
    "cargo xtask sim --seeds 5000 --delayed-restart --expect-failure",
];

/// What such a world is, and which rules may break in it.
const WORLDS: &[(&str, &str, &[&str])] = &[
    ("--drift-beyond", "A clock is slower than the bound by one part per million", &["S1", "S2"]),
    ("--no-install", "A holder reads before it installs its token", &["S18"]),
    ("--gate-forgets", "The resource loses its fence", &["S17", "S18"]),
    ("--amnesia", "Quorum nodes lose their data and keep voting", &["S1", "S2", "S13"]),
    (
        "--delayed-restart",
        "Quorum nodes lose their data and rejoin after the longest TTL",
        &["S13"],
    ),
];

pub(super) fn values(values: &mut Values) -> Result<()> {
    let simulation = transcript("simulation")?;
    let run = simulation.runs.first().context("nothing was simulated")?;
    summary(run, values).context("docs/figures/simulation.txt")?;
    values.insert("sim.origin", simulation.origin);

    sharing(values).context("docs/figures/sharing.txt")?;
    periods(values).context("docs/figures/periods.txt")?;

    let assumptions = transcript("assumptions")?;
    let bound = assumptions.runs.first().context("no world was simulated at the bound")?;
    values.insert("bound.seeds", grouped(number_before(&bound.text, " seeds, ")?));
    let rows = assumptions.runs.get(1..).unwrap_or_default().iter().map(broken_world);
    let rows = rows.collect::<Result<Vec<_>>>().context("docs/figures/assumptions.txt")?;
    if rows.len() != WORLDS.len() {
        bail!("{} worlds were to break a rule, and {} did", WORLDS.len(), rows.len());
    }
    values.insert("worlds.count", rows.len().to_string());
    values.insert("worlds.table", table(["Change", "Violation", "Command"], rows));
    values.insert("worlds.origin", assumptions.origin);
    Ok(())
}

fn sharing(values: &mut Values) -> Result<()> {
    let sharing = transcript("sharing")?;
    let [run, waiting] = &sharing.runs[..] else { bail!("two runs were expected") };
    tally(waiting, ["waiting.command", "waiting.seeds", "waiting.table"], values)?;
    tally(run, ["sharing.command", "sharing.seeds", "sharing.table"], values)?;
    values.insert("sharing.origin", sharing.origin);
    Ok(())
}

fn periods(values: &mut Values) -> Result<()> {
    let transcript = transcript("periods")?;
    let [periods, limits, hand_over, drivers] = &transcript.runs[..] else {
        bail!("four runs were expected")
    };
    tally(periods, ["periods.command", "periods.seeds", "periods.table"], values)?;
    tally(limits, ["limits.command", "limits.seeds", "limits.table"], values)?;
    tally(hand_over, ["detach.command", "detach.seeds", "detach.table"], values)?;
    tally(drivers, ["drivers.command", "drivers.seeds", "drivers.table"], values)?;
    values.insert("periods.origin", transcript.origin);
    Ok(())
}

/// Reads a run that prints its number of seeds, and then a count for each scenario.
fn tally(
    run: &Run,
    [command, seeds, counts]: [&'static str; 3],
    values: &mut Values,
) -> Result<()> {
    values.insert(command, run.command.clone());
    values.insert(seeds, grouped(number_before(&run.text, " seeds, ")?));
    let row = |line: &str| {
        let (count, what) = line.trim().split_once(' ').context("a count and a scenario")?;
        Ok([what.to_owned(), grouped(count.parse()?)])
    };
    let rows = run.text.lines().skip(1).map(row).collect::<Result<Vec<_>>>()?;
    values.insert(counts, table(["Scenario", "Occurrences"], rows));
    Ok(())
}

fn summary(run: &Run, values: &mut Values) -> Result<()> {
    let text = &run.text;
    values.insert("sim.command", run.command.clone());
    values.insert("sim.seconds", run.seconds.to_string());
    values.insert("sim.seeds", grouped(number_before(text, " seeds, ")?));
    values.insert("sim.steps", grouped(number_before(text, " steps; ")?));
    values.insert("sim.hours", grouped(number_before(text, " hours simulated")?));
    values.insert("sim.counted", grouped(number_before(text, " held contention and a fault")?));
    values.insert("sim.rate", grouped(number_before(text, " simulated years a core-day")?));

    let met = scenarios(section(text, "scenarios:", "not covered by this run:")?)?;
    let rarest = met.iter().min_by_key(|scenario| scenario.times).context("no scenario")?;
    if rarest.times == 0 {
        bail!("never met: {}", rarest.what);
    }
    values.insert("scenarios.count", met.len().to_string());
    values.insert("scenarios.rarest", grouped(rarest.times));
    let rows = met.iter().map(|met| [met.what.to_owned(), grouped(met.times)]);
    values.insert("scenarios.table", table(["Scenario", "Occurrences"], rows));

    let rows = text.lines().filter_map(|line| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let (name, figures) = words.split_first()?;
        let figures: [u64; 4] = figures
            .iter()
            .map(|figure| figure.parse().ok())
            .collect::<Option<Vec<_>>>()?
            .try_into()
            .ok()?;
        let [min, median, p99, max] = figures.map(grouped);
        Some([(*name).to_owned(), min, median, p99, max])
    });
    values.insert("sim.distribution", table(["Per run", "Min", "Median", "p99", "Max"], rows));
    Ok(())
}

struct Scenario<'a> {
    what: &'a str,
    times: u64,
}

fn scenarios(text: &str) -> Result<Vec<Scenario<'_>>> {
    text.lines()
        .map(|line| {
            let (what, times) = line.trim().rsplit_once(' ').context("no count")?;
            // The first word is a number of the simulator's own list.
            let (_, what) = what.trim().split_once(' ').context("no number")?;
            Ok(Scenario { what: what.trim(), times: times.parse()? })
        })
        .collect()
}

fn broken_world(run: &Run) -> Result<[String; 3]> {
    let world = WORLDS.iter().find(|(flag, ..)| run.command.contains(flag));
    let (_, what, rules) = world.with_context(|| run.command.clone())?;
    let broken = run.text.lines().find_map(|line| line.split_once(" broken by seed "));
    let (rule, seed) = broken.with_context(|| format!("{} broke nothing", run.command))?;
    if !rules.contains(&rule) {
        bail!("{} broke {rule}, and not {}", run.command, rules.join(" or "));
    }
    Ok([(*what).to_owned(), format!("{rule}, seed {seed}"), format!("`{}`", run.command)])
}

/// The whole number that stands before these words, wherever they first occur after one.
fn number_before(text: &str, words: &str) -> Result<u64> {
    let number = text.match_indices(words).find_map(|(at, _)| {
        let number = text.get(..at)?.split_whitespace().next_back()?;
        // What is less than one does not count.
        number.split('.').next()?.parse().ok()
    });
    number.with_context(|| format!("no number before \"{words}\""))
}

fn section<'a>(text: &'a str, from: &str, to: &str) -> Result<&'a str> {
    let rest = text.split_once(from).map(|(_, rest)| rest);
    let section = rest.and_then(|rest| rest.split_once(to)).map(|(section, _)| section.trim());
    section.with_context(|| format!("nothing between \"{from}\" and \"{to}\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_stands_before_its_words() {
        let text = "2000 seeds, 22 steps; 386.2 hours simulated, of which 359.6 held";
        assert_eq!(number_before(text, " seeds, ").unwrap(), 2_000);
        assert_eq!(number_before(text, " hours simulated").unwrap(), 386);
        assert!(number_before(text, " years").is_err());
    }

    #[test]
    fn a_scenario_has_a_number_words_and_a_count() {
        let met =
            scenarios("   1 a holder is stopped, and wakes     283\n  88 a term   0").unwrap();
        assert_eq!((met[0].what, met[0].times), ("a holder is stopped, and wakes", 283));
        assert_eq!((met[1].what, met[1].times), ("a term", 0));
    }
}
