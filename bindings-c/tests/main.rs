//! The tests of the sans-IO C library, in one binary.
#![allow(
    missing_docs,
    clippy::unwrap_used,
    reason = "a test may panic, and is its own documentation"
)]

mod abi;
mod header;
mod redis_lock;
mod settings;
mod vectors;
