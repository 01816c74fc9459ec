//! The tests of addresses and URLs, in one binary.

mod address;
mod rotation;
mod url;
