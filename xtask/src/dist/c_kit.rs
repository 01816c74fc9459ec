//! The archive of the C kit, with an object for each processor.

use std::{fs, path::Path};

use anyhow::Result;

use super::{
    archive::{Archive, Name},
    licences,
    platform::X86_64_GLIBC,
};
use crate::{
    c::{
        kit::{files, processors},
        library::SANS_IO,
    },
    shell::{command, run},
};

fn name() -> Name {
    Name(format!("tenure-c-kit-{}", env!("CARGO_PKG_VERSION")))
}

pub(super) fn build() -> Result<()> {
    let files = files::build(&processors::triples())?;
    let mut archive = Archive::create(name())?;
    for (path, source) in files {
        archive.file(&path, &source)?;
    }
    // List the licences of a native build, whose dependencies include those of the objects.
    licences::add(&mut archive, "licenses", SANS_IO.package, X86_64_GLIBC)?;
    archive.finish()
}

/// Writes the archive as `cargo xtask dist c-kit` does, and replaces `folder` with its contents.
pub(crate) fn build_and_unpack(folder: &Path) -> Result<()> {
    super::write(&["c-kit"])?;
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)?;
    let mut tar = command("tar");
    run(tar.arg("-xzf").arg(name().path()).arg("--strip-components=1").current_dir(folder))
}
