//! The dialect of SQL Server 2016 SP1 and later, and of Azure SQL.
//!
//! No statement here was executed by such a server yet: they are written by its manual, and `cargo xtask
//! check` has a parser of the language read them.
//!
//! # What is kept
//!
//! [`SCHEMA`] creates four tables, all keyed by the SHA-256 of a name ([`Key`](crate::sql::Key)) with
//! the name beside it for people:
//!
//! | table | one row for each |
//! | --- | --- |
//! | `dbo.tenure_v1_lease` | lock of the lease table: its last token, and who holds it until when |
//! | `dbo.tenure_v1_counter` | application lock: its last token, and the attempt that got it |
//! | `dbo.tenure_v1_leader` | election: what its leader shows |
//! | `dbo.tenure_v1_fence` | fenced resource: the highest token seen |
//!
//! The `1` is the version of the layout; two versions can stand side by side.
//!
//! # How one request is one statement
//!
//! Each text is a batch, which answers with one row of integers, and takes its values as `@p1`, `@p2` and
//! so on (`sp_executesql`). No batch opens a transaction: each of its changes is one by itself, and the
//! one that grants something is the last thing in it that can fail. So an error means that nothing was
//! granted, if the session is as [`SESSION`] makes it: an error then ends the batch.
//!
//! Time is the server's, in UTC: `SYSUTCDATETIME()`, read once when the batch begins. That is after it was
//! sent and before any row was waited for; so a term counts from no earlier than the client counts (D1),
//! and a lease is not found expired before it is. On Windows that clock may stand still for [`TICK`].
//!
//! # Two kinds of lock
//!
//! [`lease`] keeps a term. [`applock`] keeps a session, or the caller's transaction: the server's own lock
//! of `sp_getapplock`, by the name [`AppLock`]. Any client that locks the same name in the same database,
//! for the principal `public`, excludes Tenure and is excluded by it. Most names are their own; in SQL
//! another one's is
//!
//! ```sql
//! N'tenure:' + LOWER(LEFT(CONVERT(char(64), HASHBYTES('SHA2_256', 'tenure:a'), 2), 56))
//! ```
//!
//! # A conversation
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};
//! use tenure_dialects::sql::{Answer, Cell, Conversation as _, Step};
//! use tenure_dialects::sqlserver::lease;
//!
//! let nonce = Nonce::from_bytes([7; 16]);
//! let term = Duration::from_secs(30);
//! let request = RequestKind::Acquire { nonce, term, block: false };
//! let (mut conversation, step) = lease::start(b"nightly", request);
//! let Step::Send(statement) = step else { panic!("nothing to send") };
//! assert!(statement.text().contains("INSERT INTO dbo.tenure_v1_lease"));
//! assert_eq!(statement.values().len(), 4);
//!
//! let row = [Cell::Integer(1), Cell::Integer(34), Cell::Null];
//! let Step::Done(reply) = conversation.next(Answer::Row(&row)) else { panic!("no end") };
//! let token = Token::new(34).unwrap();
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise: Promise::Term(term) }));
//! ```

pub mod applock;
mod error_codes;
mod facts;
pub mod fence;
mod layout;
pub mod leader;
pub mod lease;
mod lock_name;

pub use facts::{Asked, FACTS, Facts, MIRRORING, Mirroring, facts, mirroring};
pub use layout::{SCHEMA, SESSION, STALE, TICK};
pub use lock_name::AppLock;

use crate::sql::{ErrorCode, ErrorReply};

/// What an error means that the server answered with, also to the attempt to log in.
#[must_use]
pub fn error(code: ErrorCode) -> ErrorReply {
    error_codes::read(code)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without autocommit, a JDBC connection has `@@TRANCOUNT` 0 until it first touches a table.
    #[test]
    fn init_replaces_admit_with_one_that_accepts_implicit_transactions() {
        let [.., admit] = SCHEMA;
        assert!(admit.contains("\nCREATE OR ALTER PROCEDURE dbo.tenure_admit"));
        assert!(admit.contains("IF @@TRANCOUNT = 0 AND (@@OPTIONS & 2) = 0\n"));
        assert!(!admit.contains("BEGIN TRAN"), "it would need a second COMMIT");
    }

    /// Two `sql_variant` strings differ if their collations do.
    #[test]
    fn properties_are_cast_before_they_are_compared() {
        for function in ["DATABASEPROPERTYEX(", "SERVERPROPERTY("] {
            assert!(FACTS.match_indices(function).all(|(at, _)| FACTS[..at].ends_with("CAST(")));
        }
    }

    /// Users with two default schemas meet at one table.
    #[test]
    fn every_table_and_procedure_is_that_of_dbo() {
        let [leases, leaders, applocks] =
            [&lease::STATEMENTS[..], &leader::STATEMENTS, &applock::STATEMENTS];
        for text in
            [&SCHEMA, leases, leaders, applocks, &[FACTS, fence::RAISE, applock::PINNED_ACQUIRE]]
                .concat()
        {
            for (place, _) in text.match_indices("tenure_") {
                assert!(text[..place].ends_with("dbo."), "{text}");
            }
        }
    }
}
