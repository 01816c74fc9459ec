//! Compares the options of a lock in every language with `tests/options.tsv`.
//!
//! A new option fails this test until it has a row, and a row needs a name or a reason for each
//! language. The test reads source files, so it needs no toolchain of theirs.

use std::{collections::BTreeSet, fs};

use regex_lite::Regex;

use crate::shell::root;

const TABLE: &str = "tests/options.tsv";

/// Starts the cell of a language that lacks an option. The reason follows.
const ABSENT: &str = "- ";

/// Where a language declares its options.
struct Language {
    /// Its column.
    name: &'static str,
    files: &'static [&'static str],
    /// Matches each part of those files that declares options.
    part: &'static str,
    /// Captures the name of an option, at the start of a line in such a part.
    option: &'static str,
}

const LANGUAGES: [Language; 7] = [
    Language {
        name: "command",
        files: &["cli/src/args/run.rs"],
        part: r"struct (Run|Waiting|Mode|Schedule|Lease|Timeouts) \{.*?\n\}",
        option: r"    (?:pub\(crate\) )?(\w+): ",
    },
    Language {
        name: "Rust",
        files: &["adapters/tokio/src/lock.rs"],
        part: r"impl LockBuilder \{.*?\n\}",
        option: r"    pub (?:const )?fn (\w+)",
    },
    Language {
        name: "Python",
        files: &["bindings-python/python/tenure/_arguments.py"],
        part: r"class Options\(.*?\n\n\n",
        option: r"    (\w+): ",
    },
    Language {
        name: "JavaScript",
        files: &["bindings-wasm/js/base/options.ts"],
        part: r"interface \w+Options [^\n]*\{\n.*?\n\}",
        option: r"  (\w+)\??[:(]",
    },
    Language {
        name: "C",
        files: &["bindings-c/client/src/options.rs"],
        part: r"struct tenure_client_options \{.*?\n\}",
        option: r"    pub (\w+): ",
    },
    Language {
        name: "Go",
        files: &["bindings-go/options.go", "bindings-go/schedule.go"],
        part: r".+",
        option: r"func ([A-Z]\w*)\(.*\) Option \{",
    },
    Language {
        name: ".NET",
        files: &["bindings-dotnet/src/Tenure/LockOptions.cs"],
        part: r".+",
        option: r"    public \S+ (\w+) \{ get; (?:init|set); \}",
    },
];

#[test]
fn every_language_has_the_options_of_the_table() {
    let table = read(TABLE);
    let mut faults = Vec::new();

    for language in &LANGUAGES {
        let listed = listed(&table, language.name);
        let declared = language.declared();
        for option in declared.difference(&listed) {
            faults.push(format!(
                "{} has `{option}`: add it to {TABLE}, and to the languages that should have it",
                language.name
            ));
        }
        for option in listed.difference(&declared) {
            faults.push(format!("{} lacks `{option}`, which {TABLE} lists", language.name));
        }
    }

    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

impl Language {
    fn declared(&self) -> BTreeSet<String> {
        let part = Regex::new(&format!("(?s){}", self.part)).unwrap();
        let option = Regex::new(&format!("(?m)^{}", self.option)).unwrap();
        let source: String = self.files.iter().map(|file| read(file)).collect();

        let parts = part.find_iter(&source);
        let options = parts.flat_map(|part| option.captures_iter(part.as_str()));
        options.map(|captures| captures[1].to_owned()).collect()
    }
}

/// Returns the names in the column of `language`. Panics if a row says nothing about it.
fn listed(table: &str, language: &str) -> BTreeSet<String> {
    let mut rows = table.lines().filter(|line| !line.starts_with('#'));
    let header = rows.next().unwrap();
    let column = header.split('\t').position(|name| name == language).unwrap();

    let mut names = BTreeSet::new();
    for row in rows {
        let cell = row.split('\t').nth(column).unwrap_or_default().trim();
        assert!(
            !matches!(cell, "" | "-"),
            "{TABLE} needs a name or a reason for {language}: {row}"
        );
        if !cell.starts_with(ABSENT) {
            names.extend(cell.split(' ').map(str::to_owned));
        }
    }
    names
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}
