//! The dialect of MariaDB 10.3 and later and of MySQL 5.7 and later, which say the same here.
//!
//! # What is kept
//!
//! [`SCHEMA`] creates four tables, all keyed by the SHA-256 of a name ([`Key`](crate::sql::Key)) with
//! the name beside it for people:
//!
//! | table | one row for each |
//! | --- | --- |
//! | `tenure_v1_lease` | lock of the lease table: its last token, and who holds it until when |
//! | `tenure_v1_counter` | lock of `GET_LOCK`: its last token |
//! | `tenure_v1_fence` | fenced resource: the highest token seen |
//! | `tenure_v1_leader` | election: what its leader shows |
//!
//! The `1` is the version of the layout; two versions can stand side by side.
//!
//! # How one statement says enough
//!
//! The two servers have no `RETURNING` in common. Every change here passes a token through
//! `LAST_INSERT_ID(expression)`, which the server sends back with its "OK" as the last insert id: 0 says
//! that no row was ours to change. How many rows were changed is not looked at, since that number
//! depends on a flag of the connection, and is 0 for a row that was found and already had its value.
//!
//! A column is only assigned from itself and from columns that are assigned after it. So it does not
//! matter whether the server assigns from left to right or all at once.
//!
//! A server that is demoted (`read_only`) keeps its connections, and some users may write there as before,
//! while its successor grants the same leases to others. So every change sets the token to null there, which
//! is an error (1048). A replica that reads a log of statements executes them too, and is to take them: it is
//! known by its `server_id`, which is another one than [`SESSION`] noted.
//!
//! Time is the server's, in UTC: `UTC_TIMESTAMP(6)`, which is when the statement began. That is after it
//! was sent, since each statement is its own transaction, and before any row was waited for; so a term
//! counts from no earlier than the client counts (D1), and a lease is not found expired before it is.
//!
//! # Two kinds of lock
//!
//! [`lease`] keeps a term: one upsert, idempotent by nonce. [`get_lock`] keeps a connection: the
//! server's own lock by the name [`UserLock`], and a token that is committed on the same connection once
//! the lock is granted. Any client that locks the same name excludes Tenure and is excluded by it. A
//! plain name is its own; in SQL another one's is
//!
//! ```sql
//! CONCAT('tenure:', LEFT(SHA2('Nightly', 256), 56))
//! ```
//!
//! | name | `GET_LOCK` |
//! | --- | --- |
//! | `nightly` | `nightly` |
//! | `Nightly` | `tenure:ab6b5a4d586bafebcff63e5e391bba6c0032cd73c2f7ac2fe0b292f6` |
//! | `größe` (UTF-8) | `tenure:d353a2671b67afff0941ae456e5c76e9394bd6579774ae7542a6185f` |
//!
//! # A conversation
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
//! let Step::Done(reply) = conversation.next(ok) else { panic!("no end") };
//! let token = Token::new(34).unwrap();
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise: Promise::Term(term) }));
//! ```

mod concern;
mod error_codes;
pub mod fence;
pub mod get_lock;
mod layout;
pub mod leader;
pub mod lease;
mod lock_name;
pub mod settings;

pub use layout::{SCHEMA, SESSION, SILENCE};
pub use lock_name::UserLock;
use tenure_core::Token;

use crate::sql::{ErrorCode, ErrorReply};

/// What an error means that the server answered with, also to the attempt to log in.
#[must_use]
pub fn error(code: ErrorCode) -> ErrorReply {
    error_codes::read(code)
}

/// The token that went through `LAST_INSERT_ID`.
fn last_token(last_id: u64) -> Option<Token> {
    Token::new(last_id)
}
