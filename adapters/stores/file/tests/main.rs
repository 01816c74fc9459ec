//! The tests of the file store, in one binary.

mod fences;
mod files;
mod processes;
mod pruning;
mod removal;
mod requests;
mod sharing;
mod support;
#[cfg(windows)]
mod windows;
