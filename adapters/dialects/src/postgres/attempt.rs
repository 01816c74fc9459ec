//! The last attempt of a scheduled job: a row of `tenure_v1_holder` with the kind `attempt`. Not a
//! stable API.
//!
//! The write has the form that [`default_record`](super::default_record) explains. It waits only for
//! an uncommitted write of the same attempt, and then does nothing, so send those in order.

use core::fmt;

use tenure_core::Token;

use super::routing::on_primary;
use crate::sql::{Key, Statement};

/// What follows a lock's name in the key of an advisory lock's attempt. The tokens of the two kinds
/// of lock are not comparable, so each has its own row.
pub const ADVISORY_SUFFIX: &[u8] = b"~advisory";

/// Returns the statement that selects one text, if there is an attempt: its token, a space and its
/// record.
#[must_use]
pub fn read(key: Key) -> Statement<'static> {
    const TEXT: &str = on_primary!(
        "SELECT convert_to(token || ' ', 'UTF8') || info FROM tenure_v1_holder\n",
        "WHERE key = $1::bytea AND kind = 'attempt' AND random() >= 0 ORDER BY token DESC LIMIT 1",
    );
    Statement::new(TEXT, [key.into()])
}

/// The query that stores an attempt, unless the stored one has a higher token, or has the same one
/// and has ended. `Display` gives its text.
///
/// It fails at once if the table is locked. After any other error it only does nothing.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "the clients of the same release build it")]
pub struct Write<'a> {
    /// The job's lock.
    pub key: Key,
    /// The attempt's token.
    pub token: Token,
    /// The attempt's record.
    pub record: &'a [u8],
}

impl fmt::Display for Write<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "DO $$ DECLARE c text := substring(current_query(), 'tenure_attempt=([0-9a-f:]+)'); \
             k bytea := decode(split_part(c, ':', 1), 'hex'); t bigint := split_part(c, ':', 2); \
             BEGIN LOCK tenure_v1_holder IN ROW EXCLUSIVE MODE NOWAIT; \
             DELETE FROM tenure_v1_holder WHERE ctid = ANY (ARRAY(\
             SELECT ctid FROM tenure_v1_holder WHERE key = k AND kind = 'attempt' \
             AND (token < t OR token = t AND position('&ended=' IN info) = 0) \
             FOR UPDATE SKIP LOCKED)); \
             INSERT INTO tenure_v1_holder (key, kind, token, info) \
             SELECT k, 'attempt', t, decode(split_part(c, ':', 3), 'hex') WHERE NOT EXISTS (\
             SELECT FROM tenure_v1_holder WHERE key = k AND kind = 'attempt' AND token >= t) \
             ON CONFLICT DO NOTHING; \
             EXCEPTION WHEN lock_not_available THEN \
             IF now() = statement_timestamp() THEN RAISE; END IF; WHEN OTHERS THEN END $$; \
             /* tenure_attempt=",
        )?;

        write!(f, "{}:{}:", self.key, self.token.get())?;
        for byte in self.record {
            write!(f, "{byte:02x}")?;
        }
        f.write_str(" */")
    }
}
