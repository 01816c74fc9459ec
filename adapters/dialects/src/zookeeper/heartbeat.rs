use core::time::Duration;

use tenure_core::Instant;

/// Tracks the latest instant from which the server is known to count a session's timeout. A *tick*
/// is the servers' `tickTime`, and a *beat* is the interval between the client's heartbeats.
///
/// The leader expires a session one timeout after it last heard from the client. A follower only
/// notes that the client is alive, and forwards the note when the leader pings it, twice per
/// `tickTime`. If the follower fails in between, the note is lost even though the request was
/// answered. Messages from one follower do arrive in order, however. So a successful write, sent at
/// least one tick after an earlier request was answered, proves that the timeout counts from no
/// earlier than when that earlier request was sent.
///
/// Only a write proves this. A server that is cut off from the majority still answers reads, pings
/// and `sync`.
///
/// The client therefore sends a request every [`beat`](Self::beat), and a TTL counts from at most
/// [`allowance`](Self::allowance) before the acknowledged write. If a late beat makes it earlier,
/// [`as_of`](Self::as_of) reports that.
///
/// The leader and a standalone server count from the request itself, but a client can only be sure
/// of the standalone case.
#[derive(Clone, Debug)]
pub struct HeartbeatTracker {
    tick: Option<Duration>,
    opened: Instant,
    /// A ring buffer of the latest answered requests, at least an eighth of a tick apart.
    history: [RoundTrip; HISTORY_LEN],
    oldest: usize,
}

/// With entries at least an eighth of a tick apart, this many span more than a tick.
const HISTORY_LEN: usize = 16;

#[derive(Clone, Copy, Debug)]
struct RoundTrip {
    sent: Instant,
    answered: Instant,
}

impl HeartbeatTracker {
    /// Creates the tracker for a session requested at `opened`. `tick` is the servers' `tickTime`,
    /// or `None` for a standalone server.
    #[must_use]
    pub const fn new(opened: Instant, tick: Option<Duration>) -> Self {
        let opening = RoundTrip { sent: opened, answered: opened };
        Self { tick, opened, history: [opening; HISTORY_LEN], oldest: 0 }
    }

    /// Returns the part of a TTL that is not relied on, which is the store's quantum.
    #[must_use]
    pub const fn allowance(tick: Option<Duration>) -> Duration {
        match tick {
            // One tick, one beat (a quarter of a tick), and another quarter for delays.
            Some(tick) => tick.saturating_add(divide(tick, 2)),
            // The server counts in milliseconds.
            None => Duration::from_millis(1),
        }
    }

    /// Returns the heartbeat interval, or `None` if no heartbeat is needed.
    #[must_use]
    pub fn beat(tick: Option<Duration>) -> Option<Duration> {
        tick.map(|tick| divide(tick, 4))
    }

    /// Records an answered request of any kind.
    pub fn answered(&mut self, sent: Instant, answered: Instant) {
        let Some(tick) = self.tick else { return };
        let last = self.history.iter().map(|trip| trip.answered).max().unwrap_or(self.opened);
        if answered.saturating_since(last) < divide(tick, 8) {
            return;
        }

        if let Some(slot) = self.history.get_mut(self.oldest) {
            *slot = RoundTrip { sent, answered };
        }
        self.oldest = self.oldest.wrapping_add(1) % HISTORY_LEN;
    }

    /// Returns the instant from which the TTL counts for a write sent at `sent`, or `None` if it
    /// counts from `sent` itself.
    #[must_use]
    pub fn as_of(&self, sent: Instant) -> Option<Instant> {
        let tick = self.tick?;
        let proven = |trip: &&RoundTrip| sent.saturating_since(trip.answered) >= tick;
        let from = self.history.iter().filter(proven).map(|trip| trip.sent).max();
        // Opening the session is a write that the leader executes itself.
        let from = from.unwrap_or(self.opened);
        from.checked_add(Self::allowance(self.tick)).filter(|&counted| counted < sent)
    }
}

const fn divide(span: Duration, parts: u32) -> Duration {
    match span.checked_div(parts) {
        Some(quotient) => quotient,
        None => Duration::ZERO,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(1_000);

    fn at(millis: u64) -> Instant {
        Instant::ZERO.checked_add(Duration::from_millis(millis)).unwrap()
    }

    /// Returns the time in ms from which the TTL counts for a write sent at `sent`.
    fn proven(tracker: &HeartbeatTracker, sent: u64) -> u64 {
        let counted = tracker.as_of(at(sent)).unwrap_or_else(|| at(sent));
        counted.as_micros() / 1_000
    }

    #[test]
    fn standalone_write_counts_from_its_send() {
        let mut tracker = HeartbeatTracker::new(at(0), None);
        assert_eq!(tracker.as_of(at(1_000_000)), None);
        tracker.answered(at(5), at(6));
        assert_eq!(tracker.as_of(at(1_000_000)), None);
        assert_eq!(HeartbeatTracker::allowance(None), Duration::from_millis(1));
        assert_eq!(HeartbeatTracker::beat(None), None);
    }

    #[test]
    fn steady_heartbeat_costs_only_the_allowance() {
        let mut tracker = HeartbeatTracker::new(at(0), Some(TICK));
        let beat = u64::try_from(HeartbeatTracker::beat(Some(TICK)).unwrap().as_millis()).unwrap();
        assert_eq!(beat, 250);
        for sent in (0..20_000).step_by(250) {
            for write in sent..sent + 250 {
                assert_eq!(tracker.as_of(at(write)), None, "{write}");
            }
            // Each response takes 200 ms.
            tracker.answered(at(sent), at(sent + 200));
        }
    }

    #[test]
    fn only_responses_a_tick_old_count() {
        let mut tracker = HeartbeatTracker::new(at(0), Some(TICK));
        tracker.answered(at(10_000), at(10_300));
        // The response is less than a tick old, so only the session's opening is proven.
        assert_eq!(proven(&tracker, 11_299), 1_500);
        assert_eq!(proven(&tracker, 11_300), 11_300);
        assert_eq!(proven(&tracker, 11_500), 11_500);
        assert_eq!(proven(&tracker, 11_501), 11_500);
        assert_eq!(proven(&tracker, 50_000), 11_500);
    }

    #[test]
    fn frequent_responses_do_not_evict_needed_history() {
        let mut tracker = HeartbeatTracker::new(at(0), Some(TICK));
        for sent in 0..10_000 {
            tracker.answered(at(sent), at(sent));
            assert_eq!(tracker.as_of(at(sent)), None, "{sent}");
        }
    }

    #[test]
    fn maximum_times_do_not_overflow() {
        let mut tracker = HeartbeatTracker::new(Instant::NEVER, Some(Duration::MAX));
        tracker.answered(Instant::NEVER, Instant::NEVER);
        assert_eq!(tracker.as_of(Instant::NEVER), None);
        assert_eq!(HeartbeatTracker::allowance(Some(Duration::MAX)), Duration::MAX);
    }
}
