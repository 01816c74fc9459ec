#![doc = include_str!("../README.md")]

mod address;
mod applock;
mod certificate;
mod client;
mod database;
mod error;
pub mod fence;
mod init;
mod lease;
mod self_check;
mod transaction;

pub use applock::SqlServerAppLockStore;
pub use init::{init, schema_sql};
pub use lease::SqlServerStore;
/// The client library, whose types appear in this crate's API.
pub use mssql_tds;
pub use transaction::{SqlServerRowLock, SqlServerXactLock};
