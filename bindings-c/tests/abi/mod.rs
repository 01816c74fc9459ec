//! Checks of a generated header, for both C libraries.

use std::{fs, path::Path};

/// Fails if the crate's header `file` is not what cbindgen writes, and updates it.
pub(crate) fn is_generated(file: &str) {
    let (header, path) = (generated(), here().join(file));
    if header != fs::read_to_string(&path).unwrap_or_default() {
        fs::write(&path, &header).unwrap();
        panic!("{file} was out of date and has been regenerated: review the changes");
    }
}

/// Fails unless the header declares the same names, numbers, fields and arguments as the files
/// `pinned`. New declarations are added to the last of them by hand.
pub(crate) fn is_pinned(pinned: &[String]) {
    let last = pinned.last().unwrap();
    let read = |file| declarations(&fs::read_to_string(here().join(file)).unwrap_or_default());
    let (pinned, declared): (Vec<_>, _) =
        (pinned.iter().flat_map(read).collect(), declarations(&generated()));
    let gone = pinned.iter().find(|old| !declared.contains(old));
    assert_eq!(gone, None, "a declaration was changed or removed, which breaks existing programs");
    let new = declared.iter().find(|one| !pinned.contains(one));
    assert_eq!(new, None, "add the new declaration to {last}");
}

/// Returns the declarations without comments and layout: cbindgen wraps a function's arguments
/// differently when its comment changes.
fn declarations(header: &str) -> Vec<String> {
    let (mut all, mut words) = (Vec::new(), Vec::new());
    for line in header.lines().map(|line| line.split("//").next().unwrap_or_default().trim_end()) {
        if matches!(line, "extern \"C\" {" | "}") || is_version(line) {
            continue;
        }
        words.extend(line.split_whitespace());
        let is_open = words.contains(&"{") && !words.contains(&"}");
        if line.starts_with('#') || (line.ends_with(';') && !is_open) {
            all.push(std::mem::take(&mut words).join(" "));
        }
    }
    all
}

fn is_version(line: &str) -> bool {
    line.starts_with("#define ") && line.contains("_VERSION_")
}

fn generated() -> String {
    let config = cbindgen::Config::from_file(here().join("cbindgen.toml")).unwrap();
    let builder = cbindgen::Builder::new().with_config(config).with_src(here().join("src/lib.rs"));
    let mut header = Vec::new();
    builder.generate().unwrap().write(&mut header);
    String::from_utf8(header).unwrap()
}

fn here() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
