//! The scenarios that a run must come by. A simulation that never met one proves nothing about it.

use std::fmt;

use crate::coverage::{Coverage, Seen};

/// Every scenario that can be simulated: its number, and by what it is recognised.
const SCENARIOS: [(u8, &str, Seen); 48] = [
    (1, "a holder is paused for longer than its TTL", Seen::WokeUpLost),
    (2, "a pause between the check and the write", Seen::WroteAfterLoss),
    (3, "a stale write arrives before the new holder's first write", Seen::RefusedByInstallAlone),
    (4, "a grant's reply arrives after the TTL", Seen::GrantedTooLate),
    (5, "an acquire is executed after its timeout", Seen::ExecutedAfterGivenUp),
    (6, "a release overtakes its acquire", Seen::ReleaseOvertookAcquire),
    (7, "an acquire's reply is lost, and the retry has the same nonce", Seen::LostReplyResolved),
    (8, "an acquire's reply is lost, and its grant blocks a new nonce", Seen::BlockedByOwnNonce),
    (9, "a renewal's reply is lost", Seen::RenewalRetried),
    (10, "replies to renewals are reordered", Seen::RenewalOvertaken),
    (11, "renewals are reordered", Seen::RenewalsReordered),
    (12, "a grant's reply is duplicated", Seen::DuplicateGrant),
    (13, "a request is executed twice", Seen::DuplicateExecuted),
    (14, "a renewal succeeds after the loss", Seen::RenewedAfterLoss),
    (15, "a release arrives after the next holder's grant", Seen::ReleasedAfterSuccessor),
    (16, "a release is not confirmed", Seen::ReleasedUnconfirmed),
    (17, "a client's clock goes back", Seen::LostClockWentBack),
    (18, "a client is suspended beyond its deadline", Seen::SuspendedBeyondDeadline),
    (29, "a granted TTL is too short to use", Seen::NothingLeftOfTerm),
    (30, "a majority grants a lock while nodes are down", Seen::AcquiredWithNodesDown),
    (30, "a node that was down receives a lock that is held", Seen::Regained),
    (31, "a split vote", Seen::SplitVote),
    (32, "a node replies after the lock's validity", Seen::GrantedTooLate),
    (33, "a node that lost its data is asked to vote", Seen::AmnesiacRefused),
    (34, "a node that lost its data votes after the longest TTL", Seen::ForgotAfterTerm),
    (35, "a token is refused in the second phase", Seen::TokenOvertaken),
    (36, "a renewal reaches a minority", Seen::RenewedByMinority),
    (42, "an acquire is cancelled in flight", Seen::CancelledInFlight),
    (71, "only replies are lost, until the lease is lost", Seen::LostWhileOnlyAnswersFail),
    (72, "renewals fail and succeed in turn", Seen::Flapped),
    (73, "clocks drift at the allowed limit", Seen::DriftAtBound),
    (74, "a release wakes all waiters", Seen::AllWoken),
    (75, "all wake-ups are lost", Seen::AcquiredWithoutHints),
    (76, "a wake-up is spurious", Seen::HintedInVain),
    (77, "two state machines run on one host", Seen::SameHost),
    (78, "the last token is used up", Seen::TokensExhausted),
    (79, "the resource restarts", Seen::GateRestarted),
    (80, "a holder's writes are reordered", Seen::WriteOutOfOrder),
    (82, "a process crashes between a grant and its reply", Seen::CrashedBeforeTold),
    (83, "a store confirms the renewal of a lease that it has freed", Seen::FalseRenewal),
    (85, "a timer fires late", Seen::WokeLate),
    (86, "a permit is dropped", Seen::GaveBack),
    (87, "a reply is of the wrong kind", Seen::Garbled),
    (88, "a store grants a longer TTL than requested", Seen::TermLonger),
    (88, "a store grants a shorter TTL than requested", Seen::TermShorter),
    (89, "a release during a renewal", Seen::ReleasedDuringRenewal),
    (90, "a configuration leaves no time to renew", Seen::ConfigRefused),
    (33, "a node that lost its data is seeded, and votes again", Seen::Seeded),
];

/// Those that cannot be met here, and why.
const APART: [(u8, &str); 5] = [
    (19, "a cloned machine shares its nonces: `--clones`, which must break S1"),
    (37, "no members of a quorum change while it is used"),
    (61, "ZooKeeper's ids run over: no store here numbers as it does"),
    (69, "the counter is a file: the file store's own tests tear and fill it"),
    (81, "which lock a fence guards only its user knows"),
];

pub(crate) fn print(coverage: &Coverage, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    writeln!(f, "scenarios:")?;
    let mut scenarios = SCENARIOS;
    scenarios.sort_by_key(|(number, ..)| *number);
    for (number, what, seen) in scenarios {
        writeln!(f, "{number:>4} {what:<62} {:>10}", coverage.times(seen))?;
    }
    writeln!(f, "not to be met here:")?;
    APART.iter().try_for_each(|(number, why)| writeln!(f, "{number:>4} {why}"))
}
