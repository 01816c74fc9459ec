//! Generates the JavaScript glue and the types of a module: `tenure-bindgen MODULE.wasm FOLDER`.
//!
//! This replaces the `wasm-bindgen` command, which would have to be installed in the exact version
//! of the library.

use std::collections::HashSet;

use anyhow::{Result, bail};
use wasm_bindgen_cli_support::{Bindgen, Output};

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
    shorten_imports(&mut output)?;
    output.emit(folder)
}

/// Removes the hash from the name of each import, as `glue.mjs` does in the glue. Hashes do not
/// compress.
fn shorten_imports(output: &mut Output) -> Result<()> {
    let mut names = HashSet::new();
    for import in output.wasm_mut().imports.iter_mut() {
        let hashed = import.name.strip_prefix("__wbg_").and_then(|name| name.rsplit_once('_'));
        if let Some((name, _hash)) = hashed {
            import.name = name.into();
        }
        if !names.insert(import.name.clone()) {
            bail!("two imports are named {}: rename one", import.name);
        }
    }
    Ok(())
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
