//! Tests against real servers. Each test starts its own.
#![allow(clippy::unwrap_used, reason = "helpers of tests are tests")]

mod asking;
mod cluster;
mod connection;
mod fence;
mod grpc_proxy;
mod late_requests;
mod leaders;
mod lease;
mod lock;
mod login;
mod set_up;
mod sharing;
mod tap;
mod tls;
