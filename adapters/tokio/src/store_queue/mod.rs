//! The entries of one process in a store's own queue.
//!
//! It decides only who asks, so a mistake here can cost time, but never exclusion.

mod entries;
mod waiter;

pub(crate) use self::waiter::{NextAction, Observation, StoreWaiter};
