//! The failure scenarios that the simulation must reach, as listed in its report.

use std::fmt;

use crate::coverage::{Coverage, Covered};

/// Each simulated scenario's number, description and coverage point. The number only labels and
/// sorts the report's lines. A scenario with two coverage points appears twice.
const SCENARIOS: [(u8, &str, Covered); 48] = [
    (1, "a holder is paused for longer than its TTL", Covered::WokeUpLost),
    (2, "a pause between the check and the write", Covered::WroteAfterLoss),
    (
        3,
        "a stale write arrives before the new holder's first write",
        Covered::RefusedByInstallAlone,
    ),
    (4, "a grant's reply arrives after the TTL", Covered::GrantedTooLate),
    (5, "an acquire is executed after its timeout", Covered::ExecutedAfterGivenUp),
    (6, "a release overtakes its acquire", Covered::ReleaseOvertookAcquire),
    (7, "an acquire's reply is lost, and the retry has the same nonce", Covered::LostReplyResolved),
    (8, "an acquire's reply is lost, and its grant blocks a new nonce", Covered::BlockedByOwnNonce),
    (9, "a renewal's reply is lost", Covered::RenewalRetried),
    (10, "replies to renewals are reordered", Covered::RenewalOvertaken),
    (11, "renewals are reordered", Covered::RenewalsReordered),
    (12, "a grant's reply is duplicated", Covered::DuplicateGrant),
    (13, "a request is executed twice", Covered::DuplicateExecuted),
    (14, "a renewal succeeds after the loss", Covered::RenewedAfterLoss),
    (15, "a release arrives after the next holder's grant", Covered::ReleasedAfterSuccessor),
    (16, "a release is not confirmed", Covered::ReleasedUnconfirmed),
    (17, "a client's clock goes back", Covered::LostClockWentBack),
    (18, "a client is suspended beyond its deadline", Covered::SuspendedBeyondDeadline),
    (29, "a granted TTL is too short to use", Covered::TtlUnusable),
    (30, "a majority grants a lock while nodes are down", Covered::AcquiredWithNodesDown),
    (30, "a node that was down receives a lock that is held", Covered::Regained),
    (31, "a split vote", Covered::SplitVote),
    (32, "a node replies after the lock's validity", Covered::GrantedTooLate),
    (33, "a node that lost its data is asked to vote", Covered::AmnesiacRefused),
    (34, "a node that lost its data votes after the longest TTL", Covered::DelayedRestart),
    (35, "a token is refused in the second phase", Covered::TokenOvertaken),
    (36, "a renewal reaches a minority", Covered::RenewedByMinority),
    (42, "an acquire is cancelled in flight", Covered::CancelledInFlight),
    (71, "only replies are lost, until the lease is lost", Covered::LostWhileOnlyAnswersFail),
    (72, "renewals fail and succeed in turn", Covered::Flapped),
    (73, "clocks drift at the allowed limit", Covered::DriftAtBound),
    (74, "a release wakes all waiters", Covered::AllWoken),
    (75, "all wake-ups are lost", Covered::AcquiredWithoutHints),
    (76, "a wake-up is spurious", Covered::SpuriousHint),
    (77, "two state machines run on one host", Covered::SameHost),
    (78, "the last token is used up", Covered::TokensExhausted),
    (79, "the resource restarts", Covered::ResourceRestarted),
    (80, "a holder's writes are reordered", Covered::WriteOutOfOrder),
    (82, "a process crashes between a grant and its reply", Covered::CrashedBeforeReported),
    (83, "a store confirms the renewal of a lease that it has freed", Covered::FalseRenewal),
    (85, "a timer fires late", Covered::WokeLate),
    (86, "a permit is dropped", Covered::ReleasedByApp),
    (87, "a reply is of the wrong kind", Covered::Garbled),
    (88, "a store grants a longer TTL than requested", Covered::TtlLonger),
    (88, "a store grants a shorter TTL than requested", Covered::TtlShorter),
    (89, "a release during a renewal", Covered::ReleasedDuringRenewal),
    (90, "a configuration leaves no time to renew", Covered::ConfigRefused),
    (33, "a node that lost its data is seeded, and votes again", Covered::Seeded),
];

/// The scenarios that a default run does not cover, with the reason.
const NOT_SIMULATED: [(u8, &str); 5] = [
    (19, "a cloned machine shares its nonces: `--clones`, which must break S1"),
    (37, "a quorum's membership changes: not modelled"),
    (61, "ZooKeeper's IDs overflow: not modelled"),
    (69, "a counter file is torn or full: covered by the file store's tests"),
    (81, "a fence is used with the wrong lock: only the caller can know"),
];

pub(crate) fn print(coverage: &Coverage, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    writeln!(f, "scenarios:")?;
    let mut scenarios = SCENARIOS;
    scenarios.sort_by_key(|(number, ..)| *number);
    for (number, what, seen) in scenarios {
        writeln!(f, "{number:>4} {what:<62} {:>10}", coverage.times(seen))?;
    }
    writeln!(f, "not covered by this run:")?;
    NOT_SIMULATED.iter().try_for_each(|(number, why)| writeln!(f, "{number:>4} {why}"))
}
