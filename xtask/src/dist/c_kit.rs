//! The archive of the C kit, with an object for each processor.

use anyhow::Result;

use super::{
    archive::{Archive, Name},
    licences,
    platform::X86_64_GLIBC,
};
use crate::c::{
    kit::{files, processors},
    library::SANS_IO,
};

pub(super) fn name() -> Name {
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
