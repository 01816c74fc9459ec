mod backend;
mod gates;
mod pool;
mod store;

pub use store::PostgresAdvisoryStore;
