//! Removes the rows of free locks, 5,000 names at a time.
//!
//! The *floor* is a table-wide minimum for new tokens, which is stored in a row of its own. A lock
//! that has no row gets at least the floor as its first token, even if the server's clock has gone
//! back. A lock's row may therefore be removed once every acquire sees a floor above the row's token.
//!
//! A *page* is one batch of names. Each takes three statements, which must be committed separately:
//!
//! 1. Raise the floor above the tokens of the page's free leases.
//! 2. Wait, for up to 3 s, for the statements that may have read the old floor. One of them could
//!    otherwise insert a low token after the row is gone.
//! 3. Delete the free leases whose tokens are below the floor, and their leader values.
//!
//! Old clients that do not read the floor restart a pruned name at 1.

use super::error_codes::read;
use crate::sql::{Answer, Conversation, DialectError, Key, Param, Statement, Step};

const RAISE_FLOOR: &str = include_str!("prune_raise_floor.sql");
const WAIT: &str = include_str!("prune_wait.sql");
const DELETE_LEASES: &str = include_str!("prune_leases.sql");
const DELETE_ADVISORY: &str = include_str!("prune_advisory.sql");

/// Starts removing the free leases of one page. `after` is `None` for the first page, and then the
/// previous page's [`next`](Page::next).
#[must_use]
pub fn leases(after: Option<Key>) -> (Prune, Step<'static, Page>) {
    let statement = Statement::new(RAISE_FLOOR, [start(after)]);
    (Prune { after, sent: Sent::RaiseFloor }, Step::Send(statement))
}

/// Like [`leases`], for the leader values of free advisory locks. These locks leave nothing else
/// behind, and need no floor.
#[must_use]
pub fn advisory(after: Option<Key>) -> (Prune, Step<'static, Page>) {
    let statement = Statement::new(DELETE_ADVISORY, [start(after)]);
    (Prune { after, sent: Sent::DeleteAdvisory }, Step::Send(statement))
}

/// The result of pruning one page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Page {
    /// The number of locks removed.
    pub removed: u64,
    /// The page's last key, or `None` at the end of the table.
    pub next: Option<Key>,
}

/// The operation started by [`leases`] or [`advisory`].
#[derive(Clone, Copy, Debug)]
pub struct Prune {
    after: Option<Key>,
    sent: Sent,
}

/// The statement whose answer is awaited. `last` is the page's last key.
#[derive(Clone, Copy, Debug)]
enum Sent {
    RaiseFloor,
    Wait { last: Key, floor: i64 },
    DeleteLeases { last: Key },
    DeleteAdvisory,
}

impl<'a> Conversation<'a> for Prune {
    type Reply = Page;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Page> {
        self.advance(answer).unwrap_or(Step::Done(Err(DialectError::Garbled)))
    }
}

impl Prune {
    /// Returns `None` for a malformed answer.
    fn advance<'a>(&mut self, answer: Answer<'_>) -> Option<Step<'a, Page>> {
        let done = |removed: i64, next| {
            Some(Step::Done(Ok(Page { removed: removed.try_into().ok()?, next })))
        };
        match (self.sent, answer) {
            (_, Answer::Error(code)) => Some(Step::Done(Err(DialectError::Answered(read(code))))),
            (Sent::RaiseFloor | Sent::DeleteAdvisory, Answer::Done { .. }) => done(0, None),
            (Sent::RaiseFloor, Answer::Row([last, floor])) => {
                let last = Key::from_hex(last.text()?)?;
                // The floor is null if the page has no free lease, so there is nothing to delete.
                let Some(floor) = floor.integer() else { return done(0, Some(last)) };
                self.sent = Sent::Wait { last, floor };
                Some(Step::Send(Statement::new(WAIT, [])))
            }
            (Sent::Wait { last, floor }, Answer::Done { .. }) => {
                self.sent = Sent::DeleteLeases { last };
                let values = [start(self.after), last.into(), floor.into()];
                Some(Step::Send(Statement::new(DELETE_LEASES, values)))
            }
            (Sent::DeleteLeases { last }, Answer::Row([count])) => {
                done(count.integer()?, Some(last))
            }
            (Sent::DeleteAdvisory, Answer::Row([last, count])) => {
                done(count.integer()?, Some(Key::from_hex(last.text()?)?))
            }
            _ => None,
        }
    }
}

/// Returns the key after which a page starts. For the first page that is the key of the floor's own
/// row, which is all zeros.
fn start(after: Option<Key>) -> Param<'static> {
    after.map_or(Param::Bytes(&[0; 32]), Param::Key)
}
