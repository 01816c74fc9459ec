//! The value that a leader publishes.
//!
//! It is a row of `tenure_v1_leader`, and is visible only while the lock is held with its token.
//! The *edition* numbers the values that one leader publishes.

use core::time::Duration;

use tenure_core::Leader;

use super::{UserLock, error_codes::read};
pub use crate::sql::leader::{Proclaim, ReadLeader};
use crate::sql::{Key, Statement, Step};

/// The kind of lock that decides the election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// A [lease](super::lease).
    Lease,
    /// A [`GET_LOCK`](super::get_lock) lock.
    GetLock,
}

/// Builds the statement that publishes a value if the lock has the leader's token. `$seen` names
/// the file with the query for the lock's holder.
///
/// The lock's row stays share-locked until the statement ends, so the stored value's token is never
/// higher. A last insert ID of 0 means that a later edition is already stored.
macro_rules! proclaim {
    ($kind:literal, $seen:literal) => {
        concat!(
            "INSERT INTO tenure_v1_leader (key_hash, kind, name, token, nonce, edition, value)
SELECT ?, '",
            $kind,
            "', ?, IF(@tenure_server = @@global.server_id AND CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF'),
    NULL, LAST_INSERT_ID(held.token)), ?, ?, ? FROM (\n",
            include_str!($seen),
            "LOCK IN SHARE MODE) AS held WHERE held.token = ?
ON DUPLICATE KEY UPDATE
    value = IF(LAST_INSERT_ID(IF(tenure_v1_leader.token = VALUES(token) AND edition > VALUES(edition),
        0, VALUES(token))) = 0, value, VALUES(value)),
    edition = IF(tenure_v1_leader.token = VALUES(token),
        GREATEST(edition, VALUES(edition)), VALUES(edition)),
    nonce = VALUES(nonce),
    token = VALUES(token)"
        )
    };
}

/// Builds the statement that reads the value published under the lock's current token.
macro_rules! look {
    ($kind:literal, $seen:literal, $remaining:literal) => {
        concat!(
            "SELECT ",
            $remaining,
            ", leader.token, leader.nonce, leader.edition, leader.value FROM (\n",
            include_str!($seen),
            ") AS held JOIN tenure_v1_leader AS leader ON leader.token = held.token
WHERE leader.key_hash = ? AND leader.kind = '",
            $kind,
            "'"
        )
    };
}

/// Starts to publish `value` for `leader`.
#[must_use]
pub fn proclaim<'a>(
    kind: Kind,
    lock: &'a [u8],
    leader: Leader,
    value: &'a [u8],
) -> (Proclaim, Step<'a, bool>) {
    let step = match Key::checked(lock) {
        Ok(key) => {
            let Leader { nonce, token, edition } = leader;
            let key = key.into();
            let name = lock.into();
            let edition = i64::from(edition).into();
            let nonce = nonce.into();
            let token = token.into();
            let value = value.into();
            Step::Send(match kind {
                Kind::Lease => Statement::new(
                    proclaim!("lease", "inspect.sql"),
                    [key, name, nonce, edition, value, key, token],
                ),
                Kind::GetLock => Statement::new(
                    proclaim!("get_lock", "get_lock_inspect.sql"),
                    [key, name, nonce, edition, value, UserLock::of(lock).into(), key, token],
                ),
            })
        }
        Err(error) => Step::Done(Err(error)),
    };
    (Proclaim { error: read }, step)
}

/// Starts to read the leader and its value, and passes them to `keep`.
#[must_use]
pub fn look<K, R>(kind: Kind, lock: &[u8], keep: K) -> (ReadLeader<K>, Step<'static, Option<R>>)
where
    K: FnMut(Leader, Option<Duration>, &[u8]) -> R,
{
    let step = match Key::checked(lock) {
        Ok(key) => {
            let key = key.into();
            Step::Send(match kind {
                Kind::Lease => {
                    Statement::new(look!("lease", "inspect.sql", "held.remaining"), [key, key])
                }
                Kind::GetLock => Statement::new(
                    look!("get_lock", "get_lock_inspect.sql", "NULL"),
                    [UserLock::of(lock).into(), key, key],
                ),
            })
        }
        Err(error) => Step::Done(Err(error)),
    };
    (ReadLeader { keep, error: read }, step)
}
