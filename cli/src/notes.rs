//! The prose sections of the help, the man pages and the manual's reference.

/// A heading and its text, of at most 72 columns, for a man page.
pub(crate) type Section = (&'static str, &'static str);

/// Returns the sections about a command of `tenure`.
pub(crate) fn of(command: &str) -> &'static [Section] {
    match command {
        "run" => RUN,
        "acquire" | "extend" | "release" => TICKETS,
        "elect" => ELECT,
        "list" => LIST,
        "break" => BREAK,
        "period" => PERIOD,
        _ => &[],
    }
}

/// Formats the sections as the end of a help text.
pub(crate) fn text(sections: &[Section]) -> String {
    let indented = |text: &str| text.replace('\n', "\n  ").replace("\n  \n", "\n\n");
    let sections: Vec<String> = sections
        .iter()
        .map(|(heading, text)| format!("{heading}:\n  {}", indented(text)))
        .collect();
    sections.join("\n\n")
}

pub(crate) const RUN: &[Section] = &[
    (
        "Examples",
        "\
tenure run backup ./backup.sh
tenure run -n -E 0 sync -c 'rsync -a src/ dst/ && touch done'
tenure run --once-per 1d --at-most 2h --wait 3h nightly -- ./backup.sh
tenure run --schedule '0 3 1 * *' --tz Europe/London invoices -- ./bill
tenure run --shared orders -- ./report
tenure run --limit 4 exports -- ./export
tenure run --also account-7 account-3 -- ./transfer",
    ),
    (
        "The command's variables",
        "\
TENURE_NAME        the lock's name
TENURE_TOKEN       the fencing token, which is higher for each holder;
                   not set with --shared
TENURE_READ_TOKEN  a reader's token, with --shared or --limit
TENURE_SLOT        with --limit N, the permit's slot, from 0 to N - 1

For the locks of --also, the names end in _2, _3 and so on. Send the
token with every write, and have the resource reject a token lower than
one that it has seen. The store's address is not passed on, because it
may contain a password.

With --schedule or --once-per, TENURE_PERIOD_START and TENURE_PERIOD_END
are the bounds of the period, written as 2030-01-31T03:00:00Z.",
    ),
    (
        "Child processes",
        "\
As with flock(1), the lock is held until every process that the command
started has ended, unless you give --close. Locks are not re-entrant: a
nested run that needs the same lock fails at once.

On macOS, a process that leaves the command's process group is neither
waited for nor stopped.",
    ),
    (
        "Durations",
        "\
A number of seconds (30, 0.5), or with units: 500ms, 90s, 1m30s, 2h, 1d,
1w, PT30S, 00:01:30. 1M is refused, because it could mean a month.",
    ),
    (
        "Once per period",
        "\
A lock prevents overlapping runs, not repeated ones. With --schedule or
--once-per, a success is recorded in the store as \"done until the end of
the period\", and every machine skips runs that are scheduled before
then. If a run fails or its machine dies, a waiting machine runs the
command instead. A command that was told to stop, or got HUP, INT, QUIT
or TERM, is not recorded even if it exits 0. It can succeed twice only
if its record is not written before another machine gets the lock.

If the record is not the end of the skipped period, tenure warns, also
with -q. If it is more than two periods ahead, tenure fails. Check the
clocks first; then see `tenure period show` and `tenure period reset`.

--once-per counts from 1970-01-01T00:00:00Z, so days start at midnight
UTC and weeks on Thursday. For local time and months, use --schedule.

--at-least counts from the start of each run, including one that fails.
Make it shorter than cron's interval, or every second run is skipped.",
    ),
    (
        "Cron expressions",
        "\
Five fields as in crontab(5): minute, hour, day of month, month and day
of week, as in `30 6 * * mon-fri`. Or @hourly, @daily, @midnight,
@weekly, @monthly, @yearly or @annually. A period runs from one firing
to the next.

Sunday is 0 or 7. A day must match either day field if neither starts
with * or ?, and otherwise both. As in Kubernetes, ? means *, and 5/15
means every 15th value from 5. Seconds, years, L, W and # are refused.

When clocks change, fixed times that are skipped fire once, at the
change, and repeated ones fire only the first time. If the minute or
the hour starts with * or is N/STEP, the schedule follows the clock, as
in cron: a skipped time does not fire, and a repeated one fires twice.",
    ),
    (
        "Readers, limits and several locks",
        "\
An exclusive run that waits for readers keeps new ones out.
Runs with different limits may share a name; the highest limit applies.
Each slot has its own tokens. --shared applies to the locks of --also
too, and --limit only to NAME. If one lock is lost, the command stops.",
    ),
    (
        "If the lock is lost",
        "\
If the lock cannot be renewed, the command's process group gets TERM one
grace period before the lock expires. Just before it expires, every
process that the command started is killed. If the store reports that
the lock is gone, TERM comes at once, and KILL after the grace period.

A watchdog process does this, even if tenure is suspended. If tenure is
killed, the watchdog kills the command at once. If the watchdog is
killed, tenure kills the command and exits 71. Another user's processes
cannot be killed; a file store's lock is held until they end.

Session locks have no TTL: those of a file store, postgres+advisory,
mysql+getlock and sqlserver+applock. If tenure is suspended, the command
keeps running and the lock stays held, except that MySQL frees it after
30 s.",
    ),
    (
        "If the release fails",
        "\
tenure says so, and retries until the lease would end, for at most
--release-timeout. HUP, INT, QUIT or TERM ends this, and after an INT or
TERM during the command there is only one attempt. The exit code is the
command's in every case.",
    ),
    (
        "Signals",
        "\
HUP, INT, QUIT, TERM, USR1, USR2, WINCH, TSTP and CONT are passed on to
the command's process group. A suspended run does not renew its lock, so
its command is killed when the TTL ends. Ctrl-C on a terminal reaches the
command at once, and the calling script after the release, even if the
command handles it and exits. As process 1 of a container,
tenure also reaps orphaned processes.",
    ),
    (
        "Differences from flock(1)",
        "\
NAME is not a file, and descriptors cannot be locked, so there is no -u
and no -F. The exit code for a held lock is 75; `-E 1` gives flock's.",
    ),
    (
        "Exit status",
        "\
The command's own, or 128 + n if signal n ended it, or:
  0  the run was skipped because of --schedule, --once-per or --at-least
 64  invalid arguments, or the store does not support an option
 69  the store is unreachable or refused the request, or the record of
     a scheduled job is too far ahead
 70  the lock was lost, and the command was stopped
 71  the system refused something needed to supervise the command
 75  the lock is held (see -E)
124  the command was stopped because of --at-most
126  the command cannot be executed
127  the command was not found",
    ),
    ENVIRONMENT,
];

pub(crate) const ELECT: &[Section] = &[
    (
        "Examples",
        "\
tenure elect --store redis://redis.example --value $POD_IP:8080 \\
    scheduler -- ./scheduler
tenure leader --store redis://redis.example scheduler",
    ),
    (
        "The command's variables",
        "\
The command gets the election's name in TENURE_NAME and the fencing
token in TENURE_TOKEN. The token is higher for each new leader.
Send it with every write, and have the resource reject a token lower
than one that it has seen. The store's address is not passed on.",
    ),
    (
        "When the command ends",
        "\
Any process that it left behind gets TERM, and KILL after the grace
period. Then tenure resigns, so that another candidate takes over, and
exits with the command's code. Have a service manager restart it:
restartPolicy: Always for Kubernetes, or for systemd, under [Service]:

Restart=always
RestartSec=5
KillMode=mixed
SuccessExitStatus=143

Without RestartSec, systemd gives up after a few quick exits. Without
KillMode, the command gets TERM twice. 143 is the exit code after TERM.",
    ),
    (
        "If the leadership is lost",
        "\
The command is stopped as in tenure-run(1): TERM when the grace period
begins, and KILL before the lock expires. Then tenure campaigns again,
and restarts the command when it is elected.",
    ),
    (
        "Signals",
        "\
While the command runs, signals are passed on to it as in tenure-run(1).
To stop a leader, send TERM or INT: when the command has ended, tenure
resigns and exits. Any other candidate exits at once, also on HUP and
QUIT.",
    ),
    (
        "Exit status",
        "\
The command's own, or 128 + n if signal n ended it or the wait, or:
 64  invalid arguments, or the store does not support elections
 69  the store is unreachable at the start, or refused the request
 71  the system refused something needed to supervise the command
 75  the tenure that started this one holds the same name
126  the command cannot be executed
127  the command was not found",
    ),
    ENVIRONMENT,
];

pub(crate) const LIST: &[Section] = &[(
    "Columns",
    "\
NAME     the lock; NAME~slot~K is a slot of a --limit lock
MODE     exclusive, shared, permit, or waiting for the first in line
TOKEN    the holder's token, for `tenure break`
HOST     the holder's machine and process, if it has identified itself,
PID      as `tenure run` does
HELD     the time since it got the lock, by the two machines' clocks
EXPIRES  the time until the lock expires, unless it is renewed
LABEL    its --label, or else what the store knows about it

A permit also appears as a shared holder of its lock.",
)];

pub(crate) const BREAK: &[Section] = &[
    (
        "Examples",
        "\
tenure status nightly
tenure break nightly --token 41
tenure break exports --token 7 --slot 1",
    ),
    (
        "Risk",
        "\
This is an exception to the guarantee that holders never overlap. The
old holder notices only at its next renewal, and may keep working for
the rest of its TTL, which this command prints. Meanwhile only a fence
rejects its writes. If you can, stop the holder's process instead. The
lock of a dead holder expires by itself.

File stores, session locks and RedLock cannot compare the token and free
the lock in one step. They refuse, and say what to do instead.

A key that no lock client wrote is never deleted. A permit needs --slot,
except on etcd, ZooKeeper and Redis without a cluster: elsewhere each
slot counts its own tokens.",
    ),
    (
        "Exit status",
        "\
\x20 0  the grant was freed
 64  invalid arguments, or the store cannot break this lock
 69  the store is unreachable, or refused the request
 77  no holder has this token, and nothing was freed",
    ),
];

pub(crate) const TICKETS: &[Section] = &[
    (
        "Examples",
        "\
TENURE_TICKET=$(tenure acquire --ttl 1h deploy)
export TENURE_TICKET
tenure extend --ttl 30m
tenure release
unset TENURE_TICKET

tenure acquire --ttl 1h --no-wait deploy > ticket
tenure release < ticket",
    ),
    (
        "Tickets",
        "\
A ticket is a secret, so it is never an argument. It has no password,
and selects no store: name the same one in each command. Tickets work on
Redis (not RedLock), SQLite, and the lease tables of PostgreSQL, MySQL
and SQL Server.

Nothing stops the work when the lease ends, and two processes with one
ticket are two holders. Send the fencing token with every write;
`tenure extend --json` prints it.

If the store fails, extend and release retry for --release-timeout. An
acquire whose reply was lost tries for as long to release the lock.",
    ),
    (
        "Exit status",
        "\
\x20 0  the lock was acquired, extended or released
 64  invalid arguments, a store without tickets, or a ticket that is
     malformed or from another store
 69  the store is unreachable, or refused the request
 70  the lease has ended
 71  acquire could not print the ticket, and released the lock
 75  acquire found the lock held, and the wait is over (see -E)",
    ),
];

pub(crate) const PERIOD: &[Section] = &[
    (
        "A record that is too far ahead",
        "\
Check the clocks first: a machine whose clock is ahead writes such a
record again. Then reset the record to the start of the current period,
or to its end if the job has run in it:

tenure period show nightly
tenure period reset nightly --until 2030-01-31T00:00:00Z

Avoid a time within a period: --once-per would run that period, and
--schedule would skip it.",
    ),
    (
        "Repeating a finished period",
        "\
Reset the record to the start of the period, and run the job with its
usual options and with --due:

tenure period reset nightly --until 2030-01-31T00:00:00Z
tenure run --once-per 1d --due 2030-01-31T00:00:00Z nightly -- ./job

The periods after that one become due again too. If they have run, end
with a reset to the old time, which the first reset printed.",
    ),
    (
        "Exit status",
        "\
\x20 0  the record was shown, or reset
 64  invalid arguments, or the store keeps no records
 69  the store is unreachable, or refused the request
 70  the lock was lost; the record may have been reset
 75  the lock is held, and nothing was changed
 77  another client changed the record meanwhile, and its value stays",
    ),
];

const ENVIRONMENT: Section = (
    "Environment",
    "\
TENURE_STORE    the store, if there is neither --store nor --store-file
XDG_STATE_HOME  the default file store is tenure/locks in this folder,
                or in ~/.local/state

If the address has no password, it is read where the store's own client
reads it: PGPASSWORD, PGPASSFILE or ~/.pgpass; ~/.my.cnf or MYSQL_PWD;
SQLCMDPASSWORD; REDISCLI_AUTH; ETCDCTL_USER and ETCDCTL_PASSWORD;
AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN.",
);
