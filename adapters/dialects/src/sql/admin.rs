use tenure_core::Token;

use super::{Key, Statement};

/// The statements that list one kind of lock, record its holders, break it, and reset its period.
///
/// Unlike the statements of a [`Conversation`](super::Conversation), they can return many rows. A
/// range of keys includes both of its ends. Times are in microseconds.
#[derive(Clone, Copy, Debug)]
pub struct AdminStatements {
    /// The statement, or the reason why these locks cannot be listed.
    pub(crate) locks: Result<&'static str, &'static str>,
    pub(crate) readers: Option<&'static str>,
    /// The statement, or advice on what to do instead.
    pub(crate) break_lock: Result<&'static str, &'static str>,
    pub(crate) reset_fence: &'static str,
    pub(crate) holders: HolderTexts,
}

/// The statements on the table `tenure_v1_holder`, for one kind of lock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HolderTexts {
    pub(crate) select: &'static str,
    pub(crate) insert: &'static str,
    pub(crate) delete: &'static str,
    pub(crate) prune: &'static str,
}

impl AdminStatements {
    /// The most rows that [`locks`](Self::locks) returns.
    pub const PAGE: usize = 1000;

    /// Selects the first locks from the key `from` on, in key order.
    ///
    /// A row has the key; the name, or null if the lock is free; the token and the remaining TTL,
    /// if known; 1 if the lock is shared; and a description of the holder's session, or null.
    ///
    /// # Errors
    ///
    /// The reason why these locks cannot be listed.
    pub fn locks(&self, from: Key) -> Result<Statement<'static>, &'static str> {
        self.locks.map(|text| Statement::new(text, [from.into()]))
    }

    /// Selects the key, the [reader list](crate::readers) and the server's time, for each shared
    /// lock in a range. Returns `None` if these locks have no reader list.
    #[must_use]
    pub fn readers(&self, from: Key, to: Key) -> Option<Statement<'static>> {
        self.readers.map(|text| Statement::new(text, [from.into(), to.into()]))
    }

    /// Frees the lock if its exclusive holder has `token`. It then returns the remaining TTL, which
    /// on MySQL is the last insert ID.
    ///
    /// # Errors
    ///
    /// The reason why these locks cannot be broken, and what to do instead.
    pub fn break_lock(&self, lock: Key, token: Token) -> Result<Statement<'static>, &'static str> {
        self.break_lock.map(|text| Statement::new(text, [lock.into(), token.into()]))
    }

    /// Sets a fence to `new` if its token is `expected`. It then returns `new`, which on MySQL is
    /// the last insert ID.
    ///
    /// Use it only for a [period's record](tenure_core::Role::Done). Lowering any other fence
    /// admits former holders again.
    #[must_use]
    pub fn reset_fence(&self, fence: Key, expected: Token, new: Token) -> Statement<'static> {
        Statement::new(self.reset_fence, [new.into(), fence.into(), expected.into()])
    }

    /// Selects the key, token and text of each holder record in a range. Records can outlast their
    /// grants.
    #[must_use]
    pub fn holders(&self, from: Key, to: Key) -> Statement<'static> {
        Statement::new(self.holders.select, [from.into(), to.into()])
    }

    /// Creates or replaces the holder record of a grant.
    #[must_use]
    pub fn record_holder<'a>(&self, lock: Key, token: Token, info: &'a [u8]) -> Statement<'a> {
        Statement::new(self.holders.insert, [lock.into(), token.into(), info.into()])
    }

    /// Deletes a lock's holder records with the tokens `first` to `last`.
    #[must_use]
    pub fn delete_holders(&self, lock: Key, first: Token, last: Token) -> Statement<'static> {
        Statement::new(self.holders.delete, [lock.into(), first.into(), last.into()])
    }

    /// Deletes the holder records of the pruned locks in a range.
    #[must_use]
    pub fn prune_holders(&self, from: Key, to: Key) -> Statement<'static> {
        Statement::new(self.holders.prune, [from.into(), to.into()])
    }
}
