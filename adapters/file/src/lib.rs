#![doc = include_str!("../README.md")]

#[cfg(not(unix))]
compile_error!("tenure-file rests on the file locks, modes and folder syncs of Unix");

mod admin;
mod counter;
mod failure;
mod fence;
mod file_name;
mod folder;
mod guard;
mod holdings;
mod leaders;
mod lock_file;
mod medium;
mod monitor;
mod prune;
mod read_only;
mod readers;
mod record;
mod seen;
mod status;
mod store;
mod workers;

pub use fence::FileFence;
pub use medium::Medium;
pub use store::{FileStore, FileStoreBuilder};
