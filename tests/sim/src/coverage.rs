use std::fmt;

use crate::required_scenarios;

/// Declares what a run may come by; each is counted, and each must be met.
macro_rules! coverage_points {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// Something worth having come by.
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
    /// `Lost` took the place of an `Acquired` that nobody had polled.
    LostBeforeReported,
    ReleasedConfirmed,
    ReleasedUnconfirmed,
    DeniedBusy,
    DeniedFailed,
    DeniedCancelled,
    DeniedInUse,
    TokenWentBack,
    SecondGeneration,
    /// A grant came for a request that nobody waited for any more.
    LateGrant,
    DuplicateGrant,
    DuplicateExecuted,
    /// An acquire whose answer was lost, asked again with the same nonce and granted.
    LostReplyResolved,
    /// A renewal was answered after at least one that was not.
    RenewalRetried,
    /// The store executed a release before the acquire that it undoes.
    ReleaseOvertookAcquire,
    Slowed,
    Misdelivered,
    HintLost,
    Hinted,
    Enqueued,
    NotYet,
    QueueEntryLost,
    /// Whoever a store handed the lock to was dead, stopped or not told.
    HandOffUnclaimed,
    /// Who was handed the lock had it by the call alone.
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
    Undrained,
    ClockAhead,
    Flushed,
    TtlShortened,
    TtlExpired,
    StaleWriteRefused,
    StaleInstallRefused,
    /// Without a fence, an older holder's write replaced a newer one's.
    Overwritten,
    /// Somebody who had held was stopped for so long that it had lost when it woke.
    WokeUpLost,
    /// A write reached the resource after its writer had lost the lease.
    WroteAfterLoss,
    /// An older holder's write was refused although the successor had only installed its token yet.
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
    /// A node that was away for longer than a term was asked to take the lock again, and did.
    Regained,
    MajorityDown,
    SplitVote,
    Amnesia,
    AmnesiacRefused,
    /// A node came back without its data and voted at once, later than any lock can last.
    DelayedRestart,
    Seeded,
    FailedOver,
    TokenOvertaken,
    RenewedByMinority,
    CancelledInFlight,
    LostWhileOnlyAnswersFail,
    /// Renewals failed and succeeded again, twice or more under one grant.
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
    Garbled,
    /// A grant came in answer to a request of another attempt.
    Crossed,
    TtlLonger,
    TtlShorter,
    ReleasedDuringRenewal,
    /// An observer was told of another leader, value or none.
    LeaderChanged,
    /// A value came to the store too late to be shown.
    ValueRefused,
    /// Everybody had time to hear of the leader.
    ObserversConverged,
    ConfigRefused,
    FaultsStopped,
}

/// How often each thing was come by.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage {
    seen: [u64; NAMES.len()],
    /// Messages that reached a store or a client.
    pub(crate) messages: u64,
    /// Things that went wrong, counting each message.
    pub(crate) faults: u64,
    /// Steps of the worlds.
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

    /// Somebody wanted what another had, and something went wrong: no idle time.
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

    /// What was never come by.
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
        writeln!(f, "\nwhat was come by:")?;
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
