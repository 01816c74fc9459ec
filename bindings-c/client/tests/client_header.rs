//! include/tenure_client.h matches the library, and stays compatible.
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
fn the_header_is_that_of_the_source() {
    abi::is_generated("include/tenure_client.h");
}

#[test]
fn what_is_declared_stays() {
    abi::keeps_the_releases("tenure_client.h");
}

#[test]
fn the_version_is_that_of_the_crate() {
    let version =
        [TENURE_CLIENT_VERSION_MAJOR, TENURE_CLIENT_VERSION_MINOR, TENURE_CLIENT_VERSION_PATCH];
    assert_eq!(version.map(|part| part.to_string()).join("."), env!("CARGO_PKG_VERSION"));
}
