//! Tests of the crate's public API, mostly in virtual time.

#![allow(clippy::unwrap_used, clippy::wildcard_enum_match_arm, reason = "tests fail by panicking")]

mod acquire;
mod admission;
mod arguments;
mod background;
mod blocking;
mod closing;
mod confirm;
mod crowd;
mod election;
mod errors;
mod holding;
mod holdings;
mod last_try;
mod local_queue;
mod lone_waiter;
mod many_members;
#[cfg(feature = "metrics")]
mod metrics;
#[cfg(feature = "testing")]
mod pauses;
mod periods;
mod plain_queue;
mod queue;
mod release;
mod release_finds_gone;
mod requests;
mod runtime;
mod scoped;
mod sharing;
mod store;
mod tickets;
mod time;
mod time_limit;
mod waiters;
mod world;
mod wrapped;
