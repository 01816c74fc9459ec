#![doc = include_str!("../README.md")]

mod case;
mod cases;
mod fixture;
mod open_files;
mod other_process;
mod rig;
mod subject;
mod suite;
mod suspend;
mod traits;

pub use rig::{Error, Rig};
pub use subject::Subject;
pub use suite::{case_names, run};
pub use traits::Traits;
