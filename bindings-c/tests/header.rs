//! include/tenure.h says what the library does, and goes on saying it.
#![allow(
    missing_docs,
    clippy::unwrap_used,
    reason = "a test may panic, and is its own documentation"
)]

use std::{fs, path::Path};

use tenure_c::{
    TENURE_ABI_VERSION, TENURE_VERSION_MAJOR, TENURE_VERSION_MINOR, TENURE_VERSION_PATCH,
    tenure_abi_version, tenure_version,
};

#[test]
fn the_header_is_that_of_the_source() {
    let header = written();
    let file = here().join("include/tenure.h");
    if header != fs::read_to_string(&file).unwrap_or_default() {
        fs::write(&file, &header).unwrap();
        panic!("include/tenure.h was out of date. It is written anew: look at what changed");
    }
}

/// Checks every name, number, field and argument. `abi-1.h` is the header of release 0.1.0 and never
/// changes; later declarations are added to `abi-1-additions.h` by hand.
#[test]
fn what_is_declared_stays() {
    let pinned = ["", "-additions"].map(|suffix| {
        let file = here().join(format!("tests/abi-{TENURE_ABI_VERSION}{suffix}.h"));
        declarations(&fs::read_to_string(file).unwrap_or_default())
    });
    let (pinned, declared) = (pinned.concat(), declarations(&written()));
    let gone = pinned.iter().find(|old| !declared.contains(old));
    assert_eq!(gone, None, "a declaration was changed or removed, which breaks existing programs");
    let new = declared.iter().find(|one| !pinned.contains(one));
    assert_eq!(new, None, "add the new declaration to tests/abi-{TENURE_ABI_VERSION}-additions.h");
}

#[test]
fn the_version_is_that_of_the_crate() {
    let version = [TENURE_VERSION_MAJOR, TENURE_VERSION_MINOR, TENURE_VERSION_PATCH];
    assert_eq!(version.map(|part| part.to_string()).join("."), env!("CARGO_PKG_VERSION"));
    let [_, major, minor, patch] = tenure_version().to_be_bytes().map(u32::from);
    assert_eq!([major, minor, patch], version);
    assert_eq!(tenure_abi_version(), TENURE_ABI_VERSION);
}

/// Returns the declarations without comments and layout: cbindgen wraps a function's arguments
/// differently when its comment changes.
fn declarations(header: &str) -> Vec<String> {
    let (mut all, mut words) = (Vec::new(), Vec::new());
    for line in header.lines().map(|line| line.split("//").next().unwrap_or_default().trim_end()) {
        if matches!(line, "extern \"C\" {" | "}") || line.starts_with("#define TENURE_VERSION_") {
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

fn written() -> String {
    let config = cbindgen::Config::from_file(here().join("cbindgen.toml")).unwrap();
    let mut header = Vec::new();
    cbindgen::generate_with_config(here(), config).unwrap().write(&mut header);
    String::from_utf8(header).unwrap()
}

fn here() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
