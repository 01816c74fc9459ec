//! Test helpers that send a store the requests that a lock's state machine would send.
//!
//! A small number identifies an attempt to acquire, and determines its nonce. So `release(1)` frees
//! what `acquire(1)` took, and `granted(1, 7)` is the reply that grants attempt 1 the token 7.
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
