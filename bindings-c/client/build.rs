//! Sets the linker options of the shared library.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var("CARGO_CFG_TARGET_OS").is_ok_and(|os| os == "linux") {
        // The number is TENURE_CLIENT_ABI_VERSION.
        println!("cargo::rustc-cdylib-link-arg=-Wl,-soname,libtenure_client.so.1");
        // Tenure's thread runs until the process ends, so `dlclose` must not unmap its code.
        println!("cargo::rustc-cdylib-link-arg=-Wl,-z,nodelete");
    }
}
