//! Checks that a store enforces the conditions of writes. Some accept them and ignore them.
//!
//! All clients share one scratch record, [`Id::of_probe`](super::Id::of_probe), so the probe needs no
//! right to delete. It takes four requests, of which one writes: it reads the record, creates it again,
//! and replaces the same version twice. Other clients' probes can only make a write fail, which is
//! what the probe wants to see.

use core::fmt;

use super::{Answer, Operation, Record, Step, Trouble, Version};

/// The way in which a store failed the probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// It created a record that existed.
    Overwrites,
    /// It replaced a version that was no longer current.
    IgnoresVersion,
    /// A write left the version unchanged.
    KeepsVersion,
}

/// The result of a probe.
pub type Verdict = Result<(), Flaw>;

/// A probe in progress.
#[derive(Clone, Copy, Debug)]
pub struct Probe(Stage);

#[derive(Clone, Copy, Debug)]
enum Stage {
    Reading,
    Creating,
    /// Another client created the record first.
    Rereading,
    CreatingAgain(Version),
    Replacing(Version),
    ReplacingAgain,
}

/// Starts a probe.
#[must_use]
pub const fn start() -> (Probe, Step<Verdict>) {
    (Probe(Stage::Reading), Step::Send(Operation::Read))
}

impl Probe {
    /// Handles the response to the last operation.
    #[must_use]
    pub fn next(&mut self, answer: Answer) -> Step<Verdict> {
        let record = Record::default();
        let (stage, operation) = match (self.0, answer) {
            (_, Answer::Failed(trouble)) => return Step::Done(Err(trouble)),
            (Stage::Reading, Answer::Missing) => (Stage::Creating, Operation::Create(record)),
            (Stage::Creating, Answer::Changed) => (Stage::Rereading, Operation::Read),
            (Stage::Rereading, Answer::Missing) => return Step::Done(Err(Trouble::Contended)),
            (Stage::Reading | Stage::Rereading, Answer::Found(_, version, _))
            | (Stage::Creating, Answer::Written(version)) => {
                (Stage::CreatingAgain(version), Operation::Create(record))
            }
            (Stage::CreatingAgain(_), Answer::Written(_)) => return flawed(Flaw::Overwrites),
            (Stage::CreatingAgain(version), Answer::Changed) => {
                (Stage::Replacing(version), Operation::Replace(record, version))
            }
            (Stage::Replacing(old), Answer::Written(new)) if old == new => {
                return flawed(Flaw::KeepsVersion);
            }
            (Stage::Replacing(old), Answer::Written(_)) => {
                (Stage::ReplacingAgain, Operation::Replace(record, old))
            }
            (Stage::ReplacingAgain, Answer::Written(_)) => return flawed(Flaw::IgnoresVersion),
            (Stage::Replacing(_) | Stage::ReplacingAgain, Answer::Changed) => {
                return Step::Done(Ok(Ok(())));
            }
            _ => return Step::Done(Err(Trouble::Nonsense)),
        };
        self.0 = stage;
        Step::Send(operation)
    }
}

const fn flawed(flaw: Flaw) -> Step<Verdict> {
    Step::Done(Ok(Err(flaw)))
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Overwrites => "it overwrote a record that was to be created only if absent",
            Self::IgnoresVersion => "it accepted a write on condition of an outdated version",
            Self::KeepsVersion => "it kept the version of a record that was changed",
        })
    }
}
