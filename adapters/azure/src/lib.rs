#![doc = include_str!("../README.md")]

mod address;
mod attempts;
mod identity;
mod key;
mod link;
mod sas;
pub mod storage;

pub use address::Address;
pub use attempts::{Attempt, Attempts};
pub use identity::{Identity, Telling};
pub use key::{Key, date, dated};
pub use link::{Answer, Link};
