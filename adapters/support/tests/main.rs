//! The tests of the shared adapter code, in one binary.

mod acquire_limit;
mod admission;
mod connecting;
mod fenced_queue;
mod reservations;
