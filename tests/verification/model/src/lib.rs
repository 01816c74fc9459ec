//! A model checker for Tenure's state machines.
//!
//! Clients run the shipped machines: each input is one call of `handle`, followed by `poll` until
//! it returns `Wait`. The stores, the network, the clocks and the applications are modelled.
//! Machine states are compared after `canonical` has normalised them.
//!
//! Labels such as S1 refer to `docs/invariants.md`.

mod client;
mod config;
mod machine;
mod rows;
mod search;
mod store;
mod timed;
mod token_history;
mod tokens;
mod trace;
mod violation;

pub use rows::{ROWS, Row};
pub use search::{Outcome, SearchResult};
pub use trace::Trace;
pub use violation::Violation;
