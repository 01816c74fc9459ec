//! The static checks: format, lints, docs, features and dependencies.

use std::{env, fs, path::PathBuf};

use anyhow::{Result, bail};

use crate::{
    bench, budgets, docs, forwarding,
    install_table::missing_tools,
    invariants, links, linters, lite, mutants, package, portable_command,
    report::Report,
    sabotage,
    setup::{CARGO_DENY, CARGO_HACK},
    shell::{cargo, command, output, root, run, source_files},
    store_mutants, verification,
};

/// Runs every check.
pub(crate) fn steps(report: &mut Report) {
    lints(report);
    features(report);
}

/// Runs the checks that CI runs: all but the feature sets.
pub(crate) fn lints(report: &mut Report) {
    quick_steps(report);
    compiling_steps(report);
}

/// Runs those of CI's checks that compile the workspace.
pub(crate) fn compiling_steps(report: &mut Report) {
    let clippy = || cargo(["clippy", "--workspace", "--all-targets", "--all-features", "--locked"]);
    report.step("check: lints", || run(clippy().args(["--", "-D", "warnings"])));
    report.step("check: lints of the portable command", || {
        run(portable_command::make_portable(&mut clippy()).args(["--", "-D", "warnings"]))
    });
    report.step("check: tenure-lite for wasm32 and thumbv7m", lite::lint_for_targets);
    report.step("check: rustdoc's lints", rustdoc);
}

fn rustdoc() -> Result<()> {
    let mut doc = cargo(["doc", "--workspace", "--lib", "--all-features", "--no-deps", "--locked"]);
    // An example brings in the features that the tests enable, so clippy's build is reused.
    run(doc.args(["--example", "nightly"]).env("RUSTDOCFLAGS", "-D warnings"))
}

/// Lints the crates that have features with each of them.
pub(crate) fn features(report: &mut Report) {
    report.step("check: every set of features", every_set_of_features);
}

/// Runs the checks that compile nothing. They take seconds, and are meant for every commit.
pub(crate) fn quick_steps(report: &mut Report) {
    report.step("check: format", || run(&mut cargo(["fmt", "--all", "--check"])));
    report.step("check: format of tenure-lite's examples", lite::examples_are_formatted);
    report.step("check: the core stands alone", core_has_no_dependencies);
    report.step("check: the published crates pin each other", package::versions_are_pinned);
    report.step("check: wrappers of a store have their own methods", forwarding::own_methods_exist);
    report.step("check: the invariants' tests", invariants::check);
    report.step("check: the docs' links", links::check);
    report.step("check: the site's sidebar has every page", docs::lists_every_page);
    budgets::check_words(report);
    report.step("check: the verification logs", verification::check);
    report.step("check: the summary of the benchmarks", bench::page::summary_is_current);
    report.step("check: the benchmarks' tables of budgets", bench::page::budgets_are_current);
    report.step("check: what survives cargo-mutants", mutants::every_survivor_is_explained);
    report.step("check: the places of the mutants", sabotage::mutants_match_their_sources);
    report.step("check: the store mutants match their sources", store_mutants::match_their_sources);
    report.step("check: no file names a path of this machine", no_local_paths);
    if cfg!(unix) {
        report.step("check: the build commands name their missing tools", missing_tools::are_named);
    }
    linters::steps(report);
}

/// Checks the dependencies against `deny.toml`. This is not one of the [`steps`], because
/// cargo-deny takes minutes to install and downloads its list of advisories.
pub(crate) fn dependencies(report: &mut Report) {
    report.step("check: licences, sources and advisories of the dependencies", || {
        run(command(CARGO_DENY.program()?).args(["deny", "--locked", "check"]))
    });
}

/// Lints each crate that has features with none of them, and with each one alone. The regular lints
/// cover all features together. The core's features interact, so it is linted with every
/// combination. In the other crates, a store's feature only adds a module.
///
/// This uses clippy instead of `cargo check`, because clippy can deny warnings without rebuilding
/// the dependencies.
fn every_set_of_features() -> Result<()> {
    let mut each = vec![
        "--package=tenure",
        "--package=tenure-c",
        "--package=tenure-lite",
        "--package=tenure-wasm",
    ];
    // `kubernetes` includes this feature, which cannot build alone.
    each.extend([
        "--each-feature",
        "--exclude-all-features",
        "--exclude-features=kubernetes-unpinned",
    ]);
    for scope in [each.as_slice(), &["--package=tenure-core", "--feature-powerset"]] {
        let mut hack = command(CARGO_HACK.program()?);
        hack.args(["hack", "clippy"]).args(scope).args(["--keep-going", "--locked"]);
        run(hack.args(["--", "-D", "warnings"]))?;
    }
    Ok(())
}

fn core_has_no_dependencies() -> Result<()> {
    let tree = ["tree", "-p", "tenure-core", "-e", "normal", "--no-default-features"];
    let tree = output(cargo(tree).args(["--prefix", "none", "--locked"]))?;
    if tree.lines().count() != 1 || !tree.starts_with("tenure-core v") {
        bail!("tenure-core has dependencies in its default build:\n{tree}");
    }
    Ok(())
}

/// Checks that no file contains the path of this checkout or of the home folder.
fn no_local_paths() -> Result<()> {
    let home = env::var_os("HOME").map(PathBuf::from);
    let local: Vec<String> = [Some(root().to_path_buf()), home]
        .into_iter()
        .flatten()
        .filter(|path| path.components().count() > 1)
        .map(|path| path.display().to_string())
        .collect();

    let mut found = Vec::new();
    for file in source_files()? {
        // Skip binary files, and deleted files that git still tracks.
        let Ok(text) = fs::read_to_string(root().join(&file)) else { continue };
        for (index, line) in text.lines().enumerate() {
            if local.iter().any(|path| contains_path(line, path)) {
                found.push(format!("{file}:{}: {}", index + 1, line.trim()));
            }
        }
    }
    if !found.is_empty() {
        bail!("these lines name a path of this machine:\n{}", found.join("\n"));
    }
    Ok(())
}

/// Returns whether the line contains the path or one below it, and not just a longer word.
fn contains_path(line: &str, path: &str) -> bool {
    line.match_indices(path).any(|(at, _)| {
        let before = line.get(..at).and_then(|text| text.chars().next_back());
        let after = line.get(at + path.len()..).and_then(|text| text.chars().next());
        let part_of_a_word = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
        // `mysql://name@…` and `etcd://name:password@…` name a user.
        let is_login = before == Some('/') && matches!(after, Some('@' | ':'));
        !is_login && !before.is_some_and(part_of_a_word) && !after.is_some_and(part_of_a_word)
    })
}

#[cfg(test)]
mod tests {
    use super::contains_path;

    #[test]
    fn path_matches_alone_and_as_a_prefix() {
        assert!(contains_path("see /srv/tenure", "/srv/tenure"));
        assert!(contains_path("path = \"/srv/tenure/core\"", "/srv/tenure"));
    }

    #[test]
    fn longer_words_and_user_names_do_not_match() {
        assert!(!contains_path("https://example.org/srv/tenure", "/srv/tenure"));
        assert!(!contains_path("/srv/tenure-rs", "/srv/tenure"));
        assert!(!contains_path("mysql://tenure@127.0.0.1", "/tenure"));
        assert!(!contains_path("etcd://tenure:password@127.0.0.1", "/tenure"));
    }
}
