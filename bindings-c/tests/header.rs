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

/// Every name, number, field and argument. Not written by itself: a person is to think about it.
#[test]
fn what_is_declared_stays() {
    let file = here().join(format!("tests/abi-{TENURE_ABI_VERSION}.h"));
    let pinned = fs::read_to_string(&file).unwrap_or_default();
    let (pinned, declared) = (declarations(&pinned), declarations(&written()));
    let new = declared.iter().find(|one| !pinned.contains(one));
    let gone = pinned.iter().find(|old| !declared.contains(old));
    assert!(
        pinned == declared,
        "the binary interface changed. New: {new:?}, gone: {gone:?}. If programs that were built \
         before still run, put the same change into {}; if not, raise TENURE_ABI_VERSION",
        file.display(),
    );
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
    let code = header.lines().map(|line| line.split("//").next().unwrap_or_default());
    let words: Vec<&str> = code.flat_map(str::split_whitespace).collect();
    words.join(" ").split(';').map(str::to_owned).collect()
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
