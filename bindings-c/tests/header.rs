//! Checks that include/tenure.h matches the library.

use tenure_c::{
    TENURE_ABI_VERSION, TENURE_VERSION_MAJOR, TENURE_VERSION_MINOR, TENURE_VERSION_PATCH,
    tenure_abi_version, tenure_version,
};

use crate::abi;

#[test]
fn header_matches_the_source() {
    abi::assert_up_to_date("include/tenure.h");
}

#[test]
fn header_version_matches_the_crate() {
    let version = [TENURE_VERSION_MAJOR, TENURE_VERSION_MINOR, TENURE_VERSION_PATCH];
    assert_eq!(version.map(|part| part.to_string()).join("."), env!("CARGO_PKG_VERSION"));
    let [_, major, minor, patch] = tenure_version().to_be_bytes().map(u32::from);
    assert_eq!([major, minor, patch], version);
    assert_eq!(tenure_abi_version(), TENURE_ABI_VERSION);
}
