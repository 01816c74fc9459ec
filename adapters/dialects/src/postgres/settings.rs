//! Decides whether a server's settings are safe for locks.
//!
//! Send [`QUERY`], pass its row to [`Settings::read`], and refuse the server if any of
//! [`Settings::concerns`] [is unsafe](SettingsIssue::is_unsafe). Report the others as warnings.
//!
//! ```
//! use tenure_dialects::postgres::settings::{SettingsIssue, Settings};
//! use tenure_dialects::sql::Cell;
//!
//! let texts = "f,180001,f,t,on,f,0,read committed,f,f,1,t,f,f".split(',');
//! let mut row: Vec<_> = texts.map(|text| Cell::Text(text.as_bytes())).collect();
//! row.extend([Cell::Null, Cell::Null]);
//!
//! let settings = Settings::read(&row);
//! assert!(settings.pinned(true).concerns().eq([SettingsIssue::FsyncOff]));
//! assert!(settings.advisory(true).concerns().any(SettingsIssue::is_unsafe));
//! ```

use crate::compact::compact;
use crate::sql::Cell;

/// Returns one row for [`Settings::read`]. It has no parameters and needs no privileges.
pub const QUERY: &str = compact!(include_str!("settings.sql"));

/// The positions of two columns of [`QUERY`], one for each of Supabase's roles `anon` and
/// `authenticated`. Each is null unless that role can change Tenure's tables.
const ANON_REMEDY: usize = 14;
const AUTHENTICATED_REMEDY: usize = 15;

/// The settings of a server, and how the client is going to use it.
///
/// The default describes the lease table, on a connection that is not known to be
/// [pinned](Self::pinned), of a server that has revealed nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    server: Option<Server>,
    advisory: bool,
    pinned: bool,
    sees_notices: bool,
}

/// The facts in the row of [`QUERY`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Server {
    standby: bool,
    major: i64,
    fsync: bool,
    full_page_writes: bool,
    /// Whether `synchronous_commit` is off.
    commit_off: bool,
    commit_skips_standby: bool,
    synchronous_standbys: bool,
    standbys: bool,
    read_committed: bool,
    unlogged: bool,
    /// Whether `tenure_v1_intact` is a logged table. It must be unlogged to reveal a crash.
    intact_logged: bool,
    /// How many token sequences the database has.
    counters: i64,
    own_counter: bool,
    waits_for_absent_standby: bool,
    replicates_statements: bool,
    anon_can_write: bool,
    authenticated_can_write: bool,
}

impl Settings {
    /// Reads the row of [`QUERY`]. Cells may be typed or text. Any other row results in
    /// [`SettingsIssue::Unknown`].
    #[must_use]
    pub fn read(row: &[Cell<'_>]) -> Self {
        Self { server: Server::read(row), ..Self::default() }
    }

    /// Sets whether the client takes advisory locks instead of using the lease table.
    #[must_use]
    pub const fn advisory(self, advisory: bool) -> Self {
        Self { advisory, ..self }
    }

    /// Sets whether the connection is proven to keep one backend to itself.
    ///
    /// It is proven if `pg_backend_pid()` equals the process ID that the server announced at login
    /// (`PQbackendPID` in libpq), because a pooler announces an ID of its own. Behind a pooler it
    /// is proven if the connection receives a notification while it is idle. Getting the same
    /// backend several times in a row proves nothing.
    #[must_use]
    pub const fn pinned(self, pinned: bool) -> Self {
        Self { pinned, ..self }
    }

    /// Sets whether the client receives the server's notices, and passes them to
    /// [`replication::notice`](super::replication::notice). It matters only if the server
    /// [has synchronous standbys](Self::has_synchronous_standbys).
    #[must_use]
    pub const fn sees_notices(self, sees_notices: bool) -> Self {
        Self { sees_notices, ..self }
    }

    /// Returns everything that is wrong with these settings, the unsafe issues first.
    pub fn concerns(&self) -> impl Iterator<Item = SettingsIssue> + use<> {
        let Self { server, advisory, pinned, sees_notices } = *self;
        let is = |test: fn(Server) -> bool| server.is_some_and(test);
        [
            (is(|s| s.standby), SettingsIssue::Standby),
            (is(|s| s.major < 12), SettingsIssue::TooOld),
            (is(|s| s.replicates_statements), SettingsIssue::ReplicatedStatements),
            (advisory && !pinned, SettingsIssue::NotPinned),
            (advisory && is(|s| s.counters > 1), SettingsIssue::SeveralCounters),
            (advisory && is(|s| s.counters > 0 && !s.own_counter), SettingsIssue::CounterElsewhere),
            (server.is_none(), SettingsIssue::Unknown),
            (
                server.is_some_and(|s| s.waits_for_absent_standby && self.flushes(s)),
                SettingsIssue::SynchronousStandbyAway,
            ),
            (is(|s| s.anon_can_write), SettingsIssue::WritableByAnon),
            (is(|s| s.authenticated_can_write), SettingsIssue::WritableByAuthenticated),
            (is(|s| !s.fsync), SettingsIssue::FsyncOff),
            (is(|s| !s.full_page_writes), SettingsIssue::FullPageWritesOff),
            (is(|s| s.unlogged), SettingsIssue::UnloggedTable),
            (is(|s| s.intact_logged), SettingsIssue::CrashMarkerLogged),
            (!pinned && is(|s| s.commit_off), SettingsIssue::AsynchronousCommit),
            (!pinned && is(|s| !s.read_committed), SettingsIssue::StrictIsolation),
            (!pinned && !advisory, SettingsIssue::Pooled),
            (!advisory && is(|s| s.synchronous_standbys), SettingsIssue::SynchronousStandbys),
            (!sees_notices && is(|s| s.synchronous_standbys), SettingsIssue::NoticesUnseen),
            (is(|s| s.major >= 12 && s.major < 14), SettingsIssue::Unmaintained),
        ]
        .into_iter()
        .filter_map(|(applies, issue)| applies.then_some(issue))
    }

    /// Returns the server's major version, such as 18.
    #[must_use]
    pub fn major_version(&self) -> Option<i64> {
        self.server.map(|server| server.major)
    }

    /// Returns whether tokens keep rising after a crash. On a pinned connection this assumes that
    /// the client turns `synchronous_commit` on if it is off.
    #[must_use]
    pub fn is_durable(&self) -> bool {
        self.server.is_some_and(|s| {
            s.fsync && s.full_page_writes && !s.unlogged && !s.intact_logged && self.flushes(s)
        })
    }

    /// Returns whether a standby may take over.
    #[must_use]
    pub fn has_standbys(&self) -> bool {
        self.server.is_none_or(|s| s.standbys || s.synchronous_standbys)
    }

    /// Returns whether commits may wait for a standby.
    #[must_use]
    pub fn has_synchronous_standbys(&self) -> bool {
        self.server.is_some_and(|s| s.synchronous_standbys)
    }

    /// Returns whether a held lock survives the promotion of a synchronous standby.
    #[must_use]
    pub fn survives_failover(&self) -> bool {
        self.server.is_some_and(|s| {
            let waits = s.synchronous_standbys && !s.commit_skips_standby && self.flushes(s);
            waits && self.sees_notices && !self.advisory
        })
    }

    const fn flushes(&self, server: Server) -> bool {
        self.pinned || !server.commit_off
    }
}

impl Server {
    fn read(row: &[Cell<'_>]) -> Option<Self> {
        let mut cells = row.iter().copied();
        let mut next = || cells.next();
        let flag = |cell: Option<Cell<'_>>| Some(cell?.integer()? != 0);
        let has_text = |column: usize| Some(row.get(column)?.text().is_some());

        let standby = flag(next())?;
        // `server_version_num` is the major version times 10,000, plus the minor version.
        let major = next()?.integer()? / 10_000;
        let fsync = flag(next())?;
        let full_page_writes = flag(next())?;
        let commit = next()?.text()?;
        Some(Self {
            standby,
            major,
            fsync,
            full_page_writes,
            commit_off: commit == b"off",
            commit_skips_standby: commit == b"local" || commit == b"remote_write",
            synchronous_standbys: flag(next())?,
            standbys: flag(next())?,
            read_committed: next()?.text()? == b"read committed",
            unlogged: flag(next())?,
            intact_logged: flag(next())?,
            counters: next()?.integer()?,
            own_counter: flag(next())?,
            waits_for_absent_standby: flag(next())? && commit != b"local",
            replicates_statements: flag(next())?,
            anon_can_write: has_text(ANON_REMEDY)?,
            authenticated_can_write: has_text(AUTHENTICATED_REMEDY)?,
        })
    }
}

/// A problem with a server's settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SettingsIssue {
    /// The server is a standby.
    Standby,
    /// The server is older than PostgreSQL 12.
    TooOld,
    /// Advisory locks are used on a connection that may share its backend.
    NotPinned,
    /// Advisory locks are used in a database with a token counter in more than one schema.
    SeveralCounters,
    /// Advisory locks are used with a schema that does not contain the database's token counter.
    CounterElsewhere,
    /// The server did not reveal its settings.
    Unknown,
    /// `fsync` is off.
    FsyncOff,
    /// `full_page_writes` is off.
    FullPageWritesOff,
    /// A table that stores tokens is unlogged or temporary.
    UnloggedTable,
    /// `tenure_v1_intact` is logged, so a crash does not empty it.
    CrashMarkerLogged,
    /// `synchronous_commit` is off, in a session that belongs to a pooler or to the application.
    AsynchronousCommit,
    /// The default isolation level is strict, in a session that belongs to a pooler or to the application.
    StrictIsolation,
    /// The lease table is used on a connection that may share its backend.
    Pooled,
    /// Leases survive a failover only under conditions that the client cannot check.
    SynchronousStandbys,
    /// The server is older than PostgreSQL 14.
    Unmaintained,
    /// The server has synchronous standbys, and the client would miss an
    /// [unreplicated commit](super::replication).
    NoticesUnseen,
    /// Fewer synchronous standbys are connected than a commit waits for.
    SynchronousStandbyAway,
    /// Pgpool-II runs each statement on several servers.
    ReplicatedStatements,
    /// The role `anon`, which is Supabase's for visitors, can change a table or the sequence.
    WritableByAnon,
    /// The role `authenticated`, which is Supabase's for signed-in users, can do so.
    WritableByAuthenticated,
}

impl SettingsIssue {
    /// Returns whether the server must be refused. Other issues are warnings.
    #[must_use]
    pub const fn is_unsafe(self) -> bool {
        matches!(
            self,
            Self::Standby
                | Self::TooOld
                | Self::ReplicatedStatements
                | Self::NotPinned
                | Self::SeveralCounters
                | Self::CounterElsewhere
        )
    }

    /// Returns the SQL statement that removes this issue, if the `row` of [`QUERY`] has one. Show
    /// it after the [text](Self::text).
    #[must_use]
    pub fn statement<'a>(self, row: &[Cell<'a>]) -> Option<&'a str> {
        let columns = [
            (Self::WritableByAnon, ANON_REMEDY),
            (Self::WritableByAuthenticated, AUTHENTICATED_REMEDY),
        ];
        let (_, column) = columns.into_iter().find(|(issue, _)| *issue == self)?;
        let statement = core::str::from_utf8(row.get(column)?.text()?).ok()?;
        // It quotes the schema's name, which may contain anything.
        let is_printable = !statement.is_empty() && !statement.contains(char::is_control);
        is_printable.then_some(statement)
    }

    /// Returns the problem and its remedy.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Standby => {
                "this server is a standby and takes no locks: connect to its primary, for example \
                 with every host in the address"
            }
            Self::TooOld => "PostgreSQL 12 or later is needed",
            Self::ReplicatedStatements => {
                "Pgpool-II's modes native_replication and snapshot_isolation run each statement on \
                 several servers, whose holders and tokens can differ: use streaming_replication, \
                 or keep the locks on another server"
            }
            Self::NotPinned => {
                "a pooler may run each transaction of this connection in another session \
                 (PgBouncer's pool_mode transaction or statement), so an advisory lock could be \
                 granted twice or never released: connect to the server itself, use \
                 pool_mode=session, or use the lease table (postgres://)"
            }
            Self::SeveralCounters => {
                "advisory locks belong to the whole database, but more than one schema has a token \
                 counter (the sequence tenure_v1_token), so tokens could repeat or go back: keep \
                 one, raise it above the others with setval, and run DROP SEQUENCE on the others; \
                 or use the lease table (postgres://)"
            }
            Self::CounterElsewhere => {
                "advisory locks belong to the whole database, and its token counter (the sequence \
                 tenure_v1_token) is in another schema: select that schema with \
                 ?options=-c%20search_path%3DSCHEMA and grant USAGE on it, or use the lease table \
                 (postgres://)"
            }
            Self::Unknown => {
                "the server did not reveal its settings: check that it is a primary with fsync and \
                 full_page_writes on, and that only one schema has the sequence tenure_v1_token"
            }
            Self::FsyncOff => {
                "fsync is off: a crash of the host may lose grants and their tokens; set it to on, \
                 unless the service makes commits durable in another way, as Neon does"
            }
            Self::FullPageWritesOff => {
                "full_page_writes is off: a crash of the host may tear a table of Tenure, and \
                 tokens go back; set it to on"
            }
            Self::UnloggedTable => {
                "a table of Tenure is unlogged or temporary, so that a crash empties it, and \
                 tokens start again: ALTER TABLE ... SET LOGGED"
            }
            Self::CrashMarkerLogged => {
                "tenure_v1_intact is logged, so that a crash goes unnoticed, and tokens of \
                 advisory locks and transactions may repeat: ALTER TABLE tenure_v1_intact SET \
                 UNLOGGED"
            }
            Self::AsynchronousCommit => {
                "synchronous_commit is off, and Tenure cannot change it in a session that it shares: \
                 a crash may lose the last grants and their tokens; set it to on for this user or \
                 database"
            }
            Self::StrictIsolation => {
                "default_transaction_isolation is not read committed, and Tenure cannot change it in \
                 a session that it shares: concurrent requests for one lease sometimes fail \
                 (40001); set it to read committed for this user or database"
            }
            Self::Pooled => {
                "a pooler hands out another session for each transaction: statements are not \
                 prepared, and no wake-up arrives, so waiters poll; connect to the server itself"
            }
            Self::SynchronousStandbys => {
                "a failover keeps what was granted only if it promotes a synchronous standby, and \
                 a lease only if that one's clock is right: keep all clocks in step"
            }
            Self::SynchronousStandbyAway => {
                "a synchronous standby is away, so commits wait and no lease can be granted or \
                 renewed: start it, or change synchronous_standby_names"
            }
            Self::WritableByAnon => {
                "the role anon, as which Supabase's HTTP API serves visitors, can change Tenure's \
                 tables, and so free locks or reset tokens and fences: do not let it own them or \
                 inherit rights on them, and take away its grants"
            }
            Self::WritableByAuthenticated => {
                "the role authenticated, as which Supabase's HTTP API serves signed-in users, can \
                 change Tenure's tables, and so free locks or reset tokens and fences: do not let \
                 it own them or inherit rights on them, and take away the grants that it does not \
                 need (its own fenced writes need tenure_v1_fence)"
            }
            Self::Unmaintained => "versions before 14 are no longer maintained: upgrade",
            Self::NoticesUnseen => {
                "the server's notices do not reach Tenure, so a commit whose wait for the \
                 synchronous standby is cancelled counts as replicated, and a failover may lose a \
                 lease or repeat a token: use a client and pooler that pass notices on"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    /// The row of a good server, except for the given columns.
    fn row(changes: &[(usize, &'static str)]) -> Vec<Cell<'static>> {
        let good = "f,180001,t,t,on,f,0,read committed,f,f,1,t,f,f".split(',');
        let mut row: Vec<_> = good.map(|text| Cell::Text(text.as_bytes())).collect();
        row.extend([Cell::Null, Cell::Null]);
        for &(column, text) in changes {
            row[column] = Cell::Text(text.as_bytes());
        }
        row
    }

    fn server(changes: &[(usize, &'static str)]) -> Settings {
        Settings::read(&row(changes)).pinned(true).sees_notices(true)
    }

    fn concerns(settings: Settings) -> Vec<(SettingsIssue, bool)> {
        settings.concerns().map(|issue| (issue, issue.is_unsafe())).collect()
    }

    #[test]
    fn each_bad_setting_is_reported() {
        assert_eq!(concerns(server(&[])), []);
        for (change, issue, refused) in [
            ((0, "t"), SettingsIssue::Standby, true),
            ((1, "110022"), SettingsIssue::TooOld, true),
            ((1, "130014"), SettingsIssue::Unmaintained, false),
            ((2, "f"), SettingsIssue::FsyncOff, false),
            ((3, "f"), SettingsIssue::FullPageWritesOff, false),
            ((5, "t"), SettingsIssue::SynchronousStandbys, false),
            ((8, "t"), SettingsIssue::UnloggedTable, false),
            ((9, "t"), SettingsIssue::CrashMarkerLogged, false),
            ((2, "maybe"), SettingsIssue::Unknown, false),
        ] {
            assert_eq!(concerns(server(&[change])), [(issue, refused)]);
        }
    }

    #[test]
    fn advisory_locks_need_a_pinned_connection_and_one_counter() {
        assert_eq!(concerns(server(&[]).advisory(true)), []);
        for (settings, issue) in [
            (server(&[]).pinned(false), SettingsIssue::NotPinned),
            (server(&[(10, "2")]), SettingsIssue::SeveralCounters),
            (server(&[(11, "f")]), SettingsIssue::CounterElsewhere),
        ] {
            assert_eq!(concerns(settings.advisory(true)), [(issue, true)]);
            assert!(!settings.concerns().any(SettingsIssue::is_unsafe), "the lease table is safe");
        }
    }

    #[test]
    fn a_lease_survives_a_failover_only_if_notices_arrive() {
        let replicated = server(&[(5, "t")]);
        assert!(replicated.survives_failover());
        let without_notices = replicated.sees_notices(false);
        assert!(!without_notices.survives_failover());
        assert!(
            without_notices
                .concerns()
                .eq([SettingsIssue::SynchronousStandbys, SettingsIssue::NoticesUnseen])
        );
        assert!(without_notices.advisory(true).concerns().eq([SettingsIssue::NoticesUnseen]));
        assert_eq!(concerns(server(&[]).sees_notices(false)), []);
    }

    #[test]
    fn session_defaults_matter_only_behind_a_pooler() {
        let weak = server(&[(4, "off"), (7, "serializable")]);
        assert_eq!(concerns(weak), []);
        let pooled = [
            SettingsIssue::AsynchronousCommit,
            SettingsIssue::StrictIsolation,
            SettingsIssue::Pooled,
        ];
        assert!(weak.pinned(false).concerns().eq(pooled));
    }

    /// They also apply to a connection of the application, which may be direct.
    #[test]
    fn the_warnings_about_session_defaults_blame_no_pooler() {
        for issue in [SettingsIssue::AsynchronousCommit, SettingsIssue::StrictIsolation] {
            assert!(!issue.text().contains("pooler"), "{}", issue.text());
        }
    }

    #[test]
    fn a_role_that_can_write_is_a_warning_with_its_statement_if_that_is_printable() {
        for (column, issue) in [
            (ANON_REMEDY, SettingsIssue::WritableByAnon),
            (AUTHENTICATED_REMEDY, SettingsIssue::WritableByAuthenticated),
        ] {
            for (remedy, shown) in [("REVOKE", Some("REVOKE")), ("", None), ("a\nb", None)] {
                let row = row(&[(column, remedy)]);
                assert_eq!(concerns(Settings::read(&row).pinned(true)), [(issue, false)]);
                assert_eq!(issue.statement(&row), shown);
            }
        }
    }

    #[test]
    fn every_column_is_required() {
        let good = row(&[]);
        for length in 0..good.len() {
            assert_eq!(Settings::read(&good[..length]), Settings::default(), "{length} columns");
        }
    }

    proptest! {
        #[test]
        fn a_short_row_is_unknown(cells in proptest::collection::vec(crate::sql::any_cell(), 0..16)) {
            prop_assert_eq!(Settings::read(&cells), Settings::default());
            prop_assert!(!Settings::read(&cells).is_durable());
        }
    }
}
