use std::{fmt, sync::Arc};

use tenure_core::{Token, Wait};
use tenure_store::LockName;

use super::{
    holding::Part,
    lease,
    named::Named,
    readers,
    slots::Slots,
    writer::{self, Closing},
};
use crate::{
    context::LockContext,
    error::{AcquireError, LockError},
    lock::Lock,
};

/// One name of a [`MultiLock`](crate::MultiLock), and the mode in which it is acquired.
///
/// A [`Lock`] and a [`Semaphore`](crate::Semaphore) convert into it, and a
/// [`RwLock`](crate::RwLock) has one for each mode. It is cheap to clone.
#[derive(Clone)]
pub struct Member {
    lock: Lock,
    pub(super) steps: Arc<[Step]>,
}

/// One lease that a member needs.
pub(super) enum Step {
    Exclusive(Arc<LockContext>),
    Writer { lock: Arc<LockContext>, turnstile: Arc<LockContext>, closing: Closing },
    Shared(Arc<LockContext>),
    Slot(Slots),
}

impl Member {
    /// Describes a shared hold on `lock`, like [`RwLock::read`](crate::RwLock::read).
    ///
    /// # Errors
    ///
    /// [`LockError::NoSharedMode`] if the store has no shared mode.
    pub fn reader(lock: Lock) -> Result<Self, LockError> {
        Ok(Self { steps: Arc::new([Step::Shared(readers::shared(lock.context())?)]), lock })
    }

    /// Describes an exclusive hold on `lock` that new readers cannot overtake, like
    /// [`RwLock::write`](crate::RwLock::write). On a store without readers it is the plain lock.
    #[must_use]
    pub fn writer(lock: Lock) -> Self {
        Self::with_turnstile(lock, Closing::AtFirstRefusal)
    }

    /// Like [`writer`](Self::writer), for a lock that may never have readers. It holds off new readers
    /// only once it has seen one hold the lock, which it checks at least once a second while it
    /// waits. Until then it writes nothing to the store that the plain lock would not.
    #[must_use]
    pub fn lazy_writer(lock: Lock) -> Self {
        Self::with_turnstile(lock, Closing::WhenReadersHold)
    }

    fn with_turnstile(lock: Lock, closing: Closing) -> Self {
        let Some(turnstile) = writer::turnstile(lock.context()) else { return lock.into() };
        let step = Step::Writer { lock: Arc::clone(lock.context()), turnstile, closing };
        Self { lock, steps: Arc::new([step]) }
    }

    /// Returns the name.
    #[must_use]
    pub fn name(&self) -> &LockName {
        self.lock.name()
    }

    /// Returns the plain lock of this name, which has the member's store and settings.
    #[must_use]
    pub const fn lock(&self) -> &Lock {
        &self.lock
    }

    /// Describes a permit: one slot, and then a shared hold on `lock` unless `slots_only`.
    pub(super) fn permit(lock: Lock, limit: u32, slots_only: bool) -> Result<Self, LockError> {
        let mut steps = vec![Step::Slot(Slots::new(lock.context(), limit)?)];
        if !slots_only {
            steps.push(Step::Shared(readers::shared(lock.context())?));
        }
        Ok(Self { lock, steps: steps.into() })
    }

    pub(super) fn remember(&self, token: Token) {
        self.lock.remember(token);
        for step in self.steps.iter() {
            if let Step::Shared(shared) = step {
                shared.remember(token);
            }
        }
    }
}

impl Step {
    pub(super) async fn acquire(&self, wait: Wait) -> Result<Part, AcquireError> {
        match self {
            Self::Exclusive(lock) => lease::acquire(lock, wait).await.map(Part::Exclusive),
            Self::Writer { lock, turnstile, closing } => {
                writer::acquire(lock, turnstile, *closing, wait).await.map(Part::Exclusive)
            }
            Self::Shared(lock) => lease::acquire(lock, wait).await.map(Part::Shared),
            Self::Slot(slots) => {
                slots.acquire(wait).await.map(|(number, guard)| Part::Slot(number, guard))
            }
        }
    }
}

/// The plain exclusive lock. On some stores, a steady stream of readers can keep it waiting.
impl From<Lock> for Member {
    fn from(lock: Lock) -> Self {
        Self { steps: Arc::new([Step::Exclusive(Arc::clone(lock.context()))]), lock }
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = match self.steps.first() {
            Some(Step::Shared(_)) => "shared",
            Some(Step::Slot(_)) => "permit",
            Some(Step::Exclusive(_) | Step::Writer { .. }) | None => "exclusive",
        };
        f.debug_struct("Member").field("lock", &self.lock).field("mode", &mode).finish()
    }
}

impl Named for Member {
    fn name_bytes(&self) -> &[u8] {
        self.name().as_bytes()
    }
}
