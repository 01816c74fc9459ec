//! The store that keeps leases, which have a TTL, in a table.

mod backend;
mod batches;
mod connection;
mod store;
mod table_gate;

pub use store::PostgresStore;
