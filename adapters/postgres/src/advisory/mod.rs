mod backend;
mod gates;
mod heartbeat;
mod pool;
mod silence_limit;
mod store;

pub use store::PostgresAdvisoryStore;
