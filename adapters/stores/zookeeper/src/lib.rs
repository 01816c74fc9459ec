#![doc = include_str!("../README.md")]

mod address;
mod admin;
mod attempts;
mod certificates;
mod chroot;
mod clock;
mod connection;
mod failure;
mod fence;
mod holder;
mod leaders;
mod listing;
mod nested;
mod open;
mod reach;
mod read_fence;
mod resume;
mod self_check;
mod session;
mod sessions;
mod spawner;
mod store;
mod survey;
mod upkeep;

pub use fence::Write;
pub use store::ZooKeeperStore;
