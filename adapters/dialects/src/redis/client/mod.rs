//! A sans-IO client for one Redis server: bytes in, bytes out.
//!
//! A [`Lock`] is one lease with its own connection. A [`Connection`] alone serves any number of
//! [`Lease`](tenure_core::Lease)s. Both log in, select the database, check the server, apply the key
//! prefix, load scripts and decide when to reconnect. The host supplies a socket, a clock and random
//! bytes, and does what each [`Action`] says.
//!
//! They refuse acquires on a server that [evicts held locks](Options::allow_eviction). Except in firmware,
//! they also hold acquires back after a [restart](super::restart). Renewals and releases go on.
//!
//! Waiters poll, and a [`Lock`] can also be [woken by a release](Lock::set_wake_ups). There is no
//! support for a cluster, Sentinel, the fair queue or the turnstile, so overlapping readers can starve
//! a waiter. `docs/guide/embedding.md` in Tenure's repository has complete drivers.
//!
//! ```
//! use tenure_core::{Instant, LeaseConfig, Wait};
//! use tenure_dialects::redis::client::{Action, Lock, Options};
//!
//! let options = Options::new().login("app", "secret").database(2).prefix("shop:")?;
//! let mut lock = Lock::new("orders", LeaseConfig::builder(), options)?;
//! let now = Instant::from_micros(1); // from the host's clock
//! let random = [7; 16]; // from the host's random generator
//! lock.acquire(now, random, Wait::Forever)?;
//!
//! let Action::Connect { connection, .. } = lock.poll(now) else { panic!() };
//! lock.connected(now, connection);
//! assert!(matches!(lock.poll(now), Action::Send(_)));
//! lock.received(now, connection, b"-WRONGPASS invalid username-password pair\r\n");
//!
//! let Action::Error(error) = lock.poll(now) else { panic!() };
//! assert!(error.to_string().contains("WRONGPASS"));
//! assert!(matches!(lock.poll(now), Action::Close));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
#![expect(missing_debug_implementations, reason = "the types in `internal` are not printed")]

mod action;
mod connection;
mod error;
mod handshake;
mod lock;
mod marker;
mod options;
mod reader;
mod request;
mod reserving;
mod restart_check;
mod salt;
mod session;
mod setup;
mod state;
mod wake_ups;

pub use self::{
    action::{Action, Outcome},
    connection::Connection,
    error::{Error, UsageError},
    lock::Lock,
    options::Options,
};

/// The parts of a [`Connection`], for `tenure-embassy` of the same version. Not a stable API.
#[doc(hidden)]
pub mod internal {
    pub use super::{
        handshake::Handshake,
        marker::Marked,
        reader::{Piece, Reader},
        request::{BUFFER, LONGEST_NAME, check_entropy, check_name},
        session::{Need, Report, Session},
        setup::{Bare, Setup},
    };
    pub use crate::redis::conversation::command;
    use crate::redis::leader::Proclaim;

    /// The parser for the reply to a leader's value.
    pub const PROCLAIM: Proclaim = Proclaim;
}
