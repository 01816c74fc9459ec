//! Tests the stores on a real PostgreSQL server.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod admin;
mod admission;
mod advisory;
mod advisory_hand_off;
mod advisory_waiters;
mod batches;
mod clock_tokens;
mod connecting;
mod database;
mod errors;
mod fence;
mod fenced;
mod fenced_advisory;
mod leaders;
mod lease;
mod locked_rows;
mod locked_tables;
mod migrations;
mod permits;
mod pgpool;
mod pooler;
mod prune;
mod readers;
mod replication;
mod reservations;
mod scope;
mod statements;
mod statistics;
mod transaction;
mod transaction_lock;
mod transaction_lock_events;
mod wake_ups;

use tenure_asking as asking;
