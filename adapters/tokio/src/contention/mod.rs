//! The state that the waiters of one process share in any queue: the outcomes of their requests,
//! and the local holders.
//!
//! This state decides only which waiters send requests. A mistake here can delay a waiter, but can
//! never give a lock two holders.

mod demand;
pub(crate) mod holders;
mod mode;
mod needs;
mod outcomes;
mod registry;
mod window;

pub(crate) use self::{
    demand::Demand,
    mode::Mode,
    needs::{reports_progress, wait_needs},
    outcomes::{Epoch, Obstacle, Outcomes, correct, timeout_error},
    registry::{Key, Registered, Registry},
    window::Window,
};
