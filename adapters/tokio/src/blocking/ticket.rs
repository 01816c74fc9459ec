//! The blocking form of [`tenure::ticket`](crate::ticket).

use std::time::Duration;

use tenure_store::StoreError;

use super::{guard::Guard, multi_guard::MultiGuard, pending};
use crate::{
    client::Client,
    ticket::{self, Ticket},
};

/// Makes the lease last for at least `ttl` from now, and returns how long it can be relied on.
///
/// # Errors
///
/// The same as [`tenure::ticket::extend`](ticket::extend).
pub fn extend(
    store: &Client,
    ticket: &Ticket,
    ttl: Option<Duration>,
) -> Result<Duration, StoreError> {
    pending::wait(ticket::extend(store, ticket, ttl))?
}

/// Releases the lease. Returns `false` if it had already ended.
///
/// # Errors
///
/// The same as [`tenure::ticket::release`](ticket::release).
pub fn release(store: &Client, ticket: &Ticket) -> Result<bool, StoreError> {
    pending::wait(ticket::release(store, ticket))?
}

impl Guard {
    /// Leaves the lease in the store, and returns its ticket.
    ///
    /// # Errors
    ///
    /// The same as [`tenure::Guard::detach`](crate::Guard::detach). The lease is then released.
    pub fn detach(self) -> Result<Ticket, StoreError> {
        MultiGuard::from(self).detach()
    }
}

impl MultiGuard {
    /// Like [`Guard::detach`], for a guard of one exclusive lock.
    ///
    /// # Errors
    ///
    /// The same as [`tenure::MultiGuard::detach`](crate::MultiGuard::detach).
    pub fn detach(self) -> Result<Ticket, StoreError> {
        pending::wait(self.as_async().detach_in_place())?
    }
}
