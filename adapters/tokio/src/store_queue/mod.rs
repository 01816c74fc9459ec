//! The entries of one process in a store's own queue.
//!
//! This module decides only which waiters send requests. A mistake here can delay a waiter, but can
//! never give a lock two holders.

mod entries;
mod waiter;

pub(crate) use self::waiter::{NextAction, Observation, StoreWaiter};
