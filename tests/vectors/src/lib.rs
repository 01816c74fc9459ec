#![doc = include_str!("../README.md")]
#![no_std]

mod machine;
mod replay;
mod rules;

pub use machine::{Kind, Machine};
pub use replay::{Difference, Replayed, VERSION, replay, replay_by};
pub use rules::{LimitCall, PeriodCall, Rule};
