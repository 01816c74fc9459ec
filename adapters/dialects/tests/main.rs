//! The integration tests of the dialects, in one binary.

extern crate alloc;

mod endpoint;
mod fenced;
mod marks;
mod permits;
mod readers;
mod redis_client;
mod resp;
mod transaction_lock;
