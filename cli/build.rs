//! Refuses to build the command where it cannot run.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(tenure_portable)");
    let system = env::var("CARGO_CFG_TARGET_OS").unwrap_or_default();
    if !["linux", "macos"].contains(&&*system) {
        let system = if system == "windows" { "Windows" } else { &system };
        println!(
            "cargo::error=the command tenure does not run on {system}, only on Linux (also in WSL) \
             and macOS: use the Rust library, the Python package or the C client"
        );
    }
}
