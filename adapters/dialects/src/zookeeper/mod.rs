//! The dialect of ZooKeeper.
//!
//! # Storage layout
//!
//! | Node | Content |
//! | --- | --- |
//! | [`LockPath`], such as `/jobs/nightly` | A container, which the server removes when empty |
//! | Its children, named by [`Layout`] | Ephemeral sequential entries; the lowest is the holder |
//! | Its children `fence%` and `read%` | The [`fence`] and the readers' note, if any |
//! | Its sibling `/jobs/nightly%leader` | The last [`leader`]'s value, if any |
//!
//! Curator's `InterProcessMutex` and `LeaderLatch` and kazoo's `Lock` use the same layout, so they
//! and Tenure exclude each other. The layout has no Tenure version number.
//!
//! The nonce in an entry's name finds the entry again if the response to `create` is lost. The
//! token is the entry's `czxid`, which always rises, whereas sequence numbers restart with a new
//! parent. An entry ends with its session; [`HeartbeatTracker`] explains how that bounds the lease.
//!
//! # Running a request
//!
//! A request runs as a [`Conversation`], a series of operations that the caller sends:
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};
//! use tenure_dialects::zookeeper::{
//!     Answer, Attempt, Layout, LockPath, Operation, Session, Stat, Step, start,
//! };
//!
//! let session = Session { id: 0x1_0000, term: Duration::from_secs(30) };
//! let nonce = Nonce::from_bytes([7; 16]);
//! let request = RequestKind::Enqueue { nonce, term: Duration::from_secs(30) };
//! let lock = LockPath::of(b"jobs/nightly");
//!
//! let (mut conversation, step) = start(Layout::Curator, &lock, session, Attempt::Fresh, request);
//! let Step::Send(Operation::Create(path)) = step else { panic!("not a create") };
//! assert_eq!(&*path, "/jobs/nightly/_c_07070707-0707-0707-0707-070707070707-lock-");
//! assert_eq!(conversation.attempt(), Attempt::Unresolved);
//!
//! let stat = Stat { czxid: 34, ephemeral_owner: session.id };
//! let step = conversation.next(Answer::created(5, stat));
//! let Step::Send(Operation::List(path)) = step else { panic!("not a list") };
//! assert_eq!(&*path, "/jobs/nightly");
//!
//! let children = ["_c_07070707-0707-0707-0707-070707070707-lock-0000000005"];
//! let step = conversation.next(Answer::Children(&children));
//! let Step::Done(reply) = step else { panic!("not done") };
//! let token = Token::new(34).unwrap();
//! let promise = Promise::Term(session.term);
//! assert_eq!(reply, Ok(Reply::Granted { nonce, token, promise }));
//! ```

mod conversation;
mod error;
mod error_code;
pub mod fence;
mod heartbeat;
mod layout;
pub mod leader;
mod operation;
mod path;
mod queue;
pub mod survey;
mod text;

pub use conversation::{Attempt, Conversation, Session, Step, start, start_shared};
pub use error::DialectError;
pub use error_code::ErrorCode;
pub use heartbeat::HeartbeatTracker;
pub use layout::{Layout, is_reader};
pub use operation::{Answer, Operation, Stat};
pub use path::{LockPath, NodePath};
pub use queue::{first, holders};
pub use text::Text;
