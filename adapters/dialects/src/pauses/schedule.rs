//! Where the two sides are paused, and the order in which schedules are tried.

use core::fmt;

/// What one run does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Plan {
    /// Only the first side runs. It fills caches, so that later runs send equal statements.
    WarmUp,
    /// The rival runs after the first side has ended.
    InSequence,
    Paused(Schedule),
}

/// Points are counted from 1, for each side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Schedule {
    /// The first side's point at which its lease expires.
    pub(super) pause: u32,
    /// The rival's point at which the first side resumes.
    pub(super) rival_pause: u32,
    /// Whether the first side learns of its loss when it resumes.
    pub(super) is_aware: bool,
}

impl Schedule {
    /// The unaware holder comes first, because its failure is easier to follow.
    pub(super) const FIRST: Self = Self { pause: 1, rival_pause: 1, is_aware: false };

    /// Reads what `Display` writes.
    pub(super) fn parse(text: &str) -> Option<Self> {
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

    pub(super) const fn aware(self) -> Self {
        Self { is_aware: true, ..self }
    }

    pub(super) const fn next_rival_pause(self) -> Self {
        Self { rival_pause: self.rival_pause.saturating_add(1), is_aware: false, ..self }
    }

    pub(super) const fn next_pause(self) -> Self {
        Self { pause: self.pause.saturating_add(1), ..Self::FIRST }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let awareness = if self.is_aware { "aware" } else { "unaware" };
        write!(f, "{}.{}.{awareness}", self.pause, self.rival_pause)
    }
}
