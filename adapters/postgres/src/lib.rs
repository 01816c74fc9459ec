#![doc = include_str!("../README.md")]

mod address;
mod advisory;
mod announced_pid;
mod converse;
mod environment;
mod failure;
pub mod fence;
mod init;
mod lease;
mod link;
mod parameter;
mod pinning;
mod renewals;
mod scope;
mod self_check;
mod session;
mod tls;
mod tls_options;
mod transaction;
mod watchers;

pub use advisory::PostgresAdvisoryStore;
pub use init::init;
pub use lease::PostgresStore;
/// The client library, whose types appear in this crate's API.
pub use tokio_postgres;
pub use transaction::{PgRowLock, PgXactLock};
