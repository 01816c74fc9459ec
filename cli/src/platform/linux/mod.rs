//! Linux: child subreapers, the parent-death signal, `/proc`, `signalfd` and `timerfd`.

mod descendants;
mod init;
mod job;
mod lookup;
mod wakeup;

pub(crate) use init::serve_as_init;
pub(crate) use job::{Job, Orphans, limitation};
pub(crate) use lookup::{ancestors, inherited_flock, is_in_job, is_the_command, own_command};
pub(crate) use wakeup::Wakeup;
