#![doc = include_str!("../README.md")]

mod address;
mod admin;
mod client;
mod connection;
mod connector;
mod error;
mod fence;
mod leaders;
mod proto;
mod renewals;
mod seats;
mod self_check;
mod settings;
mod store;
mod watches;
mod wire;

pub use store::EtcdStore;
