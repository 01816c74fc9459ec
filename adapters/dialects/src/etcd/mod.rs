//! The dialect of etcd (3.4 and later).
//!
//! # What is kept
//!
//! A lock is a queue: the keys `NAME/ID` in the order of their create revisions. The first holds the
//! lock, and its create revision is the token. Each key hangs on an etcd lease, whose number in
//! hexadecimal is `ID`. An attempt's own lease has the first 63 bits of its nonce.
//!
//! | key | value |
//! | --- | --- |
//! | `NAME/ID` | `tenure:1:` and the nonce in 32 hexadecimal digits; then what a [`leader`] shows |
//! | `RESOURCE:fence:1` | the highest token installed, in 19 digits ([`fence`]) |
//!
//! This is the layout of `etcdctl lock NAME` and of the Go client's `concurrency.Mutex`, whose values
//! are empty: they and Tenure exclude each other, and wait in one queue. It is also that of `etcdctl
//! elect NAME VALUE` and of `concurrency.Election`. The `1` is the version of what is ours.
//!
//! # A conversation
//!
//! An [`Operation`] is plain data, which a driver maps to a gRPC method or to a path of the JSON
//! gateway:
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};
//! use tenure_dialects::etcd::{Answer, KeyValue, Operation, Seat, Step, key, start};
//!
//! let nonce = Nonce::from_bytes([7; 16]);
//! let request = RequestKind::Enqueue { nonce, term: Duration::from_millis(1_500) };
//! let (mut conversation, step) = start(b"nightly", request, Seat::own(nonce));
//! let Step::Send(Operation::Grant { lease, ttl: 2 }) = step else { panic!("no lease") };
//!
//! // The server chose a longer time to live.
//! let step = conversation.next(Answer::Granted { id: lease.get(), ttl: 5 });
//! let Step::Send(Operation::Txn(_)) = step else { panic!("no key") };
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
//! let Step::Done(reply) = conversation.next(answer) else { panic!("no end") };
//! let token = Token::new(34).unwrap();
//! let promise = Promise::Term(Duration::from_secs(5));
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise }));
//! ```

mod answer;
mod bytes;
mod conversation;
pub mod fence;
pub mod gateway;
mod inspect;
mod layout;
pub mod leader;
mod operation;
pub mod settings;
mod status;
mod trouble;

pub use answer::{Answer, KeyValue};
pub use bytes::Bytes;
pub use conversation::{Conversation, Seat, Step, start};
pub use inspect::{Look, Sight, inspect};
pub use layout::{LeaseId, key};
pub use operation::{Act, Compare, Operation, Property, Range, Relation, Txn};
pub use status::Status;
pub use trouble::Trouble;
