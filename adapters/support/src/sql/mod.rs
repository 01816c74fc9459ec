//! The generic SQL stores. An adapter supplies a backend, and wraps the store in a newtype with
//! [`delegate_sql_store!`](crate::delegate_sql_store).
//!
//! [`Session`] and [`SessionPool`] are for client libraries that execute one statement at a time.

pub mod admin;
mod channel;
mod connect;
mod delegate;
mod error;
mod lease;
mod lock_task;
mod session;
mod session_lock;
mod session_pool;
mod shared;
#[doc(hidden)]
pub mod silence;
mod tables;

pub use channel::{Channel, Datum, Response, Rows, run};
pub use connect::reconnect_error;
pub use error::{ServerError, connection_lost, from_dialect_error, unknown_state};
pub use lease::{LeaseBackend, LeaseStore};
pub use lock_task::LockSession;
pub use session::{Client, Session};
pub use session_lock::{SessionLockBackend, SessionLockStore};
pub use session_pool::{SessionConnector, SessionPool};
pub use shared::{ReaderStore, SharedView};
pub use tables::{PrunedBatch, TableService, Tables};

/// The idle time after which a connection is pinged, unless its server needs a shorter one.
pub const PING_INTERVAL: std::time::Duration = silence::PING_INTERVAL;
