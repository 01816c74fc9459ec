#![doc = include_str!("../README.md")]

mod admin;
mod container;
mod init;
mod leaders;
mod pages;
mod self_check;
mod store;

pub use init::init;
pub use store::AzureBlobStore;
pub use tenure_azure::{Identity, TokenFuture};
