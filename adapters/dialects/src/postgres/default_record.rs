//! Writes and erases the holder records that long leases keep by default.
//!
//! These queries share a connection with renewals, so they wait for no lock and for no disk. A plain
//! statement locks its tables before it can set a timeout, so each is a `DO` block. That takes no
//! parameters, and its text therefore has only numbers and hexadecimal digits from outside.
//!
//! Send them outside a transaction, because their settings last until that ends. A missing table or
//! permission is no error, so that it does not fill the server's log.
//!
//! This module is for Tenure's own clients, and may change in any release.

use core::fmt;

use tenure_core::Token;

use crate::sql::Key;

const BEGIN: &str = "DO $$ BEGIN SET LOCAL lock_timeout = 1; SET LOCAL synchronous_commit = off;";
const UNLESS_UNAVAILABLE: &str =
    "EXCEPTION WHEN undefined_table OR undefined_column OR insufficient_privilege THEN NULL;";

/// The grant that a record belongs to.
pub type Grant = (Key, Token);

/// Returns the query that records each of `grants` that has no record, with the text at the same
/// position of `texts`. It also deletes what the locks' earlier holders have left, as after a crash.
/// There must be at least one grant.
#[must_use]
pub fn write<'a, T: AsRef<[u8]>>(grants: &'a [Grant], texts: &'a [T]) -> impl fmt::Display {
    Write { grants, texts }
}

/// Returns the query that deletes the records of `grants`, which must not be empty.
#[must_use]
pub fn erase(grants: &[Grant]) -> impl fmt::Display {
    Erase(grants)
}

struct Write<'a, T> {
    grants: &'a [Grant],
    texts: &'a [T],
}

impl<T: AsRef<[u8]>> fmt::Display for Write<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{BEGIN} BEGIN INSERT INTO tenure_v1_holder (key, kind, token, info) VALUES ")?;
        for (position, ((lock, token), text)) in self.grants.iter().zip(self.texts).enumerate() {
            write!(f, "{}(decode('{lock}', 'hex'), 'lease', {token}, decode('", comma(position))?;
            for byte in text.as_ref() {
                write!(f, "{byte:02x}")?;
            }
            f.write_str("', 'hex'))")?;
        }
        write!(f, " ON CONFLICT DO NOTHING; {UNLESS_UNAVAILABLE} END; ")?;

        // An earlier grant has ended unless it is in the lock's reader list.
        write!(
            f,
            "BEGIN DELETE FROM tenure_v1_holder AS holder USING (VALUES {}) AS later (key, token) \
             WHERE holder.key = later.key AND kind = 'lease' AND holder.token < later.token \
             AND NOT EXISTS (SELECT FROM tenure_v1_lease AS lease WHERE lease.key = holder.key \
             AND nonce = 'tenure:1:readers' AND strpos(readers, ':' || holder.token || ':') > 0); \
             {UNLESS_UNAVAILABLE} WHEN lock_not_available THEN NULL; END; END $$",
            Rows(self.grants)
        )
    }
}

struct Erase<'a>(&'a [Grant]);

impl fmt::Display for Erase<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{BEGIN} DELETE FROM tenure_v1_holder WHERE kind = 'lease' AND (key, token) IN ({}); \
             {UNLESS_UNAVAILABLE} END $$",
            Rows(self.0)
        )
    }
}

/// Displays grants as a list of rows.
struct Rows<'a>(&'a [Grant]);

impl fmt::Display for Rows<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, (lock, token)) in self.0.iter().enumerate() {
            write!(f, "{}(decode('{lock}', 'hex'), {token})", comma(position))?;
        }
        Ok(())
    }
}

const fn comma(position: usize) -> &'static str {
    if position == 0 { "" } else { ", " }
}
