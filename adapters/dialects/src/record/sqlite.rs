//! Records as rows of one table in SQLite 3.38 or later, or in Cloudflare D1.
//!
//! A row's version is its write counter and a random salt, without which a version would repeat after
//! the database is replaced or restored. Records pass in and out as a [`Document`](super::Document),
//! so a driver binds only text and small integers. `?1` is always an [`Id`](super::Id).

use core::time::Duration;

use super::age::AGE_SLACK;

/// The database's time of day, in milliseconds since 1970.
macro_rules! now {
    () => {
        "CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)"
    };
}

/// The columns that a write sets.
macro_rules! columns {
    () => {
        "writes, token, nonce, term, name, leader, edition, value, written_at, uptime, salt"
    };
}

/// Their values, from the document `?2` and the uptime `?3`.
macro_rules! values {
    () => {
        concat!(
            "?2->>'writes', ?2->>'token', ?2->>'nonce', ?2->>'term', ?2->>'name', ?2->>'leader', \
             ?2->>'edition', ?2->>'value', ",
            now!(),
            ", ?3, hex(randomblob(8))"
        )
    };
}

macro_rules! select {
    () => {
        concat!(
            "SELECT id, writes || salt AS version, json_object('tenure', 1, 'writes', writes, 'token', token, 'nonce', nonce, \
             'term', term, 'name', name, 'leader', leader, 'edition', edition, 'value', value) \
             AS document, ",
            now!(),
            " - written_at AS elapsed, uptime FROM tenure_records"
        )
    };
}

/// Creates the table, unless it exists.
pub const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS tenure_records (id TEXT PRIMARY KEY, \
    writes INTEGER NOT NULL, token INTEGER NOT NULL, nonce TEXT, term INTEGER, name TEXT, \
    leader TEXT, edition INTEGER, value TEXT, written_at INTEGER, uptime INTEGER, \
    salt TEXT NOT NULL DEFAULT '') WITHOUT ROWID";

/// Reads the record `?1`. The columns are `id`, `version`, `document`, and `elapsed` and `uptime`
/// for [`age`].
pub const READ: &str = concat!(select!(), " WHERE id = ?1");

/// Reads up to [`PAGE`] records after the id `?1`, free or held, with the columns of [`READ`].
pub const LIST: &str = concat!(select!(), " WHERE id > ?1 ORDER BY id LIMIT 500");

/// The number of rows in a full result of [`LIST`].
pub const PAGE: usize = 500;

/// Creates the record `?1` from the document `?2`. `?3` is the machine's uptime in milliseconds, or
/// NULL. It returns the new `version`, or no row if the record exists.
pub const CREATE: &str = concat!(
    "INSERT INTO tenure_records (id, ",
    columns!(),
    ") VALUES (?1, ",
    values!(),
    ") ON CONFLICT DO NOTHING RETURNING writes || salt AS version"
);

/// Like [`CREATE`], but replaces the record. It returns no row unless the version is `?4`.
pub const REPLACE: &str = concat!(
    "UPDATE tenure_records SET (",
    columns!(),
    ") = (",
    values!(),
    ") WHERE id = ?1 AND writes || salt = ?4 RETURNING writes || salt AS version"
);

/// Raises the fence `?1` to the token `?2`, and returns as text the highest token that it has seen.
/// Run it in the transaction that it protects, and roll back if the result is above `?2`.
pub const ADMIT: &str = "INSERT INTO tenure_records (id, writes, token) VALUES (?1, 1, ?2) \
    ON CONFLICT DO UPDATE SET writes = writes + 1, token = max(token, excluded.token) \
    RETURNING CAST(token AS TEXT)";

/// More than the resolutions of the time of day and the uptime together.
const RESOLUTION: Duration = Duration::from_millis(20);

/// Returns the minimum age of a row from the milliseconds that have `elapsed` by the time of day, and
/// from the machine's uptime when it was written and now.
///
/// The smaller of the two differences counts, so setting the time of day does not expire a lock.
/// Without both uptimes, or after a reboot, the time of day counts, less one minute.
#[must_use]
pub fn age(elapsed: i64, uptimes: Option<[i64; 2]>) -> Duration {
    let millis = |millis: i64| u64::try_from(millis).ok().map(Duration::from_millis);
    let elapsed = millis(elapsed).unwrap_or_default();
    match uptimes.and_then(|[written, now]| millis(now.checked_sub(written)?)) {
        Some(running) => running.min(elapsed).saturating_sub(RESOLUTION),
        None => elapsed.saturating_sub(AGE_SLACK),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_the_time_of_day_does_not_age_a_row() {
        // Each case is the ms elapsed by the time of day, the uptimes then and now, and the age in
        // ms.
        for (elapsed, uptimes, millis) in [
            (5_000, Some([1_000, 6_000]), 4_980),
            (3_600_000, Some([1_000, 6_000]), 4_980),
            (-3_600_000, Some([1_000, 6_000]), 0),
            (5_000, Some([1_000, 900_000]), 4_980),
            (100_000, Some([900_000, 1_000]), 40_000),
            (100_000, None, 40_000),
        ] {
            assert_eq!(age(elapsed, uptimes), Duration::from_millis(millis), "{elapsed}");
        }
    }
}
