//! What the waiters of one process share: outcomes, local holders, and their entries in a store's queue.
//!
//! It decides only who asks, so a mistake here can cost time, but never exclusion.

mod entries;
pub(crate) mod holders;
mod outcomes;
mod registry;
mod waiter;
mod window;

pub(crate) use self::{
    outcomes::{Epoch, Obstacle, Outcomes, correct, timeout_error},
    registry::{Key, Registered, Registry},
    waiter::{Mode, Turn, Waiter},
    window::Window,
};
