//! Generated passwords, and a search for them in everything that the command leaves behind.

use std::{fs, path::Path, process::Output};

use super::Home;

/// Every piece of a generated password contains this. The `!` is invalid in a host name, so a piece
/// that is mistaken for a host cannot be looked up.
const PIECE: &str = "zq!xj";

/// Passwords with each reserved character, as it is and percent-encoded.
pub fn passwords() -> Vec<String> {
    let join = |mark: String| format!("{PIECE}a{mark}{PIECE}b");
    let marks = "@:/?#%&=;, '\"[\\+".chars();
    let single = marks.flat_map(|c| [c.to_string(), format!("%{:02X}", u32::from(c))]);
    let mixed = ["@/", "/@", "#?", "?a=", "://"].map(String::from);
    single.chain(mixed).map(join).collect()
}

/// Every subcommand that takes a store, with `url` as the store.
pub fn with_store(url: &str) -> [Vec<&str>; 14] {
    [
        vec!["run", "-v", "--store", url, "-n", "n", "--", "env"],
        vec!["elect", "--json", "--store", url, "n", "--", "env"],
        vec!["leader", "--store", url, "n"],
        vec!["status", "--json", "--store", url, "n"],
        vec!["list", "-v", "--store", url],
        vec!["break", "--json", "--store", url, "n", "--token", "1"],
        vec!["period", "show", "--store", url, "n"],
        vec!["period", "reset", "--json", "--store", url, "n", "--until", "@0"],
        vec!["fence", "install", "--store", url, "r", "1"],
        vec!["fence", "admit", "--store", url, "r", "1"],
        vec!["doctor", url],
        vec!["doctor", "--json", url],
        vec!["store", "prune", "--all-clients-upgraded", url],
        vec!["store", "init", url],
    ]
}

/// Runs the command in the home folder, and fails if a piece of a password is in its output, or in
/// the name or content of a file.
pub fn run(home: &Home, arguments: &[&str], variable: Option<(&str, &str)>) -> Output {
    let mut command = home.tenure(arguments);
    let output = command.current_dir(home.folder.path()).envs(variable).output().unwrap();
    let mut found = [&output.stdout[..], &output.stderr].concat();
    collect(home.folder.path(), &mut found);
    let found = String::from_utf8_lossy(&found);
    // The `!` may have been replaced or percent-encoded.
    for form in [PIECE, "zq_xj", "zq%21xj"] {
        assert!(!found.contains(form), "{arguments:?} {variable:?} leaks: {found}");
    }
    output
}

/// Appends the name and content of every file below `folder` to `found`.
fn collect(folder: &Path, found: &mut Vec<u8>) {
    for entry in fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        found.extend(entry.file_name().as_encoded_bytes());
        match fs::read(entry.path()) {
            Ok(content) => found.extend(content),
            Err(_) => collect(&entry.path(), found),
        }
    }
}
