//! What Tenure has once per process: its thread, and what happens at `fork` and at exit.

pub(crate) mod exit;
pub(crate) mod fork;
pub(crate) mod thread;
