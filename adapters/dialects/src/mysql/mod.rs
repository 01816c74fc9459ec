//! The SQL for MariaDB 10.3 or later and MySQL 5.7 or later.
//!
//! [`SCHEMA`] creates five tables, keyed by the SHA-256 of a name ([`Key`](crate::sql::Key)):
//! `tenure_v1_lease` for [`lease`] and [`shared`], `tenure_v1_counter` for the tokens of
//! [`get_lock`], `tenure_v1_fence` for [`fence`], `tenure_v1_leader` for [`leader`], and
//! `tenure_v1_holder` for [`admin`]. [`settings`] checks whether a server is safe, and [`prune`]
//! removes the rows of free locks.
//!
//! # Design
//!
//! MySQL has no `RETURNING` clause, so each write returns its token through
//! `LAST_INSERT_ID(expression)`; 0 means that no row was changed. The affected-row count is not
//! used, because it depends on a connection flag.
//!
//! Depending on the server and its mode, an assignment in an update sees either the old or the new
//! values of the columns assigned before it. Each assignment therefore reads only its own column
//! and those that are assigned after it, which gives the same result either way.
//!
//! A demoted (`read_only`) server keeps its connections and lets some users write. Each write
//! therefore sets the token to null there, which fails with error 1048. A replica that replays the
//! statement is exempt, because its `server_id` differs from the one that [`SESSION`] saved.
//!
//! Expiry uses `UTC_TIMESTAMP(6)`, the time at which the statement began. That is after the client
//! sent it and before any wait for a row, so a lease never expires earlier than its holder expects.
//!
//! # Example
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};
//! use tenure_dialects::mysql::lease;
//! use tenure_dialects::sql::{Answer, Conversation as _, Step};
//!
//! let nonce = Nonce::from_bytes([7; 16]);
//! let term = Duration::from_secs(30);
//! let request = RequestKind::Acquire { nonce, term, block: false };
//! let (mut conversation, step) = lease::start(b"nightly", request);
//! let Step::Send(statement) = step else { panic!("nothing to send") };
//! assert!(statement.text().starts_with("INSERT INTO tenure_v1_lease"));
//! assert_eq!(statement.values().len(), 7);
//!
//! let ok = Answer::done(1, 34); // one row changed, last insert id 34
//! let Step::Done(reply) = conversation.next(ok) else { panic!("not done") };
//! let token = Token::new(34).unwrap();
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise: Promise::Term(term) }));
//! ```

pub mod admin;
mod error_codes;
pub mod fence;
pub mod get_lock;
mod layout;
pub mod leader;
pub mod lease;
mod lock_name;
pub mod prune;
pub mod settings;
mod settings_issue;
pub mod shared;

// `SILENCE` is the idle time after which the server closes a connection.
pub use layout::{SCHEMA, SESSION, SILENCE};
pub use lock_name::UserLock;

use crate::sql::{ErrorCode, ErrorReply};

/// Classifies an error from the server, including one from the login.
#[must_use]
pub fn error(code: ErrorCode) -> ErrorReply {
    error_codes::read(code)
}
