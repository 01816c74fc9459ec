//! The dialect of PostgreSQL 12 and later.
//!
//! # What is kept
//!
//! [`SCHEMA`] creates three tables that are keyed by the SHA-256 of a name ([`Key`](crate::sql::Key)),
//! with the name beside it for people:
//!
//! | table | one row for each |
//! | --- | --- |
//! | `tenure_v1_lease` | lock of the lease table: its last token, and who holds it until when |
//! | `tenure_v1_fence` | fenced resource: the highest token seen |
//! | `tenure_v1_leader` | election: what its leader shows |
//!
//! All advisory locks have their tokens from one sequence, `tenure_v1_token`. `tenure_v1_reserve` and
//! `tenure_v1_intact` have one row each, and say how far it can be trusted.
//!
//! The `1` is the version of the layout; two versions can stand side by side.
//!
//! # Two kinds of lock
//!
//! [`lease`] keeps a term: one upsert on the server's own clock (`clock_timestamp()`, not `now()`, which
//! is when a transaction began), idempotent by nonce. [`advisory`] keeps a session: the server's own
//! lock with the number [`Key::number`](crate::sql::Key::number), and a token that is drawn in the same
//! session once the lock is granted. Any client that locks the same number excludes Tenure and is
//! excluded by it; in SQL the number of a name is
//!
//! ```sql
//! ('x' || left(encode(sha256(convert_to('nightly', 'UTF8')), 'hex'), 16))::bit(64)::bigint
//! ```
//!
//! | name | number |
//! | --- | --- |
//! | `nightly` | 3043134503785307926 |
//! | `a` | -3848465438864589366 |
//! | `größe` (UTF-8) | -3219050744914661377 |
//!
//! # A conversation
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};
//! use tenure_dialects::postgres::lease;
//! use tenure_dialects::sql::{Answer, Cell, Conversation as _, Step};
//!
//! let nonce = Nonce::from_bytes([7; 16]);
//! let term = Duration::from_secs(30);
//! let request = RequestKind::Acquire { nonce, term, block: false };
//! let (mut conversation, step) = lease::start(b"nightly", request, Duration::from_secs(2));
//! let Step::Send(statement) = step else { panic!("nothing to send") };
//! assert!(statement.text().contains("INSERT INTO tenure_v1_lease"));
//! assert_eq!(statement.values().len(), 5);
//!
//! let row = [Cell::Text(b"1"), Cell::Text(b"34"), Cell::Null]; // as libpq has it
//! let Step::Done(reply) = conversation.next(Answer::Row(&row)) else { panic!("no end") };
//! let token = Token::new(34).unwrap();
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise: Promise::Term(term) }));
//! ```

pub mod advisory;
mod error_codes;
pub mod fence;
mod layout;
pub mod leader;
pub mod lease;
pub mod renewals;
pub mod settings;

pub use layout::{CHANNEL, SCHEMA, STALE};

use crate::sql::{ErrorCode, ErrorReply};

/// What an error means that the server answered with, also to the attempt to log in.
#[must_use]
pub fn error(code: ErrorCode) -> ErrorReply {
    error_codes::read(code)
}
