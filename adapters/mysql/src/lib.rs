#![doc = include_str!("../README.md")]

mod address;
mod converse;
mod counters;
mod failure;
pub mod fence;
mod get_lock;
mod holder;
mod init;
mod lease;
mod link;
mod self_check;
mod session;

pub use get_lock::MySqlGetLockStore;
pub use init::init;
pub use lease::MySqlStore;
/// The client library, whose types appear in this crate's API.
pub use mysql_async;
