//! Builds the files of the C kit, and its test programs.
//!
//! The *kit* (`bindings-c/kit`) is a Redis lock for C projects without Rust: a few C sources, and a
//! prebuilt object file for each processor.

pub(crate) mod files;
pub(crate) mod lwip;
mod object;
pub(crate) mod processors;
pub(crate) mod programs;
