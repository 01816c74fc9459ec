//! The store that uses advisory locks, which last as long as their session.

mod acquire;
mod backend;
mod connection;
mod gates;
mod heartbeat;
mod job_attempts;
mod pool;
mod row_wait_connector;
mod silence_limit;
mod state;
mod store;

pub use store::PostgresAdvisoryStore;
