//! RedLock: locks that are held on a majority of independent Redis servers.

mod admin;
mod forming;
mod leaders;
mod node;
mod self_check;
mod store;

pub use store::Redlock;
