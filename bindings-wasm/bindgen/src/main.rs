//! Generates the JavaScript glue and the types of a module: `tenure-bindgen MODULE.wasm FOLDER`.
//!
//! This replaces the `wasm-bindgen` command, which would have to be installed in the exact version
//! of the library.

use std::path::Path;

use anyhow::{Result, bail};
use wasm_bindgen_cli_support::Bindgen;

/// The exports for D1 and R2. They go to a module of their own, which only those stores load. One
/// compilation and one glue serve both, and `wasm-opt` removes the code that each does not use.
const RECORD_EXPORTS: [&str; 2] = ["record_", "sqlite_"];

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [module, folder] = arguments.as_slice() else {
        bail!("usage: tenure-bindgen MODULE.wasm FOLDER");
    };
    let mut bytes = std::fs::read(module)?;
    avoid_externref(&mut bytes);
    // Both modules get one name, because their imports contain it.
    let mut output = Bindgen::new()
        .input_bytes("tenure", bytes)
        .no_modules(true)?
        .typescript(true)
        .omit_default_module_path(true)
        .remove_name_section(true)
        .remove_producers_section(true)
        .generate_output()?;
    output.wasm_mut().customs.remove_raw("target_features");

    let exports = &mut output.wasm_mut().exports;
    // Names that start with `__` belong to the glue.
    let own = exports.iter().filter(|it| it.name != "memory" && !it.name.starts_with("__"));
    let (records, others): (Vec<_>, Vec<_>) = own
        .map(|export| (export.id(), export.name.clone(), export.item))
        .partition(|(_, name, _)| RECORD_EXPORTS.iter().any(|prefix| name.starts_with(prefix)));
    for (id, ..) in &records {
        exports.delete(*id);
    }
    output.emit(folder)?;
    if records.is_empty() {
        return Ok(());
    }

    let module = output.wasm_mut();
    for (id, ..) in others {
        module.exports.delete(id);
    }
    for (_, name, item) in records {
        module.exports.add(&name, item);
    }
    module.emit_wasm_file(Path::new(folder).join("records_bg.wasm"))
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
