//! What `/proc` says about this process and its ancestors.

use std::{
    fs, io, iter,
    os::unix::{ffi::OsStrExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::Command,
};

use nix::{
    libc,
    sys::{prctl, signal::Signal},
    unistd::{Pid, getppid},
};

use super::descendants::parent_of;
use crate::platform::types::{MAX_DEPTH, Process};

/// Returns the command that starts this program again under the program name `name`, even if its
/// file has been replaced.
pub(crate) fn own_command(name: &str) -> io::Result<Command> {
    // qemu-user answers for the first path with the emulated program, which the kernel may be unable
    // to execute. The second path leads to qemu itself.
    const PROGRAM: &str = "/proc/self/exe";
    const RUNNING: &str = "/proc/thread-self/exe";
    let program = fs::read_link(PROGRAM)
        .map_err(|error| io::Error::other(format!("/proc must be mounted: {error}")))?;
    let is_qemu = |path: PathBuf| {
        path != program && path.file_name().is_some_and(|it| it.as_bytes().starts_with(b"qemu-"))
    };
    let mut command;
    if fs::read_link(RUNNING).is_ok_and(is_qemu) {
        command = Command::new(RUNNING);
        command.args(["-0", name]).arg(program);
    } else {
        command = Command::new(PROGRAM);
        command.arg0(name);
    }
    Ok(command)
}

/// Returns this process's parent, that one's parent, and so on.
pub(crate) fn ancestors() -> Vec<Process> {
    let read = |id| {
        let line = fs::read(format!("/proc/{id}/cmdline")).unwrap_or_default();
        let arguments = line.split(|&byte| byte == 0).map(|it| String::from_utf8_lossy(it).into());
        Some(Process { id, parent: parent_of(id)?, arguments: arguments.collect() })
    };
    iter::successors(read(getppid()), |process| read(process.parent)).take(MAX_DEPTH).collect()
}

/// Returns whether a watchdog follows `_descendant`, which is below its child `_child`. On Linux it
/// follows every descendant.
pub(crate) const fn is_in_job(_descendant: Pid, _child: Pid) -> bool {
    true
}

/// Returns whether this process, whose parent is a watchdog, is its command and not an orphan.
pub(crate) fn is_the_command() -> bool {
    // The watchdog sets this signal for its command, and a fork clears it.
    prctl::get_pdeathsig() == Ok(Some(Signal::SIGKILL))
}

/// Finds an inherited descriptor that holds a `flock` on `file`: an exclusive one, or with `or_shared`
/// any.
pub(crate) fn inherited_flock(file: &Path, or_shared: bool) -> Option<i32> {
    fs::read_dir("/proc/self/fd").ok()?.flatten().find_map(|entry| {
        if fs::read_link(entry.path()).ok()? != file {
            return None;
        }
        let descriptor = entry.file_name().to_str()?.parse().ok()?;
        let info = fs::read_to_string(format!("/proc/self/fdinfo/{descriptor}")).ok()?;
        let field = |name| info.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        // Our own descriptors are close-on-exec, and the kernel prints the flags in octal.
        let inherited = i32::from_str_radix(field("flags:")?, 8).ok()? & libc::O_CLOEXEC == 0;
        let lock = field("lock:").filter(|lock| lock.contains("FLOCK"))?;
        (inherited && (or_shared || lock.contains("WRITE"))).then_some(descriptor)
    })
}
