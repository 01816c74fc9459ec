//! Checks that include/tenure_client.h matches the library.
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
fn stepper_header_matches_the_source() {
    abi::assert_has_text("../../bindings-go/stepper.h", &stepper_header());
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

#[test]
fn header_version_matches_the_crate() {
    let version =
        [TENURE_CLIENT_VERSION_MAJOR, TENURE_CLIENT_VERSION_MINOR, TENURE_CLIENT_VERSION_PATCH];
    assert_eq!(version.map(|part| part.to_string()).join("."), env!("CARGO_PKG_VERSION"));
}
