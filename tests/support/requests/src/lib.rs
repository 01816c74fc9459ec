//! Test helpers that send a store the requests of a state machine. A number identifies an attempt.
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
