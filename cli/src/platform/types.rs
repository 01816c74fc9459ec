//! Definitions that the Linux and the portable implementations share.

use nix::unistd::Pid;

/// Another process, as far as the system shows it.
pub(crate) struct Process {
    pub(crate) id: Pid,
    pub(crate) parent: Pid,
    /// The program's name and its arguments. Those that contain spaces may be split.
    pub(crate) arguments: Vec<String>,
}

/// More ancestors than any real process has.
pub(super) const MAX_DEPTH: usize = 1_000;
