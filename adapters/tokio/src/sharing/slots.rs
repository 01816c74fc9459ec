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

/// The slots of a semaphore: one ordinary lock each (S38).
pub(super) struct Slots {
    lock: Arc<LockContext>,
    slots: Vec<Slot>,
    /// The same locks with a waiter's TTL. See [`LeaseConfig::for_slot_wait`].
    short: Option<Vec<Slot>>,
    plan: SlotPlan,
    queue: Arc<LockContext>,
}

type Slot = (u32, Arc<LockContext>);

pub(super) type Found = Result<(u32, Guard), AcquireError>;

impl Slots {
    pub(super) fn new(lock: &Arc<LockContext>, plan: SlotPlan, config: LeaseConfig) -> Self {
        let options =
            Options { on_contended: None, parent: Some(Arc::clone(lock)), ..lock.options() };
        let derive = |role, options| {
            lock.derive(Arc::clone(&lock.store), lease::derived_name(&lock.name, role), options)
        };
        let slot = |number| {
            let mut slot = derive(Role::Slot(number), options.clone());
            slot.config = config;
            (number, Arc::new(slot))
        };
        let short = config.for_slot_wait(lock.store.profile().terms.0).map(|config| {
            let entry = |number| {
                let mut entry = lease::for_ordering(lock, Role::Slot(number), options.clone());
                entry.config = config;
                (number, Arc::new(entry))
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
    ) -> Option<Found> {
        if arrival == Arrival::WaitBriefly {
            return self.wait_briefly(first, wait).await;
        }
        let arrive = async {
            if arrival == Arrival::InspectQueue && self.is_queue_taken().await {
                place.found_busy();
                return Err(busy());
            }
            self.try_each(first).await
        };
        match place.within(&self.lock, wait, arrive).await {
            // The queue's machine retries after a failure, or reports it if it is permanent.
            Ok(found) => self.notify_if_busy(found).ok().map(Ok),
            Err(timed_out) => Some(Err(timed_out)),
        }
    }

    fn notify_if_busy(&self, found: Found) -> Found {
        if matches!(found, Err(AcquireError::Busy(_))) {
            self.lock.notify_contended(Contended::default());
        }
        found
    }

    /// Asks for one slot after another, and goes on waiting for those that are taken. Returns `None`
    /// a moment after all have refused. This spares a short wait the requests of the queue.
    async fn wait_briefly(&self, first: u32, wait: Wait) -> Option<Found> {
        let (answered, full) = (&AtomicU32::new(0), &Notify::new());
        let mut waits = Vec::new();
        for (number, slot) in starting_at(&self.slots, first) {
            waits.push(Box::pin(async move {
                let driver = Driver::start(slot, wait, Purpose::Part)?;
                driver.answered().await;
                if answered.fetch_add(1, Ordering::Relaxed) + 1 == self.plan.limit {
                    full.notify_one();
                }
                let token = driver.granted().await?;
                Ok((*number, Guard::new(driver, token)))
            }));
        }
        let any = poll_fn(|cx| {
            (0..)
                .zip(&mut waits)
                .take_while(|(position, _)| *position <= answered.load(Ordering::Relaxed))
                .map(|(_, waiting)| waiting.as_mut().poll(cx))
                .find(Poll::is_ready)
                .unwrap_or(Poll::Pending)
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
        for (number, slot) in starting_at(&self.slots, first) {
            match lease::acquire(slot, Wait::Once).await {
                Err(AcquireError::Busy(_)) => {}
                result => return result.map(|guard| (*number, guard)),
            }
        }
        Err(busy())
    }

    /// Waits for the queue, and then for a slot. Without the queue others would overtake the caller, so
    /// it starts again if it loses that (L13).
    pub(super) async fn wait_in_queue(&self, first: u32, wait: Wait) -> Found {
        loop {
            let turn = tokio::select! {
                biased;
                turn = lease::acquire(&self.queue, wait) => turn?,
                found = self.try_now_and_then(first) => return Ok(found),
            };
            let lost = async {
                // So that an operator can see who is in the way.
                identify(turn.view()).await;
                turn.lost().await
            };
            let found = tokio::select! {
                biased;
                found = self.wait_for_slot(first, wait) => found?,
                _ = lost => continue,
            };
            // Awaited, or the next caller of this process would find the queue taken and join it too.
            let _ = timeout(self.queue.config.attempt_timeout(), turn.clean_up()).await;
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
            let (number, entry) = self.wait_for_any(short, first, wait).await?;
            let exchange = async {
                let _ = timeout(self.lock.config.attempt_timeout(), entry.clean_up()).await;
                self.try_each(number).await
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
        for (number, slot) in starting_at(slots, first) {
            waits.push(Box::pin(async move { Ok((*number, lease::acquire(slot, wait).await?)) }));
        }
        select_all(waits).await.0
    }

    /// Tries the slots once in each TTL. A suspended waiter keeps the queue if it is a session lock.
    async fn try_now_and_then(&self, first: u32) -> (u32, Guard) {
        loop {
            sleep(self.lock.config.term()).await;
            if let Ok(found) = self.try_each(first).await {
                return found;
            }
        }
    }
}

fn starting_at(slots: &[Slot], first: u32) -> impl Iterator<Item = &Slot> + Send {
    slots.iter().cycle().skip(first as usize).take(slots.len())
}
