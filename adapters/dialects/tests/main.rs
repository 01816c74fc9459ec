//! The integration tests of the dialects, in one binary.

mod permits;
mod readers;
mod redis_client;
mod resp;
