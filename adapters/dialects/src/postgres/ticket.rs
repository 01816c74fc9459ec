//! Extending and releasing a [detached](crate::ticket) lease.

use core::time::Duration;

use tenure_core::{Detached, LeaseConfig, Reply, RequestKind};

use super::{
    lease::{self, Inspect, Lease, Observation},
    routing::on_primary,
};
use crate::compact::compact;
use crate::sql::{Answer, Conversation, Step};

/// Returns one row with the database and the schema of a [`Scope`](crate::ticket::Scope). The schema
/// is NULL if the search path leads to no lease table.
pub const SCOPE: &str = compact!(on_primary!(
    "SELECT current_database()::text AS database,
    (SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass('tenure_v1_lease')) AS schema
    WHERE random() >= 0"
));

/// Starts making `grant` last for at least `ttl` from now. The reply is its remaining TTL, or `None`
/// if it has ended. `timeout` is as for [`lease::start`].
///
/// It renews the lease, which never shortens it, and then reads what is left.
#[must_use]
pub fn extend<'a>(
    lock: &'a [u8],
    grant: &Detached,
    ttl: Duration,
    timeout: Duration,
) -> (Extend<'a>, Step<'a, Option<Duration>>) {
    let request = RequestKind::Renew { nonce: grant.nonce, term: ttl };
    let (renewal, step) = lease::start(lock, request, timeout);
    let mut extend = Extend { lock, grant: *grant, ttl, stage: Stage::Renewing(renewal) };
    let step = extend.after_renewal(step);
    (extend, step)
}

/// Starts the first step of a release. The reply is that of [`extend`]. Unless it is `None`, send an
/// ordinary [`Release`](RequestKind::Release) with the grant's nonce.
#[must_use]
pub fn confirm<'a>(
    lock: &'a [u8],
    grant: &Detached,
    timeout: Duration,
) -> (Extend<'a>, Step<'a, Option<Duration>>) {
    extend(lock, grant, LeaseConfig::MIN_TTL, timeout)
}

/// The operation that [`extend`] and [`confirm`] start.
#[derive(Clone, Copy, Debug)]
pub struct Extend<'a> {
    lock: &'a [u8],
    grant: Detached,
    ttl: Duration,
    stage: Stage,
}

#[derive(Clone, Copy)]
enum Stage {
    Renewing(Lease),
    Reading(Inspect),
}

impl<'a> Extend<'a> {
    fn after_renewal(&mut self, step: Step<'a, Reply>) -> Step<'a, Option<Duration>> {
        match step {
            Step::Send(statement) => Step::Send(statement),
            Step::Done(Ok(Reply::Renewed { .. })) => {
                let (inspection, step) = lease::inspect(self.lock);
                self.stage = Stage::Reading(inspection);
                self.after_read(step)
            }
            Step::Done(outcome) => Step::Done(outcome.map(|_| None)),
        }
    }

    fn after_read(&self, step: Step<'a, Observation>) -> Step<'a, Option<Duration>> {
        match step {
            Step::Send(statement) => Step::Send(statement),
            Step::Done(seen) => Step::Done(seen.map(|it| it.extended(self.grant.token, self.ttl))),
        }
    }
}

impl<'a> Conversation<'a> for Extend<'a> {
    type Reply = Option<Duration>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Option<Duration>> {
        match self.stage {
            Stage::Renewing(mut renewal) => self.after_renewal(renewal.next(answer)),
            Stage::Reading(mut inspection) => self.after_read(inspection.next(answer)),
        }
    }
}

/// Omits the request, which has the nonce.
impl core::fmt::Debug for Stage {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(if matches!(self, Self::Renewing(_)) { "Renewing" } else { "Reading" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{sql::Cell, ticket::tests::GRANT};

    /// Extends `GRANT`, whose token is 34, by 10 s, and answers each statement with the next row,
    /// or with none if it is empty. The renewal's row is `[1]`. The read's row has the token, the
    /// remaining µs and whether the lock is shared.
    fn outcome(rows: &[&[i64]]) -> Option<Duration> {
        let (mut extend, mut step) = extend(b"a", &GRANT, Duration::from_secs(10), Duration::ZERO);
        for row in rows {
            assert!(matches!(step, Step::Send(_)), "{step:?}");
            let cells: alloc::vec::Vec<_> = row.iter().copied().map(Cell::Integer).collect();
            step =
                extend.next(if row.is_empty() { Answer::done(0, 0) } else { Answer::Row(&cells) });
        }
        let Step::Done(Ok(outcome)) = step else { unreachable!("{step:?}") };
        outcome
    }

    #[test]
    fn the_longer_of_the_ttl_and_the_remaining_time_counts() {
        assert_eq!(outcome(&[&[1], &[34, 9_000_000, 0]]), Some(Duration::from_secs(10)));
        assert_eq!(outcome(&[&[1], &[34, 60_000_000, 0]]), Some(Duration::from_secs(60)));
    }

    #[test]
    fn another_grant_or_none_means_that_it_has_ended() {
        assert_eq!(outcome(&[&[]]), None);
        assert_eq!(outcome(&[&[1], &[]]), None);
        assert_eq!(outcome(&[&[1], &[35, 60_000_000, 0]]), None);
    }
}
