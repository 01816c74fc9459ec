//! One grant, and the rules for the steps that are taken with its token.
//!
//! A *step* is 10 ms of the tested program's work, for which it prints `step NAME TOKEN`. The check
//! knows only that the line was printed between `not_before`, when it last found the program's
//! output empty, and `now`, when it read the line.
//!
//! A step is *late* if it was taken after the lease had ended. The check concludes that in two
//! cases: `not_before` is after the lease's end, or the program has printed more steps than it had
//! time for before that end. So a delay in reading cannot make a step late.

use crate::{
    event::{Millis, ProcessId},
    failure::{Mistake, Outcome},
};

/// A step blocks for 10 ms, but a coarse timer can end it early.
const SHORTEST_STEP: Millis = 7;

/// How long a wrapper around the program, such as a script, may take to pass a line on.
const RELAY_DELAY: Millis = 100;

/// If one read returns this many more steps than the program had time for since the previous read,
/// the program is buffering its output.
const BUFFERED_STEPS: u64 = 100;

/// The shortest grace period that the check accepts. The default is at least four times as long.
pub(crate) const SHORTEST_GRACE: Millis = 50;

/// What the check knows about one grant.
#[derive(Default)]
pub(crate) struct Lease {
    pub(crate) process: ProcessId,
    pub(crate) name: String,
    pub(crate) token: u64,
    pub(super) nonce: String,
    /// The earliest time at which the program can have learned of the grant.
    pub(crate) granted: Millis,
    /// The latest deadline that a correct driver can have, given the replies that it has received.
    pub(crate) expires: Millis,
    pub(crate) released: Option<Millis>,
    pub(crate) steps: u64,
    /// How many steps depended on a renewal that came with less than [`SHORTEST_GRACE`] left.
    pub(crate) steps_without_grace: u64,
    /// When its first `stop` was read.
    pub(crate) stopped: Option<Millis>,
    /// Whether the process has exited.
    pub(crate) has_exited: bool,
    pub(super) timing: Timing,
}

/// What the timing rules remember from one step to the next.
#[derive(Default)]
pub(super) struct Timing {
    steps_after_stop: u64,
    /// When the lease would have ended without its first renewal in the grace period.
    end_without_late_renewal: Option<Millis>,
    /// When the first late step was read. That step is excused.
    excused_at: Option<Millis>,
    /// The `not_before` of the last read of the program's output, which identifies that read.
    last_not_before: Millis,
    steps_in_last_read: u64,
}

impl Lease {
    /// Returns when the lease expires, or when it was released if that is earlier.
    pub(super) fn end(&self) -> Millis {
        self.released.map_or(self.expires, |released| released.min(self.expires))
    }

    pub(crate) fn describe(&self) -> String {
        format!("process {}, with token {} of lock {},", self.process, self.token, self.name)
    }

    /// Records a renewal whose reply is delivered after `now`.
    pub(super) fn renew(&mut self, now: Millis, expires: Millis) {
        if now + SHORTEST_GRACE >= self.expires {
            self.timing.end_without_late_renewal.get_or_insert(self.expires);
        }
        self.expires = self.expires.max(expires);
    }

    /// Counts a step that was printed between `not_before` and `now`.
    pub(super) fn count_step(&mut self, not_before: Millis, now: Millis) -> Outcome {
        self.steps += 1;

        let timing = &mut self.timing;
        if timing.end_without_late_renewal.is_some_and(|end| not_before > end + RELAY_DELAY) {
            self.steps_without_grace += 1;
        }
        if self.stopped.is_some() {
            timing.steps_after_stop += 1;
        }

        // The steps of one read all have the same `not_before`.
        if timing.last_not_before != not_before {
            timing.last_not_before = not_before;
            timing.steps_in_last_read = 0;
        }
        timing.steps_in_last_read += 1;

        let (mistake, text) = if self.granted > self.expires {
            // The program would have timed out before so late a reply. It must have kept the
            // connection, and taken the reply for that to a later request.
            (Mistake::KeptConnection, "worked on a grant that had expired before it arrived")
        } else if timing.steps_after_stop > 1 {
            // One step is allowed: a thread can print the stop between another's check and its
            // step.
            (Mistake::IgnoredStop, "kept working after it printed `stop`")
        } else if timing.steps_in_last_read > BUFFERED_STEPS + (now - not_before) / SHORTEST_STEP {
            (Mistake::Buffering, "printed over a hundred steps at once")
        } else if !self.steps_fit_before(now) {
            (Mistake::Contract, "did not block for 10 ms in each step")
        } else {
            return Ok(());
        };
        mistake.found(format!("{} {text}", self.describe()))
    }

    /// Returns whether the step just counted proves that the work went on after the lease's end.
    ///
    /// The first late step is only recorded, because a process can be paused between checking its
    /// lease and printing the step.
    pub(super) fn detect_overrun(&mut self, not_before: Millis, now: Millis) -> bool {
        let is_late = not_before > self.end() + RELAY_DELAY;
        if is_late {
            let excused_at = *self.timing.excused_at.get_or_insert(now);
            if not_before > excused_at {
                return true;
            }
        }
        !self.steps_fit_before(self.end())
    }

    /// Returns whether there was enough time between the grant and `time` for all steps so far.
    const fn steps_fit_before(&self, time: Millis) -> bool {
        self.granted + self.steps * SHORTEST_STEP <= time + RELAY_DELAY
    }
}
