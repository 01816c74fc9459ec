//! Holders' records on the application's own connection, which renewals need too.
//!
//! These queries change no setting, not even with `SET LOCAL`. One may turn out to have run inside
//! the application's transaction, which would keep that setting.
//!
//! An ordinary statement waits for a [locked table](super::table_lock) before any part of it runs.
//! A `DO` block can take that lock with `NOWAIT`, but has no parameters, so its values are written
//! as decimal or hexadecimal digits.
//!
//! This module is for Tenure's own clients, and may change in any release.

use core::fmt;

use tenure_core::Token;

use super::routing::on_primary;
use crate::sql::Key;

/// Fails at once if [`READ`] would have to wait for a table.
pub const BEFORE_READ: &str =
    "DO $$ BEGIN LOCK tenure_v1_lease, tenure_v1_holder IN ACCESS SHARE MODE NOWAIT; END $$";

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
#[derive(Clone, Copy, Debug)]
pub struct Change<'a> {
    /// The lock.
    pub key: Key,
    /// The grant.
    pub token: Token,
    /// Whether the grant is a reader's. Any other shows that all earlier grants have ended, so
    /// their records are deleted too.
    pub is_shared: bool,
    /// The new record, if there is one.
    pub record: Option<&'a [u8]>,
}

/// The query that makes some changes. `Display` gives its text.
///
/// It fails at once if the table is locked, and does nothing if that is missing or forbidden.
#[derive(Clone, Copy, Debug)]
pub struct Changes<'a>(pub &'a [Change<'a>]);

impl fmt::Display for Changes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "DO $$ DECLARE k bytea; t bigint; \
             BEGIN LOCK tenure_v1_holder IN ROW EXCLUSIVE MODE NOWAIT; ",
        )?;
        for change in self.0 {
            change.write(f)?;
        }
        f.write_str("EXCEPTION WHEN undefined_table OR insufficient_privilege THEN END $$")
    }
}

impl Change<'_> {
    fn write(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = self.key;
        let token = self.token.get();
        let comparison = if self.is_shared { "=" } else { "<=" };
        write!(
            f,
            "k = decode('{key}', 'hex'); t = {token}; \
             DELETE FROM tenure_v1_holder WHERE ctid = ANY (ARRAY(SELECT ctid FROM tenure_v1_holder \
             WHERE key = k AND kind = 'lease' AND token {comparison} t FOR UPDATE SKIP LOCKED)); "
        )?;

        let Some(record) = self.record else { return Ok(()) };
        f.write_str(
            "INSERT INTO tenure_v1_holder (key, kind, token, info) SELECT k, 'lease', t, decode('",
        )?;
        for byte in record {
            write!(f, "{byte:02x}")?;
        }
        f.write_str("', 'hex') ON CONFLICT DO NOTHING; ")
    }
}
