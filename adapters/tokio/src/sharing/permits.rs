//! Acquires a semaphore's permit: first a place in the local queue, and then a grant from the
//! store.
//!
//! A permit is a slot and a shared hold on the name. Some stores grant both in one request, which
//! is called a *whole* permit. In the methods here, `first` is the slot to try first.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use tenure_core::{Access, LeaseConfig, SlotPlan, Wait};
use tenure_store::ErrorKind;

use super::{
    holding::Part,
    lease,
    permit_queue::{PermitQueue, Place},
    slots::{Found, HeldSlot, Slots},
    whole_permit::WholePermits,
};
use crate::{
    contention::correct,
    context::LockContext,
    error::{AcquireError, LockError},
    store_call::is_permanent,
};

/// The value of `Permits::last` when no slot is remembered.
const NO_SLOT: u32 = u32::MAX;

/// The permits of one semaphore.
pub(super) struct Permits {
    lock: Arc<LockContext>,
    plan: SlotPlan,
    slot_config: LeaseConfig,
    queue: PermitQueue,
    /// `None` if the store cannot take a slot and the shared hold in one request.
    whole: Option<WholePermits>,
    /// Created on first use, so that a waiter's size does not depend on the limit.
    slots: OnceLock<Slots>,
    /// The slot that was granted last. A caller that acquires in a loop has just freed it.
    last: AtomicU32,
}

impl Permits {
    /// `shared` is the lock of the shared hold, unless a permit is only a slot.
    pub(super) fn new(
        lock: &Arc<LockContext>,
        plan: SlotPlan,
        shared: Option<&Arc<LockContext>>,
    ) -> Result<Self, LockError> {
        let access = Access::Permit { limit: plan.limit, slots_only: shared.is_none() };
        let queue = PermitQueue::new(lock, access, plan.limit);
        Ok(Self {
            lock: Arc::clone(lock),
            plan,
            slot_config: lease::reconfigured(&lock.config, lock.store.profile(), plan.waiting)?,
            whole: shared.and_then(|shared| WholePermits::new(lock, shared, plan.limit)),
            queue,
            slots: OnceLock::new(),
            last: AtomicU32::new(NO_SLOT),
        })
    }

    /// Acquires a slot, and with it the shared hold if the store can do that.
    pub(super) async fn acquire(&self, wait: Wait) -> Result<Part, AcquireError> {
        let preferred = match self.last.swap(NO_SLOT, Ordering::Relaxed) {
            NO_SLOT => lease::random_below(&self.lock, self.plan.limit)?,
            last => last,
        };
        let place = self.queue.enter(&self.lock, wait).await?;
        let first = place.choose_slot(self.plan.limit, preferred);

        let can_wait = !self.cannot_wait(wait);
        // Boxed, so that those who wait in the local queue stay small.
        let part = Box::pin(self.ask_store(&place, first, wait)).await.map_err(|error| {
            let error = if can_wait { correct(error, place.obstacle()) } else { error };
            // The holder of one slot, or of the queue, is not the holder of the semaphore, so its
            // details are dropped.
            if matches!(error, AcquireError::Busy(_)) { lease::busy() } else { error }
        })?;

        self.last.store(part.slot().unwrap_or(NO_SLOT), Ordering::Relaxed);
        place.keep_for(part.guard(), part.slot());
        Ok(part)
    }

    async fn ask_store(&self, place: &Place, first: u32, wait: Wait) -> Result<Part, AcquireError> {
        if let Some(whole) = &self.whole {
            match self.acquire_whole(whole, place, first, wait).await {
                // The request names every key of the semaphore, which a proxy or an ACL may refuse.
                Err(AcquireError::Failed(error))
                    if is_permanent(&error) && error.kind() != ErrorKind::Closed => {}
                result => return result,
            }
        }

        let HeldSlot { number, guard } = Box::pin(self.acquire_slot(place, first, wait)).await?;
        Ok(Part::Slot(number, guard))
    }

    async fn acquire_whole(
        &self,
        whole: &WholePermits,
        place: &Place,
        first: u32,
        wait: Wait,
    ) -> Result<Part, AcquireError> {
        if self.cannot_wait(wait) {
            return whole.try_once(first).await;
        }

        let waiter = place.want_slot();
        let acquire = async {
            loop {
                waiter.admitted(&self.lock).await;
                match whole.arrive(first).await {
                    Ok(permit) => {
                        waiter.granted();
                        return Ok(permit);
                    }
                    Err(AcquireError::Failed(error)) if is_permanent(&error) => {
                        return Err(AcquireError::Failed(error));
                    }
                    Err(_) => {}
                }

                let is_first = waiter.refused();
                if is_first {
                    return waiter.wait(whole.wait(first)).await;
                }
            }
        };
        place.within(&self.lock, wait, acquire).await?
    }

    async fn acquire_slot(&self, place: &Place, first: u32, wait: Wait) -> Found {
        let slots = self.slots.get_or_init(|| Slots::new(&self.lock, self.plan, self.slot_config));
        if self.cannot_wait(wait) {
            return slots.try_once(first).await;
        }

        let waiter = place.want_slot();
        loop {
            place.within(&self.lock, wait, waiter.admitted(&self.lock)).await?;

            // A local caller that waited for any slot may have been granted the one chosen before.
            let first = place.choose_slot(self.plan.limit, first);
            let arrival = if place.waited() || slots.has_short_entries() {
                self.plan.arrival_after_local_wait()
            } else {
                self.plan.arrival
            };
            if let Some(found) = slots.arrive(arrival, place, first, wait).await? {
                waiter.granted();
                return Ok(found);
            }

            let is_first = waiter.refused();
            if is_first {
                return waiter.wait(slots.wait_in_queue(first, wait)).await;
            }
        }
    }

    fn cannot_wait(&self, wait: Wait) -> bool {
        lease::time_left(&self.lock, wait) == Some(Duration::ZERO)
    }
}
