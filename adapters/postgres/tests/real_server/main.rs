//! What the stores do on a real server.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod advisory;
mod connecting;
mod database;
mod fence;
mod leaders;
mod lease;
mod migrations;
mod pooler;
mod scope;
mod transaction;

use tenure_asking as asking;
