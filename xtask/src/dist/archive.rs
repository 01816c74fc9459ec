//! Writes a `.tar.gz` with one top folder. Its entries have a fixed owner and time, so they reveal
//! nothing about the machine or the user that made it.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};
use flate2::{Compression, write::GzEncoder};
use tar::{Builder, EntryType, Header};

use super::{folders, platform::Platform};
use crate::shell::{command, output};

/// An archive that is being written.
pub(super) struct Archive {
    name: Name,
    tar: Builder<GzEncoder<File>>,
    /// The time of the last commit, in Unix seconds.
    modified: u64,
}

/// The name of an archive's top folder, and of its file without the extension.
pub(super) struct Name(pub(super) String);

impl Name {
    pub(super) fn new(product: &str, platform: Platform) -> Self {
        Self(format!("{product}-{}-{}", env!("CARGO_PKG_VERSION"), platform.triple()))
    }

    /// Returns where the finished archive is.
    pub(super) fn path(&self) -> PathBuf {
        folders::release().join(format!("{}.tar.gz", self.0))
    }

    fn unfinished(&self) -> PathBuf {
        folders::build().join(format!("{}.unfinished", self.0))
    }
}

impl Archive {
    pub(super) fn create(name: Name) -> Result<Self> {
        let modified = output(command("git").args(["log", "-1", "--format=%ct"]))?;
        let file = GzEncoder::new(File::create(name.unfinished())?, Compression::default());
        Ok(Self { name, tar: Builder::new(file), modified: modified.trim().parse()? })
    }

    pub(super) fn text(&mut self, path: &str, text: &str) -> Result<()> {
        self.bytes(path, text.as_bytes())
    }

    pub(super) fn bytes(&mut self, path: &str, bytes: &[u8]) -> Result<()> {
        self.append(path, 0o644, bytes)
    }

    pub(super) fn file(&mut self, path: &str, source: &Path) -> Result<()> {
        self.append(path, 0o644, &read(source)?)
    }

    pub(super) fn executable(&mut self, path: &str, source: &Path) -> Result<()> {
        self.append(path, 0o755, &read(source)?)
    }

    pub(super) fn symlink(&mut self, path: &str, target: &str) -> Result<()> {
        let mut header = self.header(EntryType::Symlink, 0o777, 0);
        Ok(self.tar.append_link(&mut header, format!("{}/{path}", self.name.0), target)?)
    }

    /// Moves the archive among the release files.
    pub(super) fn finish(self) -> Result<()> {
        drop(self.tar.into_inner()?.finish()?);
        Ok(fs::rename(self.name.unfinished(), self.name.path())?)
    }

    fn append(&mut self, path: &str, mode: u32, bytes: &[u8]) -> Result<()> {
        let mut header = self.header(EntryType::Regular, mode, bytes.len().try_into()?);
        Ok(self.tar.append_data(&mut header, format!("{}/{path}", self.name.0), bytes)?)
    }

    fn header(&self, kind: EntryType, mode: u32, size: u64) -> Header {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_size(size);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(self.modified);
        header
    }
}

fn read(file: &Path) -> Result<Vec<u8>> {
    fs::read(file).with_context(|| format!("cannot read {}", file.display()))
}
