#![doc = include_str!("../README.md")]

mod address;
mod bucket;
mod context;
mod credentials;
mod fence;
mod records;
mod role;
mod settings;
mod store;
mod xml;

pub use store::{S3Store, init};
