//! The arguments of `tenure acquire`, `extend` and `release`.

use std::{ffi::OsString, time::Duration};

use clap::Args;

use super::{run::Timeouts, store::StoreArgs};
use crate::duration;

#[derive(Args)]
pub(crate) struct Acquire {
    /// The lock's name: any text, which is never treated as a path
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,

    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// How long the lock stays taken, unless it is extended or released; nothing renews it [default: 30s]
    #[arg(long, value_name = "DUR", value_parser = duration::parse, allow_hyphen_values = true)]
    pub(crate) ttl: Option<Duration>,

    /// How far the clock rates of this machine and the store may differ, in parts per million [default: 1000]
    #[arg(long, value_name = "PPM", allow_hyphen_values = true)]
    pub(crate) drift_ppm: Option<u32>,

    #[command(flatten)]
    pub(crate) timeouts: Timeouts,

    /// A text that `tenure status` and `tenure list` show beside this holder
    #[arg(long, value_name = "TEXT")]
    pub(crate) label: Option<String>,

    /// Report events, with the fencing token, on standard error as one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,

    /// Report only failures
    #[arg(short, long)]
    pub(crate) quiet: bool,

    #[command(flatten)]
    pub(crate) waiting: super::run::Waiting,
}

#[derive(Args)]
pub(crate) struct Extend {
    /// Keep the lock for at least this long from now [default: the TTL that it was acquired with]
    #[arg(long, value_name = "DUR", value_parser = duration::parse, allow_hyphen_values = true)]
    pub(crate) ttl: Option<Duration>,

    /// Print a JSON object with the name, the fencing token and the time left
    #[arg(long)]
    pub(crate) json: bool,

    #[command(flatten)]
    pub(crate) ticket: WithTicket,
}

#[derive(Args)]
#[command(
    mut_arg("attempt_timeout", |it| it.help("How long to wait for the store's reply to one request [default: 5s]")),
    mut_arg("release_timeout", |it| it.help("Keep trying this long if the store fails")),
)]
pub(crate) struct WithTicket {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    #[command(flatten)]
    pub(crate) timeouts: Timeouts,

    /// Accepted only to be refused with advice
    #[arg(hide = true)]
    pub(crate) operands: Vec<OsString>,
}
