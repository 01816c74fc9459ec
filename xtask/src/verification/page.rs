//! Fills in the `{{names}}` of the page templates.

use std::{fs, path::Path};

use anyhow::{Context as _, Result, bail};

use super::{
    deliberate::Sabotage,
    explored, faults, rules, simulated,
    table::{grouped, table},
    values::Values,
};
use crate::{figures::transcript, fuzz_log, mutants, report::Count, shell::root};

/// Each page's file name and template.
const PAGES: [(&str, &str); 3] = [
    ("README.md", include_str!("summary.md")),
    ("results.md", include_str!("results.md")),
    ("regressions.md", include_str!("regressions.md")),
];

/// Returns each page's file name and text.
pub(super) fn all() -> Result<Vec<(&'static str, String)>> {
    let mut values = Values::new();
    simulated::values(&mut values)?;
    let sabotage = Sabotage::recorded()?;
    sabotage.values(&mut values);
    explored::values(&mut values)?;
    fuzzed(&mut values)?;
    mutated(&mut values)?;
    replayed(&mut values)?;
    tested(&mut values)?;
    rules::values(&sabotage, &mut values)?;
    faults::values(&sabotage, &mut values)?;
    // Filled as one text, because a value need only be used on one of the pages.
    let text = fill(&PAGES.map(|(_, template)| template).join("\0"), &values)?;
    Ok(PAGES.iter().map(|(name, _)| *name).zip(text.split('\0').map(str::to_owned)).collect())
}

fn fuzzed(values: &mut Values) -> Result<()> {
    let runs = fuzz_log::read()?;
    let shortest = runs.values().map(|run| run.seconds).min().context("the fuzz log is empty")?;
    values.insert("fuzz.seconds", grouped(shortest));
    values.insert("fuzz.executions", grouped(runs.values().map(|run| run.executions).sum()));
    values.insert("fuzz.targets", runs.len().to_string());
    let rows = runs.into_iter().map(|(target, run)| {
        let [executions, seconds, cpu] =
            [run.executions, run.seconds, run.cpu_seconds].map(grouped);
        [target, executions, seconds, cpu, run.origin]
    });
    let columns = ["Target", "Executions", "Seconds", "CPU seconds", "Recorded"];
    values.insert("fuzz.table", table(columns, rows));
    values.insert("fuzz.corpus", files("fuzz/corpus")?.to_string());
    values.insert("fuzz.crashes", files("fuzz/crashes")?.to_string());
    Ok(())
}

fn mutated(values: &mut Values) -> Result<()> {
    let figures = mutants::recorded()?;
    let missed: u64 = figures.missed.values().sum();
    let noticed = figures.caught + figures.timeout;
    values.insert("mutants.viable", grouped(noticed + missed));
    values.insert("mutants.noticed", grouped(noticed));
    values.insert("mutants.timeout", grouped(figures.timeout));
    values.insert("mutants.unviable", grouped(figures.unviable));
    values.insert("mutants.missed", missed.to_string());
    values.insert("mutants.origin", figures.origin);
    Ok(())
}

fn replayed(values: &mut Values) -> Result<()> {
    let determinism = transcript("determinism")?;
    let run = determinism.runs.first().context("nothing was replayed")?;
    let same = run.text.lines().find_map(|line| line.split_once(" traces gave the same bytes "));
    let (traces, _) = same.context("docs/figures/determinism.txt")?;
    values.insert("traces.count", traces.to_owned());
    values.insert("traces.origin", determinism.origin);
    Ok(())
}

fn tested(values: &mut Values) -> Result<()> {
    let tests = transcript("tests")?;
    let mut all = 0;
    let rows: Vec<_> = tests
        .runs
        .iter()
        .map(|run| {
            let mut count = Count::default();
            run.text.lines().for_each(|line| count.add_summary(line));
            all += u64::from(count.passed);
            [format!("`{}`", run.command), count.passed.to_string()]
        })
        .collect();
    values.insert("tests.count", grouped(all));
    values.insert("tests.origin", tests.origin);
    values.insert("tests.table", table(["Command", "Passed"], rows));
    Ok(())
}

/// The files in the folders of this folder.
fn files(folder: &str) -> Result<usize> {
    let mut count = 0;
    for target in fs::read_dir(root().join(Path::new(folder)))? {
        count += fs::read_dir(target?.path())?.count();
    }
    Ok(count)
}

/// Every name must stand for something, and everything must be named.
fn fill(page: &str, values: &Values) -> Result<String> {
    let mut text = String::new();
    let mut unused: Vec<&str> = values.keys().copied().collect();
    let mut rest = page;
    while let Some((before, after)) = rest.split_once("{{") {
        let (name, after) = after.split_once("}}").context("a name in a template does not end")?;
        text.push_str(before);
        text.push_str(values.get(name).with_context(|| format!("template: what is {name}?"))?);
        unused.retain(|unused| *unused != name);
        rest = after;
    }
    text.push_str(rest);
    if !unused.is_empty() {
        bail!("the template does not say {}", unused.join(", "));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_replaced_and_none_is_left_over() {
        let values: Values = [("a", "1".to_owned()), ("b", "2".to_owned())].into();
        assert_eq!(fill("x {{a}} y {{b}}{{a}}", &values).unwrap(), "x 1 y 21");
        assert!(fill("{{a}}", &values).unwrap_err().to_string().contains("does not say b"));
        assert!(fill("{{a}} {{b}} {{c}}", &values).unwrap_err().to_string().contains("what is c"));
    }
}
