//! The queues in which the waiters of one process take turns to ask the store.
//!
//! They decide only who asks. Each caller gets its own grant from the store, so a mistake here can
//! cost time, but never exclusion.

mod entries;
mod hand_offs;
pub(crate) mod holders;
mod outcomes;
mod registry;
mod waiter;
mod window;

pub(crate) use self::{
    registry::{Key, Registered, Registry},
    waiter::{Mode, Turn, Waiter, report_release},
    window::Window,
};
