//! The tests of the sans-IO C library, in one binary.

mod abi;
mod header;
mod settings;
mod vectors;
