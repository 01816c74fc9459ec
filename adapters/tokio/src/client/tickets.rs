//! Forwards the requests of tickets to Tenure's thread.

use std::time::Duration;

use tenure_core::Detached;
use tenure_store::{AdminFuture, LockName, TicketScope, Tickets};

use super::connection::Connection;
use crate::ticket::supported;

impl Tickets for Connection {
    fn ticket_scope(&self) -> &TicketScope {
        let scope = self.description.ticket_scope.as_ref();
        scope.unwrap_or_else(|| unreachable!("only a store with a scope offers tickets"))
    }

    fn extend_grant<'a>(
        &'a self,
        lock: &'a LockName,
        grant: Detached,
        ttl: Duration,
    ) -> AdminFuture<'a, Option<Duration>> {
        let lock = lock.clone();
        Box::pin(self.run(None, move |store| async move {
            supported(&*store)?.extend_grant(&lock, grant, ttl).await
        }))
    }

    fn confirm_grant<'a>(&'a self, lock: &'a LockName, grant: Detached) -> AdminFuture<'a, bool> {
        let lock = lock.clone();
        Box::pin(self.run(None, move |store| async move {
            supported(&*store)?.confirm_grant(&lock, grant).await
        }))
    }
}
