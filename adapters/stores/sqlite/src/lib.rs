#![doc = include_str!("../README.md")]

mod connection;
mod database;
mod error;
mod fence;
#[cfg(unix)]
mod private_copy;
mod self_check;
mod store;

pub use fence::admit;
#[cfg(unix)]
pub use private_copy::declare_private_copy;
/// The SQLite crate whose [`Transaction`](rusqlite::Transaction) [`admit`] takes.
pub use rusqlite;
pub use store::{SqliteStore, init, schema};
