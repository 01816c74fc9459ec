//! Finds token counters in other databases of the server.
//!
//! A `GET_LOCK` name is server-wide, but its counter is a row in one database. Clients that count
//! one name in two databases exclude each other, and still get tokens that go back.
//!
//! The search finds only counters that existed when the acquire began, were not pruned, and that
//! the user can read. Any other counter is noticed only while a Tenure client of its database holds
//! the lock. The self-check warns of a second counter table.

use tenure_core::Failure;
use tenure_dialects::sql::Key;
use tenure_store::StoreError;
use tenure_support::sql::{Channel, Datum, Response, Rows, ServerError};

/// Selects each database that has a counter table, and whether it is the connection's own.
pub(crate) const LIST: &str = "\
SELECT TABLE_SCHEMA, CAST(TABLE_SCHEMA AS BINARY) = CAST(DATABASE() AS BINARY)
        OR (@@lower_case_table_names > 0 AND LOWER(TABLE_SCHEMA) = LOWER(DATABASE()))
FROM information_schema.TABLES
WHERE TABLE_NAME = 'tenure_v1_counter' AND TABLE_TYPE = 'BASE TABLE' ORDER BY 1";

/// How many databases one statement searches.
const BATCH: usize = 50;

/// The counter tables that this user can see.
pub(crate) struct Counters {
    /// Whether the connection's own database has one.
    pub(crate) own: bool,
    /// The other databases that have one.
    pub(crate) others: Vec<String>,
}

impl Counters {
    pub(crate) async fn list(channel: &mut impl Channel) -> Result<Self, StoreError> {
        let rows = match channel.query(LIST.into(), Vec::new()).await? {
            Response::Rows(rows) => rows,
            Response::Done { .. } => Vec::new(),
            Response::Error(error) => return Err(error.of_statement(channel)),
        };
        Self::from_rows(rows)
            .ok_or_else(|| StoreError::unknown(format!("{channel}: malformed list of tables")))
    }

    /// Reads the reply to [`LIST`]. Returns `None` if it is malformed.
    pub(crate) fn from_rows(rows: Rows) -> Option<Self> {
        let mut counters = Self { own: false, others: Vec::new() };
        for row in rows {
            match &row[..] {
                [_, Datum::Integer(1)] => counters.own = true,
                [Datum::Bytes(name), _] => {
                    counters.others.push(String::from_utf8_lossy(name).into_owned());
                }
                _ => return None,
            }
        }
        Some(counters)
    }

    /// Returns the printable name of another database that has counted `lock`, or any lock if it
    /// is `None`. Skips the tables that this user may not read.
    pub(crate) async fn find(
        &self,
        channel: &mut impl Channel,
        lock: Option<Key>,
    ) -> Result<Option<String>, StoreError> {
        let mut batches: Vec<_> = self.others.chunks(BATCH).collect();
        while let Some(batch) = batches.pop() {
            let values = lock.map(|key| vec![Datum::Bytes(key.as_bytes().to_vec()); batch.len()]);
            let text = search(batch, lock.is_some());
            match channel.query(text.into(), values.unwrap_or_default()).await? {
                Response::Rows(rows) => {
                    let index = rows.concat().pop().and_then(|index| index.cell().integer());
                    let database = index.and_then(|index| batch.get(usize::try_from(index).ok()?));
                    return Ok(Some(database.map_or_else(|| "?".into(), |name| quoted(name))));
                }
                Response::Done { .. } => {}
                // A missing privilege, or a table that was dropped meanwhile.
                Response::Error(error) if is_permanent(&error) => {
                    // Search a failed batch one database at a time, to skip only the bad table.
                    if batch.len() > 1 {
                        batches.extend(batch.chunks(1));
                    }
                }
                Response::Error(error) => return Err(error.of_statement(channel)),
            }
        }
        Ok(None)
    }
}

/// Formats a database's name for a message.
pub(crate) fn quoted(database: &str) -> String {
    format!("`{}`", database.escape_debug())
}

/// Builds the search query. A database's name cannot be a parameter, so it is a quoted identifier.
fn search(databases: &[String], by_key: bool) -> String {
    let filter = if by_key { "WHERE key_hash = ?" } else { "" };
    let select = |(index, database): (usize, &String)| {
        let database = database.replace('`', "``");
        format!("(SELECT {index} FROM `{database}`.tenure_v1_counter {filter} LIMIT 1)")
    };
    databases.iter().enumerate().map(select).collect::<Vec<_>>().join(" UNION ALL ")
}

fn is_permanent(error: &ServerError) -> bool {
    matches!(error.reply.failure(), Failure::Refused { permanent: true, .. })
}
