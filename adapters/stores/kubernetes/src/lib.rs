#![doc = include_str!("../README.md")]

mod api;
mod certificates;
mod config;
mod kubeconfig;
mod lease;
mod login;
mod name;
mod namespace;
mod plugin;
mod store;
mod version;

pub use store::{KubernetesStore, init};
