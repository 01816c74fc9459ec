//! Opens a connection for one request.

use std::{path::Path, thread, time::Duration};

use rusqlite::{Connection, OpenFlags};

/// How long a statement waits for other connections: this many pauses of [`BUSY_PAUSE`]. SQLite's own
/// pauses grow, which lets newer waiters overtake a renewal.
const BUSY_PAUSES: i32 = 1_000;
const BUSY_PAUSE: Duration = Duration::from_millis(2);

/// What a request does if the file does not exist.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfMissing {
    Create,
    Fail,
}

/// Opens the file. This takes no lock on it.
pub(crate) fn open(path: &Path, if_missing: IfMissing) -> rusqlite::Result<Connection> {
    let mut flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    flags.set(OpenFlags::SQLITE_OPEN_CREATE, if_missing == IfMissing::Create);
    Connection::open_with_flags(path, flags)
}

/// Configures the connection, runs `work` on it, and closes it.
pub(crate) fn run<T>(
    mut connection: Connection,
    work: impl FnOnce(&Connection) -> rusqlite::Result<T>,
) -> rusqlite::Result<T> {
    connection.busy_handler(Some(wait_while_busy))?;
    // With weaker settings, a power failure can undo a commit, and its token would repeat.
    connection.execute_batch("PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON")?;
    work(&connection)
}

/// Pauses, and returns whether to try again after this many earlier `pauses`.
pub(crate) fn wait_while_busy(pauses: i32) -> bool {
    thread::sleep(BUSY_PAUSE);
    pauses < BUSY_PAUSES
}
