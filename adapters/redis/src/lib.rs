#![doc = include_str!("../README.md")]

mod address;
mod carrier;
mod converse;
mod dial;
mod failure;
mod fence;
mod leaders;
mod link;
mod nodes;
mod queue;
mod redlock;
mod renewals;
mod self_check;
mod settings;
mod store;
mod url;
mod watchers;

pub use redlock::Redlock;
pub use store::RedisStore;
