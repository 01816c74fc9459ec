mod backend;
mod batches;
mod connection;
mod store;

pub use store::PostgresStore;
