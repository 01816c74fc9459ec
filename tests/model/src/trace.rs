use std::fmt;

/// A log of the steps that lead to a violation. It is disabled during the search, and recorded by
/// replaying those steps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Story {
    lines: Option<Vec<String>>,
}

impl Story {
    pub(crate) const fn silent() -> Self {
        Self { lines: None }
    }

    pub(crate) const fn told() -> Self {
        Self { lines: Some(Vec::new()) }
    }

    pub(crate) fn tell(&mut self, line: impl FnOnce() -> String) {
        if let Some(lines) = &mut self.lines {
            lines.push(line());
        }
    }
}

impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines.iter().flatten().try_for_each(|line| writeln!(f, "{line}"))
    }
}
