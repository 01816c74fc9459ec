//! Refuses the application's database on a thread that has no descriptor table of its own.
//!
//! There, SQLite's locks and any `close` would cancel the application's locks. So the file is read
//! without SQLite, through a descriptor that stays open unless the file is accepted.

use std::{
    fs::{self, File},
    io,
    mem::ManuallyDrop,
    os::fd::{AsRawFd as _, FromRawFd as _},
    path::{Path, PathBuf},
    sync::Mutex,
};

use tenure_support::{locked, per_process::PerProcess};

use super::{
    descriptors,
    file_id::FileId,
    first_page::{self, Contents},
};
use crate::{connection::wait_while_busy, error::RequestError};

/// The descriptors that must not be closed. A file's next request reuses its descriptor.
static KEPT: PerProcess<Mutex<Vec<File>>> = PerProcess::new();

/// Fails unless the file is Tenure's alone. Every request asks, because the application can add
/// its tables at any time.
pub(super) fn ensure_unused(path: &Path) -> Result<(), RequestError> {
    let path = fs::canonicalize(path)?;
    let file = take_kept(FileId::at(&path)?).map_or_else(|| File::open(&path), Ok)?;
    let verdict = examine(&file, &path);
    if verdict.is_err() {
        keep_open(file);
    }
    verdict
}

/// Leaves the descriptor open until [`ensure_unused`] accepts its file.
pub(super) fn keep_open(file: File) {
    locked(KEPT.get()).push(file);
}

fn take_kept(wanted: FileId) -> Option<File> {
    let mut kept = locked(KEPT.get());
    let index = kept.iter().position(|file| FileId::of(file).is_ok_and(|id| id == wanted))?;
    Some(kept.swap_remove(index))
}

fn examine(file: &File, path: &Path) -> Result<(), RequestError> {
    let log = beside(path, "-wal");
    let journal = beside(path, "-journal");
    let mut pauses = 0;
    loop {
        // An application that has no tables yet can hold locks too. It then has a log or a journal.
        let may_be_locked = (log.exists() || journal.exists()) && is_open_elsewhere(file)?;
        match first_page::contents(file, &log)? {
            Contents::NoDatabase => return Err(RequestError::not_a_database()),
            Contents::OtherTables => return Err(RequestError::Shared("has other tables")),
            Contents::NoOtherTables if !may_be_locked => return Ok(()),
            Contents::NoOtherTables => {}
        }

        // The journal may be that of another process's request, which soon ends.
        if !wait_while_busy(pauses) {
            return Err(RequestError::Shared("is in use by this program"));
        }
        pauses += 1;
    }
}

fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Returns whether the process has a descriptor of the same file that is not ours.
fn is_open_elsewhere(file: &File) -> io::Result<bool> {
    let wanted = FileId::of(file)?;
    let kept = locked(KEPT.get());
    let is_ours = |number| kept.iter().chain([file]).any(|ours| ours.as_raw_fd() == number);

    Ok(descriptors::numbers().any(|number| {
        // SAFETY: it is never closed, and only its metadata is read, which fails if it is not open.
        let other = ManuallyDrop::new(unsafe { File::from_raw_fd(number) });
        FileId::of(&other).is_ok_and(|id| id == wanted) && !is_ours(number)
    }))
}
