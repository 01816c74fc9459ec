//! Turning a guard into a ticket.

use std::sync::Arc;

use tenure_core::DetachError;
use tenure_store::{ErrorKind, Store, StoreError};

use crate::{
    driver::LeaseView,
    error::Lost,
    guard::Guard,
    identify::identify_ticket,
    process::thread,
    sharing::{Holding, MultiGuard},
    ticket::{self, Ticket, supported},
};

impl Guard {
    /// Stops holding and renewing the lease, and leaves it in the store for the process that gets
    /// the [`Ticket`]. Nothing releases it afterwards, at a drop or at exit.
    ///
    /// The lease lasts until one TTL after its grant or its last renewal, unless it is
    /// [extended](crate::ticket::extend). This method waits for a renewal in flight. To a
    /// [`Watch`](crate::Watch) or a status receiver, it looks like a release.
    ///
    /// # Errors
    ///
    /// After an error, or if the future is dropped, there is no ticket and the lease is released,
    /// as when the guard is dropped. The error's kind is:
    ///
    /// - [`Unsupported`](ErrorKind::Unsupported) if the store has no tickets, or the lease has
    ///   [a time limit](crate::LockBuilder::at_most) or a period;
    /// - [`Unreachable`](ErrorKind::Unreachable) if the last renewal failed or was not answered;
    /// - [`LeaseLost`](ErrorKind::LeaseLost) if the lease was lost.
    #[doc(alias("hand_over", "transfer", "ticket"))]
    pub async fn detach(self) -> Result<Ticket, StoreError> {
        detach(self.view().clone()).await
    }
}

impl MultiGuard {
    /// Like [`Guard::detach`], for a guard of one exclusive lock.
    ///
    /// # Errors
    ///
    /// Those of [`Guard::detach`]. A reader, a permit and several locks are
    /// [`Unsupported`](ErrorKind::Unsupported).
    pub async fn detach(self) -> Result<Ticket, StoreError> {
        self.detach_in_place().await
    }

    /// Like `detach`, but keeps the lease after an error, as the bindings need. After a success the
    /// guard must be dropped, because it does not report the end of its lease.
    #[doc(hidden)]
    pub fn detach_in_place(&self) -> impl Future<Output = Result<Ticket, StoreError>> + use<> {
        let lease = match self.holdings() {
            [one] if one.slot().is_some() => Err(refused("a semaphore's permit")),
            [one] => one.exclusive().map(Guard::view).cloned().ok_or_else(|| refused("a reader")),
            _ => Err(refused("a lease on several locks")),
        };
        async move { detach(lease?).await }
    }

    /// Like [`detach_in_place`](Self::detach_in_place), for a caller that may be cancelled before
    /// it has the result. The result is a function that returns the ticket. If that function is
    /// dropped without being called, the lease is released.
    #[doc(hidden)]
    pub fn detach_provisionally(
        &self,
    ) -> impl Future<Output = Result<Box<dyn FnOnce() -> Ticket + Send>, StoreError>> + use<> {
        let guard = self.holdings().first().and_then(Holding::exclusive);
        let store = guard.map(|guard| Arc::clone(&guard.view().context().store));
        let detaching = self.detach_in_place();
        async move {
            let unclaimed = Unclaimed { ticket: detaching.await?, store };
            Ok(Box::new(|| unclaimed.claim()) as _)
        }
    }
}

/// A ticket that the application has not received yet. Dropping it releases the lease, unless
/// [`claim`](Self::claim) was called.
struct Unclaimed {
    ticket: Ticket,
    store: Option<Arc<dyn Store>>,
}

impl Unclaimed {
    fn claim(mut self) -> Ticket {
        self.store = None;
        self.ticket.clone()
    }
}

impl Drop for Unclaimed {
    fn drop(&mut self) {
        let Some(store) = self.store.take() else { return };
        let ticket = self.ticket.clone();
        drop(thread::run_to_end(async move {
            if let Err(error) = ticket::release(&store, &ticket).await {
                tracing::warn!(lock = %ticket.name(), %error, "cannot release a detached lease");
            }
        }));
    }
}

async fn detach(lease: LeaseView) -> Result<Ticket, StoreError> {
    let context = lease.context();
    if context.time_limit().is_some() {
        return Err(refused("a lease with a time limit (at_most)"));
    }
    if lease.job_run().is_some() {
        return Err(refused("a lease with a period"));
    }

    let scope = supported(&*context.store)?.ticket_scope();
    let grant = lease.detach().await.map_err(|error| match (error, lease.loss()) {
        (DetachError::AtRisk, None) => StoreError::unknown(
            "cannot detach the lease: its last renewal failed or was not answered",
        ),
        (_, Some(reason)) => {
            StoreError::refused(Lost::from(reason)).with_kind(ErrorKind::LeaseLost)
        }
        (DetachError::NotHeld, None) => StoreError::refused(error).with_kind(ErrorKind::LeaseLost),
        (DetachError::Session | _, None) => StoreError::unsupported(error),
    })?;

    // If the future is dropped while the holder is recorded, `unclaimed` releases the lease.
    let ticket = Ticket::new(&context.name, scope, grant)?;
    let unclaimed = Unclaimed { ticket, store: Some(Arc::clone(&context.store)) };
    identify_ticket(&lease).await;
    Ok(unclaimed.claim())
}

fn refused(what: &str) -> StoreError {
    StoreError::unsupported(format!(
        "{what} cannot be detached: tickets are for plain exclusive locks"
    ))
}
