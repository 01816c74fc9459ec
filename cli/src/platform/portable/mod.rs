//! Any POSIX system: process groups, pipes, `poll` and `ps`.

mod lookup;
mod wakeup;

use std::io;

use nix::unistd::Pid;

pub(crate) use super::group::Job;
pub(crate) use lookup::{ancestors, inherited_flock, is_in_job, is_the_command, own_command};
pub(crate) use wakeup::Wakeup;

/// Returns `None`: only Linux runs a container's program as process 1.
///
/// # Safety
///
/// The process must have only one thread.
pub(crate) const unsafe fn serve_as_init() -> nix::Result<Option<u8>> {
    Ok(None)
}

/// Returns `None`: following only the process group is normal here.
pub(crate) const fn limitation() -> Option<&'static str> {
    None
}

/// The job of a dead watchdog, of which `tenure run` knows only the process group.
#[derive(Debug)]
pub(crate) struct Orphans(());

impl Orphans {
    pub(crate) const fn adopt() -> io::Result<Self> {
        Ok(Self(()))
    }

    pub(crate) fn kill(self, leader: Option<Pid>) -> io::Result<()> {
        super::group::kill_orphaned(leader);
        Ok(())
    }
}
