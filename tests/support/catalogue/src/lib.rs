//! Every store configuration that is tested, for the behaviour, chaos and command tests.
//!
//! A new store needs one [`Entry`] in [`STORES`].

mod entry;
#[cfg(feature = "sqlserver")]
mod sqlserver;
mod stores;

pub use entry::{Deployment, Entry};
pub use stores::{KVROCKS_STORES, STORES, find};
