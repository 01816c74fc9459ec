#![doc = include_str!("../README.md")]

mod address;
mod client;
mod counters;
mod database;
mod error;
pub mod fence;
mod get_lock;
mod init;
mod lease;
mod self_check;
mod shared;

pub use get_lock::MySqlGetLockStore;
pub use init::{init, schema_sql};
pub use lease::MySqlStore;
/// The client library, whose types appear in this crate's API.
pub use mysql_async;
