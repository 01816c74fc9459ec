//! Checks the tables of `forward_store!`. A row that says `own` expands to nothing, so the compiler
//! would not notice if its method were missing and the trait's default turned the feature off.

use std::fs;

use anyhow::{Result, ensure};
use regex_lite::Regex;

use crate::shell::{root, source_files};

/// Its macro takes the methods from its caller, and this file has examples.
const EXEMPT: [&str; 2] = ["adapters/support/src/record/delegate.rs", "xtask/src/forwarding.rs"];

/// Fails if a wrapper lacks a method that its table calls its own.
pub(crate) fn own_methods_exist() -> Result<()> {
    let mut missing = Vec::new();
    for file in source_files()? {
        if !file.ends_with(".rs") || EXEMPT.contains(&file.as_str()) {
            continue;
        }
        // Git may still track a deleted file.
        let Ok(source) = fs::read_to_string(root().join(&file)) else { continue };
        missing.extend(missing_methods(&source)?.iter().map(|name| format!("{file}: {name}")));
    }

    ensure!(missing.is_empty(), "write these methods, or forward them:\n{}", missing.join("\n"));
    Ok(())
}

/// Returns the `own` rows that no method follows before the end of their `impl`.
fn missing_methods(source: &str) -> Result<Vec<&str>> {
    let own_row = Regex::new(r"(\w+): own,")?;
    let mut missing = Vec::new();
    for after_macro in source.split("forward_store! {").skip(1) {
        let block = after_macro.split_once("\n}").map_or(after_macro, |(block, _)| block);
        for name in own_row.captures_iter(block).filter_map(|row| row.get(1)) {
            let method = Regex::new(&format!(r"\bfn {}\b", name.as_str()))?;
            if !method.is_match(block) {
                missing.push(name.as_str());
            }
        }
    }
    Ok(missing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_own_method_must_be_in_the_same_impl() {
        let source = "impl Store for Wrapper {
    forward_store! {
        execute: own,
        admin: own,
        fences: inner,
    }

    fn execute<'a>(&'a self) {}
}

impl Wrapper {
    fn admin(&self) {}
}";
        assert_eq!(missing_methods(source).unwrap(), ["admin"]);
    }
}
