//! Tests against real servers. Each test starts its own.
#![allow(clippy::unwrap_used, reason = "helpers of tests are tests")]

mod asking;
mod ensemble;
mod fence;
mod interop;
mod lease;
mod lock;
mod login;
mod new_password;
mod reconnect;
mod session;
mod set_up;
mod sharing;
mod wake;
