//! Generates the JavaScript glue and the types of a module: `tenure-bindgen MODULE.wasm FOLDER`.
//!
//! This replaces the `wasm-bindgen` command, which would have to be installed in the exact version
//! of the library.

use anyhow::{Result, bail};
use wasm_bindgen_cli_support::Bindgen;

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [module, folder] = arguments.as_slice() else {
        bail!("usage: tenure-bindgen MODULE.wasm FOLDER");
    };
    let mut bytes = std::fs::read(module)?;
    avoid_externref(&mut bytes);
    // All modules get one name, because their imports contain it.
    let mut output = Bindgen::new()
        .input_bytes("tenure", bytes)
        .no_modules(true)?
        .typescript(true)
        .omit_default_module_path(true)
        .remove_name_section(true)
        .remove_producers_section(true)
        .generate_output()?;
    output.wasm_mut().customs.remove_raw("target_features");
    output.emit(folder)
}

/// Marks reference types as unused in the section `target_features`, where the precompiled
/// `core` lists them. Otherwise wasm-bindgen adds a second table, which the `wasm-opt` of
/// Debian 12 confuses with the first.
fn avoid_externref(module: &mut [u8]) {
    let feature = b"+\x0freference-types";
    if let Some(at) = module.windows(feature.len()).rposition(|window| window == feature) {
        module[at] = b'-';
    }
}
