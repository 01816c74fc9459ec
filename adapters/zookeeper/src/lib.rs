#![doc = include_str!("../README.md")]

mod address;
mod attempts;
mod connection;
mod failure;
mod fence;
mod leaders;
mod open;
mod self_check;
mod session;
mod sessions;
mod store;
mod survey;
mod upkeep;

pub use fence::Write;
pub use store::ZooKeeperStore;
