//! The printable log of a run that violates an invariant.

use std::fmt;

/// A log of the steps that lead to a violation. It is disabled during the search, and recorded by
/// replaying those steps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trace {
    lines: Option<Vec<String>>,
}

impl Trace {
    pub(crate) const fn disabled() -> Self {
        Self { lines: None }
    }

    pub(crate) const fn enabled() -> Self {
        Self { lines: Some(Vec::new()) }
    }

    pub(crate) fn log(&mut self, line: impl FnOnce() -> String) {
        if let Some(lines) = &mut self.lines {
            lines.push(line());
        }
    }
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines.iter().flatten().try_for_each(|line| writeln!(f, "{line}"))
    }
}
