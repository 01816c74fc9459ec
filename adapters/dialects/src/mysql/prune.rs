//! Removes the rows of free locks.
//!
//! The *floor* is a table-wide minimum for new tokens: a name that has no row gets at least that as
//! its first token, even if the server's clock has gone back. It is a row of the pruned table
//! itself, whose key is [`Key::FLOOR`], so clients need no other table or privilege. A table that
//! was never pruned has no such row.
//!
//! A batch commits a floor above the tokens of its free rows, and then deletes the free rows below
//! the floor. An acquire keeps a shared lock on the floor until it commits, so it cannot use a
//! floor from before a deletion. Only the floor's creation needs more: see [`create_floor`].

use super::{error_codes::read, leader::Kind};
pub use crate::sql::prune::Batch;
use crate::sql::{
    Answer, Conversation, DialectError, ErrorCode, Key, Statement, Step, prune::optional_key,
};

/// The error for a missing table. A schema that predates elections has no table for leaders.
const NO_TABLE: ErrorCode = ErrorCode::number(1146);

/// The statements that prune one table.
#[derive(Debug)]
struct Texts {
    create_floor: &'static str,
    scan: &'static str,
    raise_floor: &'static str,
    delete: &'static str,
    delete_leaders: &'static str,
}

/// Builds the `Texts` for `$table`. The file `$free` has the condition for a free row. `$columns`
/// and `$values` fill the other required columns of the floor's row.
#[rustfmt::skip]
macro_rules! texts {
    ($table:literal, $kind:literal, $free:literal, $columns:literal, $values:literal) => {
        Texts {
            create_floor: concat!(
                "LOCK TABLES ", $table, " WRITE;\n",
                "INSERT INTO ", $table, " (key_hash, name, token, ", $columns, ")\n",
                "VALUES (UNHEX(REPEAT('0', 64)), 'tenure:floor', 1, ", $values, ")\n",
                "ON DUPLICATE KEY UPDATE token = token;\n",
                "UNLOCK TABLES",
            ),
            scan: concat!(
                "SELECT MAX(key_hash), MAX(IF(token < 9223372036854775807 AND ", include_str!($free),
                ", token, 0))\n",
                "FROM (SELECT * FROM ", $table, " WHERE key_hash > ? ORDER BY key_hash LIMIT 500) AS batch",
            ),
            raise_floor: concat!(
                "UPDATE ", $table, " SET token = LAST_INSERT_ID(GREATEST(token, ? + 1))\n",
                "WHERE key_hash = UNHEX(REPEAT('0', 64))",
            ),
            delete: concat!(
                "DELETE FROM ", $table, " WHERE key_hash > ? AND key_hash <= ? AND token <= ? AND ",
                include_str!($free),
            ),
            // A leader of a name that has been acquired again meanwhile is not below the floor.
            delete_leaders: concat!(
                "DELETE FROM tenure_v1_leader WHERE key_hash > ? AND key_hash <= ? AND kind = '", $kind, "'\n",
                "AND token < (SELECT token FROM ", $table, " WHERE key_hash = UNHEX(REPEAT('0', 64)))\n",
                "AND NOT EXISTS (SELECT 1 FROM ", $table, " AS kept WHERE kept.key_hash = tenure_v1_leader.key_hash)",
            ),
        }
    };
}

const fn texts(kind: Kind) -> &'static Texts {
    match kind {
        Kind::Lease => &texts!(
            "tenure_v1_lease",
            "lease",
            "prune_free_lease.sql",
            "expires_at",
            "'1970-01-01'"
        ),
        Kind::GetLock => {
            &texts!("tenure_v1_counter", "get_lock", "prune_free_counter.sql", "connection_id", "0")
        }
    }
}

/// Returns the statements that create the floor. They lock the table, to wait for the acquires
/// that found no floor to lock. Send them on a connection of their own, and close it afterwards.
#[must_use]
pub const fn create_floor(kind: Kind) -> &'static str {
    texts(kind).create_floor
}

/// Starts to prune up to 500 rows that follow the key `after`, or the first ones. The reply is
/// `None` if there is a free lock but no floor: send [`create_floor`], and start again.
#[must_use]
pub fn start(kind: Kind, after: Option<Key>) -> (Prune, Step<'static, Option<Batch>>) {
    let texts = texts(kind);
    let after = after.unwrap_or(Key::FLOOR);
    let prune = Prune { texts, after, batch: Batch { removed: 0, next: None }, stage: Stage::Scan };
    (prune, Step::Send(Statement::new(texts.scan, [after.into()])))
}

/// A batch in progress.
#[derive(Clone, Copy, Debug)]
pub struct Prune {
    texts: &'static Texts,
    after: Key,
    batch: Batch,
    stage: Stage,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    Scan,
    RaiseFloor { highest: i64 },
    Delete,
    DeleteLeaders,
}

impl<'a> Conversation<'a> for Prune {
    type Reply = Option<Batch>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Option<Batch>> {
        match (self.stage, answer) {
            (Stage::DeleteLeaders, Answer::Done { .. }) => Step::Done(Ok(Some(self.batch))),
            (Stage::DeleteLeaders, Answer::Error(code)) if read(code) == read(NO_TABLE) => {
                Step::Done(Ok(Some(self.batch)))
            }
            (_, Answer::Error(code)) => Step::Done(Err(DialectError::Answered(read(code)))),
            (Stage::Scan, Answer::Row([last, highest])) => {
                let Some(next) = optional_key(*last) else {
                    return Step::Done(Err(DialectError::Garbled));
                };
                self.batch.next = next;
                // `highest` is the highest token of the batch's free rows, or 0 if there are none.
                let Some(highest @ 1..) = highest.integer() else { return self.delete_leaders() };
                self.stage = Stage::RaiseFloor { highest };
                Step::Send(Statement::new(self.texts.raise_floor, [highest.into()]))
            }
            // No row was updated, so the floor does not exist yet.
            (Stage::RaiseFloor { .. }, Answer::Done { last_id: 0, .. }) => Step::Done(Ok(None)),
            (Stage::RaiseFloor { highest }, Answer::Done { .. }) => {
                self.stage = Stage::Delete;
                let values = [self.after.into(), self.last().into(), highest.into()];
                Step::Send(Statement::new(self.texts.delete, values))
            }
            (Stage::Delete, Answer::Done { changed, .. }) => {
                self.batch.removed = changed;
                self.delete_leaders()
            }
            (_, Answer::Row(_)) | (Stage::Scan, Answer::Done { .. }) => {
                Step::Done(Err(DialectError::Garbled))
            }
        }
    }
}

impl Prune {
    fn last(&self) -> Key {
        self.batch.next.unwrap_or(Key::LAST)
    }

    fn delete_leaders<'a>(&mut self) -> Step<'a, Option<Batch>> {
        self.stage = Stage::DeleteLeaders;
        let values = [self.after.into(), self.last().into()];
        Step::Send(Statement::new(self.texts.delete_leaders, values))
    }
}
