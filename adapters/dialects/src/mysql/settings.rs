//! Judges whether a server's settings are safe for locks.
//!
//! Send each [`Query`] that [`Settings::needs`], in the order of [`Query::ALL`], as plain text on
//! the connection that will take the locks. Pass each row to [`Settings::row`], and call
//! [`Settings::finish`] if the query succeeded. Skip a query that the server answers with an
//! error: what it would have shown becomes a warning. Then read [`Settings::concerns`].
//!
//! ```
//! use tenure_dialects::mysql::settings::{SettingsIssue, Query, Settings};
//! use tenure_dialects::sql::Cell;
//!
//! let mut settings = Settings::default();
//! settings.row(Query::Variables, &[Cell::Text(b"version"), Cell::Text(b"9.6.0")]);
//! settings.row(Query::Variables, &[Cell::Text(b"read_only"), Cell::Text(b"ON")]);
//! settings.finish(Query::Variables);
//! let refusal = settings.concerns().find(|issue| issue.is_unsafe());
//! assert_eq!(refusal, Some(SettingsIssue::ReadOnly));
//! ```

pub use super::settings_issue::SettingsIssue;
use crate::sql::Cell;

// The bits of `Settings::other_engines`.
const LEASE_TABLE: i64 = 1;
const COUNTER_TABLE: i64 = 1 << 1;
const FENCE_TABLE: i64 = 1 << 2;
const LEADER_TABLE: i64 = 1 << 3;

/// A query about the server's settings. It takes no parameters and changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Query {
    /// The version and the global variables, one row each.
    Variables,
    /// One row: the connection's ID, the `PROCESS` privilege and the engines of Tenure's tables.
    Connection,
    /// MariaDB's replication sources, including named ones.
    AllSources,
    /// The replication sources on MySQL 8.0.22 and later.
    Sources,
    /// The replication sources on older versions of MySQL.
    LegacySources,
    /// The server's connections. The rows contain other users' statements: do not log them.
    Processes,
}

impl Query {
    /// All queries, in the order to send them.
    pub const ALL: &[Self] = &[
        Self::Variables,
        Self::Connection,
        Self::AllSources,
        Self::Sources,
        Self::LegacySources,
        Self::Processes,
    ];

    /// Returns the SQL.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Variables => include_str!("settings_variables.sql"),
            Self::Connection => include_str!("settings_connection.sql"),
            Self::AllSources => "SHOW ALL SLAVES STATUS",
            Self::Sources => "SHOW REPLICA STATUS",
            Self::LegacySources => "SHOW SLAVE STATUS",
            // On MySQL, information_schema.PROCESSLIST fails with error 3854 while any visible
            // connection runs a statement that is not valid utf8mb3.
            Self::Processes => "SHOW PROCESSLIST",
        }
    }
}

/// What a server has revealed about itself. The default value has seen no reply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts about the server")]
pub struct Settings {
    /// The major and minor version.
    version: Option<(u32, u32)>,
    mariadb: bool,
    read_only: bool,
    /// Whether each commit flushes InnoDB's log to disk.
    flushes: Option<bool>,
    /// Whether a crash can leave half-written pages, because `innodb_doublewrite` is off.
    torn_pages: bool,
    binary_log: Option<bool>,
    syncs_log: bool,
    clustered: bool,
    /// The connection ID from the login. It differs from `connection` behind a proxy.
    handshake_id: Option<u32>,
    connection: Option<i64>,
    sees_processes: bool,
    /// One bit for each table that is not InnoDB.
    other_engines: i64,
    replica: Option<bool>,
    /// Whether any replica reads the binary log.
    log_readers: Option<bool>,
    get_lock: bool,
}

impl Settings {
    /// Returns whether `query` can add anything to the replies seen so far.
    #[must_use]
    pub fn needs(&self, query: Query) -> bool {
        match query {
            Query::Variables | Query::Connection => true,
            Query::AllSources => self.replica.is_none() && self.mariadb,
            Query::Sources | Query::LegacySources => self.replica.is_none() && !self.mariadb,
            Query::Processes => self.binary_log != Some(false) && self.sees_processes,
        }
    }

    /// Records one row of the reply to `query`. The first five columns are enough.
    pub fn row(&mut self, query: Query, cells: &[Cell<'_>]) {
        match (query, cells) {
            (Query::Variables, [Cell::Text(name), Cell::Text(value)]) => self.variable(name, value),
            (Query::Connection, [connection, sees_processes, other_engines]) => {
                self.connection = connection.integer();
                self.sees_processes = sees_processes.integer() == Some(1);
                self.other_engines = other_engines.integer().unwrap_or(0);
            }
            (Query::AllSources | Query::Sources | Query::LegacySources, _) => {
                self.replica = Some(true);
            }
            (Query::Processes, [_, _, _, _, Cell::Text(command), ..])
                if command.starts_with(b"Binlog Dump") =>
            {
                self.log_readers = Some(true);
            }
            (Query::Variables | Query::Connection | Query::Processes, _) => {}
        }
    }

    /// Records that `query` succeeded, and that all of its rows were passed to [`row`](Self::row).
    pub fn finish(&mut self, query: Query) {
        // A reply that was not needed proves nothing: it leaves out MariaDB's named sources, or
        // the connections of other users.
        let needed = self.needs(query);
        match query {
            Query::AllSources | Query::Sources | Query::LegacySources if needed => {
                self.replica = Some(false);
            }
            Query::Processes if needed => self.log_readers = self.log_readers.or(Some(false)),
            Query::Variables
            | Query::Connection
            | Query::AllSources
            | Query::Sources
            | Query::LegacySources
            | Query::Processes => {}
        }
    }

    /// Records the connection ID from the handshake (`mysql_thread_id` in the C client library).
    /// A proxy that shares server connections sends an ID of its own, which reveals it.
    pub const fn set_handshake_id(&mut self, id: u32) {
        self.handshake_id = Some(id);
    }

    /// Judges the server for [`GET_LOCK`](super::get_lock) instead of the lease table. A cluster
    /// or a proxy is then unsafe, and so is a missing [handshake ID](Self::set_handshake_id).
    pub const fn use_get_lock(&mut self) {
        self.get_lock = true;
    }

    /// Returns the major and minor version, if the server revealed them.
    #[must_use]
    pub const fn version(&self) -> Option<(u32, u32)> {
        self.version
    }

    /// Returns whether a committed token is known to survive a crash of the server or its host.
    #[must_use]
    pub fn is_durable(&self) -> bool {
        self.flushes == Some(true) && !self.has_unsynced_log() && !self.torn_pages
    }

    /// Returns whether another server may take over from this one, as far as can be seen.
    #[must_use]
    pub fn may_fail_over(&self) -> bool {
        let copied = self.binary_log != Some(false) && self.log_readers != Some(false);
        copied || self.clustered || self.replica.is_none()
    }

    /// Returns what is wrong with the server or unknown about it, the unsafe issues first.
    pub fn concerns(&self) -> impl Iterator<Item = SettingsIssue> + use<> {
        let older_than = |mariadb, mysql| {
            self.version.is_some_and(|version| version < if self.mariadb { mariadb } else { mysql })
        };
        let direct = self.handshake_id.zip(self.connection).map(|(a, b)| i64::from(a) == b);
        let hidden = self.version.is_none() || self.flushes.is_none() || self.connection.is_none();
        let logs = self.binary_log == Some(true);
        [
            (older_than((10, 3), (5, 7)), SettingsIssue::UnsupportedVersion),
            (self.replica == Some(true), SettingsIssue::Replica),
            (self.read_only, SettingsIssue::ReadOnly),
            (self.other_engines & LEASE_TABLE != 0, SettingsIssue::LeaseTableEngine),
            (self.other_engines & COUNTER_TABLE != 0, SettingsIssue::CounterTableEngine),
            (self.other_engines & FENCE_TABLE != 0, SettingsIssue::FenceTableEngine),
            (self.other_engines & LEADER_TABLE != 0, SettingsIssue::LeaderTableEngine),
            (self.get_lock && self.clustered, SettingsIssue::GetLockInCluster),
            (self.get_lock && direct != Some(true), SettingsIssue::GetLockBehindProxy),
            (hidden, SettingsIssue::SettingsHidden),
            (self.flushes == Some(false), SettingsIssue::LogNotFlushed),
            (self.has_unsynced_log(), SettingsIssue::BinaryLogNotSynced),
            (self.torn_pages, SettingsIssue::DoublewriteOff),
            (!self.get_lock && direct == Some(false), SettingsIssue::Proxy),
            (!self.get_lock && self.clustered, SettingsIssue::Cluster),
            (self.replica.is_none(), SettingsIssue::ReplicaStatusHidden),
            (logs && self.log_readers.is_none(), SettingsIssue::ReplicasHidden),
            (older_than((10, 11), (8, 4)), SettingsIssue::UnmaintainedVersion),
        ]
        .into_iter()
        .filter_map(|(applies, issue)| applies.then_some(issue))
    }

    fn has_unsynced_log(&self) -> bool {
        self.binary_log == Some(true) && !self.syncs_log
    }

    fn variable(&mut self, name: &[u8], value: &[u8]) {
        let is = |word: &[u8]| value.eq_ignore_ascii_case(word);
        let off = is(b"OFF") || is(b"0");
        match name {
            b"version" => {
                self.mariadb = value.windows(7).any(|word| word.eq_ignore_ascii_case(b"mariadb"));
                let mut parts = value.split(|byte| b".-".contains(byte)).map(number);
                self.version = Some((parts.next().unwrap_or(0), parts.next().unwrap_or(0)));
            }
            b"read_only" | b"innodb_read_only" if !off => self.read_only = true,
            b"innodb_flush_log_at_trx_commit" => self.flushes = Some(is(b"1")),
            b"innodb_doublewrite" => self.torn_pages = off || is(b"DETECT_ONLY"),
            b"log_bin" => self.binary_log = Some(!off),
            b"sync_binlog" => self.syncs_log = is(b"1"),
            b"wsrep_on" if !off => self.clustered = true,
            b"group_replication_group_name" if !value.is_empty() => self.clustered = true,
            _ => {}
        }
    }
}

fn number(digits: &[u8]) -> u32 {
    Cell::Text(digits).integer().and_then(|number| u32::try_from(number).ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    fn with(variables: &[(&str, &str)]) -> Settings {
        let mut settings = Settings::default();
        let usual = [("version", "9.6.0"), ("innodb_flush_log_at_trx_commit", "1")];
        for (name, value) in usual.iter().chain(&[("log_bin", "OFF")]).chain(variables) {
            let cells = [name, value].map(|text| Cell::Text(text.as_bytes()));
            settings.row(Query::Variables, &cells);
        }
        settings.row(Query::Connection, &[Cell::Text(b"7"), Cell::Text(b"0"), Cell::Null]);
        settings
    }

    fn concerns(settings: &Settings) -> Vec<SettingsIssue> {
        settings.concerns().collect()
    }

    #[test]
    fn a_server_that_reveals_nothing_gets_warnings_and_the_weakest_guarantees() {
        let settings = Settings::default();
        assert_eq!(
            concerns(&settings),
            [SettingsIssue::SettingsHidden, SettingsIssue::ReplicaStatusHidden]
        );
        assert!(!settings.concerns().any(SettingsIssue::is_unsafe));
        assert!(!settings.is_durable() && settings.may_fail_over());
    }

    #[test]
    fn an_incomplete_reply_does_not_rule_out_replication() {
        let mut settings =
            with(&[("version", "11.8.3-MariaDB"), ("log_bin", "ON"), ("sync_binlog", "1")]);
        settings.finish(Query::Sources);
        settings.finish(Query::Processes);
        assert_eq!(
            concerns(&settings),
            [SettingsIssue::ReplicaStatusHidden, SettingsIssue::ReplicasHidden]
        );
        settings.row(Query::AllSources, &[]);
        settings.finish(Query::AllSources);
        assert_eq!(settings.concerns().next(), Some(SettingsIssue::Replica));
    }

    #[test]
    fn get_lock_needs_a_matching_handshake_id() {
        let mut settings = with(&[]);
        settings.finish(Query::Sources);
        assert_eq!(concerns(&settings), []);
        settings.use_get_lock();
        assert_eq!(concerns(&settings), [SettingsIssue::GetLockBehindProxy]);
        settings.set_handshake_id(8);
        assert_eq!(concerns(&settings), [SettingsIssue::GetLockBehindProxy]);
        settings.set_handshake_id(7);
        assert_eq!(concerns(&settings), []);
    }

    proptest! {
        #[test]
        fn arbitrary_rows_never_prove_durability(
            cells in proptest::collection::vec(crate::sql::any_cell(), 0..7),
            version in any::<Vec<u8>>(),
        ) {
            let mut settings = Settings::default();
            settings.row(Query::Variables, &[Cell::Text(b"version"), Cell::Text(&version)]);
            for &query in Query::ALL {
                settings.row(query, &cells);
                settings.finish(query);
            }
            prop_assert!(!settings.is_durable());
            prop_assert!(settings.concerns().any(|issue| issue == SettingsIssue::SettingsHidden));
        }
    }
}
