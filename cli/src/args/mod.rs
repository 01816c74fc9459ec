//! The command line. These types have no `Debug`: any argument may contain a password.

mod period;
mod run;
mod store;
mod ticket;

use std::{ffi::OsString, os::fd::RawFd};

use clap::{Args, Parser, Subcommand, ValueHint, value_parser};
use clap_complete::Shell;

pub(crate) use self::{
    period::{Job, PeriodCommand},
    run::{Elect, Lease, MAX_LIMIT, Mode, Run, Schedule, Timeouts},
    store::{StoreArgs, StoreOperand},
    ticket::{Acquire, Extend, WithTicket},
};
use crate::notes;

/// Run a command under a lock, on one machine or on many.
///
/// The lock is kept in a folder, or in a server that you already run, such as Redis, PostgreSQL or
/// etcd. tenure renews it while the command runs. If that fails, tenure stops the command before the
/// lock expires, so that it never overlaps with the next holder's.
#[derive(Parser)]
#[command(name = "tenure", version, propagate_version = true, max_term_width = 100)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,

    /// Show the store's warnings, each request, each error, and how long things took
    #[arg(short, long, global = true, overrides_with = "verbose", display_order = 100)]
    pub(crate) verbose: bool,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a command while holding a lock
    ///
    /// Waits for the lock NAME, runs the command, releases the lock, and exits with the command's exit
    /// code. The options of flock(1) have the same meaning here.
    #[command(after_long_help = notes::text(notes::RUN), override_usage = "\
        tenure run [OPTIONS] <NAME> [--] <CMD>...\n       tenure run [OPTIONS] <NAME> -c <STRING>")]
    Run(Box<Run>),
    /// Take a lock for another process, and print its ticket
    ///
    /// Waits for the lock NAME, prints a ticket, and exits with the lock still taken. Nothing renews it:
    /// it ends after --ttl, unless `tenure extend` or `tenure release` is run with the ticket, on any
    /// machine. Prefer `tenure run` if one command can do the work.
    #[command(after_long_help = notes::text(notes::TICKETS))]
    Acquire(Acquire),
    /// Keep the lock of a ticket for longer
    ///
    /// Reads the ticket from TENURE_TICKET, or from standard input if that is not set. Prints how many
    /// whole seconds the lock can be relied on. It never shortens a lease, and never revives one that
    /// has ended.
    #[command(after_long_help = notes::text(notes::TICKETS))]
    Extend(Extend),
    /// Release the lock of a ticket
    ///
    /// Reads the ticket from TENURE_TICKET, or from standard input if that is not set. If its lease has
    /// already ended, this exits 70 and leaves a later holder alone.
    #[command(after_long_help = notes::text(notes::TICKETS))]
    Release(WithTicket),
    /// Keep a command running on one machine of several
    ///
    /// Start it on every machine. The command runs only on the one that is elected. If the command
    /// ends, another machine takes over at once. If the leader dies or loses its connection, another
    /// takes over after the TTL. The store must be named, because no other machine sees the default one.
    #[command(after_long_help = notes::text(notes::ELECT),
              override_usage = "tenure elect [OPTIONS] <NAME> [--] <CMD>...")]
    Elect(Elect),
    /// Show the leader of an election
    ///
    /// Prints the leader's token, a space, and the leader's value, with control characters escaped.
    /// Exits 1 if there is no leader. Send the token with each request to the leader, so that it can
    /// tell whether the request was meant for an earlier one.
    Leader(Leader),
    /// Show who holds a lock
    ///
    /// Prints `free`, or a line for each holder with its host, process ID, label, token and start time.
    /// On PostgreSQL, a transaction that holds the lock or blocks its fence gets a line too. The store
    /// that was asked is shown on standard error. Exits 0 if the lock is free and 75 if it is held. The
    /// answer may be out of date when it arrives: to act on a free lock, use `tenure run --no-wait`.
    Status(Status),
    /// List the locks that are held
    ///
    /// Prints a row for each holder. The store is read page by page, so a large server is never blocked,
    /// and a lock that changes hands meanwhile may be missing. Any lock may appear twice. Exits 64 if
    /// the store cannot list its locks.
    #[command(after_long_help = notes::text(notes::LIST))]
    List(List),
    /// Take a lock away from its holder
    ///
    /// Frees the grant with the given token, and nothing else: if the lock has changed hands since you
    /// ran `tenure status`, it stays held. The next holder gets a higher token.
    #[command(after_long_help = notes::text(notes::BREAK))]
    Break(Break),
    /// Show or repair the record of a scheduled job
    ///
    /// The scheduling options of `tenure run`, such as --once-per, keep one time for each lock: the job is
    /// done until then. A run whose scheduled time is before it is skipped.
    #[command(subcommand)]
    Period(PeriodCommand),
    /// Check a store and show its guarantees
    ///
    /// Prints the store's scope, its guarantees, warnings about its settings, the round-trip time, and
    /// how this machine's clock behaves. Exits 69 if the store cannot be reached.
    Doctor(Doctor),
    /// Reject a former holder's token, for data kept in the store
    ///
    /// A new holder installs its token before it reads anything, and checks it before each write. Exits
    /// 77 if a newer holder has installed its own. Another holder can still get in between the check and
    /// the write; only a check in the write's own transaction prevents that.
    #[command(subcommand)]
    Fence(FenceCommand),
    /// Prepare or maintain a store
    #[command(subcommand)]
    Store(StoreCommand),
    /// Show what a fencing token is for
    ///
    /// Simulates a holder that pauses for longer than its TTL: without a fence, with one, and with one
    /// that was installed too late.
    Demo,
    /// Print the man page of tenure, or of one of its commands
    Man {
        /// The command, such as `run`
        command: Option<String>,
    },
    /// Print a shell completion script
    Completions {
        /// The shell
        shell: Shell,
    },
}

#[derive(Args)]
pub(crate) struct Leader {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// Keep running, and print a line for each new leader or value, or `-` if there is no leader
    #[arg(long)]
    pub(crate) watch: bool,

    /// Print one JSON object per line; token and value are null if there is no leader
    #[arg(long)]
    pub(crate) json: bool,

    /// The election's name
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,
}

#[derive(Args)]
pub(crate) struct Status {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// Print a JSON object
    #[arg(long)]
    pub(crate) json: bool,

    /// The lock's name
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,
}

#[derive(Args)]
pub(crate) struct List {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// Print one JSON object per line for each lock, with the fields of `tenure status --json`
    #[arg(long)]
    pub(crate) json: bool,

    /// List only the names that start with this text
    #[arg(value_name = "PREFIX")]
    pub(crate) prefix: Option<OsString>,
}

#[derive(Args)]
pub(crate) struct Break {
    /// The holder's token, as `tenure status` shows it
    #[arg(long, value_name = "N")]
    pub(crate) token: u64,

    /// The slot of a permit of --limit, as `tenure status` shows it
    #[arg(long, value_name = "K", value_parser = value_parser!(u8).range(..i64::from(MAX_LIMIT)))]
    pub(crate) slot: Option<u8>,

    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// Print a JSON object
    #[arg(long)]
    pub(crate) json: bool,

    /// The lock's name
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,
}

#[derive(Args)]
pub(crate) struct Doctor {
    /// Print a JSON object
    #[arg(long)]
    pub(crate) json: bool,

    #[command(flatten)]
    pub(crate) store: StoreOperand,
}

#[derive(Subcommand)]
pub(crate) enum FenceCommand {
    /// Install a token at a resource's fence, so that earlier holders are rejected from now on
    Install(Fence),
    /// Check that no later holder has installed its token
    Admit(Fence),
}

#[derive(Args)]
pub(crate) struct Fence {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// The token is a reader's, from `tenure run --shared` or --limit
    ///
    /// A reader is rejected only after a later writer. Installing its token rejects earlier writers.
    #[arg(long, visible_alias = "shared", short = 's', conflicts_with = "slot")]
    pub(crate) read: bool,

    /// Use the fence of this slot, for a token from `tenure run --limit` [default: TENURE_SLOT, if the
    /// token is TENURE_TOKEN]
    #[arg(long, value_name = "K", value_parser = value_parser!(u8).range(..i64::from(MAX_LIMIT)))]
    pub(crate) slot: Option<u8>,

    /// The resource's name
    #[arg(value_name = "RESOURCE")]
    pub(crate) resource: OsString,

    /// The holder's token [default: TENURE_TOKEN, or with --read, TENURE_READ_TOKEN]
    #[arg(value_name = "TOKEN")]
    pub(crate) token: Option<u64>,
}

#[derive(Subcommand)]
pub(crate) enum StoreCommand {
    /// Create the tables or the container that a store needs
    ///
    /// Needs the right to create them, which `tenure run` does not. Keeps what exists, and succeeds on
    /// a store that needs nothing. Prints the scope that the address resolves to.
    Init {
        #[command(flatten)]
        store: StoreOperand,
    },
    /// Print the SQL that `init` runs, for a migration tool
    ///
    /// Does not connect to the database.
    Schema {
        /// postgres, mysql, sqlserver, or a database's address [default: TENURE_STORE]
        #[arg(value_name = "STORE", value_hint = ValueHint::Url)]
        store: Option<OsString>,
    },
    /// Remove the rows or files that free locks have left behind
    ///
    /// Held locks and fences stay, and a name that is used again gets a higher token than it ever had.
    /// It is safe to run while the store is in use. Prints how many locks it removed.
    Prune {
        /// Confirm that every client of the store is recent enough to have this command (required)
        ///
        /// An older client would restart a pruned name at token 1.
        #[arg(long)]
        all_clients_upgraded: bool,

        #[command(flatten)]
        store: StoreOperand,
    },
}

/// The program name under which `tenure run` starts its watchdog.
pub(crate) const WATCHDOG: &str = "tenure-watchdog";

#[derive(Parser)]
#[command(name = WATCHDOG)]
pub(crate) struct Watchdog {
    /// The socket to the parent
    #[arg(long)]
    pub(crate) control: RawFd,

    /// A descriptor to keep open until the command is gone
    #[arg(long)]
    pub(crate) lock: Vec<RawFd>,

    /// Stop what the command leaves behind, with a grace period of this many microseconds
    #[arg(long)]
    pub(crate) stop_leftovers: Option<u64>,

    /// Exit with the command, whatever it leaves behind
    #[arg(long)]
    pub(crate) close: bool,

    /// A lock that the parent holds. Descendants read it from the command line
    #[arg(long = "holds")]
    _holds: Vec<String>,

    #[arg(last = true, required = true)]
    pub(crate) command: Vec<OsString>,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn clap_definition_is_valid() {
        super::Cli::command().debug_assert();
    }
}
