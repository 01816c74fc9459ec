//! Generates the pages in `docs/verification/`.
//!
//! Their figures come from the logs in `docs/figures/`, the lists of mutants and faults, and the
//! tables of invariants. Their prose comes from the Markdown templates beside this file.

mod deliberate;
mod explored;
mod faults;
mod page;
mod rules;
mod simulated;
mod table;
mod values;

use std::fs;

use anyhow::{Context as _, Result, bail};

use crate::{figures, shell::root};

const FOLDER: &str = "docs/verification";

/// What is measured for the page, other than what `fuzz`, `model --deep` and `mutants` keep by
/// themselves.
const PARTS: &[Part] = &[
    Part { name: "simulation", commands: &["cargo xtask sim --seeds 100000"], keep: |_| true },
    Part {
        name: "sharing",
        commands: &[
            "cargo xtask sim-sharing --seeds 1000",
            "cargo xtask sim-sharing --waiting --seeds 10000",
        ],
        keep: |_| true,
    },
    Part {
        name: "periods",
        commands: &[
            "cargo xtask sim --periods --seeds 50000",
            "cargo xtask sim --time-limits --seeds 50000",
            "cargo xtask sim --hand-over --seeds 50000",
            "cargo xtask sim --drivers --seeds 50000",
        ],
        keep: |_| true,
    },
    Part { name: "assumptions", commands: simulated::ASSUMPTIONS, keep: |_| true },
    Part { name: "sabotage", commands: &["cargo xtask sabotage"], keep: |_| true },
    Part { name: "model", commands: &["cargo xtask model"], keep: |_| true },
    Part {
        name: "takeover",
        commands: &["cargo xtask model --deep --row takeover"],
        keep: |_| true,
    },
    Part { name: "determinism", commands: &["cargo xtask determinism"], keep: |_| true },
    Part {
        name: "tests",
        commands: &[
            "cargo test --package tenure-core --all-features",
            "cargo test --package tenure-dialects --all-features",
            "cargo test --package tenure-sim",
            "cargo test --package tenure-model",
            "cargo test --package tenure-vectors",
            "cargo test --package tenure-fuzz-replay",
        ],
        // The rest names every test.
        keep: |line| line.starts_with("test result: "),
    },
];

struct Part {
    name: &'static str,
    commands: &'static [&'static str],
    keep: fn(&str) -> bool,
}

/// Measures the parts of these names (all, where none is named; none with `--page`) and writes the
/// page; with `--check`, compares it with what was measured.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    let parts = match args {
        ["--check"] => return page_is_current(),
        ["--page"] => Vec::new(),
        [] => PARTS.iter().collect(),
        names => names.iter().map(|name| part(name)).collect::<Result<_>>()?,
    };
    for part in parts {
        figures::measure(part.name, part.commands, part.keep)?;
    }
    fs::create_dir_all(root().join(FOLDER))?;
    for (name, text) in page::all()? {
        fs::write(root().join(FOLDER).join(name), text)?;
    }
    Ok(())
}

/// Fails unless every page matches what the logs and templates generate.
pub(crate) fn page_is_current() -> Result<()> {
    for (name, current) in page::all()? {
        let path = format!("{FOLDER}/{name}");
        let page = fs::read_to_string(root().join(&path)).with_context(|| path.clone())?;
        let mut lines = page.lines();
        if let Some((number, line)) =
            current.lines().enumerate().find(|(_, line)| lines.next() != Some(line))
        {
            bail!("{path}:{}: `cargo xtask verification --page` would write: {line}", number + 1);
        }
        if page != current {
            bail!("{path} has extra text at its end: run `cargo xtask verification --page`");
        }
    }
    Ok(())
}

fn part(name: &str) -> Result<&'static Part> {
    PARTS.iter().find(|part| part.name == name).with_context(|| {
        let names: Vec<_> = PARTS.iter().map(|part| part.name).collect();
        format!("there is no part {name}; there are {}", names.join(", "))
    })
}
