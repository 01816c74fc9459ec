//! Records the logs in `docs/figures` that the verification pages cite, and checks them.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context as _, Result, ensure};

use crate::{figures, sabotage::mutant, shell::root};

const PAGE: &str = "docs/verification/README.md";

/// Each log's name and commands. `fuzz --record`, `model --deep` and `mutants` write their own logs.
const PARTS: &[(&str, &[&str])] = &[
    ("simulation", &["sim --seeds 100000"]),
    (
        "sharing",
        &[
            "sim-sharing --seeds 1000",
            "sim-sharing --waiting --seeds 10000",
            "sim-sharing --scenarios",
        ],
    ),
    (
        "periods",
        &[
            "sim --periods --seeds 50000",
            "sim --time-limits --seeds 50000",
            "sim --hand-over --seeds 50000",
            "sim --drivers --seeds 50000",
        ],
    ),
    (
        "assumptions",
        &[
            "sim --seeds 5000 --drift-at-bound",
            "sim --seeds 5000 --drift-beyond --expect-failure",
            "sim --seeds 5000 --no-install --expect-failure",
            "sim --seeds 5000 --gate-forgets --expect-failure",
            "sim --seeds 5000 --amnesia --expect-failure",
            "sim --seeds 5000 --delayed-restart --expect-failure",
        ],
    ),
    ("sabotage", &["sabotage"]),
    ("model", &["model"]),
    ("determinism", &["determinism"]),
    ("takeover", &["model --deep --row takeover"]),
];

/// Each simulator flag that removes an assumption, and the invariants of which at least one must
/// then break. See `docs/invariants.md`.
const ASSUMPTIONS: [(&str, &[&str]); 5] = [
    // Clocks drift beyond the bound.
    ("--drift-beyond", &["S1", "S2"]),
    // A holder does not install its token before it reads.
    ("--no-install", &["S18"]),
    // The resource's fence forgets its highest token.
    ("--gate-forgets", &["S17", "S18"]),
    // The store forgets its data when it restarts.
    ("--amnesia", &["S1", "S2", "S13"]),
    ("--delayed-restart", &["S13"]),
];

/// Records the named logs, or all.
pub(crate) fn run_with(names: &[&str]) -> Result<()> {
    if let ["--check" | "--page"] = names {
        return check();
    }
    let all: Vec<_> = PARTS.iter().map(|(name, _)| *name).collect();
    ensure!(names.iter().all(|name| all.contains(name)), "the parts are {}", all.join(", "));
    for (name, commands) in PARTS {
        if names.is_empty() || names.contains(name) {
            figures::record(name, commands)?;
        }
    }
    println!("Compare the results in {PAGE} with the new logs.");
    Ok(())
}

/// Fails if a reader cannot get from the page to each log's commit, or a log does not show what the
/// page claims.
pub(crate) fn check() -> Result<()> {
    let page = fs::read_to_string(root().join(PAGE))?;
    for name in PARTS.iter().map(|(name, _)| *name).chain(["fuzz", "model-deep", "mutants"]) {
        let log = figures::read(name)?;
        ensure!(figures::commits(&log).next().is_some(), "{name}.txt names no commit");
        ensure!(page.contains(&link_to(name)), "{PAGE} does not link to {name}.txt");
        for seeds in claimed_seeds(&page, name) {
            let is_logged = log.contains(&format!("\n{seeds} seeds, "));
            ensure!(is_logged, "{PAGE} claims {seeds} seeds, which {name}.txt does not show");
        }
    }
    assumptions_are_necessary()?;
    every_mutant_was_detected(&page)
}

/// Returns how a link from the page to the log `name` ends.
fn link_to(name: &str) -> String {
    format!("](../figures/{name}.txt)")
}

/// Returns the N of each link "No violation in N seeds" to the log `name`, without its commas.
fn claimed_seeds(page: &str, name: &str) -> Vec<String> {
    let end = format!(" seeds{}", link_to(name));
    let claims = page.lines().filter_map(|line| line.split_once("[No violation in "));
    let numbers = claims.filter_map(|(_, rest)| rest.split_once(&end));
    numbers.map(|(number, _)| number.replace(',', "")).collect()
}

/// Checks that the log shows a broken invariant for each assumption that was removed.
fn assumptions_are_necessary() -> Result<()> {
    let log = figures::read("assumptions")?;
    for (flag, rules) in ASSUMPTIONS {
        let broke = |rule| log.contains(&format!("{flag} --expect-failure\n{rule} broken by"));
        ensure!(rules.iter().any(broke), "assumptions.txt: {flag} broke none of {rules:?}");
    }
    Ok(())
}

/// Checks that the log and the page cover exactly the listed mutants, and that their tests exist.
fn every_mutant_was_detected(page: &str) -> Result<()> {
    let log = figures::read("sabotage")?;
    let mutants = mutant::list()?;
    let rows = log.lines().filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let detected: BTreeSet<_> = rows.filter(|name| *name != "mutant").collect();
    let listed = mutants.iter().map(|mutant| mutant.name.as_str()).collect();
    let changed: Vec<_> = detected.symmetric_difference(&listed).collect();
    ensure!(changed.is_empty(), "run `cargo xtask verification sabotage` for {changed:?}");

    let claim = format!("All {} detected", detected.len());
    ensure!(page.contains(&claim), "{PAGE} must say \"{claim}\"");

    mutants.iter().filter_map(|mutant| mutant.test.as_deref()).try_for_each(test_exists)
}

/// Checks that a test of the core, the Redis client or the fenced call exists. `test` is
/// `module::…::name`.
fn test_exists(test: &str) -> Result<()> {
    let (module, name) = test.split_once("::").context("a test is `file::name`")?;
    let name = name.rsplit("::").next().unwrap_or(name);
    let path = match module {
        "redis_client" => "adapters/dialects/tests/redis_client".to_owned(),
        "fenced_calls" => "adapters/fenced/tests/fenced_calls.rs".to_owned(),
        _ => format!("core/tests/{module}.rs"),
    };
    let source = read_sources(&root().join(&path)).with_context(|| path.clone())?;
    ensure!(source.contains(&format!("fn {name}()")), "{path} has no test {name}");
    Ok(())
}

/// Returns the text of a file, or of all files below a folder.
fn read_sources(path: &Path) -> Result<String> {
    if !path.is_dir() {
        return Ok(fs::read_to_string(path)?);
    }
    fs::read_dir(path)?.map(|entry| read_sources(&entry?.path())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_counts_only_for_the_log_that_it_links_to() {
        let page = "| T1 | [No violation in 100,000 seeds](../figures/simulation.txt) |\n\
                    | L15 | [No violation in the same run](../figures/simulation.txt) |\n\
                    | S33 | [No violation in 1,000 seeds](../figures/sharing.txt) |\n";

        assert_eq!(claimed_seeds(page, "simulation"), ["100000"]);
    }
}
