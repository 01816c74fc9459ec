//! Finding out who holds a lock, listing locks, freeing one, and the records of scheduled jobs.
//!
//! What these functions return may be out of date when it arrives. It is for people and monitoring;
//! never base a locking decision on it. A holder is named if it uses
//! [`identify`](crate::LockBuilder::identify), as `tenure run` does. On Redis and in PostgreSQL's lease
//! table, up to 64 other leases of each process are named from their first renewal on.

use std::sync::Arc;

use tenure_core::Token;
use tenure_store::{
    Admin, BlockingBackend, ConnectError, FenceError, Fences, LockName, LockStatus, Store,
    StoreAddress, StoreError, period_fence,
};
pub use tenure_store::{BreakOutcome, JobAttempt, JobState};

use crate::{arguments::check_name, client::Client, lock_status, registry};

/// Like [`connect`](crate::connect), for a client that only calls this module's functions or
/// observes an election.
///
/// It does not create a file store or an SQLite database: a missing one has no holders. Root may
/// ask about the file store of any user.
///
/// # Errors
///
/// As for [`connect`](crate::connect).
pub async fn connect(address: impl AsRef<str>) -> Result<Client, ConnectError> {
    let address = Arc::<str>::from(address.as_ref());
    Client::open(Box::new(move || {
        let address = Arc::clone(&address);
        Box::pin(async move { registry::open_existing(&address).await })
    }))
    .await
}

/// Returns the holders of the lock `name`, and a waiting writer that holds off new readers.
///
/// # Errors
///
/// The store does not answer, or refuses the request.
pub async fn status(store: &dyn Store, name: &LockName) -> Result<LockStatus, StoreError> {
    lock_status::status(store, name).await
}

/// Returns the backends that keep the transaction locks or fenced transactions of `name` waiting, if
/// `address` is that of PostgreSQL. It connects on the caller's runtime, and needs no tables.
///
/// # Errors
///
/// As for [`connect`].
#[doc(hidden)]
#[cfg_attr(
    not(feature = "postgres"),
    expect(unused_variables, clippy::unused_async, reason = "no other store has backends")
)]
pub async fn blocking_backends(
    address: &StoreAddress,
    name: &LockName,
) -> Result<Vec<BlockingBackend>, ConnectError> {
    #[cfg(feature = "postgres")]
    if address.scheme().starts_with("postgres") {
        return tenure_postgres::blocking_backends(address.expose(), name).await;
    }
    Ok(Vec::new())
}

/// Starts a listing of the held locks whose names start with `prefix`.
///
/// ```
/// # async fn example(store: tenure::Client) -> Result<(), tenure::StoreError> {
/// let mut listing = tenure::admin::list(&store, "jobs/");
/// while let Some(page) = listing.next_page().await? {
///     page.iter().for_each(|lock| println!("{}", lock.name));
/// }
/// # Ok(())
/// # }
/// ```
pub fn list(store: &dyn Store, prefix: impl AsRef<[u8]>) -> Listing<'_> {
    Listing { store, prefix: prefix.as_ref().to_vec(), cursor: None, finished: false }
}

/// Frees the grant of the lock `name` that has this token, and no other. The token counter stays.
///
/// Take the token from [`status`] of the same name. A semaphore's permit is the lock `NAME~slot~K`:
/// on `NAME` itself, the same number may be the token of another holder.
///
/// **This is an exception to the guarantee that leases never overlap.** The holder relies on its
/// lease until its next renewal fails, so it can overlap with its successor. Fences still reject
/// its writes.
///
/// # Errors
///
/// The kind is [`Unsupported`](crate::ErrorKind::Unsupported) if the store cannot compare the token
/// and free the lock in one step, or if the token is that of a key that no lock client wrote. The
/// message then says what to do instead.
pub async fn break_lock(
    store: &dyn Store,
    name: &LockName,
    token: Token,
) -> Result<BreakOutcome, StoreError> {
    check_name(store, name)?;
    let refusal = "this store cannot break a lock: stop the holder instead";
    admin(store, refusal)?.break_lock(name, token).await
}

/// Returns until when the scheduled job of the lock `name` is recorded as done, in Unix seconds, or
/// `None` if it has no record. A machine with a wrong clock can have recorded any time up to
/// [`i64::MAX`].
///
/// It reads the record as a job does, with a write that changes no record, so that a stale replica
/// cannot answer. It therefore needs a job's permissions, and a client from
/// [`tenure::connect`](crate::connect).
///
/// # Errors
///
/// The store does not answer, or refuses the request. The kind is
/// [`Unsupported`](crate::ErrorKind::Unsupported) if it has no fences.
pub async fn period_record(store: &dyn Store, name: &LockName) -> Result<Option<u64>, StoreError> {
    check_name(store, name)?;
    match fences(store)?.admit(&period_fence(name), Token::MIN).await {
        Ok(()) => Ok(None),
        Err(FenceError::Stale(stale)) => Ok(Some(stale.highest.get())),
        Err(FenceError::Store(error)) => Err(error),
        Err(other) => Err(StoreError::unknown(other)),
    }
}

/// Returns the last run of the scheduled job of the lock `name` that was due, or `None` if none is
/// recorded. An [anonymous](crate::LockBuilder::anonymous) lock records none.
///
/// # Errors
///
/// The store does not answer, or refuses the request. The kind is
/// [`Unsupported`](crate::ErrorKind::Unsupported) on stores other than Redis, PostgreSQL and files.
pub async fn last_attempt(
    store: &dyn Store,
    name: &LockName,
) -> Result<Option<JobAttempt>, StoreError> {
    check_name(store, name)?;
    let refusal =
        "this store keeps no record of a job's last attempt: use Redis, PostgreSQL or files";
    let records = admin(store, refusal)?.job_attempts();
    let records = records.ok_or_else(|| StoreError::unsupported(refusal))?;

    let Some(attempt) = records.read(name).await? else { return Ok(None) };
    if attempt.state != JobState::Running {
        return Ok(Some(attempt));
    }
    let holders = LockStatus::new(name.clone(), store.inspect(name).await?).grants;
    if holders.iter().any(|grant| grant.token == Some(attempt.token)) {
        return Ok(Some(attempt));
    }

    // The run may have ended, and another begun, since the first read.
    let mut latest = records.read(name).await?;
    if let Some(latest) = latest.as_mut().filter(|latest| **latest == attempt) {
        latest.state = JobState::Interrupted;
    }
    Ok(latest)
}

/// Overwrites the record of the lock `name` with `until`, in Unix seconds, if it is still
/// `expected`, the result of [`period_record`]. Returns whether the record is now `until`. A time
/// of 0 or 1 means that there is no record.
///
/// Hold the lock from before the read until this returns, so that the job does not run meanwhile.
///
/// # Errors
///
/// As for [`period_record`], or `until` is above [`i64::MAX`]. If the outcome is unknown, call it
/// again with the same arguments.
pub async fn reset_period(
    store: &dyn Store,
    name: &LockName,
    expected: Option<u64>,
    until: u64,
) -> Result<bool, StoreError> {
    check_name(store, name)?;
    let token = |seconds: u64| Token::try_from(seconds.max(1)).map_err(StoreError::refused);
    let fences = fences(store)?;
    let old = token(expected.unwrap_or_default())?;
    let new = token(until)?;

    // If an earlier call has written the record, writing it again confirms that it is durable.
    Ok(fences.reset_period(name, old, new).await? || fences.reset_period(name, new, new).await?)
}

/// The held locks of a store, read in pages of bounded size and in no particular order.
///
/// A lock that is held during the whole listing appears at least once.
#[derive(Debug)]
#[must_use = "nothing is read before the first page is asked for"]
pub struct Listing<'a> {
    store: &'a dyn Store,
    prefix: Vec<u8>,
    cursor: Option<Vec<u8>>,
    finished: bool,
}

impl Listing<'_> {
    /// Returns the next page, which is never empty, or `None` after the last.
    ///
    /// # Errors
    ///
    /// The kind is [`Unsupported`](crate::ErrorKind::Unsupported) if the store cannot list its
    /// locks. After any other error, calling again repeats the request.
    pub async fn next_page(&mut self) -> Result<Option<Vec<LockStatus>>, StoreError> {
        let refusal = "this store cannot list its locks: ask for the status of each name instead";
        let admin = admin(self.store, refusal)?;
        while !self.finished {
            let page = admin.list(&self.prefix, self.cursor.as_deref()).await?;
            self.finished = page.next.is_none();
            self.cursor = page.next;
            if !page.locks.is_empty() {
                return Ok(Some(page.locks));
            }
        }
        Ok(None)
    }
}

fn admin<'a>(store: &'a dyn Store, refusal: &'static str) -> Result<&'a dyn Admin, StoreError> {
    store.admin().ok_or_else(|| StoreError::unsupported(refusal))
}

fn fences(store: &dyn Store) -> Result<&dyn Fences, StoreError> {
    let refusal = "this store has no fences, so it keeps no record of periods";
    store.fences().ok_or_else(|| StoreError::unsupported(refusal))
}
