//! The command line. These types have no `Debug`: any argument may contain a password.

use std::{ffi::OsString, os::fd::RawFd, path::PathBuf, time::Duration};

use clap::{Args, Parser, Subcommand, ValueHint};
use clap_complete::Shell;

use crate::{duration, exit, notes};

/// Run a command under a lock that ends on time, on one machine or on many.
///
/// A lock here is a lease: it is held for a term, and renewed while the command runs. When it cannot
/// be renewed, the command is stopped before the term ends, so that it never runs beside the next
/// holder's.
#[derive(Parser)]
#[command(name = "tenure", version, propagate_version = true, max_term_width = 100)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a command while holding a lock
    #[command(after_long_help = notes::text(&notes::RUN))]
    Run(Run),
    /// Keep a command running on one machine of several
    ///
    /// Start it on all of them: each is a candidate, and the command runs on the one that is elected.
    /// When it ends there, the next one takes over at once; when that machine dies or is cut off, after
    /// its term.
    #[command(after_long_help = notes::text(&notes::ELECT))]
    Elect(Elect),
    /// Say who leads
    ///
    /// Prints a line with the token of the time in office, a space, and the leader's value, in which
    /// control characters are escaped. Exits 1 if nobody leads. Send the token with whatever is sent
    /// to the leader: who was deposed meanwhile has another.
    Leader(Leader),
    /// Say who holds a lock
    ///
    /// Exits 0 if the lock is free and 75 if it is held. The answer is out of date when it arrives:
    /// use it to look, and `tenure run --no-wait` to decide.
    Status(Status),
    /// Say what a lock in a store is worth
    ///
    /// Prints the scope, the guarantees and findings of the store's self-check, the round-trip time,
    /// and how this machine's clock behaves. Exits 69 if the store cannot be reached.
    Doctor(Doctor),
    /// Keep out what an older holder still sends, for data that live in the store
    ///
    /// A new holder installs its token before it first reads; each write asks whether its token is
    /// still welcome. Exits 77 if a newer holder was here. Between the answer and the write there is a
    /// gap that only a check within the write's own transaction closes: see the store's crate.
    #[command(subcommand)]
    Fence(FenceCommand),
    /// Prepare or maintain a store
    #[command(subcommand)]
    Store(StoreCommand),
    /// Show what a fencing token is for
    ///
    /// A holder that pauses for longer than its term, played with the real lock machines on a
    /// virtual clock: without a fence, with one, and with one that nobody raised in time.
    Demo,
    /// Print the man page of tenure, or of one of its commands
    Man {
        /// The command, such as `run`
        command: Option<String>,
    },
    /// Print a completion script
    Completions {
        /// The shell to print it for
        shell: Shell,
    },
}

#[derive(Args)]
pub(crate) struct Run {
    #[command(flatten)]
    pub(crate) lease: Lease,

    /// Wait for the lock at most this long [default: for ever]
    #[arg(short = 'w', long, value_name = "DUR", value_parser = duration::parse,
          allow_hyphen_values = true, conflicts_with = "no_wait")]
    pub(crate) wait: Option<Duration>,

    /// Do not wait for the lock
    #[arg(short = 'n', long)]
    pub(crate) no_wait: bool,

    /// The exit code if somebody else has the lock
    #[arg(short = 'E', long, value_name = "CODE", default_value_t = exit::BUSY)]
    pub(crate) conflict_exit_code: u8,

    /// The lock's name
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,

    /// The command and its arguments
    #[arg(value_name = "CMD", last = true, required = true, value_hint = ValueHint::CommandWithArguments)]
    pub(crate) command: Vec<OsString>,
}

#[derive(Args)]
pub(crate) struct Elect {
    /// What `tenure leader` tells while this one leads: an address, a version [default: this host's
    /// name]
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    pub(crate) value: Option<OsString>,

    #[command(flatten)]
    pub(crate) lease: Lease,

    /// The election's name
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,

    /// The command and its arguments
    #[arg(value_name = "CMD", last = true, required = true, value_hint = ValueHint::CommandWithArguments)]
    pub(crate) command: Vec<OsString>,
}

/// How a command's lease is kept, and what is told of it.
#[derive(Args)]
pub(crate) struct Lease {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// The term: how soon after this machine's sudden death somebody else can follow
    #[arg(long, value_name = "DUR", default_value = "30s", value_parser = duration::parse,
          allow_hyphen_values = true)]
    pub(crate) ttl: Duration,

    /// How long the command gets between TERM and the end of the lease [default: a tenth of the
    /// term, 100ms to 5s]
    #[arg(long, value_name = "DUR", value_parser = duration::parse, allow_hyphen_values = true)]
    pub(crate) grace: Option<Duration>,

    /// Tell what happens to the lease on standard error, as one JSON object a line
    #[arg(long)]
    pub(crate) json: bool,

    /// Say only what goes wrong
    #[arg(short, long)]
    pub(crate) quiet: bool,
}

#[derive(Args)]
pub(crate) struct Leader {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// Go on, with a line for each new leader, each new value, and `-` when nobody leads
    #[arg(long)]
    pub(crate) watch: bool,

    /// Answer with a JSON object a line; token and value are null if nobody leads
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

    /// Answer with a JSON object
    #[arg(long)]
    pub(crate) json: bool,

    /// The lock's name
    #[arg(value_name = "NAME")]
    pub(crate) name: OsString,
}

#[derive(Args)]
pub(crate) struct Doctor {
    /// Answer with a JSON object
    #[arg(long)]
    pub(crate) json: bool,

    #[command(flatten)]
    pub(crate) store: StoreOperand,
}

#[derive(Subcommand)]
pub(crate) enum FenceCommand {
    /// Raise the fence of a resource, so that no lower token is admitted from now on
    Install(Fence),
    /// Ask whether a write under a token is still welcome
    Admit(Fence),
}

#[derive(Args)]
pub(crate) struct Fence {
    #[command(flatten)]
    pub(crate) store: StoreArgs,

    /// The resource's name
    #[arg(value_name = "RESOURCE")]
    pub(crate) resource: OsString,

    /// The token of the lease
    #[arg(value_name = "TOKEN", env = "TENURE_TOKEN", hide_env_values = true)]
    pub(crate) token: u64,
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

/// The long help of an argument that names a store.
const STORE: &str = "\
The store's address [default: TENURE_STORE, or this machine's file store]

redis://[USER[:PASSWORD]@]HOST[:PORT][/DB], redis+sentinel://HOST[,HOST]/NAME[/DB], unix:///SOCKET, \
redlock://HOST,HOST,HOST, postgres://HOST/DB, mysql://HOST/DB, sqlserver://HOST/DB (where it was built \
in), etcd://HOST[,HOST], zookeeper://HOST[,HOST][/CHROOT], azure-blob://ACCOUNT/CONTAINER?SIGNATURE, \
cosmos://:KEY@ACCOUNT/DB/CONTAINER, azure-table://ACCOUNT/TABLE?SIGNATURE, or a folder as /PATH, ./PATH \
or file:///PATH. Other clients' spellings work too: JDBC and SQLAlchemy URLs, and the connection strings \
of libpq, ADO.NET, Go's MySQL driver, StackExchange.Redis and Azure.

TLS: rediss, redlocks, etcds, zookeepers, and for databases the options of their URLs. Session locks in \
place of leases: postgres+advisory, mysql+getlock, sqlserver+applock. redis://HOST?queue=fair serves \
waiters in order.

Every user of this machine can read a command line. Put an address with a password in TENURE_STORE, add \
?password_file=FILE, or leave the password where the database's own client reads it, such as PGPASSWORD \
or ~/.pgpass.";

/// A store that may be named by an operand as well as by the usual options.
#[derive(Args)]
pub(crate) struct StoreOperand {
    /// The store's address, as for --store
    #[arg(value_name = "URL", value_hint = ValueHint::Url, conflicts_with_all = ["store", "store_file"])]
    url: Option<OsString>,

    #[command(flatten)]
    options: StoreArgs,
}

impl From<StoreOperand> for StoreArgs {
    fn from(StoreOperand { url, options }: StoreOperand) -> Self {
        Self { store: url.or(options.store), ..options }
    }
}

#[derive(Clone, Args)]
pub(crate) struct StoreArgs {
    /// The store's address [default: TENURE_STORE, or this machine's file store]
    #[arg(long, value_name = "URL", value_hint = ValueHint::Url, conflicts_with = "store_file",
          long_help = STORE)]
    pub(crate) store: Option<OsString>,

    /// A file store in this folder
    #[arg(long, value_name = "PATH", value_hint = ValueHint::DirPath)]
    pub(crate) store_file: Option<PathBuf>,
}

/// The name by which `tenure run` starts its watchdog, which is no command for people.
pub(crate) const WATCHDOG: &str = "tenure-watchdog";

#[derive(Parser)]
#[command(name = WATCHDOG)]
pub(crate) struct Watchdog {
    /// The socket to the parent
    #[arg(long)]
    pub(crate) control: RawFd,

    /// A descriptor to keep open until the command is gone
    #[arg(long)]
    pub(crate) lock: Option<RawFd>,

    /// Stop what the command leaves behind, with a grace of this many microseconds
    #[arg(long)]
    pub(crate) stop_leftovers: Option<u64>,

    #[arg(last = true, required = true)]
    pub(crate) command: Vec<OsString>,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_sound() {
        super::Cli::command().debug_assert();
    }
}
