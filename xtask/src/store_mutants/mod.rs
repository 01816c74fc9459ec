//! Mutation testing of the Lua scripts and SQL statements, on real servers.
//!
//! `tests/verification/mutants/stores/STORE.toml` lists the mutants. Each drops or flips one
//! condition, and names the test that must then fail. Scripts and statements are constants, so a
//! mutant is made by overwriting its text in a copy of the test executable: one build serves all
//! mutants, and the product has no hook for them. This needs a system that runs unsigned
//! executables, such as Linux.

mod executable;
mod list;

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use anyhow::{Context as _, Result, bail, ensure};

use self::{executable::Executable, list::List};
use crate::report::Report;

/// Requires every mutant to be killed.
pub(crate) fn steps(report: &mut Report) {
    report.step("store mutants: every mutant is killed", || run_with(&[]));
}

/// Checks, without building anything, that every mutant still matches its source.
pub(crate) fn match_their_sources() -> Result<()> {
    for mutant in list::lists()?.iter().flat_map(|list| &list.mutants) {
        mutant.patch().with_context(|| mutant.name())?;
    }
    Ok(())
}

/// Runs `cargo xtask store-mutants [STORE [TEXT]]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    let (store, filter) = match args {
        [] => (None, ""),
        [store] => (Some(*store), ""),
        [store, filter] => (Some(*store), *filter),
        _ => bail!("usage: cargo xtask store-mutants [STORE [TEXT]]"),
    };
    match_their_sources()?;

    let mut count = 0;
    let mut failures = Vec::new();
    for list in list::lists()? {
        if store.is_none_or(|store| store == list.store) {
            count += run_list(&list, filter, &mut failures)?;
        }
    }
    ensure!(count > 0, "no mutant matches");
    println!("{count} mutants, {} not killed", failures.len());
    ensure!(failures.is_empty(), "not killed:\n{}", failures.join("\n"));
    Ok(())
}

/// Runs the mutants whose name or test contains `filter`, and returns their number.
fn run_list(list: &List, filter: &str, failures: &mut Vec<String>) -> Result<usize> {
    let mut executables = BTreeMap::new();
    // The tests that are known to pass without a mutant.
    let mut passing = BTreeSet::new();
    let mut count = 0;
    for mutant in &list.mutants {
        let name = mutant.name();
        let Some(test) = &mutant.test else { continue };
        if !name.contains(filter) && !test.contains(filter) {
            continue;
        }
        count += 1;

        let (target, test_name) = test.split_once("::").context("write a test as TARGET::NAME")?;
        let executable = match executables.entry(target) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Executable::build(&list.store, target)?),
        };
        let mut kill = || {
            if !passing.contains(test) {
                ensure!(executable.passes(test_name, &[])?, "{test} fails without a mutant");
                passing.insert(test);
            }
            ensure!(!executable.passes(test_name, &mutant.patches()?)?, "{test} still passes");
            Ok(())
        };
        match kill() {
            Ok(()) => println!("killed      {name}"),
            Err(error) => {
                println!("NOT KILLED  {name}: {error:#}");
                failures.push(format!("  {name}: {error:#}"));
            }
        }
    }
    Ok(count)
}
