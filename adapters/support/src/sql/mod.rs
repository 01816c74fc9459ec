//! The generic SQL stores. An adapter supplies a backend, and wraps the store in a newtype with
//! [`delegate_sql_store!`](crate::delegate_sql_store).

mod connect;
mod delegate;
mod error;
mod lease;
mod tables;

pub use connect::connect_in_time;
pub use error::unknown_state;
pub use lease::{LeaseBackend, LeaseStore};
pub use tables::{PrunedBatch, TableService, Tables};
