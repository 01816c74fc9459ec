//! The value that a leader publishes.
//!
//! It is a row of `tenure_v1_leader`, and is visible only while the lock is held with its token.

use core::time::Duration;

use tenure_core::Leader;

use super::{UserLock, error_codes::read};
pub use crate::sql::leader::{Proclaim, ReadLeader};
use crate::sql::{Key, Statement, Step};

// Released names.
#[doc(hidden)]
pub use self::ReadLeader as Look;

/// The kind of lock that decides the election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// A [lease](super::lease).
    Lease,
    /// A [`GET_LOCK`](super::get_lock) lock.
    GetLock,
}

/// Shows a value, if the lock has this token. What is read for that stays as it is until the end of the
/// statement, so the row's token is never above it. That a later edition is there is told by 0.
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

/// Who shows a value under the token that the lock has.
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
            let (key, name, edition) = (key.into(), lock.into(), i64::from(edition).into());
            let (nonce, token, value) = (nonce.into(), token.into(), value.into());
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
        Err(trouble) => Step::Done(Err(trouble)),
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
        Err(trouble) => Step::Done(Err(trouble)),
    };
    (ReadLeader { keep, error: read }, step)
}
