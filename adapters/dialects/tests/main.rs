//! The integration tests of the dialects, in one binary.

mod endpoint;
mod fenced;
mod permits;
mod readers;
mod redis_client;
mod resp;
