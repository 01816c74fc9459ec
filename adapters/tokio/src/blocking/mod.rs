//! Locks and elections for programs without async.
//!
//! ```
//! # #[cfg(feature = "file")] {
//! use std::time::Duration;
//!
//! use tenure::blocking::{self, Lock};
//!
//! # let folder = std::env::temp_dir().join("tenure-example");
//! # let url = folder.to_str().ok_or("not Unicode")?;
//! let store = blocking::connect(url)?;
//! let lock = Lock::builder(store, "report").ttl(Duration::from_secs(30)).build()?;
//! lock.with(|guard| println!("working with fencing token {}", guard.token()))?;
//! # }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Connections and renewals live on Tenure's own thread, so a lease lasts however long the caller
//! computes or blocks. Nothing interrupts the caller when a lease is lost: call [`Guard::check`]
//! between steps, or use [`Guard::on_stopping`].
//!
//! The methods named `begin_…` return a [`Pending`], whose wait can be cancelled from another
//! thread or taken in slices.
//!
//! These calls also work inside an async runtime, where they block the calling thread like any
//! synchronous I/O. They cannot wait in a callback that runs on Tenure's thread, such as
//! [`LockBuilder::on_contended`], and fail or panic there.

pub mod admin;
mod election;
mod guard;
mod guard_methods;
mod lock;
mod multi_guard;
mod pending;
mod sharing;
pub mod ticket;
mod turn;

use tenure_store::{ConnectError, Store};

pub use self::{
    election::{Election, Leadership, Observer},
    guard::Guard,
    lock::{Lock, LockBuilder},
    multi_guard::{MultiGuard, Permit, ReadGuard},
    pending::Pending,
    sharing::{Member, MultiLock, RwLock, Semaphore},
    turn::Turn,
};
use crate::client::Client;

/// Connects to the store at `address`, like [`tenure::connect`](crate::connect). The result also
/// works with the async API.
///
/// # Errors
///
/// The same as [`tenure::connect`](crate::connect).
pub fn connect(address: impl AsRef<str>) -> Result<Client, ConnectError> {
    pending::wait(crate::connect::connect(address)).map_err(ConnectError::Unreachable)?
}

/// Connects with a store's own constructor, like [`tenure::connect_with`](crate::connect_with).
///
/// # Errors
///
/// The error of `open`.
pub fn connect_with<S, F>(
    open: impl Fn() -> F + Send + Sync + 'static,
) -> Result<Client, ConnectError>
where
    S: Store,
    F: Future<Output = Result<S, ConnectError>> + Send + 'static,
{
    pending::wait(crate::connect::connect_with(open)).map_err(ConnectError::Unreachable)?
}

/// Closes `client`, like [`Client::close`]. In a callback on Tenure's thread, it does not wait.
pub fn close(client: &Client) {
    drop(pending::wait(client.close()));
}

/// Creates what the store at `address` needs, like [`tenure::init`](crate::init).
///
/// # Errors
///
/// The same as [`tenure::init`](crate::init).
pub fn init(address: impl AsRef<str>) -> Result<(), ConnectError> {
    pending::wait(crate::connect::init(address)).map_err(ConnectError::Unreachable)?
}
