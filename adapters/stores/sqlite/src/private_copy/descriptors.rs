//! The calling thread's descriptor table.

use std::{fs, os::fd::RawFd};

const FOLDER: &str = if cfg!(target_os = "linux") { "/proc/thread-self/fd" } else { "/dev/fd" };

/// Whether a thread uses the same descriptor table as the application.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Table {
    Private,
    Shared,
}

/// Gives the calling thread, which must own no descriptor, an empty table if that is possible.
pub(super) fn leave_shared_table() -> Table {
    // This variable makes `libsqlite3-sys` link to the system's SQLite, which is not ours alone.
    let is_bundled = option_env!("LIBSQLITE3_SYS_USE_PKG_CONFIG").is_none_or(|value| value == "0");
    if is_bundled && start_empty_table() { Table::Private } else { Table::Shared }
}

/// Returns numbers that include those of all open descriptors.
pub(super) fn numbers() -> Box<dyn Iterator<Item = RawFd>> {
    let Ok(entries) = fs::read_dir(FOLDER) else {
        // SAFETY: this only reads a limit.
        let limit = unsafe { libc::sysconf(libc::_SC_OPEN_MAX) };
        return Box::new(0..limit.try_into().unwrap_or(RawFd::MAX));
    };
    // The listing has a descriptor too, which is closed before the caller gets its number.
    let listed = entries.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    Box::new(listed.collect::<Vec<_>>().into_iter())
}

/// Returns whether it worked. Inherited descriptors would keep the application's files, pipes and
/// sockets open.
#[cfg(target_os = "linux")]
fn start_empty_table() -> bool {
    // `close_range` needs Linux 5.9, and containers often forbid `unshare`.
    if !close_range_in_new_table() && !unshare_and_close() {
        return false;
    }

    // Fill the numbers of the standard streams, so that no panic's message is written to a database.
    for _ in 0..=libc::STDERR_FILENO {
        // SAFETY: the path is a C string. The descriptor is closed when the thread ends.
        unsafe { libc::open(c"/".as_ptr(), libc::O_PATH) };
    }
    true
}

#[cfg(not(target_os = "linux"))]
fn start_empty_table() -> bool {
    false
}

#[cfg(target_os = "linux")]
fn close_range_in_new_table() -> bool {
    const CLOSE_RANGE_UNSHARE: libc::c_uint = 2;
    // SAFETY: the flag makes the call affect only this thread, which owns no descriptor.
    unsafe { libc::syscall(libc::SYS_close_range, 0, libc::c_uint::MAX, CLOSE_RANGE_UNSHARE) == 0 }
}

#[cfg(target_os = "linux")]
fn unshare_and_close() -> bool {
    // SAFETY: this affects no other thread.
    if unsafe { libc::unshare(libc::CLONE_FILES) } != 0 {
        return false;
    }

    // A full table would leave no number for the listing.
    // SAFETY: the table is private, and this thread owns no descriptor.
    unsafe { libc::close(libc::STDIN_FILENO) };
    for number in numbers() {
        // SAFETY: as above.
        unsafe { libc::close(number) };
    }
    true
}
