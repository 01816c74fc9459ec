#![doc = include_str!("../README.md")]

mod address;
mod admin;
mod attempts;
mod client;
mod connection;
mod connector;
mod error;
mod fence;
mod leaders;
mod proto;
mod self_check;
mod settings;
mod store;
mod wire;

pub use store::EtcdStore;
