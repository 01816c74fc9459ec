//! Extends and releases detached leases.

use std::time::Duration;

use tenure_core::Detached;
use tenure_dialects::redis::ticket;
use tenure_store::{AdminFuture, LockName, TicketScope, Tickets};

use crate::client::Client;

impl Tickets for Client {
    fn ticket_scope(&self) -> &TicketScope {
        &self.ticket_scope
    }

    fn extend_grant<'a>(
        &'a self,
        lock: &'a LockName,
        grant: Detached,
        ttl: Duration,
    ) -> AdminFuture<'a, Option<Duration>> {
        Box::pin(self.run_once(ticket::extend(lock.as_bytes(), &grant, ttl)))
    }

    fn confirm_grant<'a>(&'a self, lock: &'a LockName, grant: Detached) -> AdminFuture<'a, bool> {
        let confirming = self.run_once(ticket::confirm(lock.as_bytes(), &grant));
        Box::pin(async move { Ok(confirming.await?.is_some()) })
    }
}
