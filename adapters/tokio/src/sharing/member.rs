use std::{fmt, sync::Arc};

use tenure_core::{Access, Hold, Role, Token, Turnstile, Wait};
use tenure_store::{LockName, Sharing};

use super::{
    holding::Part, lease, named::Named, permit_queue::PermitQueue, permits::Permits, readers,
    writer,
};
use crate::{
    contention::Mode,
    context::{LockContext, Options},
    error::{AcquireError, LockError},
    lock::Lock,
    long_wait::Wanted,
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
    /// A plain exclusive lock.
    Exclusive(Arc<LockContext>),
    /// An exclusive lock whose waiter takes `turnstile` at the point `when`.
    Writer { lock: Arc<LockContext>, turnstile: Arc<LockContext>, when: Turnstile },
    /// A shared hold on `lock`, acquired through `shared`. `queue` limits this process's readers.
    Shared { lock: Arc<LockContext>, shared: Arc<LockContext>, queue: Option<PermitQueue> },
    /// One of a semaphore's slots.
    Slot(Box<Permits>),
}

impl Member {
    /// Describes a shared hold on `lock`, like [`RwLock::read`](crate::RwLock::read).
    ///
    /// # Errors
    ///
    /// [`LockError::NoSharedMode`] if the store has no shared mode.
    pub fn reader(lock: Lock) -> Result<Self, LockError> {
        Self::new(lock, Access::Shared)
    }

    /// Describes an exclusive hold on `lock` that new readers cannot overtake, like
    /// [`RwLock::write`](crate::RwLock::write). On a store without readers it is the plain lock.
    #[must_use]
    pub fn writer(lock: Lock) -> Self {
        Self::exclusive(lock, Access::Writer)
    }

    /// Like [`writer`](Self::writer), for a lock that may never have readers. It holds off new
    /// readers only once it has seen one hold the lock, which it checks at least once a second
    /// while it waits. Until then it writes nothing to the store that the plain lock would not.
    #[must_use]
    pub fn lazy_writer(lock: Lock) -> Self {
        Self::exclusive(lock, Access::Exclusive)
    }

    fn exclusive(lock: Lock, access: Access) -> Self {
        Self::new(lock, access).unwrap_or_else(|_| unreachable!("every store has exclusive locks"))
    }

    /// Describes the leases that the core plans for `access`.
    pub(crate) fn new(lock: Lock, access: Access) -> Result<Self, LockError> {
        let context = lock.context();
        let sharing = context.store.guarantees().sharing;

        // A store's own queue holds off the readers, but cannot show who the writer is. A writer
        // that identifies itself therefore takes the turnstile as a label.
        let turnstile_is_label = sharing == Sharing::Queued
            && context.identity().is_some()
            && matches!(access, Access::Exclusive | Access::Writer);
        let access = if turnstile_is_label { Access::Exclusive } else { access };
        let has_turnstile = sharing == Sharing::Turnstile || turnstile_is_label;

        let Some(plan) = access.plan(has_turnstile, context.config.waiting()) else {
            let limit = if let Access::Permit { limit, .. } = access { limit } else { 0 };
            return Err(LockError::InvalidLimit { limit });
        };
        let is_permit = plan.slots.is_some();
        let hold = plan.hold.map(|hold| Step::for_hold(context, hold, is_permit)).transpose()?;

        // A permit takes its slot first, and then the hold on the name.
        let mut steps = Vec::new();
        if let Some(slots) = plan.slots {
            let shared =
                if let Some(Step::Shared { shared, .. }) = &hold { Some(shared) } else { None };
            steps.push(Step::Slot(Box::new(Permits::new(context, slots, shared)?)));
        }
        steps.extend(hold);
        Ok(Self { lock, steps: steps.into() })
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

    pub(crate) fn is_exclusive(&self) -> bool {
        matches!(*self.steps, [Step::Exclusive(_) | Step::Writer { .. }])
    }

    pub(super) fn wanted(&self) -> Wanted {
        if self.is_exclusive() {
            Wanted::Exclusive
        } else if matches!(self.steps.first(), Some(Step::Slot(_))) {
            Wanted::Permit
        } else {
            Wanted::Shared
        }
    }

    /// Returns whether it is one ordinary lease, whose driver does all the waiting.
    pub(super) fn is_plain(&self) -> bool {
        matches!(*self.steps, [Step::Exclusive(_)])
    }

    pub(super) fn remember(&self, token: Token) {
        self.lock.remember(token);
        for step in self.steps.iter() {
            if let Step::Shared { shared, .. } = step {
                shared.remember(token);
            }
        }
    }
}

impl Step {
    /// Returns the step that takes `hold` on the name of `lock`.
    fn for_hold(lock: &Arc<LockContext>, hold: Hold, is_permit: bool) -> Result<Self, LockError> {
        match hold {
            Hold::Exclusive { turnstile: None } => Ok(Self::Exclusive(Arc::clone(lock))),
            Hold::Exclusive { turnstile: Some(when) } => {
                let options = Options { on_contended: None, ..lock.options() };
                let turnstile = Arc::new(lease::for_ordering(lock, Role::Turnstile, options));
                Ok(Self::Writer { lock: Arc::clone(lock), turnstile, when })
            }
            Hold::Shared { behind_turnstile } => {
                let queue = if is_permit { None } else { readers::permit_queue(lock) };
                match readers::shared(lock, behind_turnstile).transpose()? {
                    Some(shared) => Ok(Self::Shared { lock: Arc::clone(lock), shared, queue }),
                    None if is_permit => Err(LockError::NeedsSlotsOnly),
                    None => Err(LockError::NoSharedMode),
                }
            }
        }
    }

    pub(super) async fn acquire(&self, wait: Wait, needs_more: bool) -> Result<Part, AcquireError> {
        match self {
            Self::Exclusive(lock) => lease::acquire_queued(lock, Mode::Plain, wait, needs_more)
                .await
                .map(Part::Exclusive),
            Self::Writer { lock, turnstile, when } => {
                writer::acquire(lock, turnstile, *when, wait, needs_more).await.map(Part::Exclusive)
            }
            Self::Shared { shared, queue: None, .. } => {
                lease::acquire_queued(shared, Mode::Reader, wait, needs_more)
                    .await
                    .map(Part::Shared)
            }
            Self::Shared { lock, shared, queue: Some(queue) } => {
                readers::acquire(lock, shared, queue, wait).await.map(Part::Shared)
            }
            Self::Slot(permits) => permits.acquire(wait).await,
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
            Some(Step::Shared { .. }) => "shared",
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
