//! Removes the rows of free locks.
//!
//! The *floor* is a table-wide minimum for new tokens: a name that has no row gets it as its first
//! token, or 1 if there is no floor. It is a row of the pruned table itself, whose key is
//! [`Key::FLOOR`].
//!
//! Pruning commits the floor before it deletes a row with a lower token. An acquire reads the floor
//! only after it has found the name's row missing, and while it holds a lock that keeps it missing.

use super::{AppLock, applock::OneNumber, error_codes::read};
pub use crate::sql::prune::Batch;
use crate::sql::{
    Answer, Cell, Conversation, DialectError, Key, Statement, Step, prune::optional_key,
};

/// The statements of [`leases`], [`next_counter`] and [`counter`].
pub const STATEMENTS: [&str; 3] = [LEASES, NEXT_COUNTER, COUNTER];

const LEASES: &str = include_str!("prune_leases.sql");
const NEXT_COUNTER: &str = include_str!("prune_next_counter.sql");
const COUNTER: &str = include_str!("prune_counter.sql");

/// Starts to prune up to 500 leases that follow the key `after`, or the first ones.
#[must_use]
pub fn leases(after: Option<Key>) -> (Leases, Step<'static, Batch>) {
    (Leases, Step::Send(Statement::new(LEASES, [after.unwrap_or(Key::FLOOR).into()])))
}

/// Starts to read the token counter that follows the key `after`, or the first one, and passes its
/// key and name to `keep`. Counters are pruned one by one, because the server cannot derive an
/// [`AppLock`] from a name in UTF-8.
#[must_use]
pub fn next_counter<K, R>(after: Option<Key>, keep: K) -> (NextCounter<K>, Step<'static, Option<R>>)
where
    K: FnMut(Key, &[u8]) -> R,
{
    let after = after.unwrap_or(Key::FLOOR).into();
    (NextCounter(keep), Step::Send(Statement::new(NEXT_COUNTER, [after])))
}

/// Starts to remove the counter of `lock` if the lock is free, in a session that holds no lock. The
/// reply is the number of rows removed.
#[must_use]
pub fn counter(lock: &[u8]) -> (OneNumber, Step<'_, i64>) {
    let values = [AppLock::of(lock).into(), Key::of(lock).into()];
    (OneNumber, Step::Send(Statement::new(COUNTER, values)))
}

/// The operation started by [`leases`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Leases;

impl<'a> Conversation<'a> for Leases {
    type Reply = Batch;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Batch> {
        let batch = |removed: Cell<'_>, last| {
            Some(Batch { removed: removed.integer()?.try_into().ok()?, next: optional_key(last)? })
        };
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Row(&[removed, last]) => batch(removed, last).ok_or(DialectError::Garbled),
            Answer::Row(_) | Answer::Done { .. } => Err(DialectError::Garbled),
        })
    }
}

/// The operation started by [`next_counter`].
#[derive(Clone, Copy, Debug)]
pub struct NextCounter<K>(K);

impl<'a, K: FnMut(Key, &[u8]) -> R, R> Conversation<'a> for NextCounter<K> {
    type Reply = Option<R>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Option<R>> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered(read(code))),
            Answer::Done { .. } => Ok(None),
            Answer::Row(&[key, Cell::Text(name)]) => match optional_key(key).flatten() {
                Some(key) => Ok(Some((self.0)(key, name))),
                None => Err(DialectError::Garbled),
            },
            Answer::Row(_) => Err(DialectError::Garbled),
        })
    }
}
