//! Reservations of the next grant for a long waiter, with the rules of the Redis dialect. The locks
//! themselves are in a lease table.

use std::collections::BTreeMap;

use tenure_core::{Reply, RequestKind, Seniority};

use super::list::Table;
use crate::time::{MILLIS, Micros};

/// The reservation of each lock name.
#[derive(Debug, Default)]
pub(crate) struct Reservations(BTreeMap<String, Reservation>);

#[derive(Clone, Copy, Debug)]
struct Reservation {
    /// The ID of the waiter that made it.
    id: u64,
    /// When that waiter began to wait.
    since: Micros,
    expires_at: Micros,
}

impl Reservations {
    /// Executes a waiter's acquire. Returns `None` if the lock is free, but reserved for a waiter
    /// that has waited at least as long.
    pub(crate) fn acquire(
        &mut self,
        table: &mut Table,
        name: &str,
        request: RequestKind,
        waiter: Seniority,
        now: Micros,
    ) -> Option<Reply> {
        let since = now.saturating_sub(u64::from(waiter.age_ms) * MILLIS);
        let current = self.0.get(name).filter(|it| it.expires_at > now);
        let is_behind = current.is_some_and(|it| it.id != waiter.id && it.since <= since);
        let is_free = table.entries(name).iter().all(|entry| entry.until <= now);
        if is_behind && is_free {
            return None;
        }

        // A grant ends the waiter's reservation. A refusal may make or renew one.
        let reply = table.exclusive(name, request, now);
        if let Reply::Granted { .. } = reply {
            self.cancel(name, waiter.id);
        } else if waiter.reserves && !is_behind {
            let expires_at = now + waiter.reservation_ms() * MILLIS;
            self.0.insert(name.to_owned(), Reservation { id: waiter.id, since, expires_at });
        }
        Some(reply)
    }

    /// Returns whether the waiter `id` has the reservation.
    pub(crate) fn belongs_to(&self, name: &str, id: u64) -> bool {
        self.0.get(name).is_some_and(|it| it.id == id)
    }

    /// Removes the reservation if it belongs to the waiter `id`, and returns whether it did.
    pub(crate) fn cancel(&mut self, name: &str, id: u64) -> bool {
        let is_own = self.belongs_to(name, id);
        if is_own {
            self.0.remove(name);
        }
        is_own
    }
}
