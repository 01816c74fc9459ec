//! Exhaustive exploration of small worlds around Tenure's machines.
//!
//! Every step of a world is one call of the shipped machines' `handle`, drained by `poll`; nothing of
//! them is modelled. States are told apart by `canonical`.

mod client;
mod config;
mod machine;
mod naive;
mod rows;
mod search;
mod store;
mod trace;
mod timed;
mod tokens;
mod token_history;
mod violation;

pub use rows::{ROWS, Row};
pub use search::{Ending, Found};
pub use trace::Story;
pub use violation::Violation;
