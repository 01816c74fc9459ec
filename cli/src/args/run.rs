//! The arguments of `tenure run` and `tenure elect`.

use std::{
    ffi::OsString,
    time::{Duration, SystemTime},
};

use clap::{Args, ValueHint, value_parser};
use jiff::tz::TimeZone;
use tenure::Access;

use super::store::StoreArgs;
use crate::{
    calendar::{self, Cron},
    duration, exit, timestamp,
};

/// The most holders that `--limit` allows.
pub(crate) const MAX_LIMIT: u8 = Access::MAX_LIMIT as u8;

#[derive(Args)]
pub(crate) struct Run {
    /// The lock's name: any text, which is never treated as a path
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,

    /// The command and its arguments
    #[arg(value_name = "CMD", trailing_var_arg = true, value_hint = ValueHint::CommandWithArguments)]
    pub(crate) command: Vec<OsString>,

    /// Run STRING with `$SHELL -c`, or with `/bin/sh -c` if SHELL is not set
    #[arg(short = 'c', long = "command", value_name = "STRING", conflicts_with = "command",
          value_hint = ValueHint::CommandString)]
    pub(crate) script: Option<OsString>,

    /// Release the lock when the command exits, even if a process that it started still runs
    #[arg(short = 'o', long, overrides_with = "close")]
    pub(crate) close: bool,

    /// Stop the command if it has not finished this long after getting the lock, and exit 124
    ///
    /// The command gets TERM one grace period before the limit, and is killed by the limit.
    #[arg(long, value_name = "DUR", value_parser = duration::parse, allow_hyphen_values = true)]
    pub(crate) at_most: Option<Duration>,

    #[command(flatten)]
    pub(crate) lease: Lease,

    #[command(flatten)]
    pub(crate) waiting: Waiting,

    #[command(flatten)]
    pub(crate) mode: Mode,

    #[command(flatten)]
    pub(crate) schedule: Schedule,
}

/// What to do about a lock that is held.
#[derive(Args)]
pub(crate) struct Waiting {
    /// Wait at most this long for the lock, and for a store that is not up yet
    ///
    /// 0 means --no-wait. Without this option, tenure waits for the lock as long as necessary, but
    /// fails at once if it cannot connect to the store. A last try for a free lock can add up to 1 s.
    #[arg(short = 'w', long, visible_alias = "timeout", value_name = "DUR", help_heading = "Waiting",
          value_parser = duration::parse_or_zero, allow_hyphen_values = true,
          conflicts_with = "no_wait", overrides_with = "wait")]
    wait: Option<Duration>,

    /// Fail at once if the lock is held
    #[arg(short = 'n', long, visible_aliases = ["nonblock", "nb"], alias = "nonblocking",
          overrides_with = "no_wait", help_heading = "Waiting")]
    no_wait: bool,

    /// The exit code if the lock is held and the wait is over
    #[arg(short = 'E', long, value_name = "CODE", default_value_t = exit::BUSY,
          overrides_with = "conflict_exit_code", help_heading = "Waiting")]
    pub(crate) conflict_exit_code: u8,
}

impl Waiting {
    /// Returns how long to wait, or `None` for as long as necessary.
    pub(crate) const fn limit(&self) -> Option<Duration> {
        if self.no_wait { Some(Duration::ZERO) } else { self.wait }
    }
}

/// Which locks are taken, and who may hold them at the same time.
#[derive(Args)]
#[command(next_help_heading = "Sharing")]
pub(crate) struct Mode {
    /// Take the lock exclusively (the default)
    #[arg(short = 'x', short_alias = 'e', long, overrides_with_all = ["exclusive", "shared"])]
    exclusive: bool,

    /// Take the lock as a reader: readers run together, but never beside an exclusive holder
    #[arg(short, long, overrides_with_all = ["exclusive", "shared"])]
    pub(crate) shared: bool,

    /// Let up to N holders run at once (1 to 128), but never beside an exclusive holder
    #[arg(long, value_name = "N", value_parser = value_parser!(u8).range(1..=i64::from(MAX_LIMIT)),
          conflicts_with_all = ["exclusive", "shared"])]
    pub(crate) limit: Option<u8>,

    /// Use --limit on a store without shared locks, where it does not exclude runs without --limit
    #[arg(long, requires = "limit")]
    pub(crate) slots_only: bool,

    /// Take this lock too, all or nothing and without deadlock; can be repeated
    #[arg(long, value_name = "NAME")]
    pub(crate) also: Vec<OsString>,
}

/// How often the command may run.
#[derive(Args)]
#[command(next_help_heading = "Scheduled jobs")]
pub(crate) struct Schedule {
    /// Run the command successfully once for each firing of this cron expression, such as `0 3 * * *`
    ///
    /// It does not wait for the firing: cron or a timer starts tenure. A start belongs to the last firing,
    /// or to the next if that is at most 5 seconds away. If the command has already succeeded for that
    /// firing, it is skipped, and tenure exits 0, or 69 if the scheduler may be in another zone.
    // The conflict with --once-per also lifts the requirement that --due and --no-retry have for it.
    #[arg(long, value_name = "CRON", value_parser = Cron::parse,
          conflicts_with_all = ["once_per", "offset", "at_least", "shared", "limit"])]
    pub(crate) schedule: Option<Cron>,

    /// The time zone of --schedule, such as Europe/London [default: CRON_TZ, TZ, or the machine's zone]
    ///
    /// Give it if the scheduler fires in another zone, or if the machines' zones differ. Without it,
    /// tenure exits 69 instead of skipping a start that may be for a new firing.
    #[arg(long, value_name = "ZONE", value_parser = calendar::parse_zone, requires = "schedule",
          conflicts_with_all = ["once_per", "offset", "at_least", "shared", "limit"])]
    pub(crate) tz: Option<TimeZone>,

    /// Skip the command, and exit 0, if it has already succeeded in the current period of this length
    #[arg(long, value_name = "DUR", value_parser = duration::parse_period,
          allow_hyphen_values = true, conflicts_with_all = ["shared", "limit"])]
    pub(crate) once_per: Option<Duration>,

    /// Start the periods this much later: with --once-per 1d, 6h means 06:00 UTC
    #[arg(long, value_name = "DUR", value_parser = duration::parse_or_zero,
          allow_hyphen_values = true, requires = "once_per")]
    pub(crate) offset: Option<Duration>,

    /// The time at which this run was scheduled, which selects the period or firing [default: now]
    ///
    /// Write it as 2030-01-31T03:00:00Z, with a UTC offset such as +01:00, or in Unix seconds as
    /// @1896058800.
    #[arg(long, value_name = "TIME", value_parser = timestamp::parse, requires = "once_per")]
    pub(crate) due: Option<SystemTime>,

    /// Count a failed run as the period's run, so that the command starts at most once
    #[arg(long, requires = "once_per")]
    pub(crate) no_retry: bool,

    /// Skip the command, and exit 0, if a run with this option started less than this long ago
    #[arg(long, value_name = "DUR", value_parser = duration::parse, allow_hyphen_values = true,
          conflicts_with_all = ["once_per", "shared", "limit"])]
    pub(crate) at_least: Option<Duration>,
}

impl Schedule {
    /// Returns whether any option limits how often the command runs.
    pub(crate) const fn is_given(&self) -> bool {
        self.schedule.is_some() || self.once_per.is_some() || self.at_least.is_some()
    }
}

#[derive(Args)]
pub(crate) struct Elect {
    /// What `tenure leader` shows while this candidate leads, such as an address [default: the host
    /// name]
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    pub(crate) value: Option<OsString>,

    #[command(flatten)]
    pub(crate) lease: Lease,

    /// The election's name
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,

    /// The command and its arguments
    #[arg(value_name = "CMD", trailing_var_arg = true, required = true,
          value_hint = ValueHint::CommandWithArguments)]
    pub(crate) command: Vec<OsString>,
}

/// How a command's lease is kept and reported.
#[derive(Args)]
pub(crate) struct Lease {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// How long the lock stays taken if this machine dies; the command may run for longer
    #[arg(long, value_name = "DUR", default_value = "30s", value_parser = duration::parse,
          allow_hyphen_values = true)]
    pub(crate) ttl: Duration,

    /// How long the command has to stop after TERM [default: a tenth of --ttl, from 100ms to 5s]
    #[arg(long, value_name = "DUR", value_parser = duration::parse, allow_hyphen_values = true)]
    pub(crate) grace: Option<Duration>,

    /// How far the clock rates of this machine and the store may differ, in parts per million [default: 1000]
    #[arg(long, value_name = "PPM", allow_hyphen_values = true)]
    pub(crate) drift_ppm: Option<u32>,

    #[command(flatten)]
    pub(crate) timeouts: Timeouts,

    /// A text that `tenure status` and `tenure list` show beside this holder
    #[arg(long, value_name = "TEXT")]
    pub(crate) label: Option<String>,

    /// Report events on standard error, as one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,

    /// Report only failures
    #[arg(short, long)]
    pub(crate) quiet: bool,
}

/// How long to wait for a store that is slow or fails.
#[derive(Clone, Copy, Args)]
pub(crate) struct Timeouts {
    /// How long to wait for the store's reply to one request [default: a sixth of --ttl, up to 5s]
    #[arg(long, value_name = "DUR", value_parser = duration::parse, allow_hyphen_values = true)]
    pub(crate) attempt_timeout: Option<Duration>,

    /// Keep trying this long to release the lock if the store fails, unless the lease ends first
    #[arg(long, value_name = "DUR", default_value = "60s", value_parser = duration::parse,
          allow_hyphen_values = true)]
    pub(crate) release_timeout: Duration,
}
