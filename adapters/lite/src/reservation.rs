//! Lets a long waiter reserve the next grant (L20), in a client that polls and gets no wake-ups.
//!
//! A reserved lock stays idle until its waiter polls. So this waiter polls often while the lock
//! changes hands, and backs off only behind one long holder.

use core::time::Duration;

use tenure_core::{Instant, Nonce, Reply, RequestKind, Reserver, Seniority, Token, Wait};

/// A poll pause is at most the time for which the waiter has seen the same holder, divided by this.
const PAUSE_DIVISOR: u32 = 8;

pub(crate) struct Reservation {
    reserver: Reserver,
    /// The nonce of the last acquire that may have reserved.
    reserved_by: Option<Nonce>,
    /// The token of the holder that was seen last, and since when it has been seen.
    holder: Option<Token>,
    holder_since: Instant,
}

impl Reservation {
    /// Creates the state for a wait that began at `since`. Returns `None` for a single try, which
    /// never reserves.
    pub(crate) fn new(since: Instant, entropy: [u8; 16], wait: Wait) -> Option<Self> {
        let reserver = Reserver::with_wake_ups(since, entropy, wait)?;
        Some(Self { reserver, reserved_by: None, holder: None, holder_since: since })
    }

    /// Returns the seniority to send with a request, and remembers if that request may reserve.
    pub(crate) fn send(&mut self, now: Instant, kind: RequestKind) -> Seniority {
        let seniority = self.reserver.seniority(now);
        if seniority.reserves && matches!(kind, RequestKind::Acquire { .. }) {
            self.reserved_by = Some(kind.nonce());
        }
        seniority
    }

    /// Lowers the `retry_after` of a refusal, which limits the lease's next pause.
    pub(crate) fn shorten_pause(
        &mut self,
        now: Instant,
        reply: Reply,
        shortest: Duration,
    ) -> Reply {
        let Reply::Busy { retry_after, holder } = reply else { return reply };
        if holder != self.holder {
            self.holder = holder;
            self.holder_since = now;
        }

        let pause = (now.saturating_since(self.holder_since) / PAUSE_DIVISOR).max(shortest);
        let pause = retry_after.map_or(pause, |remaining| remaining.min(pause));
        Reply::Busy { retry_after: Some(pause), holder }
    }

    /// Returns the request that cancels what this wait may have reserved, once.
    pub(crate) fn take_cancellation(&mut self) -> Option<RequestKind> {
        self.reserved_by.take().map(|nonce| RequestKind::Unwatch { nonce })
    }
}
