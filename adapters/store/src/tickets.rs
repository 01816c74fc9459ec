use std::time::Duration;

use tenure_core::{Detached, LeaseConfig};

use crate::{AdminFuture, LockName};

/// What a store needs so that its leases can be transferred to another process with a ticket.
///
/// A renewal must never shorten a lease in such a store, because one that arrives late would undo an
/// extension. The caller sets the timeouts, and may repeat each request.
pub trait Tickets: Send + Sync {
    /// Returns the scope that this store's tickets name.
    fn ticket_scope(&self) -> &TicketScope;

    /// Makes `grant` last for at least `ttl`, and returns its remaining TTL, counted from this call.
    /// It never shortens the lease. If the grant has ended, it changes nothing and returns `None`.
    fn extend_grant<'a>(
        &'a self,
        lock: &'a LockName,
        grant: Detached,
        ttl: Duration,
    ) -> AdminFuture<'a, Option<Duration>>;

    /// Returns whether `grant` still holds the lock. If so, an ordinary release follows.
    fn confirm_grant<'a>(&'a self, lock: &'a LockName, grant: Detached) -> AdminFuture<'a, bool> {
        let extending = self.extend_grant(lock, grant, LeaseConfig::MIN_TTL);
        Box::pin(async move { Ok(extending.await?.is_some()) })
    }
}

/// The store that a ticket belongs to. A text is empty if it does not apply or is unknown, and never
/// contains a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "the format of a ticket fixes the fields")]
pub struct TicketScope {
    /// The kind of store, such as `redis`.
    pub kind: &'static str,
    /// The database. A store refuses the tickets of another database.
    pub database: String,
    /// The key prefix or the schema. A store refuses the tickets of another namespace.
    pub namespace: String,
    /// The server's address. It may differ between clients, so it is not checked, and only helps to
    /// explain why a grant was not found.
    pub address: String,
}
