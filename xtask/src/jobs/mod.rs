//! Commands that run side by side, each with a time limit and a log.

pub(crate) mod flaky;
mod harness;
mod job;
mod queues;
mod timeouts;
pub(crate) mod virtual_time;

pub(crate) use self::{
    harness::Harness,
    job::{Finished, Job, logs},
    queues::Queues,
};
