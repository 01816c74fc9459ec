//! The random choices that the walks of all machines share.
//!
//! A *walk* is one seed's sequence of random inputs to a machine. The *host* plays both the
//! application and the store.

use std::time::Duration;

use tenure_core::{Drift, Failure, Instant, LeaseConfig, OpId, Token, Wait, Waiting};
use tenure_monitor::Settings;

use crate::random::Random;

/// The quantum plus the margin of every configuration.
const MARGIN: Duration = Duration::from_millis(6);

/// The next thing that the host does to its machine.
pub(crate) enum Action<R> {
    Acquire {
        entropy: [u8; 16],
        wait: Wait,
    },
    Release,
    Hint,
    Tick,
    Fail {
        op: OpId,
        failure: Failure,
    },
    /// Replies to `op` as if it were `request`, which it usually is.
    Answer {
        op: OpId,
        request: R,
    },
}

/// The host of a machine that sends requests of type `R`.
pub(crate) struct Host<R> {
    pub(crate) random: Random,
    pub(crate) config: LeaseConfig,
    pub(crate) settings: Settings,
    /// This and `now` are in microseconds.
    ttl: u64,
    now: u64,
    /// The chance that an input comes before the next poll is one in this number.
    interrupt_odds: u32,
    sent: Vec<(OpId, R)>,
    unanswered: Vec<(OpId, R)>,
}

impl<R: Copy> Host<R> {
    pub(crate) fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let ttl = random.pick(&[1_000_000, 10_000_000, 30_000_001]);
        let settings = Settings {
            ttl: Duration::from_micros(ttl),
            grace: Duration::from_micros(ttl / 10),
            drift_ppm: random.between(0, 50_000) as u32,
            margin: MARGIN,
        };
        let config = LeaseConfig::builder()
            .ttl(settings.ttl)
            .grace(settings.grace)
            .drift(Drift::from_ppm(settings.drift_ppm))
            .quantum(MARGIN / 3)
            .margin(MARGIN * 2 / 3)
            .waiting(random.pick(&[
                Waiting::Poll,
                Waiting::PollAndWatch,
                Waiting::Queue,
                Waiting::Queue,
            ]))
            .retry_refusals(random.coin())
            .build()
            .expect("the settings leave time to renew");

        // Start far from zero, so that the clock can go back.
        let now = random.between(1 << 39, 1 << 40);
        let interrupt_odds = random.pick(&[3, 30]);
        Self {
            random,
            config,
            settings,
            ttl,
            now,
            interrupt_odds,
            sent: Vec::new(),
            unanswered: Vec::new(),
        }
    }

    pub(crate) fn one_in(&mut self, odds: u32) -> bool {
        self.random.chance(1_000_000 / odds)
    }

    /// Moves the clock: mostly a little while replies are outstanding, and rarely backwards.
    pub(crate) fn advance(&mut self) -> Instant {
        let is_long = self.one_in(if self.unanswered.is_empty() { 2 } else { 30 });
        // A long step takes up to a TTL, and a short one up to a 500th of it.
        let divisor = if is_long { self.random.pick(&[1, 2, 2, 16, 16]) } else { 500 };
        let step = self.random.between(0, self.ttl / divisor);
        self.now = if self.one_in(500) { self.now - step } else { self.now + step };
        Instant::from_micros(self.now)
    }

    /// Decides whether to poll again, or to interrupt the polling with the next input.
    pub(crate) fn polls_again(&mut self) -> bool {
        !self.one_in(self.interrupt_odds)
    }

    pub(crate) fn record(&mut self, op: OpId, request: R) {
        self.sent.push((op, request));
        self.unanswered.push((op, request));
    }

    /// Picks the next action, usually a reply to an unanswered request.
    pub(crate) fn action(&mut self) -> Action<R> {
        // The number from 0 to 39 chooses the action, so the width of each range is its weight.
        match (self.random.between(0, 39), self.request()) {
            (0, _) => Action::Release,
            (1, _) => Action::Hint,
            (2..=12, None) => Action::Acquire {
                entropy: self.random.bytes(),
                wait: self.random.pick(&[Wait::Once, Wait::Forever, Wait::Forever]),
            },
            (2..=4, Some((op, _))) => {
                let refused = Failure::Refused { permanent: self.one_in(4), retry_after: None };
                let failure = self.random.pick(&[Failure::Unknown, Failure::NotSent, refused]);
                Action::Fail { op, failure }
            }
            // Reply as if to another request, or address the reply to another instance.
            (5, Some((op, _))) => Action::Answer { op, request: self.recent_request().1 },
            (6, Some((op, request))) => {
                Action::Answer { op: OpId { instance: op.instance + 1, ..op }, request }
            }
            (_, Some((op, request))) => Action::Answer { op, request },
            (_, None) => Action::Tick,
        }
    }

    /// Returns the requested TTL, or sometimes a shorter or longer one.
    pub(crate) fn ttl(&mut self) -> Duration {
        let other = self.random.between(0, 4 * self.ttl);
        Duration::from_micros(self.random.pick(&[self.ttl, self.ttl, other]))
    }

    /// Returns an earlier time for a reply's `as_of`, in one case of five.
    pub(crate) fn as_of(&mut self) -> Option<Instant> {
        let age = self.random.between(0, self.ttl / 2);
        self.one_in(5).then_some(Instant::from_micros(self.now - age))
    }

    pub(crate) fn token(&mut self) -> Token {
        Token::new(self.random.between(1, 1_000)).expect("the number is in range")
    }

    /// Picks an unanswered request, or sometimes one that may have been answered already.
    fn request(&mut self) -> Option<(OpId, R)> {
        if !self.sent.is_empty() && self.one_in(8) {
            return Some(self.recent_request());
        }
        let index = self.random.between(0, self.unanswered.len().checked_sub(1)? as u64);
        Some(self.unanswered.swap_remove(index as usize))
    }

    fn recent_request(&mut self) -> (OpId, R) {
        self.random.pick(&self.sent[self.sent.len().saturating_sub(12)..])
    }
}
