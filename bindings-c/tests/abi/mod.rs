//! Checks that a committed header of either C library matches its source.

use std::{fs, path::Path};

/// Fails if the crate's header `file` is not what cbindgen writes, and updates it.
pub(crate) fn assert_up_to_date(file: &str) {
    let header = generated();
    let path = crate_folder().join(file);
    if header != fs::read_to_string(&path).unwrap_or_default() {
        fs::write(&path, header).unwrap();
        panic!("{file} was out of date and has been regenerated: review the changes");
    }
}

fn generated() -> String {
    let config = cbindgen::Config::from_file(crate_folder().join("cbindgen.toml")).unwrap();
    let builder =
        cbindgen::Builder::new().with_config(config).with_src(crate_folder().join("src/lib.rs"));
    let mut header = Vec::new();
    builder.generate().unwrap().write(&mut header);
    String::from_utf8(header).unwrap()
}

fn crate_folder() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
