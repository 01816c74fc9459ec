//! Writes, erases and reads the holder records that long leases keep by default.
//!
//! These queries share a connection with renewals, so they wait for no lock. An ordinary statement
//! waits for a [locked table](super::table_lock) before any part of it runs. A `DO` block can take that
//! lock with `NOWAIT`, but has no parameters, and `pg_stat_statements` keeps an entry for each text of
//! it. So its values follow its semicolon, as digits in a comment, which it reads from
//! `current_query()`. A second statement would fail on a client that prepares every query.
//!
//! On the application's connection, a block may turn out to have run inside the application's
//! transaction. So it fails only if it has a transaction of its own, which a simple query can tell by
//! its start time.
//!
//! This module is for Tenure's own clients, and may change in any release.

use core::fmt;

use tenure_core::Token;

use super::routing::on_primary;
use crate::sql::Key;

/// Fails at once if [`READ`] would wait or fail. Its SQLSTATE is always that of a locked table, after
/// which clients keep their connection.
pub const BEFORE_READ: &str = "DO $$ BEGIN \
    LOCK tenure_v1_lease, tenure_v1_holder IN ACCESS SHARE MODE NOWAIT; \
    EXCEPTION WHEN OTHERS THEN \
    IF now() = statement_timestamp() THEN RAISE lock_not_available USING MESSAGE = SQLERRM; END IF; \
    END $$";

/// Returns the token and the record, as text, of each recorded holder of the lock whose hexadecimal
/// [`Key`] is `$1`.
pub const READ: &str = on_primary!(
    "SELECT holder.token::text, encode(info, 'escape') ",
    "FROM tenure_v1_lease AS lease JOIN tenure_v1_holder AS holder USING (key) ",
    "WHERE key = decode($1, 'hex') AND kind = 'lease' AND expires_at > clock_timestamp() ",
    "AND CASE nonce WHEN 'tenure:1:readers' THEN strpos(readers::text, ':' || holder.token || ':') > 0 ",
    "ELSE holder.token = lease.token END",
);

/// The new record of one grant, or the deletion of its record.
///
/// Either also deletes what the lock's earlier holders have left, as after a crash. An earlier grant
/// has ended unless it is in the lock's list of readers.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "the clients of the same release build it")]
pub struct Change<'a> {
    /// The lock.
    pub key: Key,
    /// The grant.
    pub token: Token,
    /// The new record. It is empty for a deletion.
    pub record: &'a [u8],
}

/// The query that makes some changes. `Display` gives its text.
///
/// It fails at once if a table is locked, so that the client can try again. After any other error it
/// only does nothing, so that a missing table or permission does not fill the server's log.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "the clients of the same release build it")]
pub struct Changes<'a> {
    /// There must be at least one.
    pub changes: &'a [Change<'a>],
    /// Whether no other code uses the connection. The commit then does not wait for the disk, because
    /// a lost record does no harm. An application's transaction must never get that setting.
    pub owns_connection: bool,
}

impl fmt::Display for Changes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DO $$ DECLARE k bytea; t bigint; i bytea; BEGIN ")?;
        if self.owns_connection {
            f.write_str("SET LOCAL synchronous_commit = off; ")?;
        }
        f.write_str(
            "LOCK tenure_v1_holder IN ROW EXCLUSIVE MODE NOWAIT; \
             LOCK tenure_v1_lease IN ACCESS SHARE MODE NOWAIT; \
             FOR k, t, i IN SELECT decode(split_part(c, ':', 1), 'hex'), split_part(c, ':', 2), \
             decode(split_part(c, ':', 3), 'hex') FROM unnest(string_to_array(\
             substring(current_query(), 'tenure_changes=([0-9a-f:,]+)'), ',')) AS c \
             LOOP DELETE FROM tenure_v1_holder WHERE ctid = ANY (ARRAY(\
             SELECT ctid FROM tenure_v1_holder AS holder WHERE key = k AND kind = 'lease' \
             AND (token = t OR token < t AND NOT EXISTS (SELECT FROM tenure_v1_lease WHERE key = k \
             AND nonce = 'tenure:1:readers' AND strpos(readers::text, ':' || holder.token || ':') > 0)) \
             FOR UPDATE SKIP LOCKED)); \
             INSERT INTO tenure_v1_holder (key, kind, token, info) SELECT k, 'lease', t, i \
             WHERE i <> '' ON CONFLICT DO NOTHING; END LOOP; \
             EXCEPTION WHEN lock_not_available THEN \
             IF now() = statement_timestamp() THEN RAISE; END IF; WHEN OTHERS THEN END $$; \
             /* tenure_changes=",
        )?;

        let mut separator = "";
        for Change { key, token, record } in self.changes {
            write!(f, "{separator}{key}:{}:", token.get())?;
            for byte in *record {
                write!(f, "{byte:02x}")?;
            }
            separator = ",";
        }
        f.write_str(" */")
    }
}
