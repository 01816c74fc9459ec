//! The integration tests of the dialects, in one binary.

mod readers;
mod resp;
