//! A permit's slot as an ordinary lock, on stores that cannot take a whole permit in one request.
//!
//! A long waiter also acquires the semaphore's *queue*, a separate lock, and then waits for a slot.
//! Until it has the queue, it tries the slots only once per TTL. In the methods here, `first` is
//! the slot to try first.

use std::{
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    task::Poll,
    time::Duration,
};

use futures_util::future::select_all;
use tenure_core::{Arrival, LeaseConfig, Role, SlotPlan, Wait};
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

use super::{
    lease::{self, busy},
    permit_queue::Place,
};
use crate::{
    contention::timeout_error,
    context::{Contended, LockContext, Options},
    driver::{Driver, Purpose},
    error::AcquireError,
    guard::Guard,
    identify::identify,
};

/// The slots of a semaphore. Each is an ordinary lock, so permits cannot outnumber them (S38).
pub(super) struct Slots {
    lock: Arc<LockContext>,
    slots: Vec<Slot>,
    /// The same locks with a short TTL, for waiting in a store's queue. See
    /// [`LeaseConfig::for_slot_wait`].
    short: Option<Vec<Slot>>,
    plan: SlotPlan,
    queue: Arc<LockContext>,
}

struct Slot {
    number: u32,
    lock: Arc<LockContext>,
}

pub(super) struct HeldSlot {
    pub(super) number: u32,
    pub(super) guard: Guard,
}

pub(super) type Found = Result<HeldSlot, AcquireError>;

impl Slots {
    pub(super) fn new(lock: &Arc<LockContext>, plan: SlotPlan, config: LeaseConfig) -> Self {
        let options =
            Options { on_contended: None, parent: Some(Arc::clone(lock)), ..lock.options() };

        let slot = |number| {
            let name = lease::derived_name(&lock.name, Role::Slot(number));
            let mut slot = lock.derive(Arc::clone(&lock.store), name, options.clone());
            slot.config = config;
            Slot { number, lock: Arc::new(slot) }
        };

        let (shortest_ttl, _) = lock.store.profile().terms;
        let short = config.for_slot_wait(shortest_ttl).map(|config| {
            let entry = |number| {
                let mut entry = lease::for_ordering(lock, Role::Slot(number), options.clone());
                entry.config = config;
                Slot { number, lock: Arc::new(entry) }
            };
            (0..plan.limit).map(entry).collect()
        });

        Self {
            lock: Arc::clone(lock),
            slots: (0..plan.limit).map(slot).collect(),
            short,
            plan,
            queue: Arc::new(lease::for_ordering(lock, Role::Queue(plan.limit), options.clone())),
        }
    }

    /// Returns whether a waiter releases a slot before it acquires it with the permit's TTL.
    pub(super) const fn has_short_entries(&self) -> bool {
        self.short.is_some()
    }

    /// Tries each slot once.
    pub(super) async fn try_once(&self, first: u32) -> Found {
        self.notify_if_busy(self.try_each(first).await)
    }

    /// Does what a caller does before it joins the queue. Returns `None` if it must join.
    pub(super) async fn arrive(
        &self,
        arrival: Arrival,
        place: &Place,
        first: u32,
        wait: Wait,
    ) -> Result<Option<HeldSlot>, AcquireError> {
        if arrival == Arrival::WaitBriefly {
            return self.wait_briefly(first, wait).await.transpose();
        }

        let arrive = async {
            if arrival == Arrival::InspectQueue && self.is_queue_taken().await {
                place.found_busy();
                return Err(busy());
            }
            self.try_each(first).await
        };
        let found = place.within(&self.lock, wait, arrive).await?;

        // The queue's machine retries after a failure, or reports it if it is permanent.
        Ok(self.notify_if_busy(found).ok())
    }

    fn notify_if_busy(&self, found: Found) -> Found {
        if matches!(found, Err(AcquireError::Busy(_))) {
            self.lock.notify_contended(Contended::default());
        }
        found
    }

    /// Asks for one slot after another, and keeps waiting for those that are taken. Returns `None`
    /// shortly after all have refused. A short wait thus avoids the requests for the semaphore's
    /// queue.
    async fn wait_briefly(&self, first: u32, wait: Wait) -> Option<Found> {
        let answered = &AtomicU32::new(0);
        let full = &Notify::new();
        let mut waits = Vec::new();
        for slot in starting_at(&self.slots, first) {
            waits.push(Box::pin(async move {
                let driver = Driver::start(&slot.lock, wait, Purpose::Part)?;
                driver.answered().await;

                let answers = answered.fetch_add(1, Ordering::Relaxed) + 1;
                if answers == self.plan.limit {
                    full.notify_one();
                }

                let token = driver.granted().await?;
                Ok(HeldSlot { number: slot.number, guard: Guard::new(driver, token) })
            }));
        }

        let any = poll_fn(|cx| {
            for (position, waiting) in (0..).zip(&mut waits) {
                // A slot is asked for only once all before it have answered.
                if position > answered.load(Ordering::Relaxed) {
                    break;
                }
                if let Poll::Ready(found) = waiting.as_mut().poll(cx) {
                    return Poll::Ready(found);
                }
            }
            Poll::Pending
        });
        let moment = async {
            full.notified().await;
            self.lock.notify_contended(Contended::default());
            sleep(lease::brief_wait(&self.lock)).await;
        };
        tokio::select! {
            biased;
            found = any => Some(found),
            () = moment => None,
        }
    }

    async fn is_queue_taken(&self) -> bool {
        let taken = lease::is_taken(&*self.queue.store, &self.queue.name);
        matches!(timeout(self.lock.config.attempt_timeout(), taken).await, Ok(Ok(true)))
    }

    async fn try_each(&self, first: u32) -> Found {
        for slot in starting_at(&self.slots, first) {
            match slot.acquire(Wait::Once).await {
                Err(AcquireError::Busy(_)) => {}
                result => return result,
            }
        }
        Err(busy())
    }

    /// Waits for the queue, and then for a slot. Without the queue others would overtake the
    /// caller, so it starts again if it loses that (L13).
    pub(super) async fn wait_in_queue(&self, first: u32, wait: Wait) -> Found {
        loop {
            let queue_guard = tokio::select! {
                biased;
                queue_guard = lease::acquire(&self.queue, wait) => queue_guard?,
                found = self.try_once_per_ttl(first) => return Ok(found),
            };

            let lost = async {
                // So that an operator can see who is in the way.
                identify(queue_guard.view()).await;
                queue_guard.lost().await
            };
            let found = tokio::select! {
                biased;
                found = self.wait_for_slot(first, wait) => found?,
                _ = lost => continue,
            };

            // Awaited, or the next caller of this process would find the queue taken and join it
            // too.
            let _ = timeout(self.queue.config.attempt_timeout(), queue_guard.clean_up()).await;
            return Ok(found);
        }
    }

    /// Finds a slot for the holder of the queue.
    async fn wait_for_slot(&self, first: u32, wait: Wait) -> Found {
        let time_left = || lease::time_left(&self.lock, wait).unwrap_or(Duration::MAX);
        if self.plan.tries_before_waiting
            && let Ok(Ok(found)) = timeout(time_left(), self.try_each(first)).await
        {
            return Ok(found);
        }

        if let Some(short) = &self.short {
            let entry = self.wait_for_any(short, first, wait).await?;
            let exchange = async {
                let _ = timeout(self.lock.config.attempt_timeout(), entry.guard.clean_up()).await;
                self.try_each(entry.number).await
            };
            match timeout(time_left(), exchange).await {
                Ok(Ok(found)) => return Ok(found),
                Err(_) => return Err(timeout_error(None)),
                // With the full TTL, it cannot be overtaken again (L13).
                Ok(Err(_)) => {}
            }
        }

        self.wait_for_any(&self.slots, first, wait).await
    }

    /// Waits for all `slots` at once, each in the store's own way, so any release wakes the caller.
    async fn wait_for_any(&self, slots: &[Slot], first: u32, wait: Wait) -> Found {
        let mut waits = Vec::new();
        for slot in starting_at(slots, first) {
            waits.push(Box::pin(slot.acquire(wait)));
        }

        let (found, ..) = select_all(waits).await;
        found
    }

    /// Tries the slots once in each TTL. A suspended waiter keeps the queue if it is a session
    /// lock.
    async fn try_once_per_ttl(&self, first: u32) -> HeldSlot {
        loop {
            sleep(self.lock.config.ttl()).await;
            if let Ok(found) = self.try_each(first).await {
                return found;
            }
        }
    }
}

impl Slot {
    async fn acquire(&self, wait: Wait) -> Found {
        let guard = lease::acquire(&self.lock, wait).await?;
        Ok(HeldSlot { number: self.number, guard })
    }
}

fn starting_at(slots: &[Slot], first: u32) -> impl Iterator<Item = &Slot> + Send {
    slots.iter().cycle().skip(first as usize).take(slots.len())
}
