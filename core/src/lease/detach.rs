//! Transfer of a lease: the machine stops holding it without releasing it. A driver passes the
//! grant to another process as text, which is called a *ticket*.

use core::{error, fmt, task::Poll, time::Duration};

use super::{Lease, Phase, request::RequestState};
use crate::{Drift, Input, Instant, Nonce, Token, micros::Micros};

/// How long the extension or release of a detached grant is retried by default.
const DEFAULT_RETRY_LIMIT: Duration = Duration::from_secs(5);
/// The bounds of the pause between those retries: 100 ms and 1 s.
const MIN_RETRY_PAUSE: Micros = Micros(100_000);
const MAX_RETRY_PAUSE: Micros = Micros(1_000_000);

/// A grant that no machine holds any more, as returned by [`Lease::detach`]. It lasts until its TTL
/// runs out, and can be extended or released with its nonce. `Debug` omits the nonce.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "a ticket carries every field")]
pub struct Detached {
    /// The nonce that the store has recorded as the owner. Keep it secret.
    pub nonce: Nonce,
    /// The fencing token.
    pub token: Token,
    /// The TTL that the lease was configured with.
    pub ttl: Duration,
    /// The drift bound that the lease was configured with.
    pub drift: Drift,
    /// The resolution of the store's clock, plus the lease's safety margin.
    pub margin: Duration,
}

/// Why [`Lease::detach`] failed. The lease continues as if it had not been called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum DetachError {
    /// The lease is not held.
    NotHeld,
    /// The lock ends with its session, so it cannot outlive its holder.
    Session,
    /// The last renewal failed or was not answered, so the store may still execute it. Call
    /// `detach` again after `Recovered`.
    ///
    /// This error is also returned during the grace period. The lease can then no longer be
    /// detached.
    AtRisk,
}

impl Detached {
    /// Returns how long the grant can be relied on, if the store answered a request with
    /// `remaining` and `elapsed` has passed since that request was sent (D1).
    #[must_use]
    pub const fn time_left(&self, remaining: Duration, elapsed: Duration) -> Duration {
        let remaining = Micros::of(remaining);
        let usable = remaining.minus(self.drift.of_micros(remaining));
        usable.minus(Micros::rounded_up(self.margin)).minus(Micros::rounded_up(elapsed)).get()
    }

    /// Returns how long to wait before retrying the extension or release of a detached grant, or
    /// `None` to give up. Retries stop once `elapsed` reaches `limit` (default 5 s). A second
    /// attempt is always allowed, because the first can spend all of `limit` on a dead connection.
    #[doc(hidden)]
    #[must_use]
    pub fn retry_pause(
        attempts: u32,
        elapsed: Duration,
        limit: Option<Duration>,
    ) -> Option<Duration> {
        let pause = Micros::of(elapsed).divided_by(10).max(MIN_RETRY_PAUSE).min(MAX_RETRY_PAUSE);
        let should_retry = attempts < 2 || elapsed < limit.unwrap_or(DEFAULT_RETRY_LIMIT);
        should_retry.then_some(pause.get())
    }
}

impl Lease {
    /// Ends local validity and renewal, and leaves the grant in the store. The generation then ends
    /// with [`Event::Closed`](crate::Event::Closed), without `Released` or `Lost`.
    ///
    /// Returns `Pending` while a renewal is in flight. If the store granted less than the
    /// configured TTL, as a queue may, `detach` first requests a renewal and returns `Pending`
    /// until the reply.
    ///
    /// Call [`poll`](Self::poll) after every call to `detach`. After `Pending`, call
    /// [`handle`](Self::handle), `detach` and `poll` in that order on each input, until `detach`
    /// returns `Ready`.
    ///
    /// After a detach, a grant that arrives after its request has timed out no longer triggers a
    /// release, even in later generations, because it could be the detached one. The machine still
    /// releases the nonces of attempts that it gives up.
    ///
    /// # Errors
    ///
    /// [`DetachError`], which names the cause.
    pub fn detach(&mut self, now: Instant) -> Poll<Result<Detached, DetachError>> {
        self.handle(now, Input::Tick);
        let Phase::Held(holding) = &mut self.phase else {
            return Poll::Ready(Err(DetachError::NotHeld));
        };
        if holding.is_session() {
            return Poll::Ready(Err(DetachError::Session));
        }
        if self.ttl_request.is_in_flight() {
            return Poll::Pending;
        }
        if holding.is_at_risk() {
            return Poll::Ready(Err(DetachError::AtRisk));
        }

        let ttl = self.config.timing().ttl;
        let margin = self.config.total_margin();
        if holding.needs_renewal_to_detach(ttl.minus(margin), self.ttl_request == RequestState::Due)
        {
            self.ttl_request.expedite();
            return Poll::Pending;
        }

        let detached = Detached {
            nonce: holding.nonce,
            token: holding.token,
            ttl: ttl.get(),
            drift: self.config.drift(),
            margin: margin.get(),
        };
        self.events.discard_holding_events();
        self.end();
        self.has_detached = true;
        Poll::Ready(Ok(detached))
    }
}

impl fmt::Debug for Detached {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Detached").field("token", &self.token).finish_non_exhaustive()
    }
}

#[cfg(feature = "defmt")]
impl defmt::Format for Detached {
    fn format(&self, f: defmt::Formatter<'_>) {
        defmt::write!(f, "Detached {{ token: {}, .. }}", self.token);
    }
}

impl fmt::Display for DetachError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotHeld => "the lease has already ended",
            Self::Session => "a session lock ends with its connection",
            Self::AtRisk => {
                "its last renewal failed or was not answered; the lease is still held here, so \
                 try again or release it"
            }
        })
    }
}

impl error::Error for DetachError {}
