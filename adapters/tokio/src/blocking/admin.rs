//! The blocking form of [`tenure::admin`](crate::admin).

use std::{iter, vec};

use tenure_core::Token;
use tenure_store::{BreakOutcome, JobAttempt, LockName, LockStatus, StoreError};

use super::pending;
use crate::{admin, client::Client};

/// Returns the holders of the lock `name`.
///
/// # Errors
///
/// The same as [`tenure::admin::status`](admin::status).
pub fn status(store: &Client, name: &LockName) -> Result<LockStatus, StoreError> {
    pending::wait(admin::status(store, name))?
}

/// Returns the last run of the scheduled job of the lock `name` that was due, if one is recorded.
///
/// # Errors
///
/// The same as [`tenure::admin::last_attempt`](admin::last_attempt).
pub fn last_attempt(store: &Client, name: &LockName) -> Result<Option<JobAttempt>, StoreError> {
    pending::wait(admin::last_attempt(store, name))?
}

/// Returns the held locks whose names start with `prefix`, reading one page at a time. The iterator
/// ends after an error.
pub fn list(
    store: &Client,
    prefix: impl AsRef<[u8]>,
) -> impl Iterator<Item = Result<LockStatus, StoreError>> {
    let mut listing = Some(admin::list(store, prefix));
    let mut page = vec::IntoIter::default();
    iter::from_fn(move || {
        if page.len() == 0 {
            match pending::wait(listing.as_mut()?.next_page()).and_then(|page| page) {
                Ok(next) => page = next?.into_iter(),
                Err(error) => {
                    listing = None;
                    return Some(Err(error));
                }
            }
        }
        page.next().map(Ok)
    })
}

/// Frees the grant of the lock `name` that has this token. Its holder can then overlap with the
/// next one; see [`tenure::admin::break_lock`](admin::break_lock).
///
/// # Errors
///
/// The same as the async function.
pub fn break_lock(
    store: &Client,
    name: &LockName,
    token: Token,
) -> Result<BreakOutcome, StoreError> {
    pending::wait(admin::break_lock(store, name, token))?
}
