//! Makes and cancels a waiter's reservation, so that a long waiter gets the lock (L20).
//!
//! A *reservation* is a claim to the next grant. Only a waiter with wake-ups makes one. Its
//! *seniority* is its ID and how long it has waited, which it sends with each acquire.

use core::time::Duration;

use tenure_core::{Instant, OpId, RequestKind, Reserver, Seniority};

use super::connection::Connection;
use crate::redis::reservation::CANCEL;

/// The ID of a cancellation. It belongs to no lease, so the lock's lease ignores its outcome.
const CANCEL_OP: OpId = OpId { instance: 0, generation: 0, sequence: 0 };

/// The state of a lock's reservation.
#[derive(Clone, Copy)]
pub(super) enum Reserving {
    /// The caller only tries, has no wake-ups, or has had its grant.
    Off,
    Waiting {
        reserver: Reserver,
        has_reserved: bool,
    },
    Cancelling,
}

impl Reserving {
    pub(super) fn new(reserver: Option<Reserver>) -> Self {
        reserver.map_or(Self::Off, |reserver| Self::Waiting { reserver, has_reserved: false })
    }

    /// Returns the seniority to send with `request`.
    pub(super) fn send(
        &mut self,
        now: Instant,
        request: RequestKind,
        is_subscribed: bool,
    ) -> Option<Seniority> {
        let Self::Waiting { reserver, has_reserved } = self else { return None };
        let RequestKind::Acquire { .. } = request else { return None };

        let seniority = reserver.seniority(now);
        let reserves = seniority.reserves && is_subscribed;
        if reserves {
            *has_reserved = true;
        }
        Some(Seniority { reserves, ..seniority })
    }

    /// Cancels any reservation of a wait that has ended. It does so only on an idle connection: the
    /// reservation soon expires, so it is not worth a new socket.
    #[inline(never)] // Keeps the request off the stack while a command is encoded.
    pub(super) fn cancel<T: AsRef<[u8]>>(
        &mut self,
        now: Instant,
        timeout: Duration,
        connection: &mut Connection<T>,
    ) {
        let Self::Waiting { reserver, has_reserved: true } = *self else { return };
        if !connection.is_idle() {
            return;
        }

        let seniority = Some(reserver.seniority(now));
        let respond_by = now.checked_add(timeout).unwrap_or(Instant::NEVER);
        if connection.start(now, CANCEL_OP, CANCEL, seniority, respond_by).is_ok() {
            *self = Self::Cancelling;
        }
    }
}
