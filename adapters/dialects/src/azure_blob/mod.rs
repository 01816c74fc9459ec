//! The dialect of Azure Blob Storage: a lock is a lease on a blob.
//!
//! # What is kept
//!
//! The blob of the lock's name ([`BlobName`]), which is made when it is first needed and stays. Its lease's id is the
//! attempt's nonce. Its metadata item `tenure1` is `nonce:token`, of the last attempt that was given the
//! lease: 32 hexadecimal digits and a decimal number. The `1` is the version of the layout. Whoever writes the blob
//! replaces its metadata, and must send the item along: a blob that has content and no counter is given to nobody.
//!
//! A lease lasts from 15 to 60 s: a shorter term is made 15 s, a longer one 60 s. Everybody may break it who may
//! write the blob, so that a term is only as good as the account's keys are kept. A blob that is deleted takes
//! its counter along.
//!
//! # A conversation
//!
//! The service gives the lease, and then the holder counts the token up, under the lease and only if
//! nobody has written since it looked. An [`Operation`] displays itself as the head of an HTTP request
//! without its address; the driver knows the account, the container and who may enter.
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};
//! use tenure_dialects::azure_blob::{Answer, Step, start};
//!
//! let nonce = Nonce::from_bytes([7; 16]);
//! let request = RequestKind::Acquire { nonce, term: Duration::from_secs(30), block: false };
//! let (mut conversation, step) = start(request);
//! let Step::Send(acquire) = step else { panic!("nothing to send") };
//! assert!(acquire.to_string().starts_with("PUT comp=lease\n"));
//!
//! let Step::Send(_look) = conversation.next(Answer::read("201\n")) else { panic!("no look") };
//! let seen = "200\netag: \"0x8D\"\nx-ms-meta-tenure1: 00000000000000000000000000000000:33\n";
//! let Step::Send(_count) = conversation.next(Answer::read(seen)) else { panic!("no token") };
//! let Step::Done(reply) = conversation.next(Answer::read("200\n")) else { panic!("no end") };
//! let (token, promise) = (Token::new(34).unwrap(), Promise::Term(Duration::from_secs(30)));
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise }));
//! ```

mod answer;
mod conversation;
pub mod fence;
mod inspect;
pub mod leader;
pub mod mark;
mod name;
mod operation;
pub mod settings;
mod trouble;

pub use crate::http::Version;
pub use answer::Answer;
pub use conversation::{Conversation, LONGEST_TERM, SHORTEST_TERM, Step, start};
pub use inspect::{Sight, inspect};
pub use name::BlobName;
pub use operation::{Headers, LeaseId, Operation, VERSION};
pub use trouble::Trouble;
