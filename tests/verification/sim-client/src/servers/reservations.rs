//! Reservations beside a lease table, with the rules of the Redis dialect.

use std::collections::BTreeMap;

use tenure_core::{Reply, RequestKind, Seniority};

use super::list::Table;
use crate::time::{MILLIS, Micros};

#[derive(Debug, Default)]
pub(crate) struct Reservations(BTreeMap<String, Reservation>);

#[derive(Clone, Copy, Debug)]
struct Reservation {
    id: u64,
    since: Micros,
    expires_at: Micros,
}

impl Reservations {
    /// Executes a waiter's acquire. Returns `None` if the lock is free, but reserved for an older
    /// one.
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

        let reply = table.exclusive(name, request, now);
        if let Reply::Granted { .. } = reply {
            self.cancel(name, waiter.id);
        } else if waiter.reserves && !is_behind {
            let expires_at = now + waiter.reservation_ms() * MILLIS;
            self.0.insert(name.to_owned(), Reservation { id: waiter.id, since, expires_at });
        }
        Some(reply)
    }

    /// Returns whether the waiter `id` had the reservation.
    pub(crate) fn cancel(&mut self, name: &str, id: u64) -> bool {
        let is_own = self.0.get(name).is_some_and(|it| it.id == id);
        if is_own {
            self.0.remove(name);
        }
        is_own
    }
}
