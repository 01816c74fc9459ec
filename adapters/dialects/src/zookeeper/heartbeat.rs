use core::time::Duration;

use tenure_core::Instant;

/// Tracks the instant from which a session's timeout is known to count.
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
    /// The latest requests that were answered, as far apart as matters.
    heard: [Heard; KEPT],
    oldest: usize,
}

/// Apart by an eighth of a tick at least, they reach back further than a tick.
const KEPT: usize = 16;

#[derive(Clone, Copy, Debug)]
struct Heard {
    sent: Instant,
    answered: Instant,
}

impl HeartbeatTracker {
    /// Creates the tracker for a session requested at `opened`. `tick` is the servers' `tickTime`,
    /// or `None` for a standalone server.
    #[must_use]
    pub const fn new(opened: Instant, tick: Option<Duration>) -> Self {
        let opening = Heard { sent: opened, answered: opened };
        Self { tick, opened, heard: [opening; KEPT], oldest: 0 }
    }

    /// Returns the part of a TTL that is not relied on, which is the store's quantum.
    #[must_use]
    pub const fn allowance(tick: Option<Duration>) -> Duration {
        match tick {
            // A tick, a beat, and another quarter of a tick for what delays them.
            Some(tick) => tick.saturating_add(part(tick, 2)),
            // The server counts in milliseconds.
            None => Duration::from_millis(1),
        }
    }

    /// Returns the heartbeat interval, or `None` if no heartbeat is needed.
    #[must_use]
    pub fn beat(tick: Option<Duration>) -> Option<Duration> {
        tick.map(|tick| part(tick, 4))
    }

    /// Records an answered request of any kind.
    pub fn answered(&mut self, sent: Instant, answered: Instant) {
        let Some(tick) = self.tick else { return };
        let last = self.heard.iter().map(|heard| heard.answered).max().unwrap_or(self.opened);
        if answered.saturating_since(last) < part(tick, 8) {
            return;
        }
        if let Some(heard) = self.heard.get_mut(self.oldest) {
            *heard = Heard { sent, answered };
        }
        self.oldest = self.oldest.wrapping_add(1) % KEPT;
    }

    /// Returns the instant from which the TTL counts for a write sent at `sent`, if it must count
    /// from earlier.
    #[must_use]
    pub fn as_of(&self, sent: Instant) -> Option<Instant> {
        let tick = self.tick?;
        let proven = |heard: &&Heard| sent.saturating_since(heard.answered) >= tick;
        let from = self.heard.iter().filter(proven).map(|heard| heard.sent).max();
        // The opening is a write that the leader executes itself.
        let from = from.unwrap_or(self.opened);
        from.checked_add(Self::allowance(self.tick)).filter(|&counted| counted < sent)
    }
}

const fn part(span: Duration, parts: u32) -> Duration {
    match span.checked_div(parts) {
        Some(part) => part,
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

    /// What the acknowledgement of a write sent at `sent` proves, less the allowance.
    fn proven(pulse: &HeartbeatTracker, sent: u64) -> u64 {
        let counted = pulse.as_of(at(sent)).unwrap_or_else(|| at(sent));
        counted.as_micros() / 1_000
    }

    #[test]
    fn alone_a_write_counts_from_its_own_send() {
        let mut pulse = HeartbeatTracker::new(at(0), None);
        assert_eq!(pulse.as_of(at(1_000_000)), None);
        pulse.answered(at(5), at(6));
        assert_eq!(pulse.as_of(at(1_000_000)), None);
        assert_eq!(HeartbeatTracker::allowance(None), Duration::from_millis(1));
        assert_eq!(HeartbeatTracker::beat(None), None);
    }

    #[test]
    fn with_a_steady_beat_nothing_is_taken_off_but_the_allowance() {
        let mut pulse = HeartbeatTracker::new(at(0), Some(TICK));
        let beat = u64::try_from(HeartbeatTracker::beat(Some(TICK)).unwrap().as_millis()).unwrap();
        assert_eq!(beat, 250);
        for sent in (0..20_000).step_by(250) {
            for write in sent..sent + 250 {
                assert_eq!(pulse.as_of(at(write)), None, "{write}");
            }
            // An answer takes 200 ms here.
            pulse.answered(at(sent), at(sent + 200));
        }
    }

    #[test]
    fn only_what_was_answered_a_tick_before_is_proven() {
        let mut pulse = HeartbeatTracker::new(at(0), Some(TICK));
        pulse.answered(at(10_000), at(10_300));
        // Its answer is not a tick old: all that is proven is the opening.
        assert_eq!(proven(&pulse, 11_299), 1_500);
        assert_eq!(proven(&pulse, 11_300), 11_300);
        assert_eq!(proven(&pulse, 11_500), 11_500);
        assert_eq!(proven(&pulse, 11_501), 11_500);
        assert_eq!(proven(&pulse, 50_000), 11_500);
    }

    #[test]
    fn a_flood_of_answers_does_not_push_out_what_is_needed() {
        let mut pulse = HeartbeatTracker::new(at(0), Some(TICK));
        for sent in 0..10_000 {
            pulse.answered(at(sent), at(sent));
            assert_eq!(pulse.as_of(at(sent)), None, "{sent}");
        }
    }

    #[test]
    fn at_the_end_of_time_nothing_wraps() {
        let mut pulse = HeartbeatTracker::new(Instant::NEVER, Some(Duration::MAX));
        pulse.answered(Instant::NEVER, Instant::NEVER);
        assert_eq!(pulse.as_of(Instant::NEVER), None);
        assert_eq!(HeartbeatTracker::allowance(Some(Duration::MAX)), Duration::MAX);
    }
}
