/// The major version of the library that this header belongs to.
pub const TENURE_CLIENT_VERSION_MAJOR: u32 = 0;
/// The minor version.
pub const TENURE_CLIENT_VERSION_MINOR: u32 = 2;
/// The patch version.
pub const TENURE_CLIENT_VERSION_PATCH: u32 = 0;

/// Increases whenever programs must be recompiled because a size, a value or a function changed.
pub const TENURE_CLIENT_ABI_VERSION: u32 = 1;

/// Returns the version of the linked library: major << 16 | minor << 8 | patch.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_version() -> u32 {
    TENURE_CLIENT_VERSION_MAJOR << 16
        | TENURE_CLIENT_VERSION_MINOR << 8
        | TENURE_CLIENT_VERSION_PATCH
}

/// Returns the TENURE_CLIENT_ABI_VERSION of the linked library. Do not use the library if it differs
/// from the header's.
#[unsafe(no_mangle)]
pub extern "C" fn tenure_client_abi_version() -> u32 {
    TENURE_CLIENT_ABI_VERSION
}
