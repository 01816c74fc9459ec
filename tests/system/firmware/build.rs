//! Gives cortex-m-rt the memory layout of the board lm3s6965evb.

use std::{env, error::Error, fs, path::PathBuf};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=memory.x");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::copy("memory.x", out.join("memory.x"))?;
    println!("cargo::rustc-link-search={}", out.display());
    if env::var("CARGO_CFG_TARGET_OS")? == "none" {
        println!("cargo::rustc-link-arg-bins=-Tlink.x");
        if cfg!(feature = "defmt") {
            println!("cargo::rustc-link-arg-bin=ethernet=-Tdefmt.x");
        }
    }
    Ok(())
}
