//! The exclusive locks that this process holds.
//!
//! A process may hold a million, so each is known only by a hash. A collision would delay a waiter by
//! one poll pause.

use std::{collections::HashMap, hash::BuildHasher as _, sync::Mutex};

use tenure_core::Token;
use tenure_support::locked;

use crate::{context::LockContext, process::fork::PerProcess};

type Holders = HashMap<u64, Token>;

static HOLDERS: PerProcess<Mutex<Holders>> = PerProcess::new();

pub(crate) fn add(lock: &LockContext, token: Token) {
    with_key(lock, |holders, key| holders.insert(key, token));
}

pub(crate) fn remove(lock: &LockContext, token: Token) {
    with_key(lock, |holders, key| {
        // A holder whose lease was broken may have a successor already.
        if holders.get(&key) == Some(&token) {
            holders.remove(&key);
        }
        if holders.len() < holders.capacity() / 8 {
            holders.shrink_to(1_024);
        }
    });
}

pub(super) fn find(lock: &LockContext) -> Option<Token> {
    with_key(lock, |holders, key| holders.get(&key).copied())
}

fn with_key<T>(lock: &LockContext, access: impl FnOnce(&mut Holders, u64) -> T) -> T {
    let mut holders = locked(HOLDERS.get());
    let key = holders.hasher().hash_one((lock.store.instance(), &lock.name));
    access(&mut holders, key)
}
