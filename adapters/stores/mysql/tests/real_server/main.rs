//! The stores on a real MariaDB.

#![expect(clippy::unwrap_used, reason = "these are tests")]

mod both_servers;
mod checks;
mod connecting;
mod database;
mod fence;
mod galera;
mod get_lock;
mod leaders;
mod lease;
mod token_login;

use tenure_asking as asking;
