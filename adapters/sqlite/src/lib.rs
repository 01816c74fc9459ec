#![doc = include_str!("../README.md")]

mod database;
mod error;
mod fence;
mod self_check;
mod store;

pub use fence::admit;
/// The SQLite crate whose [`Transaction`](rusqlite::Transaction) [`admit`] takes.
pub use rusqlite;
pub use store::{SqliteStore, init, schema};
