//! Tests of the command `tenure` that need a server, or a tool that a minimal Linux lacks. The
//! others are in `cli/tests`.
//!
//! The command is taken from `TENURE`, or from the target folder. Build it first, with
//! `cargo build -p tenure-cli --all-features`. `stores` checks every store, and `addresses`
//! their spellings.

mod certificate_files;
mod checks;
mod redis_defaults;
mod redis_server;
mod sql_clients;
#[path = "../../../../../cli/tests/support/mod.rs"]
mod support;

mod addresses;
mod application_data;
mod aws_settings;
mod certificates;
mod etcd;
mod host;
mod kubernetes;
mod last_attempts;
mod long;
mod mysql_option_files;
mod names;
mod new_clients;
mod operators;
mod outages;
mod period_reset;
mod postgres;
mod proxies;
mod recipes;
mod record_stores;
mod redis;
mod rotation;
mod round_trips;
mod server_settings;
mod sessions;
mod signals;
mod sqlserver;
mod stores;
mod supabase;
mod terminal;
mod tls_defaults;
mod transactions;
mod warnings;
mod writers;
