//! Decides whether a function under test (a *side*) that makes no progress is blocked.
//!
//! A side is *blocked* if it waits for something that the other, paused side holds, such as a row
//! lock. The user may supply a callback that tells this. Without one, a timeout decides.

use core::time::Duration;

use crate::{Action, Options};

/// The pause between two calls of the user's callback.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// How long a side may make no progress, beyond the time of the slowest step, before it counts as
/// blocked. A fenced transaction waits longer than this for a row lock before it retries, and its
/// retry would look like progress.
const DEFAULT_BLOCKED_AFTER: Duration = Duration::from_millis(500);

/// The cap on the time counted for one wait. A longer wait means that the whole process stalled.
const MAX_COUNTED_WAIT: Duration = Duration::from_millis(50);

/// Detects a blocked side, through the user's callback or by a timeout.
#[derive(Debug)]
pub(crate) struct BlockDetector {
    /// Whether the user has supplied a callback.
    can_ask: bool,
    blocked_after: Option<Duration>,
    /// The time for which neither side has done anything.
    silence: Duration,
    longest_silence: Duration,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Nothing is known since the last progress.
    Unknown,
    /// The user's callback has been asked, and has not confirmed a block.
    Asked,
    /// The driver was told to wait, at the time `since`.
    Waiting {
        since: Duration,
    },
    Blocked,
}

impl BlockDetector {
    /// Creates a detector. `slowest_step` is the longest time between two points when neither side
    /// could be blocked.
    pub(crate) fn new(options: &Options, slowest_step: Duration) -> Self {
        // With a callback there is no default timeout, so that the verdict does not depend on the
        // machine's speed.
        let default = if options.can_ask { None } else { Some(DEFAULT_BLOCKED_AFTER) };
        let blocked_after = options.blocked_after.or(default);

        Self {
            can_ask: options.can_ask,
            blocked_after: blocked_after.map(|time| time.saturating_add(slowest_step)),
            silence: Duration::ZERO,
            longest_silence: Duration::ZERO,
            state: State::Unknown,
        }
    }

    pub(crate) const fn can_ask(&self) -> bool {
        self.can_ask
    }

    pub(crate) const fn longest_silence(&self) -> Duration {
        self.longest_silence
    }

    /// Resets the detection, because a side has made progress. A pending answer will be ignored.
    pub(crate) const fn reset(&mut self) {
        self.silence = Duration::ZERO;
        self.state = State::Unknown;
    }

    /// Records the callback's answer.
    pub(crate) fn answered(&mut self, is_blocked: bool) {
        if is_blocked && self.state == State::Asked {
            self.state = State::Blocked;
        }
    }

    /// Returns the driver's next action, which is to ask the callback or to wait. Returns `None` if
    /// the running side is blocked.
    pub(crate) fn investigate(&mut self, now: Duration) -> Option<Action> {
        self.count_last_wait(now);

        let has_timed_out = self.blocked_after.is_some_and(|limit| self.silence >= limit);
        if self.state == State::Blocked || has_timed_out {
            return None;
        }

        if self.can_ask && self.state != State::Asked {
            self.state = State::Asked;
            Some(Action::AskIfBlocked)
        } else {
            Some(self.begin_wait(now))
        }
    }

    /// Waits for a side that cannot be blocked, and measures how long its step takes.
    pub(crate) fn measure(&mut self, now: Duration) -> Action {
        self.count_last_wait(now);
        self.begin_wait(now)
    }

    const fn begin_wait(&mut self, now: Duration) -> Action {
        self.state = State::Waiting { since: now };
        Action::Wait(POLL_INTERVAL)
    }

    fn count_last_wait(&mut self, now: Duration) {
        if let State::Waiting { since } = self.state {
            let waited = now.saturating_sub(since).clamp(POLL_INTERVAL, MAX_COUNTED_WAIT);
            self.silence = self.silence.saturating_add(waited);
            self.longest_silence = self.longest_silence.max(self.silence);
        }
    }
}
