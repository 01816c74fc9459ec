//! Where the two sides are paused, and the order in which schedules are tried.
//!
//! A *side* is one of the two functions under test: the *first* side takes the lock and loses it,
//! and the *rival* acquires it next. A *point* is a place in a side's code at which the test can
//! pause it. A *schedule* picks one point of each side.

use core::fmt;

/// What one run does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Plan {
    /// Only the first side runs. It fills the application's caches, so that later runs all send the
    /// same statements.
    WarmUp,
    /// The rival runs after the first side has ended.
    InSequence,
    /// The two sides are paused at the points that the schedule picks.
    Paused(Schedule),
}

/// The points at which one run pauses the two sides. Each side's points are counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Schedule {
    /// The point at which the first side is paused. Its lease then expires, and the rival starts.
    pub(crate) pause: u32,
    /// The point at which the rival is paused. The first side then resumes.
    pub(crate) rival_pause: u32,
    /// Whether the first side learns of its loss when it resumes.
    pub(crate) is_aware: bool,
}

impl Schedule {
    /// The schedule that is tried first. Each pair of points is tried unaware and then aware,
    /// because the failure of a holder that is unaware of its loss is easier to follow.
    pub(crate) const FIRST: Self = Self { pause: 1, rival_pause: 1, is_aware: false };

    /// Parses the form that `Display` writes, such as `3.2.unaware`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let point = |digits: &str| digits.parse().ok().filter(|number| *number > 0);

        let (pause, rest) = text.split_once('.')?;
        let (rival_pause, awareness) = rest.split_once('.')?;
        let is_aware = match awareness {
            "aware" => true,
            "unaware" => false,
            _ => return None,
        };
        Some(Self { pause: point(pause)?, rival_pause: point(rival_pause)?, is_aware })
    }

    pub(crate) const fn aware(self) -> Self {
        Self { is_aware: true, ..self }
    }

    pub(crate) const fn next_rival_pause(self) -> Self {
        Self { rival_pause: self.rival_pause.saturating_add(1), is_aware: false, ..self }
    }

    pub(crate) const fn next_pause(self) -> Self {
        Self { pause: self.pause.saturating_add(1), ..Self::FIRST }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let awareness = if self.is_aware { "aware" } else { "unaware" };
        write!(f, "{}.{}.{awareness}", self.pause, self.rival_pause)
    }
}
