//! Counts the situations that runs reach, to show that the simulation exercises each of them.
//!
//! The module `required_scenarios` describes many of the points in words. In their names, a *hint*
//! is a wake-up, and *amnesia* is a node's loss of its data.

use std::fmt;

use crate::required_scenarios;

/// Defines `Covered` and the names of its variants.
macro_rules! coverage_points {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A coverage point: a situation that a long run must reach at least once.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Covered { $($(#[$doc])* $name,)* }

        const NAMES: &[&str] = &[$(stringify!($name),)*];
    };
}

coverage_points! {
    Acquired,
    Renewed,
    Contended,
    AtRisk,
    Recovered,
    Stopping,
    LostExpired,
    LostGone,
    LostSession,
    LostSessionUnknown,
    LostClockWentBack,
    /// `Lost` replaced an `Acquired` that had not been polled.
    LostBeforeReported,
    ReleasedConfirmed,
    ReleasedUnconfirmed,
    DeniedBusy,
    DeniedFailed,
    DeniedCancelled,
    DeniedInUse,
    TokenWentBack,
    SecondGeneration,
    /// A grant arrived for a request that had already ended.
    LateGrant,
    DuplicateGrant,
    DuplicateExecuted,
    /// An acquire was granted after a retry with the same nonce.
    LostReplyResolved,
    /// A renewal succeeded after at least one failure.
    RenewalRetried,
    /// The store executed a release before the acquire with the same nonce.
    ReleaseOvertookAcquire,
    /// A reply took longer than the usual latency.
    Slowed,
    /// A copy of a reply was sent to a random client.
    Misdelivered,
    HintLost,
    Hinted,
    Enqueued,
    NotYet,
    QueueEntryLost,
    /// A lock was handed to a waiter, and expired unclaimed.
    HandOffUnclaimed,
    /// A `Claim` was answered from a grant notification, without a request to the store.
    ClaimedLocally,
    Blocked,
    NotSent,
    Refused,
    RefusedPermanently,
    Crashed,
    CrashedWhileHolding,
    PausedBeyondTtl,
    PartitionedOneWay,
    StoreStalled,
    /// A driver passed inputs to its machine without polling it.
    Undrained,
    ClockAhead,
    Flushed,
    TtlShortened,
    TtlExpired,
    StaleWriteRefused,
    StaleInstallRefused,
    /// Without a fence, an older holder's write would have replaced a newer holder's.
    Overwritten,
    /// A holder's lease ended while its process was paused.
    WokeUpLost,
    /// A write reached the resource after its writer had lost the lease.
    WroteAfterLoss,
    /// A stale write was refused after the next holder's install, but before its first write.
    RefusedByInstallAlone,
    GrantedTooLate,
    ExecutedAfterGivenUp,
    BlockedByOwnNonce,
    RenewalOvertaken,
    RenewalsReordered,
    RenewedAfterLoss,
    ReleasedAfterSuccessor,
    SuspendedBeyondDeadline,
    TtlUnusable,
    AcquiredWithNodesDown,
    /// A holder locked a node again that no longer had its lock.
    Regained,
    MajorityDown,
    SplitVote,
    Amnesia,
    AmnesiacRefused,
    /// A node lost its data, and stays down until every lock that it had has expired.
    DelayedRestart,
    /// An operator restored the counter of a node that had lost its data.
    Seeded,
    FailedOver,
    TokenOvertaken,
    RenewedByMinority,
    CancelledInFlight,
    LostWhileOnlyAnswersFail,
    /// One lease recovered from `AtRisk` twice.
    Flapped,
    DriftAtBound,
    AllWoken,
    AcquiredWithoutHints,
    SpuriousHint,
    SameHost,
    TokensExhausted,
    ResourceRestarted,
    WriteOutOfOrder,
    CrashedBeforeReported,
    FalseRenewal,
    WokeLate,
    ReleasedByApp,
    /// A reply was of the wrong kind for its request.
    Garbled,
    /// A grant was delivered as the reply to another attempt's request.
    Crossed,
    TtlLonger,
    TtlShorter,
    ReleasedDuringRenewal,
    /// An observer reported a new leader, a new value, or no leader.
    LeaderChanged,
    /// The store refused a value from a former leader, or an outdated edition.
    ValueRefused,
    /// A leader was stable for long enough to check that all observers report it (L9).
    ObserversConverged,
    ConfigRefused,
    FaultsStopped,
}

/// How often each coverage point was reached, and other totals.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage {
    seen: [u64; NAMES.len()],
    /// Messages that reached a store or a client.
    pub(crate) messages: u64,
    /// Injected faults, including each fault of a single message.
    pub(crate) faults: u64,
    /// Simulation events processed.
    pub(crate) steps: u64,
    /// Simulated microseconds.
    pub(crate) simulated: u64,
}

impl Coverage {
    pub(crate) const NONE: Self =
        Self { seen: [0; NAMES.len()], messages: 0, faults: 0, steps: 0, simulated: 0 };

    pub(crate) fn note(&mut self, what: Covered) {
        self.seen[what as usize] += 1;
    }

    pub(crate) fn times(&self, what: Covered) -> u64 {
        self.seen[what as usize]
    }

    pub(crate) fn losses(&self) -> u64 {
        [
            Covered::LostExpired,
            Covered::LostGone,
            Covered::LostSession,
            Covered::LostSessionUnknown,
            Covered::LostClockWentBack,
        ]
        .map(|loss| self.times(loss))
        .iter()
        .sum()
    }

    /// Returns whether clients competed for the lock and at least one fault was injected.
    pub(crate) fn has_contention_and_faults(&self) -> bool {
        let contended =
            [Covered::Contended, Covered::NotYet, Covered::Blocked].map(|seen| self.times(seen));
        self.faults > 0 && contended.iter().any(|times| *times > 0)
    }

    pub(crate) fn add(&mut self, other: &Self) {
        for (mine, theirs) in self.seen.iter_mut().zip(other.seen) {
            *mine += theirs;
        }
        self.messages += other.messages;
        self.faults += other.faults;
        self.steps += other.steps;
        self.simulated += other.simulated;
    }

    /// Returns the coverage points that were never reached.
    #[must_use]
    pub fn missing(&self) -> Vec<&'static str> {
        NAMES
            .iter()
            .zip(self.seen)
            .filter(|(_, times)| *times == 0)
            .map(|(name, _)| *name)
            .collect()
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        required_scenarios::print(self, f)?;
        writeln!(f, "\ncoverage points:")?;
        for (line, names) in NAMES.chunks(4).enumerate() {
            for (column, name) in names.iter().enumerate() {
                write!(f, "{:>10} {name:<24}", self.seen[line * 4 + column])?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

impl Default for Coverage {
    fn default() -> Self {
        Self::NONE
    }
}
