//! The dialect of compare-and-swap stores, such as S3, SQLite, Kubernetes and Cosmos DB.
//!
//! # Storage layout
//!
//! Each lock has one [`Record`], created on first use and never deleted. It holds the highest token
//! and, while the lock is held, the holder's nonce and TTL. The record itself never expires.
//!
//! # Expiry
//!
//! The store does not expire leases. A waiter reads the record and waits, by its own clock, for the
//! *recorded* TTL plus an allowance for drift. If the version is unchanged by then, the holder has
//! not renewed, and the waiter replaces the record; only one waiter can succeed. If the store
//! reports the record's age, that counts as time waited, so a single attempt can replace a crashed
//! holder. A client keeps the last state that it read as a [`Seen`], with which acquiring a free
//! lock or renewing its own takes one request.
//!
//! # Every write is new
//!
//! Some stores derive the version from the content, or skip a write that changes nothing. Each
//! write therefore stores a counter, [`Operation::writes`], which a driver passes back with the
//! version ([`Version::with_writes`]). The [`probe`] checks this, and that conditions are enforced.
//!
//! A grant always follows a write, even for a repeated acquire: only the reply to a write shows
//! that the record is durable.
//!
//! # Late requests
//!
//! A request whose response was lost may arrive late, and succeeds if the version is unchanged. A
//! release therefore writes the record even if the lock is free, which makes the late request fail.
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Instant, Nonce, Reply, RequestKind};
//! use tenure_dialects::record::{Answer, Operation, Step, start};
//!
//! let nonce = Nonce::from_bytes([7; 16]);
//! let request = RequestKind::Acquire { nonce, term: Duration::from_secs(30), block: false };
//! let now = Instant::ZERO; // the host's clock, read after each answer
//! let (mut conversation, step) = start(request, None, now);
//! assert_eq!(step, Step::Send(Operation::Read));
//! let step = conversation.next(Answer::Missing, now);
//! let Step::Send(Operation::Create(record)) = step else { panic!("not a create") };
//! assert_eq!(record.token.map(|token| token.get()), Some(1));
//! // `Answer::Written` now grants the lock. `Exchange` encodes these operations for HTTP.
//! ```

mod age;
mod conversation;
mod cosmos;
mod document;
mod error;
mod exchange;
pub mod fence;
mod id;
pub mod leader;
pub mod probe;
pub mod s3;
mod seen;
mod service;
pub mod sqlite;
mod table;

pub use crate::http::Version;
pub use age::{AGE_SLACK, age_between};
pub use conversation::{Answer, Conversation, Operation, Step, extend, start};
pub use document::Document;
pub use error::DialectError;
pub use exchange::Exchange;
pub use id::Id;
pub use seen::{Holder, Record, Seen};
pub use service::Service;
