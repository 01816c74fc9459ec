//! Remembers the highest token of each lock in memory.

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use tenure_core::Token;
use tenure_store::LockName;

/// The highest tokens that this store has seen recently, as a holder or a waiter. If a lock's files
/// are deleted, the store's next grant continues from there instead of starting at 1.
#[derive(Debug, Default)]
pub(crate) struct SeenTokens(Mutex<HashMap<LockName, Token>>);

impl SeenTokens {
    /// Bounds the memory of a process that uses many names.
    const CAPACITY: usize = 4_096;

    pub(crate) fn get(&self, lock: &LockName) -> Option<Token> {
        self.tokens().get(lock).copied()
    }

    /// Records `token`, unless a higher one is known. When the map is full, it is emptied first.
    pub(crate) fn note(&self, lock: &LockName, token: Token) {
        let mut tokens = self.tokens();
        if tokens.len() >= Self::CAPACITY && !tokens.contains_key(lock) {
            tokens.clear();
        }
        let highest = tokens.entry(lock.clone()).or_insert(token);
        *highest = token.max(*highest);
    }

    fn tokens(&self) -> MutexGuard<'_, HashMap<LockName, Token>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
