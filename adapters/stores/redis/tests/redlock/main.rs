//! Tests of RedLock through the application API. Each test starts its own real servers.
#![allow(clippy::unwrap_used, reason = "helpers of tests are tests")]

mod admin;
mod amnesia;
mod connecting;
mod holding;
mod leaders;
mod outages;
mod servers;

#[allow(dead_code, reason = "shared with another test binary")]
#[path = "../support/mod.rs"]
mod support;
