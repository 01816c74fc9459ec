//! The modes in which a caller waits.

use tenure_core::{Turnstile, Waiting};

use crate::context::LockContext;

/// What a waiter asks for. Readers do not use the local queue, but a separate one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// An exclusive lock that takes no turnstile.
    Plain,
    /// An exclusive lock that takes the turnstile at the given point in its wait.
    Writer(Turnstile),
    Reader,
}

impl Mode {
    /// Returns whether this process's waiters for `lock` share one attempt, and are told when a
    /// local caller holds the lock.
    pub(crate) fn uses_local_queue(self, lock: &LockContext) -> bool {
        matches!(lock.config.waiting(), Waiting::Poll | Waiting::PollAndWatch | Waiting::Block)
            && self != Self::Reader
            && lock.store.uses_background_thread()
    }

    /// Returns whether this is a writer that keeps out new readers as soon as it has to wait, so
    /// that they cannot starve it (L10).
    pub(crate) fn is_eager_writer(self) -> bool {
        matches!(self, Self::Writer(when) if when != Turnstile::WhenReadersHold)
    }
}
