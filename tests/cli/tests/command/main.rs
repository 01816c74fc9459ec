//! Tests of the command `tenure` that need a server, or a tool that a minimal Linux lacks. The
//! others are in `cli/tests`.
//!
//! The command is taken from `TENURE`, or from the target folder. Build it first, with
//! `cargo build -p tenure-cli --all-features`. Each store has a module, so `redis::` selects its
//! tests.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod checks;
mod redis_server;
#[path = "../../../../cli/tests/support/mod.rs"]
mod support;

mod addresses;
mod azure_blob;
mod cosmos;
mod etcd;
mod mysql;
mod postgres;
mod redis;
mod redlock;
mod signals;
mod sqlserver;
mod terminal;
mod zookeeper;
