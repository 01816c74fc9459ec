//! The shared client.

#![expect(clippy::unwrap_used, reason = "helpers fail their test")]

mod backend;
mod bank;
mod blocking_work;
mod drops;
mod fairness;
mod fenced;
mod loads;
mod on_any_server;
mod outcomes;
mod queue;
mod redis_rs;
mod refusals;
mod shutdown;
mod simulation;
mod sqlx;
mod table;
