#![doc = include_str!("../README.md")]

mod address;
mod client;
mod connection;
mod conversation;
mod failure;
mod fallback;
mod fence;
mod io_task;
mod key_options;
mod leaders;
mod nodes;
mod queue;
mod redlock;
mod renewals;
mod self_check;
mod sentinel;
mod server;
mod session;
mod settings;
mod store;
mod transport;
mod url;
mod url_options;
mod wakeups;

pub use redlock::Redlock;
pub use store::RedisStore;
