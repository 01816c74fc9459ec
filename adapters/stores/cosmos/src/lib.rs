#![doc = include_str!("../README.md")]

mod account;
mod collection;
mod init;
mod item;
mod self_check;
mod session;
mod store;

pub use init::init;
/// The JSON crate whose types [`RecordStore::change`] uses.
pub use serde_json;
pub use store::RecordStore;
pub use tenure_azure::{Identity, TokenFuture};
