//! Checks that include/tenure_client.h matches the library, and stays compatible with releases.
#![allow(
    missing_docs,
    clippy::unwrap_used,
    reason = "a test may panic, and is its own documentation"
)]

#[path = "../../tests/abi/mod.rs"]
mod abi;

use tenure_client::{
    TENURE_CLIENT_VERSION_MAJOR, TENURE_CLIENT_VERSION_MINOR, TENURE_CLIENT_VERSION_PATCH,
};

const STEPPER_PREFACE: &str = "\
// The C client's stepper, which leads Tenure's own packages through a fenced transaction.
// `cargo test -p tenure-c-client` generates this file from bindings-c/client/src/stepper.";

#[test]
fn header_matches_the_source() {
    abi::assert_up_to_date("include/tenure_client.h");
}

#[test]
fn header_keeps_released_declarations() {
    abi::assert_compatible_with_releases("tenure_client.h");
}

#[test]
fn stepper_header_matches_the_source() {
    abi::assert_has_text("../../bindings-go/stepper.h", &stepper_header());
}

/// Built packages rely on these declarations, although no release installs the header.
#[test]
fn stepper_header_keeps_its_declarations() {
    let declared = abi::declarations(&stepper_header());
    let permanent: Vec<_> = include_str!("stepper_abi.txt").lines().collect();

    let gone: Vec<_> = permanent.iter().filter(|old| !abi::is_kept(old, &declared)).collect();
    assert!(gone.is_empty(), "changed or removed, which breaks existing packages: {gone:#?}");

    let new: Vec<_> = declared.iter().filter(|it| !permanent.contains(&it.as_str())).collect();
    assert!(new.is_empty(), "add these to stepper_abi.txt: {new:#?}");
}

fn stepper_header() -> String {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut config = cbindgen::Config::from_file(folder.join("cbindgen.toml")).unwrap();
    config.header = Some(STEPPER_PREFACE.into());
    config.include_guard = Some("TENURE_STEPPER_H".into());
    config.sys_includes = vec!["tenure_client.h".into()];
    config.export.include.clear();

    let builder = cbindgen::Builder::new().with_config(config);
    let mut header = Vec::new();
    builder.with_src(folder.join("src/stepper/mod.rs")).generate().unwrap().write(&mut header);
    String::from_utf8(header).unwrap()
}

/// Each release keeps a copy of the program that tests the C++ header.
#[cfg(target_os = "linux")]
#[test]
fn released_cpp_programs_still_compile() {
    use std::{fs, process::Command};

    let name = "wrapper.cpp";
    let current = include_str!("wrapper.cpp");

    // When a release is being recorded, keep the program unless an earlier release has the same.
    if abi::released_files(name).iter().all(|file| fs::read_to_string(file).unwrap() != current) {
        abi::record(name, current);
    }

    // Every released version of the program must compile against the current header.
    let mut compiler = Command::new("g++");
    compiler.current_dir(env!("CARGO_MANIFEST_DIR"));
    compiler.args(["-std=c++20", "-fsyntax-only", "-Iinclude", "-Itests"]);
    let output = compiler.args(abi::released_files(name)).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn header_version_matches_the_crate() {
    let version =
        [TENURE_CLIENT_VERSION_MAJOR, TENURE_CLIENT_VERSION_MINOR, TENURE_CLIENT_VERSION_PATCH];
    assert_eq!(version.map(|part| part.to_string()).join("."), env!("CARGO_PKG_VERSION"));
}
