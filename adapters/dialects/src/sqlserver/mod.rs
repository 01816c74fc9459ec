//! The T-SQL for SQL Server 2016 SP1 or later and Azure SQL. No real server has executed it yet.
//!
//! [`SCHEMA`] creates five tables in `dbo`, keyed by the SHA-256 of a name
//! ([`Key`](crate::sql::Key)): `tenure_v1_lease` for [`lease`], `tenure_v1_counter` for the tokens
//! of [`applock`], `tenure_v1_fence` for [`fence`], `tenure_v1_leader` for [`leader`], and
//! `tenure_v1_holder` for [`admin`].
//!
//! # Design
//!
//! Each request is one batch for `sp_executesql`, with parameters `@p1`, `@p2` and so on. No batch
//! leaves a transaction open, and the write that grants something is the last step that can fail.
//! With the settings of [`SESSION`] an error ends the batch and rolls it back, so it means that
//! nothing was granted.
//!
//! Expiry uses `SYSUTCDATETIME()`, read when the batch begins. That is after the client sent it and
//! before any wait for a row, so a lease never expires earlier than its holder expects. On Windows
//! the clock advances in steps of [`TICK`].
//!
//! # Example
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
//! let Step::Done(reply) = conversation.next(Answer::Row(&row)) else { panic!("not done") };
//! let token = Token::new(34).unwrap();
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise: Promise::Term(term) }));
//! ```

pub mod admin;
pub mod applock;
mod error_codes;
mod facts;
pub mod fence;
mod layout;
pub mod leader;
pub mod lease;
mod lock_name;
pub mod prune;

pub use facts::{FACTS, Facts, FactsQuery, MIRRORING, Mirroring, facts, mirroring};
pub use layout::{SCHEMA, SCHEMA_END, SESSION, STALE, TICK};
pub use lock_name::AppLock;

use crate::sql::{ErrorCode, ErrorReply};

/// Classifies an error from the server, including one from the login.
#[must_use]
pub fn error(code: ErrorCode) -> ErrorReply {
    error_codes::read(code)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without autocommit, a JDBC connection has `@@TRANCOUNT` 0 until it first touches a table.
    /// The procedure must therefore also accept `IMPLICIT_TRANSACTIONS`, which is the bit 2 of
    /// `@@OPTIONS`.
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

    /// Users with different default schemas must still share the same tables.
    #[test]
    fn every_table_and_procedure_is_qualified_with_dbo() {
        let statements = [
            &SCHEMA[..],
            &lease::STATEMENTS,
            &leader::STATEMENTS,
            &applock::STATEMENTS,
            &prune::STATEMENTS,
            &[FACTS, fence::RAISE, applock::PINNED_ACQUIRE],
        ];
        for text in statements.concat() {
            for (at, _) in text.match_indices("tenure_") {
                assert!(text[..at].ends_with("dbo."), "{text}");
            }
        }
    }
}
