//! include/tenure.h says what the library does, and goes on saying it.

use tenure_c::{
    TENURE_ABI_VERSION, TENURE_VERSION_MAJOR, TENURE_VERSION_MINOR, TENURE_VERSION_PATCH,
    tenure_abi_version, tenure_version,
};

use crate::abi;

#[test]
fn the_header_is_that_of_the_source() {
    abi::is_generated("include/tenure.h");
}

#[test]
fn what_is_declared_stays() {
    abi::keeps_the_releases("tenure.h");
}

#[test]
fn the_version_is_that_of_the_crate() {
    let version = [TENURE_VERSION_MAJOR, TENURE_VERSION_MINOR, TENURE_VERSION_PATCH];
    assert_eq!(version.map(|part| part.to_string()).join("."), env!("CARGO_PKG_VERSION"));
    let [_, major, minor, patch] = tenure_version().to_be_bytes().map(u32::from);
    assert_eq!([major, minor, patch], version);
    assert_eq!(tenure_abi_version(), TENURE_ABI_VERSION);
}
