//! Requests to a store, as a machine makes them. Attempts go by a number.
#![allow(
    clippy::expect_used,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::unwrap_used,
    reason = "helpers of tests are tests"
)]

#[cfg(unix)]
mod child;
mod requests;
pub mod reservations;
pub mod sql;

#[cfg(unix)]
pub use child::IdleChild;
pub use requests::*;
