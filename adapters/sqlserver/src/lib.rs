#![doc = include_str!("../README.md")]

mod address;
mod applock;
mod converse;
mod failure;
pub mod fence;
mod init;
mod lease;
mod link;
mod self_check;
mod session;
mod transaction;

pub use applock::SqlServerAppLockStore;
pub use init::init;
pub use lease::SqlServerStore;
/// The client library, whose types appear in this crate's API.
pub use mssql_tds;
pub use transaction::{SqlServerRowLock, SqlServerXactLock};
