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

#[test]
fn header_matches_the_source() {
    abi::assert_up_to_date("include/tenure_client.h");
}

#[test]
fn header_keeps_released_declarations() {
    abi::assert_compatible_with_releases("tenure_client.h");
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
