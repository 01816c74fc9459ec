//! The dialect of PostgreSQL 12 and later.
//!
//! # Layout
//!
//! [`SCHEMA`] creates four tables that are keyed by the SHA-256 of a name
//! ([`Key`](crate::sql::Key)). The first three also store the name in readable form.
//!
//! | Table | One row for each |
//! | --- | --- |
//! | `tenure_v1_lease` | lease: its last token, holder and expiry, and its [readers](shared) |
//! | `tenure_v1_fence` | fenced resource: the highest token seen |
//! | `tenure_v1_leader` | election: the leader's value |
//! | `tenure_v1_holder` | grant whose holder has [identified](admin) itself, and scheduled job: its last attempt |
//!
//! The row of `tenure_v1_lease` whose key is 32 zero bytes is the *floor*, which [`prune`]
//! maintains. Its token is the lowest first token of any name that has no row. A row named
//! `tenure:next` is a long waiter's reservation of the next grant.
//!
//! A lease's token is the larger of the row's last token plus one and the server's time in
//! microseconds since 1970. So tokens keep rising if the table returns to an earlier state.
//!
//! Advisory locks draw their tokens from the sequence `tenure_v1_token`. The single-row tables
//! `tenure_v1_reserve` and `tenure_v1_intact` keep these tokens from repeating after a crash. The
//! `1` is the version of the layout, so that two versions can coexist.
//!
//! Check a server with [`settings`] before using it, and pass its notices to [`replication`].
//!
//! # Two kinds of lock
//!
//! A [`lease`] has a TTL. Acquiring it is one upsert, which is idempotent for a nonce. It uses
//! `clock_timestamp()`, because `now()` is the start of the transaction.
//!
//! An [`advisory`] lock ends with its session, and its token is drawn after it is granted. It also
//! excludes any other client that locks the same [`Key::number`](crate::sql::Key::number). In SQL,
//! the number of a name is:
//!
//! ```sql
//! ('x' || left(encode(sha256(convert_to('nightly', 'UTF8')), 'hex'), 16))::bit(64)::bigint
//! ```
//!
//! | Name | Number |
//! | --- | --- |
//! | `nightly` | 3043134503785307926 |
//! | `a` | -3848465438864589366 |
//! | `größe` (UTF-8) | -3219050744914661377 |
//!
//! # Caches and load balancers
//!
//! A proxy such as Cloudflare Hyperdrive answers a `SELECT` from its cache unless the text names a
//! function that it knows to be volatile. So each `SELECT` that decides about a lease or a fence
//! calls `random()`. It also has a locking clause, for which Pgpool-II sends it to the primary.
//!
//! # Example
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
//! let row = [Cell::Text(b"1"), Cell::Text(b"34"), Cell::Null]; // text cells, as from libpq
//! let Step::Done(reply) = conversation.next(Answer::Row(&row)) else { panic!("not done") };
//! let token = Token::new(34).unwrap();
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise: Promise::Term(term) }));
//! ```

pub mod admin;
pub mod advisory;
#[doc(hidden)]
pub mod attempt;
pub mod batches;
#[doc(hidden)]
pub mod default_record;
mod error_codes;
pub mod fence;
mod layout;
pub mod leader;
pub mod lease;
#[doc(hidden)]
pub mod marks;
#[doc(hidden)]
pub mod page;
pub mod permit;
pub mod prune;
pub mod renewals;
pub mod replication;
#[doc(hidden)]
pub mod reservation;
mod routing;
pub mod settings;
pub mod shared;
#[doc(hidden)]
pub mod table_lock;
pub mod ticket;
#[doc(hidden)]
pub mod transaction_lock;

pub use layout::{CHANNEL, SCHEMA, STALE};
#[doc(hidden)]
pub use routing::ON_PRIMARY;
pub(crate) use routing::on_primary;

use crate::sql::{ErrorCode, ErrorReply};

/// Classifies an error that the server returned for a statement or a login.
#[must_use]
pub fn error(code: ErrorCode) -> ErrorReply {
    error_codes::read(code)
}
