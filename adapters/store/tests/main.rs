//! The tests of addresses and URLs, in one binary.

mod address;
mod forward;
mod rotation;
mod url;
