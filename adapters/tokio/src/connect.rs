//! Opening and preparing any store by its address.

use std::sync::Arc;

use tenure_store::{ConnectError, Store};

use crate::registry;

/// Connects to the store at `address`, and runs its self-check.
///
/// The address is a URL, a connection string or a folder's path; see
/// [`StoreAddress`](crate::StoreAddress). Each store needs its cargo feature.
///
/// # Errors
///
/// [`ConnectError`], whose [`kind`](ConnectError::kind) gives the cause. A missing cargo feature is
/// named.
pub async fn connect(address: &str) -> Result<Arc<dyn Store>, ConnectError> {
    registry::open(address).await
}

/// Creates the tables or the container that the store at `address` needs, and keeps what exists.
///
/// A store that needs nothing is only connected to, so success always means that it is ready.
///
/// # Errors
///
/// [`ConnectError`] as for [`connect`], or if the user may not create what is missing.
pub async fn init(address: &str) -> Result<(), ConnectError> {
    registry::init(address).await
}

/// Returns the SQL that [`init`] runs, for a migration tool. `address` may be a scheme alone, such
/// as `postgres`. This does not connect.
///
/// # Errors
///
/// [`ConnectError::Invalid`] if the store is not an SQL database, or its cargo feature is off.
pub fn schema(address: &str) -> Result<String, ConnectError> {
    registry::schema(address)
}

/// Removes what free locks have left in the store at `address`, and returns how many it removed.
///
/// Held locks and fences stay, and a name that is used again gets a higher token than it ever had.
/// A store in which free locks leave nothing returns 0.
///
/// # Errors
///
/// [`ConnectError`] as for [`connect`], or [`ConnectError::Invalid`] if the store keeps a record for
/// each name and cannot remove it.
pub async fn prune(address: &str, _confirmed: AllClientsUpgraded) -> Result<u64, ConnectError> {
    registry::prune(address).await
}

/// The caller's confirmation that every client of a store is recent enough to have [`prune`].
///
/// An older client would restart a pruned name at token 1, and fences would then reject it.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "callers write it")]
pub struct AllClientsUpgraded;
