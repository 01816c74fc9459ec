//! The store's system calls on Windows.

mod access;
mod directory;
mod errors;
mod file;
mod security;
mod volume;

pub(crate) use access::{SEVERAL_USERS, foreign_owner, foreign_writer, is_root, keep_access};
pub(crate) use directory::Directory;
pub(crate) use errors::CAUSES;
pub(crate) use file::{
    Identity, identity, identity_at, lock, read_start, try_downgrade, try_lock, try_lock_shared,
    try_upgrade, unlock, write_start,
};
pub(crate) use volume::{medium, medium_at};

pub(crate) fn host_name() -> String {
    std::env::var("COMPUTERNAME").unwrap_or_default()
}
