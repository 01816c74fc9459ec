//! Locks, fences and elections on any service that can compare and swap a record.
//!
//! The protocol is in [`tenure_dialects::record`]. A store supplies a [`Backend`], which reads and
//! writes one record, and runs its own self-check to obtain the guarantees.

mod admin;
mod backend;
mod cache;
mod delegate;
mod leaders;
mod probe;
mod store;
mod throttling;

pub use backend::{Backend, Key, Listed, Stored, Write};
pub use probe::probe;
pub use store::RecordStore;
pub use tenure_dialects::record::{Holder, Record, Version, leader::Value};
pub use throttling::retry_throttled;

#[cfg(test)]
mod tests;
