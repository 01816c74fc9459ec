//! Tracks the exclusive locks that this process holds, and tells their local queues of releases. A
//! local queue then need not poll the store while the holder is in the same process.
//!
//! A process may hold a million, so each is known only by a hash. A collision would delay a waiter
//! by one poll pause.

use std::{
    collections::HashMap,
    hash::BuildHasher as _,
    mem,
    sync::{Arc, Mutex},
    task::{Context, Waker},
};

use tenure_core::{Access, Token};
use tenure_support::locked;

use super::registry::{Key, Registered, Registry};
use crate::{context::LockContext, process::fork::PerProcess};

/// The table of holders does not shrink below this.
const MIN_CAPACITY: usize = 1_024;

type Holders = HashMap<u64, Token, foldhash::quality::RandomState>;

static HOLDERS: PerProcess<Mutex<Holders>> = PerProcess::new();
static LISTENERS: Registry<Mutex<Listener>> = Registry::new();

/// The releases that a local queue has not read yet, and that queue's waker.
#[derive(Default)]
struct Listener {
    releases: Vec<Release>,
    waker: Option<Waker>,
}

/// A stage of a local holder's release. A loss or a detach passes through both at once.
#[derive(Clone, Copy)]
pub(crate) enum Release {
    /// The holder has given up the lease. `was_used` is false if its acquire had not yet returned.
    Begun { was_used: bool },
    /// The release is complete, or the lease is lost.
    Ended,
}

/// Receives the releases of one lock, for as long as it exists.
pub(crate) struct Releases(Arc<Registered<Mutex<Listener>>>);

impl Releases {
    pub(crate) fn of(lock: &LockContext) -> Self {
        Self(LISTENERS.open(Key::new(lock, Access::Exclusive), Mutex::default))
    }

    /// Returns the releases since the last call. `cx` is woken at the next one.
    pub(crate) fn take(&self, cx: &Context<'_>) -> Vec<Release> {
        let mut listener = locked(&self.0);
        listener.waker = Some(cx.waker().clone());
        mem::take(&mut listener.releases)
    }
}

/// Tells the lock's local queue, if it has one, of a release.
pub(crate) fn report(lock: &LockContext, release: Release) {
    if let Some(listener) = LISTENERS.find(&Key::new(lock, Access::Exclusive)) {
        let mut listener = locked(&listener);
        listener.releases.push(release);
        if let Some(waker) = listener.waker.take() {
            waker.wake();
        }
    }
}

pub(crate) fn add(lock: &LockContext, token: Token) {
    with_key(lock, |holders, key| holders.insert(key, token));
}

pub(crate) fn remove(lock: &LockContext, token: Token) {
    with_key(lock, |holders, key| {
        // A holder whose lease was broken may have a successor already.
        if holders.get(&key) == Some(&token) {
            holders.remove(&key);
        }

        let is_mostly_empty = holders.len() < holders.capacity() / 8;
        if is_mostly_empty {
            holders.shrink_to(MIN_CAPACITY);
        }
    });
}

/// Returns the token of this process's holder of the lock, if there is one.
pub(crate) fn find(lock: &LockContext) -> Option<Token> {
    with_key(lock, |holders, key| holders.get(&key).copied())
}

/// Calls `access` with the locked table and the lock's hash.
fn with_key<T>(lock: &LockContext, access: impl FnOnce(&mut Holders, u64) -> T) -> T {
    let mut holders = locked(HOLDERS.get());
    let key = holders.hasher().hash_one((lock.store.instance(), &lock.name));
    access(&mut holders, key)
}
