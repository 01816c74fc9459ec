#![doc = include_str!("../README.md")]

mod address;
mod error;
mod identity;
mod key;
mod link;
mod sas;
pub mod storage;

pub use address::Address;
pub use error::{identity_error, service_error};
pub use identity::{Identity, TokenFuture};
pub use key::{Key, date, dated};
pub use link::Link;
pub use tenure_support::{Attempt, Attempts, http::Response as Answer};
