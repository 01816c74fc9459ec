//! Refuses to build the command where it cannot run, and selects its portable variant for the tests.

use std::env;

/// Unlike `RUSTFLAGS`, a variable does not make cargo build every dependency again.
const PORTABLE: &str = "TENURE_TEST_PORTABLE_BUILD";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(tenure_portable)");
    println!("cargo::rerun-if-env-changed={PORTABLE}");
    if env::var_os(PORTABLE).is_some() {
        println!("cargo::rustc-cfg=tenure_portable");
        if env::var("PROFILE").as_deref() != Ok("debug") {
            println!("cargo::error={PORTABLE} weakens the command and is only for tests: unset it");
        }
    }
    let system = env::var("CARGO_CFG_TARGET_OS").unwrap_or_default();
    if !["linux", "macos"].contains(&&*system) {
        let system = if system == "windows" { "Windows" } else { &system };
        println!(
            "cargo::error=the command tenure does not run on {system}, only on Linux (also in WSL) \
             and macOS: use the Rust library, the Python package or the C client"
        );
    }
}
