//! The dialect of etcd (3.4 and later).
//!
//! # Storage layout
//!
//! A lock is a queue of the keys `NAME/ID`, ordered by create revision. The first key holds the
//! lock, and its create revision is the token. `ID` is the key's etcd lease in hexadecimal. An
//! attempt's own lease is named after 63 bits of its nonce.
//!
//! | Key | Value |
//! | --- | --- |
//! | `NAME/ID` | `tenure:1:` and the nonce in 32 hexadecimal digits, or a [`leader`]'s value |
//! | `NAME/ID` of a reader | `tenure:1:shared:` and the nonce ([`start_shared`]) |
//! | `NAME:holder:1:TOKEN` | The holder's description of itself ([`admin`]) |
//! | `RESOURCE:read:1` | The readers' note ([`read_fence`]) |
//! | `RESOURCE:fence:1` | The highest installed token, in 19 digits ([`fence`]) |
//!
//! `etcdctl lock`, `etcdctl elect` and the Go client's `concurrency` package use the same keys, so
//! they share one queue with Tenure. The `1` is the version of Tenure's format.
//!
//! # Polling
//!
//! Use [`Waiting::Queue`](tenure_core::Waiting::Queue). Polling is as safe, but unfair, and costs
//! one more read for each grant. An `Acquire` of a held lock writes nothing. One that loses a race
//! deletes its key, on condition that the key ahead still exists, and leaves its lease to expire.
//!
//! # Running a request
//!
//! Check the cluster with [`settings`] first. A request then runs as a [`Conversation`], a series
//! of operations. Each [`Operation`] is plain data that the caller sends over gRPC or [`gateway`]:
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};
//! use tenure_dialects::etcd::{Answer, KeyValue, Operation, ReusableLease, Step, key, start};
//!
//! let nonce = Nonce::from_bytes([7; 16]);
//! let request = RequestKind::Enqueue { nonce, term: Duration::from_millis(1_500) };
//! let (mut conversation, step) = start(b"nightly", request, ReusableLease::own(nonce));
//! let Step::Send(Operation::Grant { lease, ttl: 2 }) = step else { panic!("not a grant") };
//!
//! // The server chose a longer time to live.
//! let step = conversation.next(Answer::Granted { id: lease.get(), ttl: 5 });
//! let Step::Send(Operation::Txn(_)) = step else { panic!("not a transaction") };
//!
//! let own = key(b"nightly", lease).parts().concat();
//! let first = [KeyValue {
//!     key: &own,
//!     value: b"",
//!     create_revision: 34,
//!     mod_revision: 34,
//!     lease: lease.get(),
//! }];
//! let answer = Answer::Txn { succeeded: true, revision: 34, found: &[&first] };
//! let Step::Done(reply) = conversation.next(answer) else { panic!("not done") };
//! let token = Token::new(34).unwrap();
//! let promise = Promise::Term(Duration::from_secs(5));
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise }));
//! ```

pub mod admin;
mod answer;
mod bytes;
mod conversation;
mod error;
pub mod fence;
pub mod gateway;
mod inspect;
mod layout;
pub mod leader;
mod lease_id;
mod operation;
pub mod read_fence;
pub mod settings;
mod status;

pub use answer::{Answer, KeyValue};
pub use bytes::Bytes;
pub use conversation::{Conversation, ReusableLease, Step, start, start_shared};
pub use error::DialectError;
pub use inspect::{Inspect, Observation, inspect};
pub use layout::key;
pub use lease_id::LeaseId;
pub use operation::{Compare, Operation, Property, Range, Relation, Txn, TxnOp};
pub use status::Status;
