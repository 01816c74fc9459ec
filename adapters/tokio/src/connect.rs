//! Opening and preparing any store by its address.

use std::sync::Arc;

use tenure_store::{ConnectError, Store};

use crate::{client::Client, process::thread, registry};

/// Connects to the store at `address`, and runs its self-check.
///
/// The address is a URL, a connection string or a folder's path; see
/// [`StoreAddress`](crate::StoreAddress). Each store needs its cargo feature.
///
/// The self-check's [warnings](crate::Guarantees::findings) are logged once for each store and
/// process, as `tracing` events with the target `tenure::self_check`.
///
/// The store's connections and renewals live on Tenure's own thread, which is started on first use.
/// Any executor can await this function and the store's locks; see [`Client`].
///
/// # Errors
///
/// [`ConnectError`], whose [`kind`](ConnectError::kind) gives the cause. A missing cargo feature is
/// named.
pub async fn connect(address: impl AsRef<str>) -> Result<Client, ConnectError> {
    // A forked child connects again, perhaps in another working directory.
    let address = Arc::<str>::from(Client::absolute_address(address.as_ref()));
    Client::open(Box::new(move || {
        let address = Arc::clone(&address);
        Box::pin(async move { registry::open(&address).await })
    }))
    .await
}

/// Like [`connect`], for a store that no address describes: one of your own, or one that needs its
/// own constructor.
///
/// The future from `open` runs on Tenure's thread, in a tokio runtime, and must not block. A forked
/// child calls `open` again.
///
/// ```
/// # #[cfg(feature = "memory")]
/// # async fn example() -> Result<(), tenure::ConnectError> {
/// let store = tenure::connect_with(async || Ok(tenure::memory::MemoryStore::new())).await?;
/// # Ok(())
/// # }
/// ```
///
/// # Errors
///
/// The error of `open`.
pub async fn connect_with<S, F>(
    open: impl Fn() -> F + Send + Sync + 'static,
) -> Result<Client, ConnectError>
where
    S: Store,
    F: Future<Output = Result<S, ConnectError>> + Send + 'static,
{
    Client::open(Box::new(move || {
        let opening = open();
        Box::pin(async move { Ok(Arc::new(opening.await?) as Arc<dyn Store>) })
    }))
    .await
}

/// Creates the tables or the container that the store at `address` needs, and keeps what exists.
///
/// A store that needs nothing is only connected to, so success always means that it is ready.
///
/// # Errors
///
/// [`ConnectError`] as for [`connect`], or if the user may not create what is missing.
pub async fn init(address: impl AsRef<str>) -> Result<(), ConnectError> {
    let address = address.as_ref().to_owned();
    let init = async move { registry::init(&address).await };
    thread::run(init).await.map_err(ConnectError::Unreachable)?
}

/// Returns the SQL that [`init`] runs, for a migration tool. `address` may be a scheme alone, such
/// as `postgres`. This does not connect.
///
/// # Errors
///
/// [`ConnectError::Invalid`] if the store is not an SQL database, or its cargo feature is off.
pub fn schema(address: impl AsRef<str>) -> Result<String, ConnectError> {
    registry::schema(address.as_ref())
}

/// Removes what free locks have left in the store at `address`, and returns how many it removed.
///
/// Held locks and fences stay, and a name that is used again gets a higher token than it ever had.
/// A store in which free locks leave nothing returns 0.
///
/// # Errors
///
/// [`ConnectError`] as for [`connect`], or [`ConnectError::Invalid`] if the store keeps a record
/// for each name and cannot remove it.
pub async fn prune(
    address: impl AsRef<str>,
    _confirmed: AllClientsUpgraded,
) -> Result<u64, ConnectError> {
    let address = address.as_ref().to_owned();
    let prune = async move { registry::prune(&address).await };
    thread::run(prune).await.map_err(ConnectError::Unreachable)?
}

/// The caller's confirmation that every client of a store is recent enough to have [`prune`].
///
/// An older client would restart a pruned name at token 1, and fences would then reject it.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "callers write it")]
pub struct AllClientsUpgraded;
