//! The queues in which the waiters of one process take turns to ask the store.

mod registry;
mod window;

pub(crate) use self::{
    registry::{Key, Registered, Registry},
    window::Window,
};
