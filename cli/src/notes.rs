//! What the help and the man page say besides the options.

/// A heading and its text, of at most 72 columns, for a man page.
pub(crate) type Section = (&'static str, &'static str);

/// The sections as the end of a help text.
pub(crate) fn text(sections: &[Section]) -> String {
    let indented = |text: &str| text.replace('\n', "\n  ").replace("\n  \n", "\n\n");
    let sections: Vec<String> = sections
        .iter()
        .map(|(heading, text)| format!("{heading}:\n  {}", indented(text)))
        .collect();
    sections.join("\n\n")
}

/// Of `tenure run`.
pub(crate) const RUN: [Section; 7] = [
    (
        "The command",
        "\
It finds the lock's name in TENURE_NAME and the fencing token in
TENURE_TOKEN, a number that is higher for every holder than for the one
before. Pass the token along with every write, and let the resource
refuse a lower one than it has seen. Standard input and outputs are the
command's own, and so is the terminal. The store's address is not passed
on, since it may hold a password: a tenure in the command is to name it.

As with flock(1), the lock is kept as long as anything that the command
has started still runs, in the background or not. tenure ends after the
last of it, with the command's exit code.",
    ),
    (
        "Once a night",
        "\
The lock keeps two from running at once. Whoever comes after the end
runs the command again: a machine whose clock is late, for example, if
cron starts a short job on several. Let the job note what it has done,
and look there first, or have it outlast what the clocks differ by:

tenure run --no-wait --store redis://redis.example nightly -- \\
    sh -c './backup.sh; code=$?; sleep 60; exit $code'",
    ),
    (
        "When the lease cannot be kept",
        "\
The command's process group gets TERM when the grace begins. A quarter
of the grace before the deadline, but at most 200 ms, everything that
the command has started is killed. If the store says that the lease is
gone, TERM comes at once, and the end after the grace.

A watchdog process does this, even if tenure itself is stopped; if
tenure is killed, the watchdog kills the command at once. If the
watchdog is killed, tenure kills the command and exits 71. What runs as
another user cannot be killed; the lock of a file store is kept until it
ends.

A lock that rests on a session has no deadline: that of a file store, of
postgres+advisory, mysql+getlock and sqlserver+applock. So if tenure is
stopped, the command runs on. The lock is kept meanwhile, but not by
mysql+getlock: there somebody else can have it after 30 s.",
    ),
    (
        "Signals",
        "\
HUP, INT, QUIT, TERM, USR1, USR2, WINCH, TSTP and CONT are passed on to
the command's process group. A run that is suspended does not renew its
lease, so its command is killed when the term ends, if the lock has one.",
    ),
    (
        "Exit status",
        "\
The command's own, or 128 + n if signal n ended it, or
 64  the command line makes no sense
 69  the store cannot be reached, or refuses
 70  the lease was lost, and the command stopped
 71  the system refuses what is needed to stop the command in time
 75  somebody else has the lock (see -E)
126  the command cannot be executed
127  the command was not found",
    ),
    ENVIRONMENT,
    (
        "Examples",
        "\
tenure run nightly-backup -- ./backup.sh
tenure run --no-wait --store redis://cache.example deploy -- make",
    ),
];

/// Of `tenure elect`.
pub(crate) const ELECT: [Section; 7] = [
    (
        "The command",
        "\
It runs on whoever leads, and finds the election's name in TENURE_NAME
and the fencing token in TENURE_TOKEN: the number of the time in office,
which is higher than any before. Pass the token along with every write,
and let the resource refuse a lower one than it has seen. The store's
address is not passed on, as tenure-run(1) says.",
    ),
    (
        "When the command ends",
        "\
Any process that it left behind gets TERM, and KILL after the grace.
Then the candidate resigns, so that another takes over, and tenure exits
with the command's code. Let a service manager start it again, and it is
a candidate again: restartPolicy: Always for Kubernetes, and for
systemd, under [Service]:

Restart=always
RestartSec=5
KillMode=mixed
SuccessExitStatus=143

Without the second, systemd gives up after a few quick ends; without the
third, the command gets TERM twice; and 143 is how it ends by TERM.",
    ),
    (
        "When the office is lost",
        "\
The command is stopped as tenure-run(1) says: TERM when the grace
begins, KILL by the deadline. Then tenure is a candidate again, and
starts the command anew when it is elected.",
    ),
    (
        "Signals",
        "\
While the command runs, signals are passed on to it as in tenure-run(1).
To end a leader, send it TERM or INT: when the command has ended, the
candidate resigns and tenure exits. A candidate that does not lead ends
at once, at HUP and QUIT, too.",
    ),
    (
        "Exit status",
        "\
The command's own, or 128 + n if signal n ended it or the waiting, or
 64  the command line makes no sense, or the store holds no elections
 69  the store cannot be reached at the start, or refuses
 71  the system refuses what is needed to stop the command in time
126  the command cannot be executed
127  the command was not found",
    ),
    ENVIRONMENT,
    (
        "Examples",
        "\
tenure elect --store redis://redis.example --value $POD_IP:8080 \\
    scheduler -- ./scheduler
tenure leader --store redis://redis.example scheduler",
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
