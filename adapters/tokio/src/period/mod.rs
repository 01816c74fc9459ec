//! Runs the core's [`PeriodCheck`](tenure_core::PeriodCheck) against a store's fences.

mod due;
mod error;
mod record;
mod schedule;
mod skip;

pub(crate) use self::schedule::Job;
pub use self::{
    due::{Begin, Due},
    error::TurnError,
    schedule::Period,
    skip::Skip,
};
