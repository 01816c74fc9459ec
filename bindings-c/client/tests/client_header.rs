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

#[test]
fn header_matches_the_source() {
    abi::assert_up_to_date("include/tenure_client.h");
}

#[test]
fn header_version_matches_the_crate() {
    let version =
        [TENURE_CLIENT_VERSION_MAJOR, TENURE_CLIENT_VERSION_MINOR, TENURE_CLIENT_VERSION_PATCH];
    assert_eq!(version.map(|part| part.to_string()).join("."), env!("CARGO_PKG_VERSION"));
}
