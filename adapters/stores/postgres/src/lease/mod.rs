//! The store that keeps leases, which have a TTL, in a table.

mod backend;
mod batches;
mod connection;
mod default_records;
mod job_attempts;
mod listener;
mod store;
mod table_gate;
mod wakeups;

pub use store::PostgresStore;
