//! Runs requests on a copy of SQLite that the application does not share.
//!
//! SQLite takes POSIX locks, which belong to a descriptor table. Locks of one table never conflict,
//! and closing any descriptor of a file cancels them all. One copy of SQLite keeps count for its own
//! connections, but two copies would corrupt the file. So ours runs on threads with descriptor
//! tables of their own, which the kernel treats like other processes.

mod descriptors;
mod file_id;
mod file_thread;
mod first_page;
mod shared_table;

use std::{
    fs::File,
    io, mem,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use rusqlite::Connection;
use tenure_support::{locked, without_fork};

use self::{descriptors::Table, file_id::FileId, file_thread::FileThread};
use crate::{
    connection::{self, IfMissing},
    error::RequestError,
};

/// The permissions that SQLite gives to a new database.
const FILE_MODE: u32 = 0o644;

static IS_DECLARED: AtomicBool = AtomicBool::new(false);

/// Declares that nothing but Tenure calls this crate's SQLite, while the process may have another
/// copy. A binding that hides SQLite's symbols calls this before it opens a store.
///
/// A Rust program must not: its own connections would share descriptor numbers with threads on
/// which they mean other files.
#[doc(hidden)]
pub fn declare_private_copy() {
    IS_DECLARED.store(true, Ordering::Relaxed);
}

pub(crate) fn is_declared() -> bool {
    IS_DECLARED.load(Ordering::Relaxed)
}

/// Sends a store's requests to the thread of the file that its path names at the time.
#[derive(Debug, Default)]
pub(crate) struct Router {
    /// Keeps the thread alive, because at the process limit a renewal could not start another.
    latest: Mutex<Option<Arc<FileThread>>>,
}

impl Router {
    /// Runs `work` on a new connection, and blocks until that is closed.
    ///
    /// `work` must not log, wake a task or use any other descriptor of the process.
    pub(crate) fn run<T: Send + 'static>(
        &self,
        path: &Path,
        if_missing: IfMissing,
        work: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, RequestError> {
        let file = match FileId::at(path) {
            Err(_) if if_missing == IfMissing::Create => create(path.to_owned())?,
            file => file?,
        };
        let thread = FileThread::of(Some(file))?;
        *locked(&self.latest) = Some(Arc::clone(&thread));

        let path = path.to_owned();
        thread.run(move |table| {
            without_fork(|| Ok(connection::run(open(&path, file, table)?, work)?))
        })
    }
}

/// Creates an empty file. The application may be creating and locking it too, so even this needs a
/// thread.
fn create(path: PathBuf) -> Result<FileId, RequestError> {
    FileThread::of(None)?.run(move |table| {
        let mut options = File::options();
        options.read(true).append(true).create(true).mode(FILE_MODE);
        let created = options.open(&path)?;
        let file = FileId::of(&created)?;
        if table == Table::Shared {
            shared_table::keep_open(created);
        }
        Ok(file)
    })
}

/// Opens a connection on the thread of `file`, and fails if `path` no longer names that file.
fn open(path: &Path, file: FileId, table: Table) -> Result<Connection, RequestError> {
    ensure_named(path, file)?;
    if table == Table::Shared {
        shared_table::ensure_unused(path)?;
    }

    let connection = connection::open(path, IfMissing::Fail)?;
    if let Err(error) = ensure_named(path, file) {
        // The connection may be to another thread's file. If that is locked, SQLite would leave
        // the descriptor for the other thread to close.
        mem::forget(connection);
        return Err(error.into());
    }
    Ok(connection)
}

fn ensure_named(path: &Path, file: FileId) -> io::Result<()> {
    if FileId::at(path)? == file { Ok(()) } else { Err(io::Error::other("it has been replaced")) }
}
