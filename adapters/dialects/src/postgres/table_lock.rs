//! Keeps statements from piling up behind a lock on a whole table, such as that of `VACUUM FULL`.
//!
//! A statement cannot limit that wait itself, because the server locks its tables before it runs any
//! part of it. A backend that waits does not notice a closed connection either. So each request that
//! times out would leave a backend behind, until the server has no connection left.
//!
//! A session that keeps its backend can set `lock_timeout`. Behind a pooler, that setting would
//! reach other clients. So a driver that has any doubt about a table sends nothing that uses it
//! until a [`Probe`] has passed.
//!
//! This module is for Tenure's own clients, and may change in any release.

use core::{fmt, time::Duration};

use super::lease::millis;

/// The SQLSTATE of a wait that has exceeded `lock_timeout`.
///
/// Only this error makes a probe fail. The statement itself explains any other, such as a missing
/// table.
pub const LOCKED: &str = "55P03";

/// How long a probe waits for a table that has given no cause for doubt, so that a short lock fails no try.
pub const FIRST_PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// How long any other probe waits. It is short, because it occupies a connection or a pooler's backend.
pub const PROBE_TIMEOUT: Duration = Duration::from_millis(100);

/// One of Tenure's tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Table(&'static str);

impl Table {
    /// The table of leases.
    pub const LEASE: Self = Self("tenure_v1_lease");

    /// The tables that statements lock before they run. The others are used only by functions, which
    /// run after their statement has set its timeout.
    pub const ALL: [Self; 4] =
        [Self::LEASE, Self("tenure_v1_fence"), Self("tenure_v1_leader"), Self("tenure_v1_holder")];

    /// Returns the table's name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.0
    }

    /// Returns whether the dialect's `statement` locks this table.
    #[must_use]
    pub fn is_used_by(self, statement: &str) -> bool {
        mentions(statement, self.0)
            || (self == Self::LEASE && mentions(statement, "tenure_v1_share"))
    }

    /// Returns the query that fails with [`LOCKED`] if the table stays locked for `timeout`.
    #[must_use]
    pub const fn probe(self, timeout: Duration) -> Probe {
        Probe { table: self, timeout }
    }

    /// Returns the message for a probe that has failed.
    #[must_use]
    pub const fn locked(self) -> Locked {
        Locked(self)
    }
}

/// A query without parameters or rows, which changes nothing. `Display` gives its text. Send it
/// outside a transaction, because its timeout and its locks last until that ends.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    table: Table,
    timeout: Duration,
}

/// Some locks, such as that of `CREATE INDEX`, block only writes. The read comes first, because it
/// also works for a role that may not write. `random()` keeps a proxy from caching the query.
impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let table = self.table.0;
        let millis = millis(self.timeout);
        write!(
            f,
            "DO $$ BEGIN SET LOCAL lock_timeout = {millis}; PERFORM random() FROM {table} LIMIT 0; \
             LOCK TABLE {table} IN ROW EXCLUSIVE MODE; END $$"
        )
    }
}

/// The message for a locked table. `Display` gives its text.
#[derive(Clone, Copy, Debug)]
pub struct Locked(Table);

impl fmt::Display for Locked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the table {} is locked by another session, as by VACUUM FULL or a migration: find that \
             session in pg_locks, and let it finish or end it",
            self.0.0
        )
    }
}

/// A name in quotes does not count, since looking it up in the catalog takes no lock.
fn mentions(statement: &str, name: &str) -> bool {
    let mut windows = statement.as_bytes().windows(name.len().saturating_add(1));
    windows.any(|window| matches!(window, [before, word @ ..] if *before != b'\'' && word == name.as_bytes()))
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::postgres::{lease, permit, settings};

    fn tables_of(statement: &str) -> Vec<&'static str> {
        Table::ALL
            .into_iter()
            .filter(|table| table.is_used_by(statement))
            .map(Table::name)
            .collect()
    }

    #[test]
    fn a_statement_uses_the_tables_that_it_locks() {
        for statement in lease::STATEMENTS.iter().chain(&permit::STATEMENTS) {
            assert_eq!(tables_of(statement), ["tenure_v1_lease"], "{statement}");
        }
        assert_eq!(tables_of("SELECT * FROM tenure_v1_share($1)"), ["tenure_v1_lease"]);
        assert_eq!(tables_of(include_str!("fence_raise.sql")), ["tenure_v1_fence"]);
        assert_eq!(tables_of(settings::QUERY), [""; 0]);
    }
}
