#![doc = include_str!("../README.md")]

mod address;
mod connection;
mod fence;
mod leaders;
mod link;
mod proto;
mod renewals;
mod seats;
mod self_check;
mod settings;
mod store;
mod watches;
mod wire;

pub use store::EtcdStore;
