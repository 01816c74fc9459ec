#![doc = include_str!("../README.md")]

mod api;
mod config;
mod lease;
mod name;
mod namespace;
mod store;
mod version;

pub use store::{KubernetesStore, init};
