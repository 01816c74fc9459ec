//! The tests of the shared adapter code, in one binary.

mod admission;
mod connecting;
mod fenced_queue;
mod reservations;
