#![doc = include_str!("../README.md")]

mod address;
mod advisory;
mod announced_pid;
mod backend_info;
mod blocking_backends;
mod converse;
mod environment;
mod errors;
pub mod fence;
mod fenced;
mod hosts;
mod init;
mod lease;
mod login;
mod notices;
mod parameter;
mod pgpool;
mod pinning;
mod row_waits;
mod scope;
mod self_check;
mod session;
mod socket;
mod tables;
mod tls;
mod tls_folder;
mod tls_options;
mod transaction;
mod transaction_lock;

pub use advisory::PostgresAdvisoryStore;
#[doc(hidden)]
pub use blocking_backends::blocking_backends;
#[doc(hidden)]
pub use fenced::FencedLease;
pub use fenced::{Fenced, FencedError, build_fenced, fenced};
pub use init::{init, schema};
pub use lease::PostgresStore;
/// The client library, whose types appear in this crate's API.
pub use tokio_postgres;
pub use transaction::{PgRowLock, PgXactLock};
pub use transaction_lock::{
    TransactionKey, lock_transaction, lock_transaction_shared, lock_transaction_shared_timeout,
    lock_transaction_timeout, try_lock_transaction, try_lock_transaction_shared,
};
