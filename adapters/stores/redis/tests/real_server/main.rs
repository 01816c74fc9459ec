//! Tests against real servers. Each test starts its own.
#![allow(clippy::unwrap_used, reason = "helpers of tests are tests")]

mod admin;
mod asking;
mod batches;
mod clock_tokens;
mod cluster;
mod connection;
mod crowd;
mod disabled_commands;
mod errors;
mod eviction;
mod fence;
mod idle_subscriber;
mod leaders;
mod lease;
mod permits;
mod prefix;
mod products;
mod queue;
mod queue_simulation;
mod renewals;
mod reservations;
mod restarts;
mod sans_io;
mod script_comparison;
mod scripts;
mod sentinel;
mod sharding_proxy;
mod sharing;
mod stray_replies;
mod subscriber;
#[path = "../support/mod.rs"]
mod support;
mod tls;
mod wake;
