#![doc = include_str!("../README.md")]

#[cfg(not(any(unix, windows)))]
compile_error!("tenure-file needs the file locks of Unix or Windows");

mod admin;
mod builder;
mod cause;
mod counter;
mod failure;
mod fence;
mod file_name;
mod folder;
mod guard;
mod holdings;
mod job_attempts;
mod leaders;
mod lock_file;
mod medium;
mod monitor;
mod open_mode;
mod operations;
mod platform;
mod prune;
mod read_only;
mod readers;
mod record;
mod seen;
mod status;
mod store;
#[cfg(test)]
mod test_folder;
mod windows_name;
mod workers;

pub use builder::FileStoreBuilder;
pub use fence::FileFence;
pub use medium::Medium;
pub use store::FileStore;
