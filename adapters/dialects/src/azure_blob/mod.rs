//! The dialect of Azure Blob Storage: a lock is a lease on a blob.
//!
//! # Storage layout
//!
//! Each lock has a blob ([`BlobName`]), which is created on first use and never deleted. The lease
//! id is the attempt's nonce. The metadata item `tenure1` is `nonce:token` of the last grant: 32
//! hexadecimal digits and a decimal number. Until the first grant the blob has the item `tenure0`
//! instead, which shows that a missing counter is not merely hidden by a CORS rule. A client that
//! writes the blob must keep `tenure1`: a blob with content and no counter cannot be acquired.
//!
//! The TTL is clamped to 15 to 60 s. Any client with write access can break a lease. Deleting the
//! blob deletes its counter.
//!
//! # Renewing a lease
//!
//! **A renewal must request the same TTL as its acquire.** The HTTP request has no duration, so the
//! service restarts the acquire's TTL, but the dialect reports the renewal's as granted. With a
//! longer one, the holder's deadline would be after the lease's end, which can give two holders.
//! A [`Lease`](tenure_core::Lease) requests its configured TTL in both.
//!
//! # Acquiring a lock
//!
//! The client checks that the counter is readable, acquires the lease, and increments the counter
//! under the lease and with `If-Match`. It reads again if the blob has changed or has other
//! metadata. Only the state machine releases the lease: an acquire's own release could arrive after
//! its retry.
//!
//! An [`Operation`] is displayed as the head of an HTTP request without its address.
//! The driver adds the account, the container and the credentials.
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};
//! use tenure_dialects::azure_blob::{Answer, Step, start};
//!
//! let nonce = Nonce::from_bytes([7; 16]);
//! let request = RequestKind::Acquire { nonce, term: Duration::from_secs(30), block: false };
//! let (mut conversation, step) = start(request);
//! let Step::Send(_read) = step else { panic!("nothing to send") };
//! let seen = "200\netag: \"0x8D\"\nx-ms-meta-tenure1: 00000000000000000000000000000000:33\n";
//! let free = format!("{seen}x-ms-lease-status: unlocked\n");
//! let Step::Send(acquire) = conversation.next(Answer::read(&free)) else { panic!("no acquire") };
//! assert!(acquire.to_string().starts_with("PUT comp=lease\n"));
//!
//! let Step::Send(_write) = conversation.next(Answer::read("201\n")) else { panic!("no write") };
//! let Step::Done(reply) = conversation.next(Answer::read("200\n")) else { panic!("not done") };
//! let token = Token::new(34).unwrap();
//! let promise = Promise::Term(Duration::from_secs(30));
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise }));
//! ```

mod answer;
mod conversation;
mod error;
pub mod fence;
mod inspect;
pub mod leader;
pub mod mark;
mod name;
mod operation;
pub mod settings;

pub use crate::http::Version;
pub use answer::Answer;
pub use conversation::{Conversation, LONGEST_TERM, SHORTEST_TERM, Step, start};
pub use error::DialectError;
pub use inspect::{Observation, inspect};
pub use name::BlobName;
pub use operation::{Headers, LeaseId, Operation, VERSION};
