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
/// The client library, some of whose types are in this crate's interface.
pub use mysql_async;
