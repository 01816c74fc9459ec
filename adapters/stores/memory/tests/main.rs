//! The tests of the memory store, in one binary.

mod faults;
mod kinds;
mod support;
