//! The arguments of `tenure period`.

use std::{ffi::OsString, time::SystemTime};

use clap::{Args, Subcommand};

use super::store::StoreArgs;
use crate::{notes, timestamp};

#[derive(Subcommand)]
pub(crate) enum PeriodCommand {
    /// Show until when a job is recorded as done, and its last attempt
    ///
    /// Prints `done until` and the time in UTC, or `no record`, and exits 0 in both cases. On Redis,
    /// PostgreSQL and files, a second line says who last ran the job, when, and how that ended. The store
    /// that was asked is shown on standard error. It does not take the lock, but needs the permissions of
    /// `tenure run`: it asks with a write that changes no record, so that no replica can answer.
    Show(Job),
    /// Overwrite the record of a job
    ///
    /// Takes the lock NAME, so that the job does not run meanwhile, and fails at once if it is held. Sets
    /// the record to an earlier or a later time, and prints the old and the new one. It changes no other
    /// fence.
    #[command(after_long_help = notes::text(notes::PERIOD))]
    Reset {
        /// A run is due if its scheduled time is not before this one; @0 clears the record
        ///
        /// Write it as for `tenure run --due`: 2030-01-31T03:00:00Z, 2030-01-31T04:00:00+01:00, or Unix
        /// seconds as @1896058800.
        #[arg(long, value_name = "TIME", value_parser = timestamp::parse)]
        until: SystemTime,

        #[command(flatten)]
        job: Job,
    },
}

#[derive(Args)]
pub(crate) struct Job {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// Print a JSON object
    #[arg(long)]
    pub(crate) json: bool,

    /// The name of the job's lock
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,
}
