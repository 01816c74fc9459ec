//! Builds and lists the files of the C kit's archive, apart from its licences.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Result;

use super::object;
use crate::{c::library::SANS_IO, lanes, shell::root};

/// How many objects are built at once. Each build mostly uses one core.
const LANES: usize = 4;

const SOURCES: [&str; 7] = [
    "CMakeLists.txt",
    "README.md",
    "examples/hold.c",
    "include/tenure_lock.h",
    "include/tenure_lock_socket.h",
    "src/tenure_lock.c",
    "src/tenure_lock_socket.c",
];

pub(super) fn source_folder() -> PathBuf {
    root().join("bindings-c/kit")
}

/// Returns an object's path in the kit.
pub(super) fn object_path(triple: &str) -> String {
    format!("lib/{triple}/tenure.o")
}

/// Builds the objects for `triples`. Returns each file's path in the kit, and where it is now.
pub(crate) fn build(triples: &[&str]) -> Result<Vec<(String, PathBuf)>> {
    let mut files = vec![("include/tenure.h".to_owned(), SANS_IO.header())];
    for path in SOURCES {
        files.push((path.to_owned(), source_folder().join(path)));
    }
    let objects = lanes::map(LANES, triples, |triple| object::build(triple));
    for (triple, object) in triples.iter().zip(objects) {
        files.push((object_path(triple), object?));
    }
    Ok(files)
}

/// Writes a kit with the object for one target into `folder`.
pub(crate) fn write_for(triple: &str, folder: &Path) -> Result<()> {
    for (path, source) in build(&[triple])? {
        let copy = folder.join(path);
        fs::create_dir_all(copy.parent().unwrap_or(folder))?;
        fs::copy(source, copy)?;
    }
    Ok(())
}
