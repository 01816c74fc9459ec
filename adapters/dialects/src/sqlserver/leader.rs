//! The value that a leader publishes.
//!
//! It is a row of `dbo.tenure_v1_leader`, and is visible only while the lease is held with its
//! token. Application locks have no elections, because seeing their holder needs `VIEW SERVER
//! STATE`.

use core::time::Duration;

use tenure_core::Leader;

use super::error_codes::read;
pub use crate::sql::leader::{Proclaim, ReadLeader};
use crate::sql::{Key, Statement, Step};

/// The statements of an election.
pub const STATEMENTS: [&str; 2] = [PROCLAIM, LOOK];

const PROCLAIM: &str = include_str!("proclaim.sql");
const LOOK: &str = include_str!("look.sql");

/// Starts to publish `value` for `leader`.
#[must_use]
pub fn proclaim<'a>(lock: &'a [u8], leader: Leader, value: &'a [u8]) -> (Proclaim, Step<'a, bool>) {
    let step = match Key::checked(lock) {
        Ok(key) => {
            let Leader { nonce, token, edition } = leader;
            let edition = i64::from(edition).into();
            let values =
                [key.into(), lock.into(), token.into(), nonce.into(), edition, value.into()];
            Step::Send(Statement::new(PROCLAIM, values))
        }
        Err(error) => Step::Done(Err(error)),
    };
    (Proclaim { error: read }, step)
}

/// Starts to read the leader and its value, and passes them to `keep`.
#[must_use]
pub fn look<K, R>(lock: &[u8], keep: K) -> (ReadLeader<K>, Step<'static, Option<R>>)
where
    K: FnMut(Leader, Option<Duration>, &[u8]) -> R,
{
    let step = match Key::checked(lock) {
        Ok(key) => Step::Send(Statement::new(LOOK, [key.into()])),
        Err(error) => Step::Done(Err(error)),
    };
    (ReadLeader { keep, error: read }, step)
}
