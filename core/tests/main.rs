//! The tests of the core, in one binary.
#![allow(
    clippy::arithmetic_side_effects,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::std_instead_of_alloc,
    clippy::unwrap_used,
    clippy::wildcard_enum_match_arm,
    reason = "a test may panic"
)]

mod access;
mod any_input;
mod common;
mod config;
mod deadlines;
mod detach;
mod election;
mod fences;
mod late_replies;
#[cfg(feature = "defmt")]
mod logging;
mod outcomes;
mod period;
mod permit;
mod queue;
mod quorum;
mod quorum_blocking;
mod quorum_release;
mod quorum_renewal;
mod quorum_waiting;
mod refusals;
mod renewal;
mod reservation;
mod shared_fence;
mod short_grants;
mod sizes;
mod small_rules;
mod stored_fences;
mod time_limit;
mod traces;
mod vocabulary;
mod waiter;
mod waiting;
