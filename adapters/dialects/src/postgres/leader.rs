//! Publishes and reads the value of an election's leader.
//!
//! The value is a row of `tenure_v1_leader`. It is valid only while the lock is held with the token
//! that it was published with.

use core::time::Duration;

use tenure_core::Leader;

use super::{lease::millis, routing::on_primary};
pub use crate::sql::leader::{Proclaim, ReadLeader};
use crate::sql::{Key, Param, Statement, Step};

/// The kind of lock that an election uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// A lease in the [lease table](super::lease).
    Lease,
    /// A session-level [advisory lock](super::advisory).
    Advisory,
}

/// Builds a constant statement: a CTE `held` that selects the lock's holder, followed by the file
/// `$then`.
macro_rules! held {
    (lease, $then:literal) => {
        concat!(
            "WITH seen (token, remaining) AS (\n",
            on_primary!(include_str!("inspect.sql")),
            "), held AS (SELECT 'lease' AS kind, token, remaining FROM seen)\n",
            include_str!($then)
        )
    };
    (advisory, $then:literal) => {
        concat!(
            "WITH seen (backend, token) AS (\n",
            on_primary!(include_str!("advisory_inspect.sql")),
            "), held AS (SELECT 'advisory' AS kind, token, NULL::bigint AS remaining FROM seen)\n",
            include_str!($then)
        )
    };
}

/// Starts publishing `value` for `leader`. The server waits up to `timeout` (at least 1 ms) for
/// the value's row.
#[must_use]
pub fn proclaim<'a>(
    kind: Kind,
    lock: &'a [u8],
    leader: Leader,
    value: &'a [u8],
    timeout: Duration,
) -> (Proclaim, Step<'a, bool>) {
    let step = match Key::checked(lock) {
        Ok(key) => {
            let text = match kind {
                Kind::Lease => held!(lease, "proclaim.sql"),
                Kind::Advisory => held!(advisory, "proclaim.sql"),
            };
            let Leader { nonce, token, edition } = leader;
            let edition = i64::from(edition).into();
            Step::Send(Statement::new(
                text,
                [
                    kind.key(key),
                    key.into(),
                    lock.into(),
                    nonce.into(),
                    edition,
                    value.into(),
                    token.into(),
                    millis(timeout).into(),
                ],
            ))
        }
        Err(error) => Step::Done(Err(error)),
    };
    (Proclaim { error: super::error }, step)
}

/// Starts reading the leader of `lock`. `keep` receives the leader, the remaining TTL if there is
/// one, and the value.
#[must_use]
pub fn look<K, R>(kind: Kind, lock: &[u8], keep: K) -> (ReadLeader<K>, Step<'static, Option<R>>)
where
    K: FnMut(Leader, Option<Duration>, &[u8]) -> R,
{
    let step = match Key::checked(lock) {
        Ok(key) => {
            let text = match kind {
                Kind::Lease => held!(lease, "look.sql"),
                Kind::Advisory => held!(advisory, "look.sql"),
            };
            Step::Send(Statement::new(text, [kind.key(key), key.into()]))
        }
        Err(error) => Step::Done(Err(error)),
    };
    (ReadLeader { keep, error: super::error }, step)
}

impl Kind {
    /// Returns the parameter that identifies a lock of this kind.
    fn key(self, key: Key) -> Param<'static> {
        match self {
            Self::Lease => key.into(),
            Self::Advisory => key.number().into(),
        }
    }
}
