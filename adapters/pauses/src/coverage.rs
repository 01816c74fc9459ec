//! Counts the schedules that have run, and estimates how many there are.
//!
//! A *point* is a place at which one of the two functions under test can be paused. A *schedule*
//! picks one point of the first function, called the work, and one of its rival.

use core::fmt;

use crate::party::Party;

/// How far an exploration has come.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Coverage {
    /// How many schedules have run.
    pub(crate) done: u32,
    /// Known once both functions have run without a pause.
    size: Option<Size>,
}

#[derive(Clone, Copy, Debug)]
struct Size {
    points: u32,
    rival_points: u32,
    /// The pauses of the work that have schedules left. A point under a lock counts twice, because
    /// the work may or may not learn of its loss there.
    pauses_left: u32,
    /// How many schedules the other pauses have taken.
    finished: u32,
    is_replay: bool,
}

impl Coverage {
    /// Records the points of a run without a pause.
    pub(crate) const fn measure(&mut self, first: &Party, rival: &Party, is_replay: bool) {
        self.size = Some(Size {
            points: first.points_passed,
            rival_points: rival.points_passed,
            pauses_left: first.points_passed.saturating_add(first.points_under_lock),
            finished: 0,
            is_replay,
        });
    }

    /// Records that all schedules for one point of the work have run.
    pub(crate) const fn finish_point(&mut self, is_under_lock: bool) {
        if let Some(size) = &mut self.size {
            size.pauses_left = size.pauses_left.saturating_sub(if is_under_lock { 2 } else { 1 });
            size.finished = self.done;
        }
    }

    /// Returns the coverage within a limit. The one run beyond it has only shown that there are more.
    pub(crate) fn within(self, limit: u32) -> Self {
        Self { done: self.done.min(limit), ..self }
    }
}

impl Size {
    /// The rival is paused at each of its points or not at all, unless it is blocked earlier.
    const fn expected(self) -> u32 {
        let for_each_pause = self.rival_points.saturating_add(1);
        self.finished.saturating_add(self.pauses_left.saturating_mul(for_each_pause))
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let done = self.done;
        let Some(size) = self.size else {
            return f.write_str(
                "0 schedules are done, and it is not known how many are expected, because the \
                 points have not been counted yet.",
            );
        };

        let Size { points, rival_points, .. } = size;
        let noun = if points == 1 { "point" } else { "points" };
        write!(f, "The work has {points} {noun}, and the rival has {rival_points}. ")?;
        if size.is_replay {
            return f.write_str("Schedules: 0 done, 1 expected.");
        }

        let expected = size.expected().max(done.saturating_add(1));
        write!(f, "Schedules: {done} done, {expected} expected (fewer if a side is blocked).")
    }
}
