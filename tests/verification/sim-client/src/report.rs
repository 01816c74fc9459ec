//! The violations, coverage and trace that a run produces.

use std::{collections::BTreeMap, fmt};

use crate::time::Micros;

/// The result of a run.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The first violation of each invariant. A run goes on after one, to show what else it breaks.
    pub violations: BTreeMap<&'static str, String>,
    /// How often each scenario occurred.
    pub seen: BTreeMap<Seen, u64>,
    /// What was measured, as lines to print.
    pub figures: Vec<String>,
    /// `None` unless a trace was requested.
    pub trace: Option<Vec<String>>,
    /// The time of the current step.
    pub(crate) now: Micros,
}

impl Report {
    /// Records a violation of `invariant`, unless `holds` is true or one is recorded already.
    pub(crate) fn require(
        &mut self,
        holds: bool,
        invariant: &'static str,
        why: fmt::Arguments<'_>,
    ) {
        if !holds && !self.violations.contains_key(invariant) {
            self.note(format_args!("{invariant} violated: {why}"));
            self.violations.insert(invariant, format!("at {} µs: {why}", self.now));
        }
    }

    /// Adds the violations and the trace of the run `name`.
    pub(crate) fn append(&mut self, name: &str, other: Self) {
        for (invariant, why) in other.violations {
            self.violations.entry(invariant).or_insert_with(|| format!("{name}, {why}"));
        }
        if let Some(trace) = &mut self.trace {
            trace.extend(other.trace.into_iter().flatten().map(|line| format!("{name} {line}")));
        }
    }

    /// Counts one occurrence of a scenario.
    pub(crate) fn count(&mut self, what: Seen) {
        self.count_if(true, what);
    }

    /// Counts one occurrence of a scenario, if `occurred` is true.
    pub(crate) fn count_if(&mut self, occurred: bool, what: Seen) {
        if occurred {
            *self.seen.entry(what).or_default() += 1;
        }
    }

    /// Adds a line to the trace, if one was requested.
    pub(crate) fn note(&mut self, line: fmt::Arguments<'_>) {
        if let Some(trace) = &mut self.trace {
            trace.push(format!("{:>10} {line}", self.now));
        }
    }
}

/// A situation that some seed must produce. Otherwise the checks for it would pass without ever
/// being exercised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
#[expect(missing_docs, reason = "`description` explains each")]
pub enum Seen {
    ReadersTogether,
    OldClientAfterReader,
    LostReply,
    Duplicate,
    PausedBeyondDeadline,
    WriterDeposedByReader,
    ReaderDeposed,
    ReadersOutOfOrder,
    PermitDeposed,
    SemaphoreFull,
    MemberOutlivesAnother,
    TurnstileSeen,
    ReaderPassedEarlier,
    PermitRepeated,
    SlotLeftToQueue,
    TurnBesideCrowd,
    WakeUpLateOrLost,
    ReplyAfterTimeout,
    RenewalsBatched,
    Busy,
    OutageReported,
    GrantAfterCancellation,
    PauseForOthers,
}

impl Seen {
    /// The scenarios of shared locks.
    pub const SHARING: [Self; 16] = [
        Self::ReadersTogether,
        Self::OldClientAfterReader,
        Self::LostReply,
        Self::Duplicate,
        Self::PausedBeyondDeadline,
        Self::WriterDeposedByReader,
        Self::ReaderDeposed,
        Self::ReadersOutOfOrder,
        Self::PermitDeposed,
        Self::SemaphoreFull,
        Self::MemberOutlivesAnother,
        Self::TurnstileSeen,
        Self::ReaderPassedEarlier,
        Self::PermitRepeated,
        Self::SlotLeftToQueue,
        Self::TurnBesideCrowd,
    ];

    /// The scenarios of waiting.
    pub const WAITING: [Self; 7] = [
        Self::WakeUpLateOrLost,
        Self::ReplyAfterTimeout,
        Self::RenewalsBatched,
        Self::Busy,
        Self::OutageReported,
        Self::GrantAfterCancellation,
        Self::PauseForOthers,
    ];

    /// Returns the scenario in words.
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::ReadersTogether => "a reader joins another",
            Self::OldClientAfterReader => "an old exclusive client follows a reader",
            Self::LostReply => "a request is executed and its reply is lost",
            Self::Duplicate => "a request is executed twice",
            Self::PausedBeyondDeadline => "a holder is paused beyond its deadline",
            Self::WriterDeposedByReader => "the fence rejects a writer because of readers alone",
            Self::ReaderDeposed => "the fence rejects a reader",
            Self::ReadersOutOfOrder => "the fence accepts a reader after a later one",
            Self::PermitDeposed => "a slot's fence rejects a permit",
            Self::SemaphoreFull => "valid permits reach the largest limit",
            Self::MemberOutlivesAnother => "a multi-lock keeps a member after it lost another",
            Self::TurnstileSeen => "a reader finds the turnstile taken",
            Self::ReaderPassedEarlier => "a reader that passed earlier joins behind the turnstile",
            Self::PermitRepeated => "a repeated acquire of a permit finds its own slot",
            Self::SlotLeftToQueue => "a permit leaves the last free slot to the queue's holder",
            Self::TurnBesideCrowd => "a waiter gets a permit beside another process's crowd",
            Self::WakeUpLateOrLost => "a wake-up is late or lost",
            Self::ReplyAfterTimeout => "a reply arrives just after its timeout",
            Self::RenewalsBatched => "renewals share a batch",
            Self::Busy => "a wait ends as busy",
            Self::OutageReported => "a wait lies inside an outage",
            Self::GrantAfterCancellation => "a waiter is granted after an earlier one has given up",
            Self::PauseForOthers => "a process leaves the lock to others",
        }
    }
}
