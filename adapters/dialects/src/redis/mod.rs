//! The dialect for Redis and compatible servers, such as Valkey.
//!
//! If you have a socket, use [`client`]. The rest of this module is for hosts that have their own
//! Redis client. They must check the server with [`settings`] and [`restart`] before taking locks on it,
//! and close a connection after a timeout, so that a late reply cannot answer the next request.
//!
//! # Storage layout
//!
//! | Key | Value |
//! | --- | --- |
//! | the lock's name | `nonce:token` (32 hexadecimal digits and a decimal number), with a TTL |
//! | `__tenure:1:token`; in a cluster `__tenure:1:token:{tag}` | the token counter, without a TTL |
//! | `__tenure:1:run` | the server's `run_id`, by which clients notice a [`restart`] |
//!
//! See [`queue`] for FIFO locks, [`shared`] for readers, [`permit`] for semaphores, [`leader`] for
//! elections, [`quorum`] for RedLock, [`admin`] for operators, and [`Namespace`] for a key prefix
//! and the kinds of tokens.
//!
//! Tenure and a client that locks with `SET name value NX PX ms` and releases by compare-and-delete
//! exclude each other. Lock names must not start with [`RESERVED`]. The `1` is the layout's
//! version, so that two versions can run side by side.
//!
//! # Example
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};
//! use tenure_dialects::redis::{Answer, Layout, Step, resp, start};
//!
//! let nonce = Nonce::from_bytes([7; 16]);
//! let request = RequestKind::Acquire { nonce, term: Duration::from_secs(30), block: false };
//! let (mut conversation, step) = start(Layout::Standalone, b"nightly", request);
//! let Step::Send(command) = step else { panic!("nothing to send") };
//!
//! let mut buffer = [0; 256];
//! let bytes = resp::encode(command.args(), &mut buffer)?; // to the socket
//! assert!(bytes.starts_with(b"*7\r\n$7\r\nEVALSHA\r\n"));
//!
//! let received = b"-NOSCRIPT No matching script.\r\n"; // from the socket
//! let (value, _) = resp::decode(received)?.expect("a complete reply");
//! let Step::Send(command) = conversation.next(Answer::from(value)) else { panic!("no retry") };
//! assert_eq!(command.args().next(), Some(&b"EVAL"[..]));
//!
//! let step = conversation.next(Answer::Text(b"granted 34"));
//! let Step::Done(reply) = step else { panic!("not done") };
//! let token = Token::new(34).unwrap();
//! let promise = Promise::Term(Duration::from_secs(30));
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise }));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod admin;
#[doc(hidden)]
pub mod attempt;
#[doc(hidden)]
pub mod batch;
pub mod client;
mod command;
mod conversation;
mod error;
mod error_reply;
pub mod fallback;
pub mod fence;
mod layout;
pub mod leader;
mod moved;
mod namespace;
#[doc(hidden)]
pub mod page;
pub mod permit;
pub mod queue;
pub mod quorum;
pub mod renewals;
#[doc(hidden)]
pub mod reservation;
pub mod resp;
pub mod rest;
pub mod restart;
mod script;
pub mod settings;
pub mod shared;
pub mod ticket;
mod wake;

pub use command::{Arg, Command};
pub use conversation::{Answer, Ask, Conversation, Inspect, Observation, Step, inspect, start};
pub use error::DialectError;
pub use error_reply::ErrorReply;
pub use layout::{Layout, RESERVED, SLOTS, is_reserved, slot, tag};
pub use moved::Moved;
pub use namespace::{InvalidPrefix, Namespace};
pub use script::Script;
pub use wake::woken;
