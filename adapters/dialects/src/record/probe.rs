//! Checks that a store enforces the conditions of writes. Some stores accept a condition and ignore
//! it.
//!
//! All clients share one scratch record, [`Id::of_probe`](super::Id::of_probe), so the probe needs
//! no permission to delete. It takes four requests, of which one writes: it reads the record,
//! creates it again, and replaces the same version twice. If the first replacement is refused, the
//! probe reads the record again: either another client's probe was faster, or the store refuses
//! every replacement.

use core::fmt;

use super::{Answer, DialectError, Operation, Record, Step, Version};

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
    /// It refused to replace the current version.
    RejectsVersion,
}

/// How often the store must refuse to replace the current version before it fails the probe. Once
/// is not enough, because two concurrent writes may both fail.
const MAX_REJECTIONS: u8 = 3;

/// The store passes once other clients have won this many races, because it accepts their writes.
const MAX_RACES: u8 = 8;

/// The result of a probe.
pub type Verdict = Result<(), Flaw>;

/// A probe in progress.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    stage: Stage,
    rejections: u8,
    races: u8,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    Reading,
    Creating,
    /// Another client created the record first.
    Rereading,
    /// Creating the record although it exists, which must fail.
    CreatingAgain(Version),
    /// Replacing the current version, which must succeed.
    Replacing(Version),
    /// The replacement of this version was refused.
    Comparing(Version),
    /// Replacing the version that is now outdated, which must fail.
    ReplacingAgain,
}

/// Starts a probe.
#[must_use]
pub const fn start() -> (Probe, Step<Verdict>) {
    (Probe { stage: Stage::Reading, rejections: 0, races: 0 }, Step::Send(Operation::Read))
}

impl Probe {
    /// Handles the response to the last operation.
    #[must_use]
    pub fn next(&mut self, answer: Answer) -> Step<Verdict> {
        let record = Record::default();
        let (stage, operation) = match (self.stage, answer) {
            (_, Answer::Failed(error)) => return Step::Done(Err(error)),
            (Stage::Reading, Answer::Missing) => (Stage::Creating, Operation::Create(record)),
            (Stage::Creating, Answer::Changed) => (Stage::Rereading, Operation::Read),
            (Stage::Rereading | Stage::Comparing(_), Answer::Missing) => {
                return Step::Done(Err(DialectError::Contended));
            }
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
            (Stage::ReplacingAgain, Answer::Changed) => return Step::Done(Ok(Ok(()))),
            (Stage::Replacing(old), Answer::Changed) => (Stage::Comparing(old), Operation::Read),
            (Stage::Comparing(old), Answer::Found(_, version, _)) => {
                let count = if version == old { &mut self.rejections } else { &mut self.races };
                *count = count.saturating_add(1);
                if self.rejections == MAX_REJECTIONS {
                    return flawed(Flaw::RejectsVersion);
                }
                if self.races == MAX_RACES {
                    return Step::Done(Ok(Ok(())));
                }
                (Stage::Replacing(version), Operation::Replace(record, version))
            }
            _ => return Step::Done(Err(DialectError::Nonsense)),
        };
        self.stage = stage;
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
            Self::RejectsVersion => "it refused a write on condition of the current version",
        })
    }
}
